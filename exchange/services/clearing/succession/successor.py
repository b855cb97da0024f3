"""Whether an account can afford what the books give it, by the engine's risk model."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from exchange.api.v1.common_pb2 import SIDE_BUY, Order
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.valuation import value_account
from exchange.engine.reference.risk.order_checks.reservations import OpenOrderTotals
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import State
from exchange.model.enums import AssetClass
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.transfer import Obligation, ObligationChanged
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.valuation_price import add_listing, link_options
from exchange.services.clearing.defaults.parties import holdings


def lacking(
    books: ClearingBooks,
    limits: AccountLimits,
    orders: Sequence[Order],
    costs: Mapping[int, int],
    unusable: Mapping[str, int] | None = None,
) -> Counter[tuple[str, str]]:
    """By what is lacking and currency, over all shards. `costs` are those of its futures."""
    account, found = limits.account_id, Counter[tuple[str, str]]()
    state = _state(books, limits, orders, costs)
    for currency, amount in (unusable or {}).items():
        state.risk.add_cash(account, currency, -amount)
    listed = (state.listings[key].instrument for key in state.positions.get(account, ()))
    for currency in {*state.risk.currencies(account), *(one.currency for one in listed)}:
        whole, root = value_collateral(state, account, currency), root_currency(state, currency)
        if limits.account_type == AccountType.CASH:
            worth = value_account(state, account, currency)
            found["cash", currency] = -min(worth.cash - worth.reserved - worth.owed, worth.equity)
        elif limits.account_type == AccountType.MARGIN:
            found["initial margin", root] = -whole.spare(limits)
        if limits.credit_limit:
            found["credit", root] = whole.worst + max(-whole.equity, 0) - limits.credit_limit
    return +found


def unfit_for_cash(books: ClearingBooks, account: int) -> set[str]:
    """The futures and short securities of an account, which a cash account cannot have."""
    return {
        one.symbol
        for (_, unit), qty in holdings(books, [account]).items()
        if (one := books.market.security(unit))
        and one.instrument_id not in books.market.perpetuals
        and (one.asset_class == AssetClass.FUTURE or (qty < 0 and not one.option.underlying_id))
    }


def _state(
    books: ClearingBooks, limits: AccountLimits, orders: Sequence[Order], costs: Mapping[int, int]
) -> State:
    market, account, state = books.market, limits.account_id, State()
    dated = sorted(market.instruments.keys() - market.perpetuals.keys())
    listings = {market.instruments[key].symbol: add_listing(books, state, key) for key in dated}
    link_options(books, state)
    state.put_account(market.accounts[account])
    state.risk.account_limits[account] = limits
    for (_, unit), amount in holdings(books, [account]).items():
        if (security := market.security(unit)) is None:
            state.risk.add_cash(account, unit, amount)
        elif security.instrument_id in state.listings:
            state.move_position(account, security.instrument_id, amount)
    for key, cost in costs.items():
        if state.position(account, key):
            state.risk.holding(account, key).cost = cost
        else:
            state.risk.add_cash(account, market.instruments[key].currency, -cost)
    for name, owed in books.owed.items():
        row = Obligation(account, owed.amounts.get(account, 0), owed.currency)
        state.risk.put_obligation(ObligationChanged(row, name))
    exposures = state.risk.exposures.by_account.setdefault(account, {})
    for order in orders:
        if listing := listings.get(order.symbol):
            held = exposures.setdefault(listing.instrument.instrument_id, OpenOrderTotals())
            qty = order.leaves_qty
            value = qty * (order.price or valuation_price(listing)) * listing.scale
            if order.side == SIDE_BUY:
                held.buy_qty, held.buy_value = held.buy_qty + qty, held.buy_value + value
            else:
                held.sell_qty, held.sell_value = held.sell_qty + qty, held.sell_value + value
    return state
