"""R8.11 after the trade: maintenance margin, margin calls, forced liquidation, variation margin.

Everything here begins with a timer or with the end of the trading day; all of it is per account and
currency.

- Sweep (`sweep.py` says when): an account whose equity is below the maintenance margin of its
  positions is called (MarginCall CALLED) and may only reduce; the deadline is its grace later. When
  equity is back, the call is met (MET).
- Deadline: if equity is still below, its open orders in that currency are canceled
  (FORCED_LIQUIDATION) and its positions closed by market orders of the venue, the largest value
  first, until equity covers maintenance or nothing is left: LIQUIDATED. What cannot be closed now
  (no other side, instrument not in CONTINUOUS) is tried again a minute later; meanwhile the orders
  that reduce such a position stay, in the book and for the next auction.
- Less than a lot, or what is retired, no order can close. Where only that is left, LIQUIDATED shows
  what is missing, and the call stands, past its deadline, until equity is back or a sweep finds
  something to close.
- Another node takes the lead: all sessions are lost, and with them most of the book. No position is
  closed for a minute, until those are back who would pay more than whatever order was left.
- Variation: at the end of the trading day each future is marked to the closing price (R6.6), which
  is the reference price by then, and the difference to its cost is paid in cash (VariationSettled).

A forced order is an IOC market order for the account, with a cl_ord_id "LIQ-" and its order id; it
skips validation, as to be refused is what it must never be, and takes no token from the member's
other accounts. It takes no stub quotes: it keeps to the static band, or where there is none to 5 %
around the mark (`price_protection.py`). With the orders of those accounts it trades like with any:
where it finds some, the account itself has none left. It closes whole lots; what is beyond them
stays.
"""

from __future__ import annotations

from collections.abc import Iterator

from exchange.engine.reference.book.matching import match
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.incoming import price_taken
from exchange.engine.reference.orders.new_order import accept
from exchange.engine.reference.orders.reduce_only import reducible
from exchange.engine.reference.orders.removal import cancel, cancel_all
from exchange.engine.reference.orders.retries import remember
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.risk.asset_rates import asset_links, root_of
from exchange.engine.reference.risk.collateral import Collateral, collateral
from exchange.engine.reference.risk.price_protection import reach_of_forced
from exchange.engine.reference.risk.risk_books import Call
from exchange.engine.reference.risk.sweep import schedule_sweep
from exchange.engine.reference.risk.valuation import (
    held_qty,
    mark_of,
    position_value,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.command import CommandKind, NewOrder
from exchange.model.enums import (
    AssetClass,
    CancelReason,
    InstrumentStatus,
    OrdType,
    Phase,
    Side,
    StpMode,
    TimeInForce,
)
from exchange.model.event import Accepted, EventKind
from exchange.model.risk import AccountType, MarginCallStatus
from exchange.model.risk_event import MarginCall, VariationSettled

GRACE_NS = 3_600 * 1_000_000_000
RETRY_NS = 60 * 1_000_000_000


def sweep(state: State, out: Emitter, _target_id: int) -> None:
    """Timer MARGIN_SWEEP: judge every margin account, by account and currency."""
    risk = state.risk
    risk.sweep_ts_ns = 0
    for account_id in sorted({*risk.margin_accounts, *(key[0] for key in risk.calls)}):
        for currency in _currencies(state, account_id):
            worth = collateral(state, account_id, currency)
            required = maintenance(state, account_id, worth)
            call = risk.calls.get((account_id, currency))
            is_deficient = required > 0 and worth.equity < required
            if call is None:
                if is_deficient:
                    _call(state, out, account_id, currency, (worth.equity, required))
            elif not is_deficient:
                _end_call(state, out, call, MarginCallStatus.MET)
            elif call.deadline_ts_ns <= state.now_ns and _can_close(state, call):
                _set_deadline(state, call, state.now_ns)


def liquidate(state: State, out: Emitter, account_id: int) -> None:
    """Timer LIQUIDATION: the calls of an account whose deadline has come."""
    due = [
        call
        for key, call in sorted(state.risk.calls.items())
        if key[0] == account_id and call.deadline_ts_ns <= state.now_ns
    ]
    for call in due:
        if not _is_deficient(state, account_id, call.currency):
            _end_call(state, out, call, MarginCallStatus.MET)
            continue
        _cancel_orders(state, out, call)
        _close_positions(state, out, call)
        if not _is_deficient(state, account_id, call.currency):
            _end_call(state, out, call, MarginCallStatus.LIQUIDATED)
        elif _can_close(state, call):
            _set_deadline(state, call, state.now_ns + RETRY_NS)
        else:
            _tell(state, out, call, MarginCallStatus.LIQUIDATED)


def postpone_liquidations(state: State, until_ns: int) -> None:
    """Close no position before a time."""
    for call in list(state.risk.calls.values()):
        if call.deadline_ts_ns < until_ns and _can_close(state, call):
            _set_deadline(state, call, until_ns)


def settle_variation(state: State, out: Emitter) -> None:
    """End of the trading day, closing prices are known: mark every future, pay the difference."""
    for account_id in sorted(state.positions):
        for instrument_id, qty in sorted(state.positions[account_id].items()):
            listing = state.listings[instrument_id]
            instrument = listing.instrument
            mark = instrument.reference_price or mark_of(listing)
            if instrument.asset_class != AssetClass.FUTURE or not mark:
                continue
            held = state.risk.holding(account_id, instrument_id)
            amount = qty * mark * listing.scale - held.cost
            held.cost += amount
            held.realised += amount
            state.risk.add_cash(account_id, instrument.currency, amount)
            out.emit(
                VariationSettled(account_id, instrument_id, mark, qty, amount, instrument.currency)
            )
    schedule_sweep(state)


def maintenance(state: State, account_id: int, worth: Collateral) -> int:
    """Maintenance margin of the positions, cash units; 0 for any but a margin account."""
    limits = state.risk.account_limits.get(account_id)
    if limits is None or limits.account_type != AccountType.MARGIN:
        return 0
    return worth.maintenance(limits)


def _currencies(state: State, account_id: int) -> list[str]:
    risk = state.risk
    found = {key[1] for key in risk.calls if key[0] == account_id}
    for instrument_id in state.positions.get(account_id, {}):
        found.add(root_of(state, state.listings[instrument_id].instrument.currency))
    links = asset_links(state)
    found.update(links[asset].root for asset in risk.cash.get(account_id, ()) if asset in links)
    return sorted(found)


def _is_deficient(state: State, account_id: int, currency: str) -> bool:
    worth = collateral(state, account_id, currency)
    required = maintenance(state, account_id, worth)
    return required > 0 and worth.equity < required


def _call(
    state: State, out: Emitter, account_id: int, currency: str, figures: tuple[int, int]
) -> None:
    grace_ns = state.risk.account_limits[account_id].call_grace_ns or GRACE_NS
    call = Call(account_id, currency, state.now_ns + grace_ns)
    _set_deadline(state, call, call.deadline_ts_ns)
    status = MarginCallStatus.CALLED.value
    out.emit(MarginCall(account_id, status, call.deadline_ts_ns, *figures, currency))


def _set_deadline(state: State, call: Call, deadline_ts_ns: int) -> None:
    account_id = call.account_id
    state.risk.calls[account_id, call.currency] = call._replace(deadline_ts_ns=deadline_ts_ns)
    # Two currencies may share a deadline: one timer serves both.
    state.timers.discard(deadline_ts_ns, TimerKind.LIQUIDATION, account_id)
    state.timers.add(deadline_ts_ns, TimerKind.LIQUIDATION, account_id)


def _end_call(state: State, out: Emitter, call: Call, status: MarginCallStatus) -> None:
    account_id, currency, deadline_ts_ns = call
    del state.risk.calls[account_id, currency]
    others = (key[0] for key, other in state.risk.calls.items() if other[2] == deadline_ts_ns)
    if account_id not in others:
        state.timers.discard(deadline_ts_ns, TimerKind.LIQUIDATION, account_id)
    _tell(state, out, call, status)


def _tell(state: State, out: Emitter, call: Call, status: MarginCallStatus) -> None:
    account_id, currency, _ = call
    worth = collateral(state, account_id, currency)
    required = maintenance(state, account_id, worth)
    out.emit(MarginCall(account_id, status.value, 0, worth.equity, required, currency))


def _can_close(state: State, call: Call) -> bool:
    """Whether an order could make a position in the currency smaller, now or later."""
    for instrument_id, position in state.positions.get(call.account_id, {}).items():
        listing = state.listings[instrument_id]
        instrument = listing.instrument
        is_live = instrument.status == InstrumentStatus.ACTIVE and not listing.is_expired(
            state.now_ns
        )
        is_whole = abs(position) >= instrument.lot_size
        if _is_called(state, call, listing) and is_live and is_whole:
            return True
    return any(_conversions(state, call))


def _is_called(state: State, call: Call, listing: Listing) -> bool:
    return root_of(state, listing.instrument.currency) == root_of(state, call.currency)


def _conversions(state: State, call: Call) -> Iterator[tuple[Listing, int]]:
    """Pairs and signed quantities to sell that turn the account's assets into the root currency.

    The farthest asset comes first, and each balance is read when its turn comes.
    """
    for asset, (root, _, pair) in reversed(asset_links(state).items()):
        balance = state.risk.balance(call.account_id, asset)
        if pair is None or not balance or root != root_of(state, call.currency):
            continue
        is_base = asset == pair.instrument.base_asset
        unit = pair.instrument.base_scale if is_base else mark_of(pair) * pair.scale
        if unit and (qty := abs(balance) // unit) >= pair.instrument.lot_size:
            yield pair, qty if is_base == (balance > 0) else -qty


def _cancel_orders(state: State, out: Emitter, call: Call) -> None:
    orders = [
        order
        for order in state.open_orders.select(account_id=call.account_id)
        if _is_called(state, call, state.listings[order.instrument_id])
        and not _may_reduce(state, order)
    ]
    cancel_all(state, out, orders, CancelReason.FORCED_LIQUIDATION)


def _may_reduce(state: State, order: Order) -> bool:
    """Whether all orders of its side do nothing but reduce a position that cannot be closed now."""
    listing = state.listings[order.instrument_id]
    reach = reach_of_forced(listing, order.side)
    # The venue's order is as large as the position, and may meet what this one is too small for.
    room = reducible(state, order.account_id, order.instrument_id, order.side)
    is_met = price_taken(state, listing, order.side, reach, room)
    if listing.phase == Phase.CONTINUOUS and is_met:
        return False
    position = held_qty(state, order.account_id, listing)
    exposure = state.risk.exposures.of(order.account_id, order.instrument_id)
    if order.side == Side.BUY:
        return exposure.buy_qty <= -position
    return exposure.sell_qty <= position


def _close_positions(state: State, out: Emitter, call: Call) -> None:
    account_id = call.account_id
    sized = [
        (-abs(position_value(state, account_id, instrument_id)), instrument_id)
        for instrument_id in state.positions.get(account_id, {})
    ]
    for _, instrument_id in sorted(sized):
        listing = state.listings[instrument_id]
        if not _is_called(state, call, listing) or listing.phase != Phase.CONTINUOUS:
            continue
        if not _is_deficient(state, account_id, call.currency):
            return
        _force(state, out, account_id, listing, state.position(account_id, instrument_id))
    for pair, qty in _conversions(state, call):
        if pair.phase == Phase.CONTINUOUS and _is_deficient(state, account_id, call.currency):
            _force(state, out, account_id, pair, qty)


def _force(state: State, out: Emitter, account_id: int, listing: Listing, position: int) -> None:
    """Enter the venue's order that closes a position."""
    side = Side.SELL.value if position > 0 else Side.BUY.value
    instrument_id, lot_size = listing.instrument.instrument_id, listing.instrument.lot_size
    order_qty = min(abs(position), listing.instrument.qty_ceiling) // lot_size * lot_size
    if not order_qty:
        return
    member_id = state.accounts[account_id].member_id
    cl_ord_id = f"LIQ-{state.last_order_id + 1}"
    while state.knows_id(member_id, cl_ord_id):
        cl_ord_id += "."  # the member used that id itself
    command = NewOrder(
        member_id=member_id,
        account_id=account_id,
        instrument_id=instrument_id,
        side=side,
        ord_type=OrdType.MARKET.value,
        time_in_force=TimeInForce.IOC.value,
        stp=StpMode.ALLOW.value,
        flags=0,
        order_qty=order_qty,
        price=0,
        expire_ts_ns=0,
        cl_ord_id=cl_ord_id,
    )
    order = accept(state, listing, command, 0)
    order.cap_price = reach_of_forced(listing, side)
    origin = Origin(CommandKind.NEW_ORDER, 0, 0)
    remember(
        state, (member_id, cl_ord_id), origin, (EventKind.ACCEPTED, 0), order_id=order.order_id
    )
    out.emit(Accepted(order.state()))
    match(state, out, listing, order)
    if order.leaves_qty:
        cancel(state, out, order, CancelReason.UNFILLED_REMAINDER)
