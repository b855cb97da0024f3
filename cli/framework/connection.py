"""Resolve which exchange `exctl` connects to, and with which credentials.

Each setting comes from a flag, else `EXCTL_*`, else the current context, else its default. A
context named by `--context` takes precedence over `EXCTL_*`. Tokens are never flags: they come from
EXCTL_TOKEN or a file.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import Seconds
from cli.local.local_exchange import DEFAULT_DATA, DEFAULT_PORT, read_endpoint
from exchange.files.text import decode

if TYPE_CHECKING:
    from exchange.client import AsyncClient, Client, Tls

TIMEOUT_S = 5.0


@dataclass(frozen=True, slots=True)
class ConnectionSettings:
    """The resolved connection settings of an `exctl` command: endpoints, identity, TLS, output.

    The files that they name are read on use.
    """

    endpoints: str
    timeout_s: float
    output: str
    member: str | None
    operator: str | None
    token: str | None
    tls: Mapping[str, str]
    units: str | None = None
    shard: str | None = None
    is_pinned: bool = False
    """Whether `endpoints` have been narrowed to those of `shard`."""

    def client(
        self,
        *,
        member: str | None = None,
        endpoint: str | None = None,
        serving_only: bool = True,
        timeout_s: float | None = None,
        routed: bool = True,
    ) -> AsyncClient:
        """A client; on the running event loop. Raises UsageError for a wrong endpoint or file.

        Args:
            member: whose orders, instead of the configured member.
            endpoint: only this one.
            serving_only: only nodes that serve orders.
            timeout_s: seconds, if that is less than configured.
            routed: False = never call another shard.
        """
        from exchange.client import AsyncClient

        try:
            client = AsyncClient(
                endpoint or self.endpoints,
                member=member or self.member,
                operator=self.operator,
                token=self.token,
                tls=self._tls(),
                timeout=min(self.timeout_s, timeout_s or self.timeout_s),
                serving_only=serving_only,
                routed=routed and not self.is_pinned,
                units="raw",
            )
        except ValueError as error:
            raise click.UsageError(str(error)) from error
        if self.is_pinned:
            client.pin()
        return client

    async def pinned(self) -> ConnectionSettings:
        """The connection to `shard` alone. Raises ClientError if there is none of that name."""
        from exchange.client.shards.calls import first_answer

        # Any data node has the directory, also while there is no primary. An arbiter has none.
        async def data_node(node: AsyncClient) -> AsyncClient:
            await node.shard_status()
            return node

        async with self.client(serving_only=False) as client:
            node = await first_answer(data_node(client.redirected([at])) for at in client.endpoints)
            endpoints = (await node.shard(self.shard or "")).endpoints
        return replace(self, endpoints=",".join(endpoints), is_pinned=True)

    def blocking_client(self, endpoint: str) -> Client:
        """A blocking client of one node, whether or not it serves orders. Raises UsageError."""
        from exchange.client import Client

        try:
            return Client(
                endpoint,
                member=self.member,
                operator=self.operator,
                token=self.token,
                tls=self._tls(),
                timeout=self.timeout_s,
                serving_only=False,
                routed=False,
            )
        except ValueError as error:
            raise click.UsageError(str(error)) from error

    def _tls(self) -> Tls | None:
        from exchange.client import Tls

        if not self.tls:
            return None
        files = {name: _read_pem(path, name) for name, path in self.tls.items()}
        return Tls(files.get("cacert"), files.get("key"), files.get("cert"))


def resolve(
    flags: Mapping[str, Any], environment: Mapping[str, Any] | None = None
) -> ConnectionSettings:
    """The connection of a command.

    Args:
        flags: values by name; absent = not given.
        environment: those of EXCTL_*, but for the token, which is read here.

    Raises:
        UsageError: the configuration file or a file that it names is wrong.
    """
    from cli.framework.contexts import context_settings

    environment = {**(environment or {}), "token": os.environ.get("EXCTL_TOKEN")}
    context = context_settings(flags.get("context") or environment.get("context"))
    named = flags.get("context") is not None
    sources = (flags, context, environment) if named else (flags, environment, context)

    def setting(name: str, default: Any = None) -> Any:
        return next((one[name] for one in sources if one.get(name) is not None), default)

    try:
        timeout_s = Seconds().convert(setting("timeout", TIMEOUT_S), None, None)
    except click.BadParameter:
        raise click.UsageError(f"timeout {setting('timeout')!r} is not a number") from None
    tls = {name: str(setting(name)) for name in ("cacert", "cert", "key") if setting(name)}
    if ("cert" in tls) != ("key" in tls):
        raise click.UsageError("--cert and --key go together: give both or none")
    return ConnectionSettings(
        endpoints=str(setting("endpoints") or _local_endpoint()),
        timeout_s=timeout_s,
        output=str(setting("output", "table")).lower(),
        member=setting("member"),
        operator=setting("operator"),
        token=_token(sources),
        tls=tls,
        units=setting("units"),
        shard=setting("shard"),
    )


def _token(sources: Iterable[Mapping[str, Any]]) -> str | None:
    for source in sources:
        if source.get("token"):
            return str(source["token"])
        if source.get("token_file"):
            found = decode(_read(source["token_file"], "token_file")).strip()
            return found or None
    return None


def _local_endpoint() -> str:
    told = read_endpoint(DEFAULT_DATA)
    return told.endpoint if told is not None else f"127.0.0.1:{DEFAULT_PORT}"


def _read(path: str, what: str) -> bytes:
    try:
        return Path(path).expanduser().read_bytes()
    except OSError as error:
        raise click.UsageError(f"{what} {path}: {error.strerror}") from error


def _read_pem(path: str, what: str) -> bytes:
    content = decode(_read(path, what)).encode()
    if b"-----BEGIN " not in content:
        raise click.UsageError(f"{what} {path}: is not a PEM file")
    return content
