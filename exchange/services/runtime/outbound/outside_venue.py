"""Clients for a configured outside venue, shared by the feed handlers and the router."""

from __future__ import annotations

import asyncio
import importlib
import re
import shlex
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import urlsplit

from exchange.client import AsyncClient, Tls
from exchange.client.transport.endpoints import first_outside, parse_endpoints
from exchange.config.address import join_address, parse_address
from exchange.errors import OperatorFault
from exchange.protocols.fix.codec import FIX44
from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.fix.initiator import connect
from exchange.protocols.fix.journal import MemoryJournal
from exchange.protocols.fix.session import FixSession, SessionId
from exchange.redaction import conceal
from exchange.tls_trust import client_context

ANSWER_S = 5.0
PUBLIC = "public"
"""As a ccxt address: the exchange's own hosts."""


class OutsideVenueSettings(Protocol):
    """The settings that say where an outside exchange is and who we are there."""

    name: str
    address: str
    member: str
    token_file: str
    ca_file: str
    target_comp_id: str
    exchange: str


class OutsideVenue:
    """Creates gRPC, FIX or ccxt clients for a configured outside exchange.

    Checked settings and credentials. Nothing is connected until a client is used.
    """

    def __init__(self, config: OutsideVenueSettings, token: str, roots: str) -> None:
        self.config, self.token, self._roots = config, token, roots
        self.tls = client_context(cadata=roots) if roots else None
        self.ccxt: Any = None

    @classmethod
    async def load(cls, table: str, config: Any, path: Callable[[str], Path]) -> OutsideVenue:
        """From a row of a configuration table with a `protocol`. Raises OperatorFault."""
        try:
            token, roots = (
                path(name).read_text("utf-8-sig").strip() if name else ""
                for name in (config.token_file, config.ca_file)
            )
            venue = cls(config, token and conceal(token), roots)
            if config.protocol == "ccxt":
                _check_url(config.address)
                venue.ccxt = await asyncio.to_thread(_import_ccxt, config.exchange)
                return venue
            if config.exchange:
                raise ValueError(f'exchange {config.exchange!r} needs protocol = "ccxt"')
            if config.protocol != "grpc":
                parse_address(f"{table}.address", config.address)
            if first_outside(parse_endpoints(config.address)) and not roots:
                raise ValueError(f"{config.address} is another machine; set ca_file to use TLS")
        except (OSError, ValueError) as error:
            raise OperatorFault(f"{table} {config.name}: {error}") from None
        return venue

    def grpc_client(self) -> AsyncClient:
        """A client of another Lockstep exchange."""
        return AsyncClient(
            self.config.address,
            member=self.config.member or None,
            token=self.token or None,
            tls=Tls(self._roots.encode()) if self._roots else None,
            timeout=ANSWER_S,
            units="raw",
        )

    def fix_session(self, usual_sender: str, kind: type[FixSession] = FixSession) -> Any:
        """A FIX 4.4 session that keeps no sequence numbers between logons."""
        identity = SessionId(FIX44, self.config.member or usual_sender, self.config.target_comp_id)
        return kind(identity, MemoryJournal(), time.time)

    async def fix_logon(self, session: FixSession, heartbeat_s: int) -> FixConnection:
        """Connect and log on. Raises OSError."""
        user, _, password = self.token.partition(":")
        session.logon((553, user), (554, password), heartbeat_s=heartbeat_s, reset=True)
        return await connect(*parse_address("address", self.config.address), session, tls=self.tls)

    def ccxt_client(self) -> Any:
        """A ccxt.pro client. Unless the address is PUBLIC, every URL in it has that host."""
        keys = zip(("apiKey", "secret", "password"), self.token.split(":", 2), strict=False)
        client = getattr(self.ccxt, self.config.exchange)(dict(keys) if self.token else {})
        client.ssl_context = self.tls
        if self.config.address != PUBLIC:
            client.urls = _redirected(client.urls, self.config.address.rstrip("/"))
        return client


def _import_ccxt(exchange: str) -> Any:
    try:
        module = importlib.import_module("ccxt.pro")
    except ImportError:
        install = shlex.join([sys.executable, "-m", "pip", "install", "ccxt>=4.5.98,<5"])
        raise ValueError(f"needs ccxt: {install}") from None
    if exchange not in module.exchanges:
        raise ValueError(f"exchange {exchange!r} must be a ccxt.pro id, such as binance or kraken")
    return module


def _check_url(address: str) -> None:
    if address == PUBLIC:
        return
    url = urlsplit(address)
    if url.scheme not in {"http", "https"} or not url.hostname:
        raise ValueError(f'address {address!r} must be an http or https URL, or "{PUBLIC}"')
    if url.scheme == "http" and first_outside([join_address(url.hostname, url.port or 80)]):
        raise ValueError(f"{address} is another machine; use https")


def _redirected(urls: Any, base: str) -> Any:
    if isinstance(urls, dict):
        return {name: _redirected(value, base) for name, value in urls.items()}
    if isinstance(urls, list):
        return [_redirected(value, base) for value in urls]
    if isinstance(urls, str) and (origin := re.match(r"\w+://[^/]+", urls)):
        start = base.replace("http", "ws", 1) if urls.startswith("ws") else base
        return start + urls[origin.end() :]
    return urls
