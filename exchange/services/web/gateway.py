"""State shared by all requests, and one caller's view of it."""

from __future__ import annotations

import fcntl
import secrets
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

from aiohttp import web

from exchange.client import AsyncClient
from exchange.errors import ClientFault, invalid
from exchange.rpc.access.accounts.sub_accounts import sub_account_hint
from exchange.services.runtime import Context, Permission, Principal, Shard, allows, require
from exchange.services.runtime.ipc.shared_memory import UsageCounts
from exchange.services.runtime.peers.margin_feed import MarginFeed
from exchange.services.runtime.peers.order_history import OrderHistory
from exchange.services.web.config import Config
from exchange.services.web.market.monitor import ClusterMonitor
from exchange.services.web.market.order_entry import OrderEntry
from exchange.services.web.market.rules import RulesVersions
from exchange.services.web.market.units import Markets
from exchange.services.web.problems import Problem
from exchange.services.web.proxies import TrustedProxies
from exchange.services.web.rate_limit import RateLimit
from exchange.services.web.streaming.hub import WebSocketHub


class WebGateway:
    """The state of the running web service that all its requests share.

    Attributes:
        local_token: the secret of the sign-in link. It exists only while the cluster itself trusts
            every local caller, so it grants nothing that a local process lacks.
    """

    def __init__(self, ctx: Context[Config], url: str) -> None:
        self.ctx = ctx
        self.hosts = {"localhost", urlsplit(url).hostname}
        self.hosts |= {urlsplit(f"//{host}").hostname for host in ctx.config.hosts}
        self.origins = {origin.lower().rstrip("/") for origin in ctx.config.origins}
        self.proxies = TrustedProxies(ctx.config.trusted_proxies)
        self.markets, self.rules = Markets(ctx), RulesVersions()
        self.monitors = {shard: ClusterMonitor(ctx, shard) for shard in ctx.shards}
        self.orders = OrderEntry(ctx, self._observe)
        self.margins = MarginFeed(ctx)
        self.counts = ctx.copies.counts if ctx.copies else UsageCounts()
        self.hub = WebSocketHub(ctx, list(self.monitors.values()), self.counts)
        self.reads = RateLimit(ctx.config.read_rate, ctx.copies.buckets if ctx.copies else None)
        self.local_token = _stored_token(ctx.data_dir / "console-token") if ctx.auth.is_open else ""

    def _observe(self, shard: Shard, seconds: float) -> None:
        self.monitors[shard].order_seconds.append(seconds)

    async def sign_in(self, token: str, address: str) -> Call:
        """The caller that a bearer token proves; "" is the anonymous caller."""
        ctx = self.ctx
        if not token:
            return Call(self, Principal(), address)
        token = token.encode("ascii", "replace").decode()
        if secrets.compare_digest(token, self.local_token) and ctx.auth.is_open:
            first = ctx.directory.member(1)
            member = ctx.config.console_member or (first.name if first else "")
            return Call(self, Principal(member=member, operator="local"), address)
        try:
            return Call(self, await ctx.auth.bearer(token, address), address)
        except ClientFault:
            self.reads.take(address)
            raise

    async def caller(self, request: web.Request) -> Call:
        """The caller named by a request's Authorization header."""
        scheme, _, token = request.headers.get("Authorization", "Bearer").partition(" ")
        if scheme.lower() != "bearer":
            raise Problem(401, "INVALID_TOKEN", "use `Authorization: Bearer KEY:SECRET`")
        return await self.sign_in(token.strip(), self.proxies.client_of(request))


GATEWAY = web.AppKey("gateway", WebGateway)


@dataclass(frozen=True, slots=True)
class Call:
    """The authenticated caller of a web request, with its client and its view of the markets.

    Every route and channel receives one.

    Attributes:
        chosen_account: the account to trade if the key has several; "" = its member's first.
    """

    gateway: WebGateway
    principal: Principal
    address: str
    chosen_account: str = field(default="", kw_only=True)

    @property
    def ctx(self) -> Context[Config]:
        """The service's context. Its clients have the service's rights, not the caller's."""
        return self.gateway.ctx

    @property
    def client(self) -> AsyncClient:
        """A client with the caller's rights and rate limits."""
        return self.ctx.client_for(self._origin)

    @property
    def history(self) -> OrderHistory:
        """The store of orders and fills, with the caller's rights."""
        return OrderHistory(self.ctx, self.client)

    @property
    def markets(self) -> Markets:
        """Instruments and their units."""
        return self.gateway.markets

    @property
    def identity(self) -> str:
        """What the caller's limits are counted against."""
        return self.principal.credential or self.principal.name or self.address

    def admit(self, permission: Permission, *, is_read: bool = True) -> None:
        """Check the permission and the read rate. The node meters commands itself."""
        permitted = allows(self.principal, permission)
        if is_read or not permitted or permission is Permission.PUBLIC:
            self.gateway.reads.take(self.identity)
        if permitted:
            return
        if self.principal == Principal():
            raise Problem(
                401,
                "NOT_AUTHENTICATED",
                "send `Authorization: Bearer KEY:SECRET`; `exctl apikey create` makes a key",
            )
        self.ctx.audit("refusal", self.principal, action="web request", detail=permission.name)
        require(self.principal, permission)

    def member(self, named: str = "") -> str:
        """The member whose data is meant. Only staff may name another than their own."""
        own = self.principal.member
        if named not in {"", own} and not allows(self.principal, Permission.VENUE_READ):
            raise Problem(403, "NOT_YOURS", f"this key cannot read member {named!r}")
        if not (named or own):
            raise Problem(403, "MEMBER_REQUIRED", "this key has no member; name one with `member`")
        return named or own

    def account(self, named: str = "") -> str:
        """The account that is meant. A caller bound to one account gets no other."""
        own, named = self.principal.account, named or self.chosen_account
        if own and named not in {"", own}:
            raise Problem(
                403,
                "NOT_YOURS",
                f"this key is limited to account {own!r}{sub_account_hint(own, named)}",
            )
        return named or own

    async def require_account(self, member: str, account: str) -> None:
        """Refuse an unknown account. Every shard knows all of them."""
        shard = next((shard for shard in self.ctx.shards if not shard.is_down), self.ctx.home)
        await self.client_on(shard).positions(member=member, account=account)

    def require_all_shards(self) -> None:
        """Refuse at once what cannot be answered without a shard that is down."""
        for shard in self.ctx.shards:
            if shard.is_down:
                raise shard.outage()

    def shard(self, name: str) -> Shard:
        """The shard that a request names."""
        for shard in self.ctx.shards:
            if shard.name == name:
                return shard
        names = ", ".join(shard.name for shard in self.ctx.shards) or "none; leave it out"
        raise invalid("shard", f"{name[:40]!r} is not one of the shards: {names}")

    def client_on(self, shard: Shard) -> AsyncClient:
        """As `client`, for one shard alone."""
        return shard.client_for(self._origin)

    @property
    def _origin(self) -> Principal:
        own = self.principal
        return own if own.address else own._replace(address=self.address)


def _stored_token(path: Path) -> str:
    path.touch(mode=0o600)
    with path.open("r+", encoding="ascii") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # the web processes start together
        if not (token := file.read().strip()):
            file.write(token := secrets.token_urlsafe(24))
    return token
