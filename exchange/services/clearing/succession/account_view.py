"""What only the engines know of an account: its shards, costs, limits, orders and margin pools."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from exchange.api.v1 import perpetual_service_pb2 as perp
from exchange.api.v1.risk_service_pb2 import Holding, Portfolio
from exchange.model.market.instrument import Instrument
from exchange.model.orders.position_side import side_holding
from exchange.rpc.translate.money import cash_amount
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.views import owner
from exchange.services.runtime import Shard


class AccountView(NamedTuple):
    """An account's portfolio and margin pools on one shard, as read from its engine."""

    portfolio: Portfolio
    pools: perp.GetPerpetualAccountResponse

    def positions(self, market: ClearingMarket) -> Iterator[tuple[Instrument, Holding]]:
        """The open ones. A hedge has one for each side."""
        for held in self.portfolio.holdings:
            if held.qty or held.long_qty:
                listed = market.instrument(held.symbol)
                sides = [self._side(listed, qty) for qty in (held.long_qty, -held.short_qty) if qty]
                yield from ((listed, one) for one in sides or [held])

    def _side(self, listed: Instrument, qty: int) -> Holding:
        row = self.settings(listed.symbol, qty)
        cost = units(row.notional) - units(row.unrealised)
        price = cost // (qty * listed.cash_scale)
        return Holding(symbol=listed.symbol, qty=qty, cost=text(cost), average_px=price)

    def side_for(self, qty: int) -> int:
        """The `PositionSide` that holds a signed quantity; 0 in one-way mode."""
        return side_holding(qty) if self.pools.position_mode == perp.POSITION_MODE_HEDGE else 0

    def cash(self) -> dict[str, int]:
        """The balances other than 0, without the margin of perpetuals."""
        rows = self.portfolio.balances
        return {x.currency: n for x in rows if (n := units(x.cash) - units(x.in_perpetuals))}

    def immovable_margin(self, currency: str) -> int:
        """The equity above the initial margin that cannot be withdrawn."""
        (row,) = (x for x in self.portfolio.balances if x.currency == currency)
        return units(row.equity) - units(row.initial_margin) - units(row.withdrawable)

    def settings(self, symbol: str, qty: int = 1) -> perp.PerpetualPosition:
        """In a perpetual, on the side of a signed quantity; empty if it has the defaults."""
        wanted = symbol, self.side_for(qty)
        found = (one for one in self.pools.positions if (one.symbol, one.position_side) == wanted)
        return next(found, perp.PerpetualPosition())


async def read(shard: Shard, market: ClearingMarket, account: int) -> AccountView:
    """Raises ClientError."""
    if shard.is_down:
        raise shard.outage()
    member, name = owner(market, account).values()
    (portfolio,) = await shard.client.portfolios(member, name)
    if not market.perpetuals:
        return AccountView(portfolio, perp.GetPerpetualAccountResponse())
    return AccountView(portfolio, await shard.client.perpetual_account(name, member=member))


def units(shown: str) -> int:
    """An amount of the API in cash units."""
    return cash_amount(shown, "amount")


def gain(future: Instrument, held: Holding, price: int) -> int:
    """What closing a position at a price realises."""
    return held.qty * price * future.cash_scale - units(held.cost)


class MarginTopUp(NamedTuple):
    """The cash that an account must add to a perpetual's margin pool to take on a position.

    `is_above_tier` says whether the position would be too large.
    """

    cash: int
    is_above_tier: bool


async def perpetual_terms(shard: Shard, market: ClearingMarket) -> dict[str, perp.PerpetualTerms]:
    """By symbol."""
    listed = await shard.client.perpetuals() if market.perpetuals else []
    return {one.terms.symbol: one.terms for one in listed}


def margins(
    market: ClearingMarket,
    view: AccountView,
    terms: Mapping[str, perp.PerpetualTerms],
    bought: Mapping[int, tuple[int, int]],
) -> dict[int, MarginTopUp]:
    """R18.6 for a quantity and price per perpetual: initial margin and open loss."""
    found, spare = {}, {one.currency: units(one.available) for one in view.pools.wallets}
    for key, (qty, price) in sorted(bought.items()):
        listed = market.instruments[key]
        own, contract, mark = (
            view.settings(listed.symbol),
            terms[listed.symbol],
            market.mark(listed),
        )
        leverage, before = own.leverage or contract.default_leverage, units(own.notional)
        after = abs(before + qty * mark * listed.cash_scale)
        more = -((abs(before) - after) // leverage)
        needed = max(more + max(qty * (price - mark), 0) * listed.cash_scale, 0)
        if own.mode != perp.MARGIN_MODE_ISOLATED and listed.currency in spare:
            spare[listed.currency] -= (used := min(needed, spare[listed.currency]))
            needed -= used
        caps = (units(x.notional_cap) for x in contract.tiers if x.max_leverage >= leverage)
        found[key] = MarginTopUp(needed, after > max([abs(before), *caps]))
    return found
