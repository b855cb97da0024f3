"""The client's address and scheme, also behind proxies that the operator trusts."""

from __future__ import annotations

import asyncio
import ipaddress
import logging
import re
import socket
from collections.abc import Iterable, Sequence

from aiohttp import web

from exchange.services.web.problems import Problem

WITH_PORT = re.compile(r"\[(.*)\](?::\d+)?|([\d.]+):\d+")
LOOKUP_S, LOOKUP_PERIOD_S = 2.0, 10.0

log = logging.getLogger("lockstep.web")


def _parsed(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    found = WITH_PORT.fullmatch(text := text.strip())
    address = ipaddress.ip_address(found[1] or found[2] or "" if found else text)
    return getattr(address, "ipv4_mapped", None) or address


class TrustedProxies:
    """The trusted reverse proxies, by whose headers a client's address and scheme are found.

    They are the networks of `web.trusted_proxies`, and the addresses of `web.proxy_hosts`. The
    forwarding headers of all others are ignored.
    """

    def __init__(self, networks: Iterable[str]) -> None:
        self._networks = [ipaddress.ip_network(one.strip(), strict=False) for one in networks]
        self._listed = self._networks
        self._addresses_by_host: dict[str, list[str]] = {}

    async def look_up(self, hosts: Sequence[str]) -> None:
        """Trust the present addresses of these hosts. After a failed lookup, the last ones."""
        await asyncio.gather(*map(self._look_up_host, hosts))
        addresses = {address for own in self._addresses_by_host.values() for address in own}
        self._networks = self._listed + [ipaddress.ip_network(address) for address in addresses]

    async def follow(self, hosts: Sequence[str]) -> None:
        """Look them up until cancelled, since a rebuilt host may get another address."""
        while hosts:
            await asyncio.sleep(LOOKUP_PERIOD_S)
            await self.look_up(hosts)

    async def _look_up_host(self, host: str) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(LOOKUP_S):
                answers = await loop.getaddrinfo(host, None, type=socket.SOCK_STREAM)
        except (OSError, UnicodeError) as error:
            if host not in self._addresses_by_host:
                log.warning("cannot look up %r of web.proxy_hosts: %r", host, error)
                self._addresses_by_host[host] = []
            return
        self._addresses_by_host[host] = [str(socket_address[0]) for *_, socket_address in answers]

    def trusts(self, address: str | None) -> bool:
        """Whether a peer is one of the proxies."""
        if not (self._networks and address):
            return False
        return any(_parsed(address) in network for network in self._networks)

    def client_of(self, request: web.Request) -> str:
        """The address for limits, allow-lists and the audit trail.

        It is the last hop that is no trusted proxy. A client can forge only the hops before that.
        """
        if not self.trusts(address := request.remote or ""):
            return address
        hops = ",".join(request.headers.getall("X-Forwarded-For", ())).split(",")
        for hop in reversed(hops) if any(hops) else ():
            if not self.trusts(address):
                break
            try:
                address = str(_parsed(hop))
            except ValueError:
                detail = f"X-Forwarded-For has {hop[:60]!r}; the proxy must append an IP address"
                raise Problem(400, "INVALID_FORWARDING", detail) from None
        return address

    def scheme_of(self, request: web.Request) -> str:
        """The scheme that the client used."""
        given = request.headers.get("X-Forwarded-Proto", "").partition(",")[0].strip().lower()
        is_known = given in {"http", "https"} and self.trusts(request.remote)
        return given if is_known else request.scheme
