"""R8.11 after the trade: maintenance margin, margin calls, forced liquidation, variation margin.

Everything here begins with a timer or with the end of the trading day; all of it is per account and
currency.

- Sweep (`sweep.py` says when): an account whose equity is below the maintenance margin of its
  positions is called (MarginCall CALLED) and may only reduce; the deadline is its grace later. When
  equity is back, the call is met (MET).
- Deadline: if equity is still below, `liquidation.py` restores the margin. Before rules version 10
  the account's open orders in that currency are canceled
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
"""

from __future__ import annotations

from exchange.engine.reference.accounts.accrued_interest import kept_interest
from exchange.engine.reference.book.availability import price_taken
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.reduce_only import reducible
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.risk.account_value.collateral import Collateral, collateral
from exchange.engine.reference.risk.account_value.stale_positions import stale_value
from exchange.engine.reference.risk.account_value.valuation import held_qty, position_value
from exchange.engine.reference.risk.kill_switches.runaway import review_losses
from exchange.engine.reference.risk.margin_calls.forced_orders import conversions, force, is_called
from exchange.engine.reference.risk.margin_calls.liquidation import restore_margin
from exchange.engine.reference.risk.margin_calls.sweep import schedule_sweep
from exchange.engine.reference.risk.order_checks.price_protection import reach_of_forced
from exchange.engine.reference.risk.prices.asset_rates import asset_links, root_of
from exchange.engine.reference.risk.prices.marks import mark_of
from exchange.engine.reference.risk.risk_books import Call
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, CancelReason, InstrumentStatus, Phase, Side
from exchange.model.money.risk import AccountType, MarginCallStatus
from exchange.model.money.risk_event import MarginCall, VariationSettled
from exchange.model.versions.rules_version import RULES_10

GRACE_NS = 3_600 * 1_000_000_000
RETRY_NS = 60 * 1_000_000_000


def sweep(state: State, out: Emitter, _target_id: int) -> None:
    """Timer MARGIN_SWEEP: judge every margin account, by account and currency."""
    risk = state.risk
    risk.sweep_ts_ns = 0
    review_losses(state, out)
    for account_id in sorted({*risk.margin_accounts, *(key[0] for key in risk.calls)}):
        if account_id in state.fences.of_account:
            continue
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
    if account_id in state.fences.of_account:
        return  # the sweep that follows the fence sets the timer again
    due = [
        call
        for key, call in sorted(state.risk.calls.items())
        if key[0] == account_id and call.deadline_ts_ns <= state.now_ns
    ]
    for call in due:
        if not _is_deficient(state, account_id, call.currency):
            _end_call(state, out, call, MarginCallStatus.MET)
            continue
        doubt = stale_value(state, account_id, call.currency)
        doubt += kept_interest(state, account_id, call.currency)
        if doubt and not _is_deficient(state, account_id, call.currency, doubt):
            _set_deadline(state, call, state.now_ns + RETRY_NS)
            continue
        if state.rules_version >= RULES_10:
            restore_margin(state, out, call)
        else:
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


def settle_variation(state: State, out: Emitter, only: Listing | None = None) -> None:
    """Mark every future, or one, to its reference price, and pay the difference."""
    for account_id in sorted(state.positions):
        for instrument_id, qty in sorted(state.positions[account_id].items()):
            listing = state.listings[instrument_id]
            instrument = listing.instrument
            mark = instrument.reference_price or mark_of(listing)
            if instrument.asset_class != AssetClass.FUTURE or not mark or listing.perpetual:
                continue
            if listing.guard.valuation.withheld_price or only not in {None, listing}:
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
    found.update(links[asset].root for asset in risk.currencies(account_id) if asset in links)
    return sorted(found)


def _is_deficient(state: State, account_id: int, currency: str, doubt: int = 0) -> bool:
    worth = collateral(state, account_id, currency)
    required = maintenance(state, account_id, worth)
    return required > 0 and worth.equity + doubt < required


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
        if is_called(state, call, listing) and is_live and is_whole:
            return True
    return any(conversions(state, call))


def _cancel_orders(state: State, out: Emitter, call: Call) -> None:
    orders = [
        order
        for order in state.open_orders.select(account_id=call.account_id)
        if is_called(state, call, state.listings[order.instrument_id])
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
        if not is_called(state, call, listing) or listing.phase != Phase.CONTINUOUS:
            continue
        if not _is_deficient(state, account_id, call.currency):
            return
        force(state, out, account_id, listing, state.position(account_id, instrument_id))
    for pair, qty in conversions(state, call):
        if pair.phase == Phase.CONTINUOUS and _is_deficient(state, account_id, call.currency):
            force(state, out, account_id, pair, qty)
