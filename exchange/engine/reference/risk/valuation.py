"""Account valuation: marks, equity, worst-case exposure and margin requirements.

Figures, computed from the books when they are needed; nothing is kept. All amounts are cash units
of one currency, exact; a requirement is rounded up. Cost: the instruments in which the account has
a position or an open order.

- mark: last price of today, else reference price: on an ex-date that is another than the last price
  of the day before. Without any a position counts at cost. In CONTINUOUS, where a bid and an ask
  are displayed, positions count at the mark held within these: one lot in a gap of the book calls
  nobody once the market is back. But quotes move it no further than the reference price or the
  average of the late trades (`late_trades.py`): two lots far away, where nobody trades, would lend
  money or call others. Elsewhere quotes prove nothing, as nobody can take them.
- worst case in one instrument: the larger of what it can come to long and short, positions at the
  mark, orders at their price, sales at the mark where that is higher: a sale executes at its limit
  or better. Orders that only close are left out; those that turn a position count whole, as closing
  it may lose what the rest of them needs. R8.9, R8.11.
- equity: cash, plus positions at the mark; of a future, what it gained since it was last settled.
- What is retired nobody can sell: it secures nothing, as if it had been taken out (`cash.py`). Who
  owes it still does.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.accounts.fees import schedule_of, worst_fee
from exchange.engine.reference.book.late_trades import average_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, InstrumentStatus, OrderFlag, Phase, Side
from exchange.model.risk import BASIS_POINTS
from exchange.model.rules_version import RULES_9

_BUY = Side.BUY.value
_CONTINUOUS = Phase.CONTINUOUS.value
_FUTURE = AssetClass.FUTURE.value
_ACTIVE = InstrumentStatus.ACTIVE.value
_NO_POSITIONS: dict[int, int] = {}
_HELD_MAX = 1 << 100


class Change(NamedTuple):
    """What an order, or a replace, would add to the open orders of its side."""

    instrument_id: int
    side: int
    qty: int
    value: int


NO_CHANGE = Change(0, 0, 0, 0)

UNKNOWN_VALUE = 1 << 160
"""What an order may come to where nothing says a price: more than anybody has, cash units."""


class Worth(NamedTuple):
    """An account in one currency.

    Attributes:
        cash: balance.
        equity: cash and positions.
        gross: positions at the mark, long and short added up.
        worst: sum of the worst cases.
        worst_of_one: worst case in the instrument of the change.
        buys: open buys at their price.
        fees: the most that open orders can cost in fees.
        buy_fees: those of the buys; the fee of a sale comes out of what it brings.
        owed: what securities that it owes cost at the mark, beyond the buys that are open there.
        outgoing, incoming: what open orders in spot pairs would spend, with fees, and receive.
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

    @property
    def reserved(self) -> int:
        """Cash that open buys may need, fees included (R8.11 for cash accounts)."""
        return self.buys + self.buy_fees + self.outgoing


def mark_of(listing: Listing) -> int:
    """The last price of today, else the reference price, 1e-9 quote units; 0 = there is none."""
    last_price, reference_price = listing.last_price, listing.instrument.reference_price
    return last_price if listing.session.has_traded or not reference_price else reference_price


def quoted_mark(listing: Listing) -> int:
    """The price that positions are valued at: the mark, held within the displayed bid and ask.

    Quotes move it towards what was paid only: the reference price and the average of late trades.
    """
    mark = mark_of(listing)
    if not mark or listing.phase != _CONTINUOUS:
        return mark
    bid, _, ask, _ = listing.book.shown()
    if not 0 < bid < ask or bid <= mark <= ask:
        return mark
    average = average_price(listing.session.late, 1)
    paid = (mark, listing.instrument.reference_price or mark, average or mark)
    return min(bid, max(paid)) if mark < bid else max(ask, min(paid))


def position_value(state: State, account_id: int, instrument_id: int) -> int:
    """A position at the mark, signed."""
    return _value_at(state, account_id, instrument_id, quoted_mark(state.listings[instrument_id]))


def unrealised_of(state: State, account_id: int, instrument_id: int) -> int:
    """Gain or loss of a position at the mark against its cost."""
    cost = state.risk.cost(account_id, instrument_id)
    return position_value(state, account_id, instrument_id) - cost


def appraise(state: State, account_id: int, currency: str, change: Change = NO_CHANGE) -> Worth:
    """The worth of an account in a currency, as it would be with a change to its open orders."""
    risk = state.risk
    positions = state.positions.get(account_id, _NO_POSITIONS)
    exposures = risk.exposures.of_account(account_id)
    member_id = state.accounts[account_id].member_id
    involved = {*positions, *exposures}
    if change.instrument_id:
        involved.add(change.instrument_id)
    cash = risk.balance(account_id, currency)
    equity, gross, worst, worst_of_one, buys, fees, buy_fees = cash, 0, 0, 0, 0, 0, 0
    owed = outgoing = incoming = 0
    for instrument_id in sorted(involved):
        listing, position = state.listings[instrument_id], positions.get(instrument_id, 0)
        instrument = listing.instrument
        if instrument.base_asset and currency in {instrument.base_asset, instrument.currency}:
            spent, received = _pair_flow(state, account_id, listing, currency, change)
            outgoing, incoming = outgoing + spent, incoming + received
        if instrument.base_asset or instrument.currency != currency:
            continue
        mark = quoted_mark(listing)
        value = _value_at(state, account_id, instrument_id, mark) if position else 0
        if instrument.status != _ACTIVE:
            value = min(value, 0)
        is_future = instrument.asset_class == _FUTURE
        equity += value - risk.cost(account_id, instrument_id) if is_future and value else value
        buy_qty, sell_qty, buy_value, sell_value = exposure_with(
            state, account_id, instrument_id, change
        )
        sold_at_mark = sell_qty * mark * listing.scale
        case = max(
            _side_case(position, value, buy_qty, buy_value),
            _side_case(-position, -value, sell_qty, max(sell_value, sold_at_mark)),
            0,
        )
        if instrument_id == change.instrument_id:
            worst_of_one = case
        gross += abs(value)
        worst += case
        if not is_future:
            buys += buy_value
            owed += max(-value - buy_value, 0) if position < 0 else 0
        schedule = schedule_of(risk, instrument_id, member_id)
        if schedule is not None:
            buy_fee = worst_fee(schedule, buy_value)
            buy_fees += buy_fee
            fees += buy_fee + worst_fee(schedule, sell_value)
    return Worth(
        cash, equity, gross, worst, worst_of_one, buys, fees, buy_fees, owed, outgoing, incoming
    )


def held_qty(state: State, account_id: int, listing: Listing) -> int:
    """The position, or for a spot pair the balance of its base asset in base units."""
    instrument = listing.instrument
    if not instrument.base_asset:
        return state.position(account_id, instrument.instrument_id)
    qty = state.risk.balance(account_id, instrument.base_asset) // instrument.base_scale
    return max(-_HELD_MAX, min(qty, _HELD_MAX))


def unexited_qty(state: State, account_id: int, instrument_id: int) -> int:
    """The size of a position less its reduce-only orders; negative where they overlap."""
    position = state.position(account_id, instrument_id)
    left = abs(position)
    for order in state.reduce_only.get((account_id, instrument_id), {}).values():
        twin = state.twin_of(order)
        if (order.side == _BUY) == (position > 0) or (
            twin and not twin.flags & OrderFlag.REDUCE_ONLY
        ):
            continue
        shared = twin.leaves_qty if twin and twin.order_id < order.order_id else 0
        left -= max(order.leaves_qty - shared, 0)
    return left


def open_quantities(state: State, account_id: int, instrument_id: int) -> tuple[int, int]:
    """What open buys and sells can execute: reduce-only orders no more than the position."""
    key = (account_id, instrument_id)
    exposure = state.risk.exposures.of(*key)
    if key not in state.reduce_only or state.rules_version < RULES_9:
        return exposure.buy_qty, exposure.sell_qty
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
    if asset == pair.base_asset:
        return sell_qty * pair.base_scale, buy_qty * pair.base_scale
    schedule = schedule_of(state.risk, pair.instrument_id, state.accounts[account_id].member_id)
    return buys + worst_fee(schedule, buys), sells


def _value_at(state: State, account_id: int, instrument_id: int, mark: int) -> int:
    if not mark:
        return state.risk.cost(account_id, instrument_id)
    return state.position(account_id, instrument_id) * mark * state.listings[instrument_id].scale


def _side_case(position: int, value: int, open_qty: int, open_value: int) -> int:
    """What a position and the orders of one side come to; long and buys, or both turned round."""
    if position >= 0:
        return value + open_value
    return open_value if open_qty > -position else 0


def share(value: int, bp: int) -> int:
    """`bp` basis points of an amount, rounded up: requirements are against the account."""
    return -(-value * bp // BASIS_POINTS)
