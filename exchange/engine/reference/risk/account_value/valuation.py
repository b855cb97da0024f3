"""Account valuation: marks, equity, worst-case exposure and margin requirements.

Figures, computed from the books when they are needed; nothing is kept. All amounts are cash units
of one currency, exact; a requirement is rounded up. Cost: the instruments in which the account has
a position or an open order.

- mark: `marks.py`. Without one a position counts at cost.
- worst case in one instrument: the larger of what it can come to long and short, positions at the
  mark, orders at their price, sales at the mark where that is higher: a sale executes at its limit
  or better. Orders that only close are left out; those that turn a position count whole, as closing
  it may lose what the rest of them needs. R8.9, R8.11.
- equity: cash, plus positions at the mark, plus amounts receivable, less amounts payable; of a
  future, what it gained since it was last settled.
- What is retired nobody can sell: it secures nothing, as if it had been taken out (`cash.py`). Who
  owes it still does.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from msgspec.structs import replace

from exchange.engine.reference.accounts.accrued_interest import worst_interest
from exchange.engine.reference.accounts.fees import schedule_of, worst_fee
from exchange.engine.reference.risk.margin_requirements.offsets import (
    group_of,
    grouped,
    relief,
    uncovered_calls,
)
from exchange.engine.reference.risk.margin_requirements.requirements import (
    Leg,
    Level,
    has_own_margin,
    own_margin,
    secured_cash,
)
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import OrderFlag, Side
from exchange.model.money.risk import AccountLimits, AccountType, FeeSchedule
from exchange.model.orders.position_side import position_side_of
from exchange.model.versions.rules_version import RULES_9

_BUY = Side.BUY.value
_NO_POSITIONS: dict[int, int] = {}
_HELD_MAX = 1 << 100


class Change(NamedTuple):
    """What an order, or a replace, would add to the open orders of its side; `orders` counts."""

    instrument_id: int
    side: int
    qty: int
    value: int
    orders: int = 0


NO_CHANGE = Change(0, 0, 0, 0)


class OwnMargin(NamedTuple):
    """Parts of `gross` and `worst`, and the margin that replaces the account's rates on them."""

    gross: int = 0
    worst: int = 0
    initial: int = 0
    maintenance: int = 0


class Worth(NamedTuple):
    """An account in one currency.

    Attributes:
        cash: balance.
        equity: cash and positions.
        gross: positions at the mark, long and short added up.
        worst: sum of the worst cases.
        worst_of_one: worst case in the instrument of the change.
        buys: open buys at their price.
        fees: the most that open orders can cost in fees and accrued interest.
        buy_fees: those of the buys; the fee of a sale comes out of what it brings.
        owed: amounts payable, and what securities that it owes cost at the mark, beyond the buys
            that are open there.
        outgoing, incoming: what open orders in spot pairs would spend, with fees, and receive.
        secured: what a cash account keeps for its short puts.
        own: a margin account in the instruments that have their own margin.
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
    own: OwnMargin

    @property
    def reserved(self) -> int:
        """Cash that open buys and short puts may need, fees included (R8.11 for cash accounts)."""
        return self.buys + self.buy_fees + self.outgoing + self.secured


def position_value(state: State, account_id: int, instrument_id: int) -> int:
    """A position at the mark, signed."""
    return _value_at(state, account_id, instrument_id, quoted_mark(state.listings[instrument_id]))


def unrealised_of(state: State, account_id: int, instrument_id: int) -> int:
    """Gain or loss of a position at the mark against its cost."""
    cost = state.risk.cost(account_id, instrument_id)
    return position_value(state, account_id, instrument_id) - cost


def involved(state: State, account_id: int, change: Change = NO_CHANGE) -> list[Listing]:
    """The instruments in which an account has a position, an open order or the change, by id.

    Perpetuals are left out: their margin pools stand apart from the rest of the account (R18.5).
    """
    ids = {
        *state.positions.get(account_id, _NO_POSITIONS),
        *state.risk.exposures.of_account(account_id),
        change.instrument_id,
    }
    return [state.listings[n] for n in sorted(ids) if n and not state.listings[n].perpetual]


def leg_of(state: State, account_id: int, listing: Listing, change: Change = NO_CHANGE) -> Leg:
    """An account in one instrument, as it would be with a change to its open orders."""
    number, mark = listing.instrument.instrument_id, quoted_mark(listing)
    position = state.position(account_id, number)
    value = _value_at(state, account_id, number, mark) if position else 0
    if not listing.is_active:
        value = min(value, 0)
    return Leg(listing, position, mark, value, *exposure_with(state, account_id, number, change))


def appraise(state: State, account_id: int, currency: str, change: Change = NO_CHANGE) -> Worth:
    """The worth of an account in a currency, as it would be with a change to its open orders."""
    risk = state.risk
    limits = risk.account_limits.get(account_id)
    is_cash = limits is not None and limits.account_type == AccountType.CASH
    member_id = state.accounts[account_id].member_id
    cash, (receivable, owed) = risk.balance(account_id, currency), risk.owed(account_id, currency)
    equity, own = cash + receivable - owed, []
    gross = worst = worst_of_one = buys = fees = buy_fees = outgoing = incoming = 0
    for listing in involved(state, account_id, change):
        instrument, number = listing.instrument, listing.instrument.instrument_id
        if instrument.base_asset and currency in {instrument.base_asset, instrument.currency}:
            spent, received = _pair_flow(state, account_id, listing, currency, change)
            outgoing, incoming = outgoing + spent, incoming + received
        if instrument.base_asset or instrument.currency != currency:
            continue
        leg = leg_of(state, account_id, listing, change)
        value, case = leg.value, leg.worst_case()
        equity += value - risk.cost(account_id, number) if listing.is_future and value else value
        if number == change.instrument_id:
            worst_of_one = case
        gross += abs(value)
        worst += case
        if not listing.is_future:
            buys += leg.buy_value
        if leg.position < 0 and not (listing.is_future or listing.underlying):
            owed += max(-value - leg.buy_value, 0)
        if has_own_margin(listing):
            own.append(leg)
        interest = worst_interest(state, instrument, leg.buy_qty)
        fees, buy_fees = fees + interest, buy_fees + interest
        schedule = schedule_of(risk, number, member_id)
        if schedule is not None:
            orders = _buy_orders(state, account_id, listing, schedule, change)
            buy_fee = worst_fee(schedule, instrument, leg.buy_value, leg.buy_qty, orders)
            buy_fees += buy_fee
            fees += buy_fee + worst_fee(schedule, instrument, leg.sell_value, leg.sell_qty, 0)
    secured, margin = 0, OwnMargin()
    if own and is_cash:
        secured = sum(map(secured_cash, own))
        owed += sum(_uncovered_in(state, account_id, (group, currency)) for group in grouped(own))
    elif own and limits is not None and limits.account_type == AccountType.MARGIN:
        margin = _own_margin(state, limits, own, change)
    sums = (cash, equity, gross, worst, worst_of_one, buys, fees, buy_fees, owed)
    return Worth(*sums, outgoing, incoming, secured, margin)


def _own_margin(state: State, limits: AccountLimits, legs: list[Leg], change: Change) -> OwnMargin:
    def held(listing: Listing) -> Leg:
        return leg_of(state, limits.account_id, listing, change)

    initial, maintenance = (
        sum(own_margin(limits, leg, level) for leg in legs)
        - sum(relief(state, limits, group, held, level) for group in grouped(legs).values())
        for level in Level
    )
    gross, worst = sum(abs(leg.value) for leg in legs), sum(leg.worst_case() for leg in legs)
    return OwnMargin(gross, worst, initial, maintenance)


def uncovered(state: State, account_id: int, listing: Listing, change: Change = NO_CHANGE) -> int:
    """The value of the cover that short calls lack in the risk groups that an instrument covers."""
    groups = {group_of(x) for x in (listing, *(listing.underlying or listing).extra_of)}
    currency = listing.instrument.currency
    return sum(_uncovered_in(state, account_id, (x, currency), change) for x in sorted(groups))


def _uncovered_in(
    state: State, account_id: int, key: tuple[int, str], change: Change = NO_CHANGE
) -> int:
    def held(one: Listing) -> Leg:
        return leg_of(state, account_id, one, change)

    listings = involved(state, account_id, change)
    options = [x for x in listings if x.underlying and (group_of(x), x.instrument.currency) == key]
    return uncovered_calls([held(option) for option in options], held)


@contextmanager
def supposing(
    state: State, account_id: int, trades: list[tuple[Listing, int, int]]
) -> Iterator[None]:
    """For valuation only: the account as if it had bought (instrument, signed qty, price)."""
    moved, money, positions = set(state.moved), [], []
    for listing, qty, price in trades:
        instrument, number = listing.instrument, listing.instrument.instrument_id
        paid = qty * price * listing.scale
        if listing.is_future and state.position(account_id, number) == -qty:
            paid += state.risk.cost(account_id, number)
        money.append((instrument.currency, -paid))
        if instrument.base_asset:
            money.append((instrument.base_asset, qty * instrument.base_scale))
        else:
            positions.append((number, qty))

    def move(sign: int) -> None:
        for currency, amount in money:
            state.risk.add_cash(account_id, currency, sign * amount)
        for number, qty in positions:
            state.move_position(account_id, number, sign * qty)

    move(1)
    yield
    move(-1)
    state.moved = moved


@contextmanager
def priced_at(listing: Listing, price: int) -> Iterator[None]:
    """For valuation only: an instrument as if a mark had been supplied."""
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


def opened_by(state: State, account_id: int, listing: Listing, side: int) -> int:
    """The signed position that an order of a side works on, unless it is reduce-only."""
    number = listing.instrument.instrument_id
    if not state.is_hedged(account_id, number):
        return held_qty(state, account_id, listing)
    return state.perpetuals.position(account_id, number, position_side_of(side, 0)).side_qty


def unexited_qty(state: State, account_id: int, instrument_id: int) -> int:
    """The size of a position less its reduce-only orders; negative where they overlap."""
    position = state.position(account_id, instrument_id)
    closing = Side.SELL if position > 0 else Side.BUY
    return abs(position) - _reducing_qty(state, account_id, instrument_id, closing)


def _reducing_qty(state: State, account_id: int, instrument_id: int, side: int) -> int:
    qty = 0
    for order in state.reduce_only.get((account_id, instrument_id), {}).values():
        twin = state.twin_of(order)
        if order.side != side or (twin and not twin.flags & OrderFlag.REDUCE_ONLY):
            continue
        shared = twin.leaves_qty if twin and twin.order_id < order.order_id else 0
        qty += max(order.leaves_qty - shared, 0)
    return qty


def open_quantities(state: State, account_id: int, instrument_id: int) -> tuple[int, int]:
    """What open buys and sells can execute: reduce-only orders no more than the position.

    In hedge mode only those count that open, as the others work on the other position.
    """
    key = (account_id, instrument_id)
    exposure = state.risk.exposures.of(*key)
    if key not in state.reduce_only or state.rules_version < RULES_9:
        return exposure.buy_qty, exposure.sell_qty
    if state.is_hedged(*key):
        buys, sells = (_reducing_qty(state, *key, side) for side in (Side.BUY, Side.SELL))
        return exposure.buy_qty - buys, exposure.sell_qty - sells
    overlap = max(-unexited_qty(state, *key), 0)
    if state.position(*key) > 0:
        return exposure.buy_qty, exposure.sell_qty - overlap
    return exposure.buy_qty - overlap, exposure.sell_qty


def exposure_with(
    state: State, account_id: int, instrument_id: int, change: Change
) -> tuple[int, int, int, int]:
    """Open buy and sell quantity, then buy and sell value, as they would be after a change."""
    exposure = state.risk.exposures.of(account_id, instrument_id)
    buy_qty, sell_qty = open_quantities(state, account_id, instrument_id)
    qty, value = (change.qty, change.value) if instrument_id == change.instrument_id else (0, 0)
    if change.side == _BUY:
        return buy_qty + qty, sell_qty, exposure.buy_value + value, exposure.sell_value
    return buy_qty, sell_qty + qty, exposure.buy_value, exposure.sell_value + value


def _pair_flow(
    state: State, account_id: int, listing: Listing, asset: str, change: Change
) -> tuple[int, int]:
    """How much of one of its assets the open orders in a pair would spend and receive."""
    pair = listing.instrument
    buy_qty, sell_qty, buys, sells = exposure_with(state, account_id, pair.instrument_id, change)
    schedule = schedule_of(state.risk, pair.instrument_id, state.accounts[account_id].member_id)
    if asset == pair.base_asset:
        bought = buy_qty * pair.base_scale
        if schedule and schedule.in_received_asset:
            bought -= worst_fee(schedule, pair, bought, 0, 0)
        return sell_qty * pair.base_scale, bought
    if schedule is None or schedule.in_received_asset:
        return buys, sells
    orders = _buy_orders(state, account_id, listing, schedule, change)
    return buys + worst_fee(schedule, pair, buys, buy_qty, orders), sells


def _buy_orders(
    state: State, account_id: int, listing: Listing, schedule: FeeSchedule, change: Change
) -> int:
    """How many open buys must reserve the fee per order."""
    if not schedule.per_order:
        return 0
    number = listing.instrument.instrument_id
    orders = state.open_orders.select(account_id=account_id, instrument_id=number, side=_BUY)
    is_added = (change.instrument_id, change.side) == (number, _BUY)
    return sum(not order.is_suspended for order in orders) + change.orders * is_added


def _value_at(state: State, account_id: int, instrument_id: int, mark: int) -> int:
    if not mark:
        return state.risk.cost(account_id, instrument_id)
    return state.position(account_id, instrument_id) * mark * state.listings[instrument_id].scale
