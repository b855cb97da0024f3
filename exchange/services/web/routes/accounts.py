"""The caller's identity, portfolios and fills."""

from __future__ import annotations

from exchange.gateway.translate.page_token import decode_page_token, encode_page_token
from exchange.services.runtime import Permission, allows
from exchange.services.web.decoding import Limit, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market.account_views import Fill, Portfolio, fill_view, portfolio_view
from exchange.services.web.market.fill_history import FillHistory


class Identity(View):
    """Who the caller is and what it may do."""

    name: str
    member: str
    operator: str
    permissions: list[str]


class OfMember(Params, frozen=True, kw_only=True):
    """Staff name the member; members leave it out."""

    member: Name = ""


class AccountRef(OfMember, frozen=True):
    """One account."""

    account: Name


class FillFilter(OfMember, frozen=True):
    """Which fills to list."""

    symbol: Name = ""
    account: Name = ""
    limit: Limit = 100
    page_token: str = ""


class Portfolios(View):
    """A member's accounts."""

    portfolios: list[Portfolio]


class FillPage(View):
    """Fills up to event `seq`. A page may be short; the last one has no nextPageToken."""

    trades: list[Fill]
    seq: str
    next_page_token: str | None


@route("GET", "/me", Permission.SIGNED_IN)
async def get_identity(call: Call) -> Identity:
    """Get the caller's identity and permissions."""
    who = call.principal
    permissions = [permission.name for permission in Permission if allows(who, permission)]
    return Identity(who.user or who.member or who.operator, who.member, who.operator, permissions)


@route("GET", "/portfolio", Permission.ACCOUNT_READ)
async def list_portfolios(call: Call, params: OfMember) -> Portfolios:
    """Get the balances, positions and P&L of every account."""
    rows = await call.client.portfolios(call.member(params.member), call.account())
    return Portfolios([await portfolio_view(call.markets, row) for row in rows])


@route("GET", "/portfolio/{account}", Permission.ACCOUNT_READ)
async def get_portfolio(call: Call, params: AccountRef) -> Portfolio:
    """Get the balances, positions and P&L of one account."""
    (row,) = await call.client.portfolios(call.member(params.member), call.account(params.account))
    return await portfolio_view(call.markets, row)


@route("GET", "/trades", Permission.ACCOUNT_READ)
async def list_fills(call: Call, params: FillFilter) -> FillPage:
    """List the caller's fills, newest first.

    To follow on without a gap, subscribe to `executions` from the first page's seq + 1.
    """
    member, account = call.member(params.member), call.account(params.account)
    symbol = await call.markets.filter(params.symbol)
    if account:
        await call.client.positions(member=member, account=account)  # refuses an unknown account
    filters = (member, account, symbol)
    status = await call.ctx.client.status()
    end = min(decode_page_token(params.page_token, *filters) or status.last_seq, status.last_seq)
    history = FillHistory(call.ctx.client, member, status.first_seq, end)
    reports = await history.page(
        lambda row: account in {"", row.account} and symbol in {"", row.symbol}, params.limit
    )
    fills = [fill_view(await call.markets.get(row.symbol), row) for row in reports]
    return FillPage(
        fills, str(end), encode_page_token(history.end, *filters) if history.end else None
    )
