"""A query that values accounts at supposed prices. It leaves the state as it was."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

from msgspec.structs import asdict, replace

from exchange.engine.reference.perpetuals import pools
from exchange.engine.reference.perpetuals.mark_price import take_index
from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.margin_calls.margin import maintenance
from exchange.engine.reference.risk.prices.asset_rates import root_of
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.risk.prices.price_guard import centered, near_index
from exchange.engine.reference.state import Listing, State
from exchange.engine.stress_views import (
    DISTANCE_MAX,
    DISTANCE_SCALE,
    PoolRiskView,
    StressPage,
    StressQuery,
)
from exchange.model.money.margin import SuppliedMark
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.units import PRICE_MAX


def stress(state: State, query: StressQuery) -> StressPage:
    """The pools of the next accounts."""
    found, account_id, budget = list[PoolRiskView](), query.after, query.budget
    with ExitStack() as undo:
        for row in list(_supposed_marks(state, query)):
            _suppose(state, row, undo)
        while budget > 0 and account_id < len(state.accounts):
            account_id += 1
            budget -= 1 + len(state.positions.get(account_id, ()))
            found += [*_pools(state, account_id), *_margin_account(state, account_id)]
    near = [pool for pool in found if pool.distance <= query.within]
    return StressPage(near, account_id if account_id < len(state.accounts) else 0)


def _supposed_marks(state: State, query: StressQuery) -> Iterator[SuppliedMark]:
    market = (SuppliedMark(n) for n, x in state.listings.items() if _moves_with_market(state, x))
    for row in market if query.move_bp and not query.marks else query.marks:
        listing = state.listings.get(row.instrument_id)
        if listing is None or not listing.is_active:
            continue
        if row.mark_price or row.index_price:
            yield row
        elif query.move_bp and (mark := quoted_mark(listing)):
            move = abs(mark - listing.instrument.price_offset) * query.move_bp // BASIS_POINTS
            price = max(1, min(mark + move, PRICE_MAX))
            yield replace(listing.supplied.mark, mark_price=price, index_price=price)


def _moves_with_market(state: State, listing: Listing) -> bool:
    """An option follows its underlying, and a cross rate stays if both its assets move."""
    instrument = listing.instrument
    is_cross = instrument.base_asset and root_of(state, instrument.currency) != instrument.currency
    return not (instrument.option.underlying_id or is_cross)


def _suppose(state: State, row: SuppliedMark, undo: ExitStack) -> None:
    listing = state.listings[row.instrument_id]
    if listing.perpetual:
        for name, value in asdict(listing.contract).items():
            undo.callback(setattr, listing.contract, name, value)
        take_index(state, listing, row)
        return
    valuation = listing.guard.valuation
    undo.callback(setattr, listing, "supplied", listing.supplied)
    undo.callback(setattr, listing.guard, "valuation", valuation)
    listing.supplied = replace(listing.supplied, mark=row)
    price = near_index(listing, valuation.price) if valuation.protection_bp else 0
    if not valuation.low < price < valuation.high:
        listing.guard.valuation = centered(listing, price)


def _pools(state: State, account_id: int) -> Iterator[PoolRiskView]:
    for pool in sorted({x.pool for x in state.perpetuals.of_account(account_id)}):
        if positions := pools.open_positions(state, pool):
            worst = min(positions, key=lambda x: pools.unrealised_of(state, x))
            worth, listing = pools.worth_of(state, pool), state.listings[worst.instrument_id]
            figures = worth.equity, worth.maintenance, worth.gross
            whose = account_id, worst.mode, worst.instrument_id
            yield PoolRiskView(_distance(*figures), *whose, *figures, listing.instrument.currency)


def _margin_account(state: State, account_id: int) -> Iterator[PoolRiskView]:
    if account_id not in state.risk.margin_accounts:
        return
    held = (state.listings[n].instrument.currency for n in state.positions.get(account_id, ()))
    for currency in sorted(
        {root_of(state, x) for x in (*held, *state.risk.currencies(account_id))}
    ):
        worth = collateral(state, account_id, currency)
        if (required := maintenance(state, account_id, worth)) > 0:
            figures = worth.equity, required, worth.gross
            yield PoolRiskView(_distance(*figures), account_id, 0, 0, *figures, currency)


def _distance(equity: int, required: int, gross: int) -> int:
    distance = (equity - required) * DISTANCE_SCALE // max(gross, 1)
    return max(-DISTANCE_MAX, min(distance, DISTANCE_MAX))
