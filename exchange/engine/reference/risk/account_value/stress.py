"""The stress test query, which values accounts at hypothetical prices and changes no state."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

from msgspec.structs import asdict, replace

from exchange.engine.reference.perpetuals import pools
from exchange.engine.reference.perpetuals.mark_price import take_index
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.margin_calls.calls_and_variation_margin import (
    maintenance_margin_of,
)
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.risk.prices.price_guard import centered_guard, clamp_to_index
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


def run_stress_query(state: State, query: StressQuery) -> StressPage:
    """The next page of margin pools and margin accounts within `query.within` of liquidation."""
    views: list[PoolRiskView] = []
    account_id = query.after
    budget = query.budget
    with ExitStack() as undo:
        # All shocks are computed before any is applied, since one price can depend on another.
        for mark in list(_stressed_marks(state, query)):
            _apply_mark(state, mark, undo)
        while budget > 0 and account_id < len(state.accounts):
            account_id += 1
            budget -= 1 + len(state.positions.get(account_id, ()))
            views += _perpetual_pool_views(state, account_id)
            views += _margin_account_views(state, account_id)
    at_risk = [view for view in views if view.distance <= query.within]
    next_after = account_id if account_id < len(state.accounts) else 0
    return StressPage(at_risk, next_after)


def _stressed_marks(state: State, query: StressQuery) -> Iterator[SuppliedMark]:
    """The query's prices. A row without a price moves by `move_bp`, as all do without any row."""
    rows = query.marks
    if query.move_bp and not rows:
        rows = tuple(
            SuppliedMark(instrument_id)
            for instrument_id, listing in state.listings.items()
            if _moves_with_market(state, listing)
        )
    for row in rows:
        listing = state.listings.get(row.instrument_id)
        if listing is None or not listing.is_active:
            continue
        if row.mark_price or row.index_price:
            yield row
        elif query.move_bp and (mark := valuation_price(listing)):
            move = abs(mark - listing.instrument.price_offset) * query.move_bp // BASIS_POINTS
            price = max(1, min(mark + move, PRICE_MAX))
            yield replace(listing.supplied.mark, mark_price=price, index_price=price)


def _moves_with_market(state: State, listing: Listing) -> bool:
    """Whether a market-wide move shocks an instrument's own price.

    An option follows its underlying instead, and a cross rate stays if both its assets move.
    """
    instrument = listing.instrument
    is_cross = (
        instrument.base_asset and root_currency(state, instrument.currency) != instrument.currency
    )
    return not (instrument.option.underlying_id or is_cross)


def _apply_mark(state: State, mark: SuppliedMark, undo: ExitStack) -> None:
    """Price an instrument as if `mark` had been supplied, until `undo` is closed."""
    listing = state.listings[mark.instrument_id]
    if listing.perpetual:
        for name, value in asdict(listing.contract).items():
            undo.callback(setattr, listing.contract, name, value)
        take_index(state, listing, mark)
        return
    valuation = listing.guard.valuation
    undo.callback(setattr, listing, "supplied", listing.supplied)
    undo.callback(setattr, listing.guard, "valuation", valuation)
    listing.supplied = replace(listing.supplied, mark=mark)
    price = clamp_to_index(listing, valuation.price) if valuation.protection_bp else 0
    if not valuation.low < price < valuation.high:
        listing.guard.valuation = centered_guard(listing, price)


def _perpetual_pool_views(state: State, account_id: int) -> Iterator[PoolRiskView]:
    account_pools = {position.pool for position in state.perpetuals.of_account(account_id)}
    for pool in sorted(account_pools):
        positions = pools.open_positions(state, pool)
        if not positions:
            continue
        worst_position = min(positions, key=lambda position: pools.unrealised_of(state, position))
        valuation = pools.worth_of(state, pool)
        yield PoolRiskView(
            distance=_distance(valuation.equity, valuation.maintenance, valuation.gross),
            account_id=account_id,
            mode=worst_position.mode,
            instrument_id=worst_position.instrument_id,
            equity=valuation.equity,
            maintenance=valuation.maintenance,
            gross=valuation.gross,
            currency=state.listings[worst_position.instrument_id].instrument.currency,
        )


def _margin_account_views(state: State, account_id: int) -> Iterator[PoolRiskView]:
    if account_id not in state.risk.margin_accounts:
        return
    currencies = state.risk.currencies(account_id)
    for instrument_id in state.positions.get(account_id, ()):
        currencies.add(state.listings[instrument_id].instrument.currency)
    for root in sorted({root_currency(state, currency) for currency in currencies}):
        valuation = value_collateral(state, account_id, root)
        required = maintenance_margin_of(state, account_id, valuation)
        if required > 0:
            yield PoolRiskView(
                distance=_distance(valuation.equity, required, valuation.gross),
                account_id=account_id,
                mode=0,
                instrument_id=0,
                equity=valuation.equity,
                maintenance=required,
                gross=valuation.gross,
                currency=root,
            )


def _distance(equity: int, required: int, gross: int) -> int:
    """The distance to liquidation: equity above maintenance margin, in millionths of `gross`."""
    distance = (equity - required) * DISTANCE_SCALE // max(gross, 1)
    return max(-DISTANCE_MAX, min(distance, DISTANCE_MAX))
