"""Open the sessions of `exchange bench`: find the gateway, and give each its credentials."""

from __future__ import annotations

import ssl
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import click

from cli.bench.gateways import SESSIONS, BenchOrder, GatewayAddress
from cli.bench.load import Send, grpc_sender
from cli.bench.maker import Ask, BenchMaker, MakerMixMarket, cancel_leftovers
from cli.bench.maker_sessions import MAKERS, grpc_asker
from cli.framework.connection import ConnectionSettings
from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.api.v1.runtime_service_pb2 import HeartbeatRequest
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import AsyncClient, ClientError
from exchange.client.messages import Instrument
from exchange.config.address import parse_address
from exchange.errors import OperatorFault
from exchange.files.text import decode
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.tls_trust import client_context


class BenchTarget(NamedTuple):
    """The connection options of `exchange bench`: protocol, sessions, credentials and address.

    The sessions use the `logins` in turn.
    """

    protocol: str
    sessions: int
    logins: Sequence[str]
    address: str | None
    comp_id: str


def logins_of(
    keys: Path | None, connection: ConnectionSettings, protocol: str | None, member: str | None
) -> list[str]:
    """The keys in a file, else the caller's own credentials. gRPC then needs none."""
    if keys is None:
        own = connection.token or member or connection.member
        return [own] if own and protocol not in {None, "grpc"} else []
    logins = decode(keys.read_bytes()).split()
    if not logins or not all(":" in one and one.isascii() and one.isprintable() for one in logins):
        raise click.UsageError(f"--keys {keys} must have one KEY:SECRET on each line")
    return logins


def check_logins(target: BenchTarget) -> None:
    """Raise UsageError unless every session has credentials that its protocol takes."""
    if target.protocol == "ouch" and len(set(target.logins)) < target.sessions:
        raise click.UsageError(
            f"each OUCH session needs its own API key; give --keys with {target.sessions} keys"
        )
    if target.protocol in {"fix", "rest"} and not any(":" in one for one in target.logins):
        raise click.UsageError(f"{target.protocol} needs an API key; give --keys or --token-file")


def check_makers(target: BenchTarget) -> None:
    """Raise UsageError unless the options suit the market maker's mix."""
    if target.protocol not in {"grpc", *MAKERS}:
        raise click.UsageError(f"--mix maker runs over grpc, ouch or fix, not {target.protocol}")
    if target.sessions % 2 or len(target.logins) <= 1:
        raise click.UsageError(
            "--mix maker needs an even number of --sessions, and --keys with a buyer's and a "
            "seller's key in turn"
        )


async def open_sessions(
    stack: AsyncExitStack,
    client: AsyncClient,
    connection: ConnectionSettings,
    target: BenchTarget,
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
    terms = _terms(await client.get_instrument(order.symbol), order.order_qty, order.price)
    gateway = await _gateway(client, connection, target, order.symbol)
    for number in range(target.sessions):
        session = SESSIONS[target.protocol](gateway, terms, logins[number % len(logins)], number)
        await stack.enter_async_context(session.open(connection.timeout_s))
        senders.append(session.send)
    return senders


async def open_makers(
    stack: AsyncExitStack,
    client: AsyncClient,
    connection: ConnectionSettings,
    target: BenchTarget,
    market: MakerMixMarket,
) -> list[Send]:
    """One sender per session for the market maker's mix. Closing the stack cancels its orders."""
    logins = [target.logins[number % len(target.logins)] for number in range(target.sessions)]
    clients, members, asks = {}, {}, list[Ask]()
    for login in dict.fromkeys(logins):
        keyed = replace(connection, token=login, member=None)
        clients[login] = await stack.enter_async_context(keyed.client())
        members[login] = (await clients[login].whoami()).member
    if not all(members.values()):
        raise click.UsageError("--keys has a staff key, which cannot trade; give members' keys")
    if both := {members[one] for one in logins[::2]} & {members[one] for one in logins[1::2]}:
        raise click.UsageError(
            f"{min(both)} would trade with itself; --keys needs a buyer's and a seller's key in "
            "turn, of different members"
        )
    for own in clients.values():
        stack.push_async_callback(cancel_leftovers, own, market)
    if target.protocol == "grpc":
        for login in logins:
            opening = clients[login].order_session(cancel_on_disconnect=True)
            asks.append(grpc_asker(await stack.enter_async_context(opening), market))
    else:
        terms = _terms(market.listed, market.qty, market.middle)
        gateway = await _gateway(client, connection, target, terms.symbol)
        for number, login in enumerate(logins):
            session = MAKERS[target.protocol](gateway, terms, login, number)
            await stack.enter_async_context(session.open(connection.timeout_s))
            asks.append(partial(session.ask, market))
    return [BenchMaker(market, ask, buys=number % 2 == 0).send for number, ask in enumerate(asks)]


def _terms(listed: Instrument, qty: int, price: int) -> BenchOrder:
    qty_text = decimal_text(qty, listed.qty_decimals)
    return BenchOrder(listed.symbol, qty, qty_text, PriceScale.of(listed).text(price))


async def _gateway(
    client: AsyncClient, connection: ConnectionSettings, target: BenchTarget, symbol: str
) -> GatewayAddress:
    is_by_shard = target.protocol == "ouch" and not (target.address or connection.is_pinned)
    if is_by_shard and (shard := await client.shard_of(symbol)):
        connection = await replace(connection, shard=shard).pinned()
    async with connection.client(routed=False) as observer:
        address = target.address or await _address(observer, target.protocol, symbol)
    scheme, _, address = address.rpartition("://")
    try:
        host, port = parse_address("--address", address.rstrip("/"))
    except OperatorFault as error:
        raise click.UsageError(str(error)) from error
    tls = _tls(connection) if scheme == "https" or (connection.tls and not scheme) else None
    return GatewayAddress(target.protocol, host, port, tls, target.comp_id)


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


def _tls(connection: ConnectionSettings) -> ssl.SSLContext:
    files = {name: Path(path).expanduser() for name, path in connection.tls.items()}
    context = client_context(cafile=files.get("cacert"))
    if "cert" in files:
        context.load_cert_chain(files["cert"], files["key"])
    return context
