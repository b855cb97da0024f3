"""The caller's identity and portfolios."""

from __future__ import annotations

from msgspec import UNSET, UnsetType

from exchange.client import AsyncClient
from exchange.model.notation.decimals import field_units
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.rpc.translate.money import cash_text
from exchange.services.runtime import Permission, allows
from exchange.services.web.decoding import Amount, ClientId, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market.account_views import Portfolio, portfolio_view


class Identity(View):
    """Who the caller is and what it may do, and the venue's shards if it has any."""

    name: str
    member: str
    operator: str
    permissions: list[str]
    shards: list[str] | UnsetType = UNSET
    user: str | UnsetType = UNSET
    role: str | UnsetType = UNSET
    account: str | UnsetType = UNSET


class OfMember(Params, frozen=True, kw_only=True):
    """Parameters that select a member. Staff name it; members leave it out."""

    member: Name = ""


class OnShard(OfMember, frozen=True, kw_only=True):
    """Parameters that select a member's funds on one shard; by default the sum over all.

    An order can spend only what its own shard holds.
    """

    shard: Name = ""


class AccountRef(OnShard, frozen=True):
    """Parameters that select one account of a member."""

    account: Name


class Portfolios(View):
    """The portfolios of all accounts of a member."""

    portfolios: list[Portfolio]


class ShardTransfer(Params, frozen=True, kw_only=True):
    """A request to move the caller's withdrawable funds between shards.

    The default is the main account.
    """

    asset: Name
    amount: Amount
    from_shard: Name
    to_shard: Name
    account: Name = ""
    request_id: ClientId = ""


class ShardTransferred(View):
    """The result of a transfer of funds between shards.

    Funds that are not credited yet will arrive. Do not send them again under a new id.
    """

    credited: bool


@route("GET", "/me", Permission.SIGNED_IN)
async def get_identity(call: Call) -> Identity:
    """Get the caller's identity and permissions."""
    who, shards = call.principal, [shard.name for shard in call.ctx.shards if shard.name]
    permissions = [permission.name for permission in Permission if allows(who, permission)]
    return Identity(
        who.user or who.member or who.operator,
        who.member,
        who.operator,
        permissions,
        shards or UNSET,
        who.user or UNSET,
        who.role or UNSET,
        who.account or UNSET,
    )


def _client(call: Call, params: OnShard) -> AsyncClient:
    if params.shard:
        return call.client_on(call.shard(params.shard))
    call.require_all_shards()
    return call.client


@route("GET", "/portfolio", Permission.ACCOUNT_READ)
async def list_portfolios(call: Call, params: OnShard) -> Portfolios:
    """Get the balances, positions and P&L of every account."""
    rows = await _client(call, params).portfolios(call.member(params.member), call.account())
    return Portfolios([await portfolio_view(call.markets, row) for row in rows])


@route("GET", "/portfolio/{account}", Permission.ACCOUNT_READ)
async def get_portfolio(call: Call, params: AccountRef) -> Portfolio:
    """Get the balances, positions and P&L of one account."""
    (row,) = await _client(call, params).portfolios(
        call.member(params.member), call.account(params.account)
    )
    return await portfolio_view(call.markets, row)


@route("POST", "/shard-transfers", Permission.TRADE)
async def transfer_to_shard(call: Call, params: ShardTransfer) -> ShardTransferred:
    """Move a currency or coin to the same account on another shard."""
    credited = await call.client.transfer_to_shard(
        params.asset.strip().upper(),
        cash_text(field_units(params.amount, CASH_DECIMALS, "amount", NOTIONAL_MAX)),
        from_shard=call.shard(params.from_shard).name,
        to_shard=call.shard(params.to_shard).name,
        account=call.account(params.account),
        request_id=params.request_id,
    )
    return ShardTransferred(credited)
