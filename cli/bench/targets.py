"""Open the sessions of a run: find the gateway, and give each session its credentials."""

from __future__ import annotations

import ssl
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import click

from cli.bench.gateways import SESSIONS, Gateway, Terms
from cli.bench.load import Send, grpc_sender
from cli.framework.connection import Connection
from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.api.v1.runtime_service_pb2 import HeartbeatRequest
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import AsyncClient, ClientError
from exchange.config.address import parse_address
from exchange.errors import OperatorFault
from exchange.files.text import decode
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale


class Target(NamedTuple):
    """The options of `exchange bench`. `logins` are used in turn."""

    protocol: str
    sessions: int
    logins: Sequence[str]
    address: str | None
    comp_id: str


def logins_of(
    keys: Path | None, connection: Connection, protocol: str | None, member: str | None
) -> list[str]:
    """The keys in a file, else the caller's own credentials. gRPC then needs none."""
    if keys is None:
        own = connection.token or member or connection.member
        return [own] if own and protocol not in {None, "grpc"} else []
    logins = decode(keys.read_bytes()).split()
    if not logins or not all(":" in one and one.isascii() and one.isprintable() for one in logins):
        raise click.UsageError(f"--keys {keys} must have one KEY:SECRET on each line")
    return logins


def check_logins(target: Target) -> None:
    """Raise UsageError unless every session has credentials that its protocol takes."""
    if target.protocol == "ouch" and len(set(target.logins)) < target.sessions:
        raise click.UsageError(
            f"each OUCH session needs its own API key; give --keys with {target.sessions}"
        )
    if target.protocol in {"fix", "rest"} and not any(":" in one for one in target.logins):
        raise click.UsageError(f"{target.protocol} needs an API key; give --keys or --token-file")


async def open_sessions(
    stack: AsyncExitStack,
    client: AsyncClient,
    connection: Connection,
    target: Target,
    order: NewOrder,
) -> list[Send]:
    """One sender per session, open until the stack closes."""
    logins, senders = target.logins, list[Send]()
    if target.protocol == "grpc":
        for number in range(target.sessions):
            own = client
            if logins:
                keyed = replace(connection, token=logins[number % len(logins)], member=None)
                own = await stack.enter_async_context(keyed.client())
            senders.append(grpc_sender(await stack.enter_async_context(own.order_session()), order))
        return senders
    listed = await client.get_instrument(order.symbol)
    qty_text = decimal_text(order.order_qty, listed.qty_decimals)
    terms = Terms(order.symbol, order.order_qty, qty_text, PriceScale.of(listed).text(order.price))
    is_by_shard = target.protocol == "ouch" and not (target.address or connection.is_pinned)
    if is_by_shard and (shard := await client.shard_of(order.symbol)):
        connection = await replace(connection, shard=shard).pinned()
    async with connection.client(routed=False) as observer:
        address = target.address or await _address(observer, target.protocol, order.symbol)
    scheme, _, address = address.rpartition("://")
    try:
        host, port = parse_address("--address", address.rstrip("/"))
    except OperatorFault as error:
        raise click.UsageError(str(error)) from error
    tls = _tls(connection) if scheme == "https" or (connection.tls and not scheme) else None
    gateway = Gateway(target.protocol, host, port, tls, target.comp_id)
    for number in range(target.sessions):
        session = SESSIONS[target.protocol](gateway, terms, logins[number % len(logins)], number)
        await stack.enter_async_context(session.open(connection.timeout_s))
        senders.append(session.send)
    return senders


async def _address(client: AsyncClient, protocol: str, symbol: str) -> str:
    found, why = "", "none is running"
    if protocol == "ouch":
        try:
            request = HeartbeatRequest(instance="bench")  # without services it registers nothing
            found = (await client.api(RuntimeServiceStub).Heartbeat(request)).ouch_endpoint
        except ClientError as error:
            why = error.message
    else:
        key = "http" if protocol == "rest" else protocol
        rows = [row for row in await client.services() if row.state == "running"]
        found = next((row.endpoints[key] for row in rows if key in row.endpoints), "")
    if not found:
        raise click.ClickException(
            f"found no {protocol} gateway for {symbol} ({why}); give --address"
        )
    return found


def _tls(connection: Connection) -> ssl.SSLContext:
    files = {name: Path(path).expanduser() for name, path in connection.tls.items()}
    context = ssl.create_default_context(cafile=files.get("cacert"))
    if "cert" in files:
        context.load_cert_chain(files["cert"], files["key"])
    return context
