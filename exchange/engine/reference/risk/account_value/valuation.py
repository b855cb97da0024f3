"""Account valuation: equity, worst-case exposure, reservations and margin in one currency.

The figures are computed from the state when they are needed, and nothing is cached. The work grows
with the instruments in which the account has a position or an open order. Amounts are exact cash
units, and requirements are rounded up.

- Positions count at their valuation price (`marks.py`), or at cost if there is none.
- Equity is cash, plus positions, plus receivables, less payables. A future counts with its P&L
  since it was last settled.
- The worst-case exposure in an instrument is the larger of the long and the short that the position
  and open orders can reach (R8.9, R8.11). Orders count at their price. A sale executes at its limit
  or better, so it counts at the mark if that is higher. Orders that only close are left out. Orders
  that reverse a position count in full, because closing it may lose what the rest of them needs.
- Delisted holdings have no collateral value, as if they had been withdrawn (`cash.py`). Short
  positions in them remain owed.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from exchange.engine.reference.accounts.accrued_interest import worst_interest
from exchange.engine.reference.accounts.fees import schedule_of, worst_fee
from exchange.engine.reference.risk.margin_requirements.offsets import (
    legs_by_risk_group,
    margin_offset,
    risk_group_of,
    uncovered_call_value,
)
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLeg,
    MarginLevel,
    has_own_margin,
    own_margin,
    secured_cash,
)
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import OrderFlag, Side
from exchange.model.money.risk import AccountLimits, AccountType, FeeSchedule
from exchange.model.orders.position_side import position_side_of
from exchange.model.versions.rules_version import RULES_9

_BUY = Side.BUY.value
_NO_POSITIONS: dict[int, int] = {}
_HELD_MAX = 1 << 100


class ExposureChange(NamedTuple):
    """What a new order or a replace would add to an account's open orders on one side.

    Attributes:
        qty, value: the added base units and cash units. A replace can make them negative.
        orders: the number of added orders, for fees that are charged per order.
    """

    instrument_id: int
    side: int
    qty: int
    value: int
    orders: int = 0


NO_CHANGE = ExposureChange(0, 0, 0, 0)


class OwnMarginTotals(NamedTuple):
    """An account's totals in options and in instruments with their own margin terms.

    Attributes:
        gross, worst: these instruments' part of the account's gross and worst-case exposure.
        initial, maintenance: their margin after offsets, which replaces the account's rates.
    """

    gross: int = 0
    worst: int = 0
    initial: int = 0
    maintenance: int = 0


class AccountValuation(NamedTuple):
    """An account's cash, equity, exposure and reservations in one currency, in cash units.

    Attributes:
        cash: the balance.
        equity: cash, positions and receivables, less payables.
        gross: long and short positions at the mark, added up.
        worst: the worst-case exposure, summed over the instruments.
        worst_of_one: the released name of `instrument_exposure`.
        buys: open buys at their price, except in futures and spot pairs.
        fees: the most that open orders can cost in fees and accrued interest.
        buy_fees: the buys' part of `fees`. A sale pays its fee from its proceeds.
        owed: payables, plus the cost at the mark of the securities that the account owes, beyond
            its open buys of them.
        outgoing, incoming: what open orders in spot pairs would spend, with fees, and receive.
        secured: the cash that secures a cash account's short puts.
        own: a margin account's totals in the instruments that have their own margin.
    """

    cash: int
    equity: int
    gross: int
    worst: int
    worst_of_one: int
    buys: int
    fees: int
    buy_fees: int
    owed: int
    outgoing: int
    incoming: int
    secured: int
    own: OwnMarginTotals

    @property
    def instrument_exposure(self) -> int:
        """The worst-case exposure in the instrument whose orders change (R8.12)."""
        return self.worst_of_one

    @property
    def reserved(self) -> int:
        """Cash that open buys and short puts may need, fees included (R8.11 for cash accounts)."""
        return self.buys + self.buy_fees + self.outgoing + self.secured


def position_value(state: State, account_id: int, instrument_id: int) -> int:
    """The signed value of a position at its valuation price."""
    return _value_at(
        state, account_id, instrument_id, valuation_price(state.listings[instrument_id])
    )


def unrealised_of(state: State, account_id: int, instrument_id: int) -> int:
    """The unrealised P&L of a position: its value less its cost."""
    cost = state.risk.cost(account_id, instrument_id)
    return position_value(state, account_id, instrument_id) - cost


def involved_listings(
    state: State, account_id: int, change: ExposureChange = NO_CHANGE
) -> list[Listing]:
    """The instruments of an account's positions, its open orders and a change, sorted by id.

    Perpetuals are left out, because their margin pools stand apart from the account (R18.5).
    """
    instrument_ids = {
        *state.positions.get(account_id, _NO_POSITIONS),
        *state.risk.exposures.of_account(account_id),
        change.instrument_id,
    }
    return [
        state.listings[instrument_id]
        for instrument_id in sorted(instrument_ids)
        if instrument_id and not state.listings[instrument_id].perpetual
    ]


def leg_of(
    state: State, account_id: int, listing: Listing, change: ExposureChange = NO_CHANGE
) -> MarginLeg:
    """An account's position and open orders in one instrument, as they would be after a change."""
    instrument_id = listing.instrument.instrument_id
    mark = valuation_price(listing)
    position = state.position(account_id, instrument_id)
    value = _value_at(state, account_id, instrument_id, mark) if position else 0
    if not listing.is_active:  # a delisted long is no collateral, but a short remains owed
        value = min(value, 0)
    buy_qty, sell_qty, buy_value, sell_value = exposure_with(
        state, account_id, instrument_id, change
    )
    return MarginLeg(listing, position, mark, value, buy_qty, sell_qty, buy_value, sell_value)


def value_account(
    state: State, account_id: int, currency: str, change: ExposureChange = NO_CHANGE
) -> AccountValuation:
    """Value an account in one currency, as it would be after a change to its open orders."""
    risk = state.risk
    limits = risk.account_limits.get(account_id)
    is_cash_account = limits is not None and limits.account_type == AccountType.CASH
    member_id = state.accounts[account_id].member_id
    cash = risk.balance(account_id, currency)
    receivable, owed = risk.owed(account_id, currency)
    equity = cash + receivable - owed
    own_legs = []  # in the instruments that have their own margin
    gross = worst = instrument_exposure = buys = fees = buy_fees = outgoing = incoming = 0
    for listing in involved_listings(state, account_id, change):
        instrument = listing.instrument
        instrument_id = instrument.instrument_id
        if instrument.base_asset and currency in {instrument.base_asset, instrument.currency}:
            spent, received = _pair_flow(state, account_id, listing, currency, change)
            outgoing += spent
            incoming += received
        if instrument.base_asset or instrument.currency != currency:
            continue
        leg = leg_of(state, account_id, listing, change)
        value = leg.value
        exposure = leg.worst_case()
        equity += value
        if listing.is_future and value:  # only its P&L since the last settlement counts
            equity -= risk.cost(account_id, instrument_id)
        if instrument_id == change.instrument_id:
            instrument_exposure = exposure
        gross += abs(value)
        worst += exposure
        if not listing.is_future:
            buys += leg.buy_value
        if leg.position < 0 and not (listing.is_future or listing.underlying):
            owed += max(-value - leg.buy_value, 0)
        if has_own_margin(listing):
            own_legs.append(leg)
        interest = worst_interest(state, instrument, leg.buy_qty)
        fees += interest
        buy_fees += interest
        schedule = schedule_of(risk, instrument_id, member_id)
        if schedule is not None:
            buy_count = _buy_order_count(state, account_id, listing, schedule, change)
            buy_fee = worst_fee(schedule, instrument, leg.buy_value, leg.buy_qty, buy_count)
            buy_fees += buy_fee
            fees += buy_fee + worst_fee(schedule, instrument, leg.sell_value, leg.sell_qty, 0)
    secured = 0
    own = OwnMarginTotals()
    if own_legs and is_cash_account:
        secured = sum(map(secured_cash, own_legs))
        for group_id in legs_by_risk_group(own_legs):
            owed += _missing_cover_in(state, account_id, group_id, currency)
    elif own_legs and limits is not None and limits.account_type == AccountType.MARGIN:
        own = _own_margin_totals(state, limits, own_legs, change)
    return AccountValuation(
        cash,
        equity,
        gross,
        worst,
        instrument_exposure,
        buys,
        fees,
        buy_fees,
        owed,
        outgoing,
        incoming,
        secured,
        own,
    )


def _own_margin_totals(
    state: State, limits: AccountLimits, legs: list[MarginLeg], change: ExposureChange
) -> OwnMarginTotals:
    def leg_in(listing: Listing) -> MarginLeg:
        return leg_of(state, limits.account_id, listing, change)

    def margin_at(level: MarginLevel) -> int:
        before_offsets = sum(own_margin(limits, leg, level) for leg in legs)
        groups = legs_by_risk_group(legs).values()
        return before_offsets - sum(
            margin_offset(state, limits, group, leg_in, level) for group in groups
        )

    initial = margin_at(MarginLevel.INITIAL)
    maintenance = margin_at(MarginLevel.MAINTENANCE)
    gross = sum(abs(leg.value) for leg in legs)
    worst = sum(leg.worst_case() for leg in legs)
    return OwnMarginTotals(gross, worst, initial, maintenance)


def missing_call_cover(
    state: State, account_id: int, listing: Listing, change: ExposureChange = NO_CHANGE
) -> int:
    """The value of the cover that short calls lack, in the risk groups that use an instrument."""
    underlying = listing.underlying or listing
    group_ids = {risk_group_of(member) for member in (listing, *underlying.extra_of)}
    currency = listing.instrument.currency
    return sum(
        _missing_cover_in(state, account_id, group_id, currency, change)
        for group_id in sorted(group_ids)
    )


def _missing_cover_in(
    state: State, account_id: int, group_id: int, currency: str, change: ExposureChange = NO_CHANGE
) -> int:
    """The value of the cover that short calls lack in one risk group."""

    def leg_in(listing: Listing) -> MarginLeg:
        return leg_of(state, account_id, listing, change)

    options = [
        listing
        for listing in involved_listings(state, account_id, change)
        if listing.underlying
        and risk_group_of(listing) == group_id
        and listing.instrument.currency == currency
    ]
    return uncovered_call_value([leg_in(option) for option in options], leg_in)


@contextmanager
def assume_trades(
    state: State, account_id: int, trades: list[tuple[Listing, int, int]]
) -> Iterator[None]:
    """Change an account temporarily as if it had traded. Use this only to value the account.

    Each trade is an instrument, the signed quantity bought, and the price.
    """
    previously_moved = set(state.moved)
    cash_changes = []
    position_changes = []
    for listing, qty, price in trades:
        instrument = listing.instrument
        instrument_id = instrument.instrument_id
        paid = qty * price * listing.scale
        if listing.is_future and state.position(account_id, instrument_id) == -qty:
            # The cost of a flat future no longer counts in equity, so it is taken from cash.
            paid += state.risk.cost(account_id, instrument_id)
        cash_changes.append((instrument.currency, -paid))
        if instrument.base_asset:
            cash_changes.append((instrument.base_asset, qty * instrument.base_scale))
        else:
            position_changes.append((instrument_id, qty))

    def apply(sign: int) -> None:
        for currency, amount in cash_changes:
            state.risk.add_cash(account_id, currency, sign * amount)
        for instrument_id, qty in position_changes:
            state.move_position(account_id, instrument_id, sign * qty)

    apply(1)
    yield
    apply(-1)
    state.moved = previously_moved


@contextmanager
def assume_mark(listing: Listing, price: int) -> Iterator[None]:
    """Price an instrument temporarily as if a mark had been supplied. Use this only to value."""
    supplied = listing.supplied
    listing.supplied = replace(supplied, mark=replace(supplied.mark, mark_price=price))
    try:
        yield
    finally:
        listing.supplied = supplied


def held_qty(state: State, account_id: int, listing: Listing) -> int:
    """The position, or for a spot pair the balance of its base asset in base units."""
    instrument = listing.instrument
    if not instrument.base_asset:
        return state.position(account_id, instrument.instrument_id)
    qty = state.risk.balance(account_id, instrument.base_asset) // instrument.base_scale
    return max(-_HELD_MAX, min(qty, _HELD_MAX))


def position_for_side(state: State, account_id: int, listing: Listing, side: int) -> int:
    """The signed position that an order of a side changes, unless the order is reduce-only.

    In hedge mode (R18.13) that is the long for a buy and the short for a sale.
    """
    instrument_id = listing.instrument.instrument_id
    if not state.is_hedged(account_id, instrument_id):
        return held_qty(state, account_id, listing)
    return state.perpetuals.position(account_id, instrument_id, position_side_of(side, 0)).side_qty


def position_less_reduce_only(state: State, account_id: int, instrument_id: int) -> int:
    """The size of a position less its reduce-only orders. It is negative if they exceed it."""
    position = state.position(account_id, instrument_id)
    closing_side = Side.SELL if position > 0 else Side.BUY
    return abs(position) - _reduce_only_qty(state, account_id, instrument_id, closing_side)


def _reduce_only_qty(state: State, account_id: int, instrument_id: int, side: int) -> int:
    """The open quantity of a side's reduce-only orders.

    An OCO counts with its larger order, and only if both of its orders are reduce-only.
    """
    qty = 0
    for order in state.reduce_only.get((account_id, instrument_id), {}).values():
        twin = state.twin_of(order)
        if order.side != side or (twin and not twin.flags & OrderFlag.REDUCE_ONLY):
            continue
        counted_with_twin = twin.leaves_qty if twin and twin.order_id < order.order_id else 0
        qty += max(order.leaves_qty - counted_with_twin, 0)
    return qty


def open_quantities(state: State, account_id: int, instrument_id: int) -> tuple[int, int]:
    """How much the open buys and sells can execute. Reduce-only orders count up to the position.

    In hedge mode only opening orders count, because the others change the opposite position.
    """
    exposure = state.risk.exposures.of(account_id, instrument_id)
    if (account_id, instrument_id) not in state.reduce_only or state.rules_version < RULES_9:
        return exposure.buy_qty, exposure.sell_qty
    if state.is_hedged(account_id, instrument_id):
        closing_buys = _reduce_only_qty(state, account_id, instrument_id, Side.BUY)
        closing_sells = _reduce_only_qty(state, account_id, instrument_id, Side.SELL)
        return exposure.buy_qty - closing_buys, exposure.sell_qty - closing_sells
    excess_qty = max(-position_less_reduce_only(state, account_id, instrument_id), 0)
    if state.position(account_id, instrument_id) > 0:
        return exposure.buy_qty, exposure.sell_qty - excess_qty
    return exposure.buy_qty - excess_qty, exposure.sell_qty


def exposure_with(
    state: State, account_id: int, instrument_id: int, change: ExposureChange
) -> tuple[int, int, int, int]:
    """The open buy quantity, sell quantity, buy value and sell value after a change."""
    exposure = state.risk.exposures.of(account_id, instrument_id)
    buy_qty, sell_qty = open_quantities(state, account_id, instrument_id)
    if instrument_id != change.instrument_id:
        return buy_qty, sell_qty, exposure.buy_value, exposure.sell_value
    if change.side == _BUY:
        buy_value = exposure.buy_value + change.value
        return buy_qty + change.qty, sell_qty, buy_value, exposure.sell_value
    sell_value = exposure.sell_value + change.value
    return buy_qty, sell_qty + change.qty, exposure.buy_value, sell_value


def _pair_flow(
    state: State, account_id: int, listing: Listing, asset: str, change: ExposureChange
) -> tuple[int, int]:
    """How much of one of a spot pair's assets the open orders in it would spend and receive."""
    pair = listing.instrument
    buy_qty, sell_qty, buy_value, sell_value = exposure_with(
        state, account_id, pair.instrument_id, change
    )
    schedule = schedule_of(state.risk, pair.instrument_id, state.accounts[account_id].member_id)
    if asset == pair.base_asset:
        received = buy_qty * pair.base_scale
        if schedule and schedule.in_received_asset:
            received -= worst_fee(schedule, pair, received, 0, 0)
        return sell_qty * pair.base_scale, received
    if schedule is None or schedule.in_received_asset:
        return buy_value, sell_value
    buy_count = _buy_order_count(state, account_id, listing, schedule, change)
    return buy_value + worst_fee(schedule, pair, buy_value, buy_qty, buy_count), sell_value


def _buy_order_count(
    state: State, account_id: int, listing: Listing, schedule: FeeSchedule, change: ExposureChange
) -> int:
    """How many open buys must reserve the fee per order."""
    if not schedule.per_order:
        return 0
    instrument_id = listing.instrument.instrument_id
    orders = state.open_orders.select(account_id=account_id, instrument_id=instrument_id, side=_BUY)
    count = sum(not order.is_suspended for order in orders)
    if change.instrument_id == instrument_id and change.side == _BUY:
        count += change.orders
    return count


def _value_at(state: State, account_id: int, instrument_id: int, mark: int) -> int:
    """The signed value of a position at a mark, or its cost if the mark is 0."""
    if not mark:
        return state.risk.cost(account_id, instrument_id)
    return state.position(account_id, instrument_id) * mark * state.listings[instrument_id].scale
