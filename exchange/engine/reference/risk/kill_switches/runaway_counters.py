"""R9.5: count an account's or member's activity per window. `runaway.py` acts on the counts."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.engine.reference.control.timers import later
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.risk.risk_books import RunawayCounts, RunawayGuard
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import KillScope
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.reject import RejectReason


def start_window(state: State, guard: RunawayGuard) -> None:
    """Count from zero. The loss counts from the positions at their marks now."""
    limits = guard.counts.limits
    guard.counts, guard.held = RunawayCounts(limits, later(state.now_ns, limits.window_ns)), {}
    if not limits.max_loss:
        return
    accounts = state.covered_by(limits.target_id)
    if limits.scope == KillScope.MEMBER:
        accounts = [n for n, one in state.accounts.items() if one.member_id == limits.target_id]
    for account_id in accounts:
        hold_positions(state, guard, account_id)


def hold_positions(state: State, guard: RunawayGuard, account_id: int) -> None:
    """Count the P&L of an account's positions from their marks now."""
    limits = guard.counts.limits
    if limits.max_loss:
        for number, qty in state.positions.get(account_id, {}).items():
            listing = state.listings[number]
            if listing.instrument.currency == limits.currency and (mark := quoted_mark(listing)):
                _hold(guard, number, qty, qty * mark * listing.scale)


def measures(state: State, guard: RunawayGuard) -> tuple[int, int, int, int]:
    """The window's figures, in the order of `RunawayMeasure`."""
    counts = guard.counts
    worth = sum(_value(state.listings[number], qty) for number, qty in guard.held.items())
    return -counts.cash - worth, counts.notional, counts.executions, counts.rejections


def count_execution(state: State, trade: TradeRecord) -> None:
    """Count a trade for both sides, before it is booked."""
    value = state.listings[trade.instrument_id].instrument.traded_value(trade.price, trade.qty)
    for account_id in (trade.buy_account_id, trade.sell_account_id):
        for guard in _current(state, account_id):
            guard.counts.executions += 1
            if guard.counts.limits.currency == trade.currency:
                guard.counts.notional += value
    count_pnl(state, trade, 1)


def count_pnl(state: State, trade: TradeRecord, sign: int) -> None:
    """Add (1) a trade to the P&L of both sides, or take it back (-1)."""
    sides = ((trade.buy_account_id, 1, trade.buy_fee), (trade.sell_account_id, -1, trade.sell_fee))
    for account_id, side, fee in sides:
        qty = sign * side * trade.qty
        for _, guard in _guards(state, account_id):
            limits = guard.counts.limits
            if limits.max_loss and limits.currency == trade.currency:
                _hold(guard, trade.instrument_id, qty, qty * trade.price * trade.scale + sign * fee)


def count_rejection(state: State, member_id: int, account_id: int, reason: int) -> None:
    """Count a rejected order or replace. One for another member's account counts for the sender."""
    if not state.risk.guards or reason == RejectReason.KILL_SWITCH_ENGAGED:
        return
    account = state.accounts.get(account_id)
    is_own = account is not None and account.member_id == member_id
    for guard in _current(state, account_id if is_own else 0, member_id):
        guard.counts.rejections += 1


def set_aside(state: State, listing: Listing) -> list[tuple[RunawayGuard, int]]:
    """Take an instrument out of every P&L at its mark, before an operator changes its units."""
    number, found = listing.instrument.instrument_id, []
    for guards in state.risk.guards.values():
        for guard in guards.values():
            if qty := guard.held.get(number, 0):
                _hold(guard, number, -qty, -_value(listing, qty))
                found.append((guard, qty))
    return found


def take_back(
    listing: Listing, aside: list[tuple[RunawayGuard, int]], ratio: tuple[int, int] = (1, 1)
) -> None:
    """Put it back at its new mark, so that the change is neither gain nor loss."""
    for guard, former in aside:
        qty = former * ratio[0] // ratio[1]
        _hold(guard, listing.instrument.instrument_id, qty, _value(listing, qty))


def _value(listing: Listing, qty: int) -> int:
    return qty * quoted_mark(listing) * listing.scale


def _hold(guard: RunawayGuard, number: int, qty: int, paid: int) -> None:
    guard.counts.cash -= paid
    if now := guard.held.pop(number, 0) + qty:
        guard.held[number] = now


def _guards(
    state: State, account_id: int, member_id: int = 0
) -> Iterator[tuple[tuple[int, int], RunawayGuard]]:
    keys = []
    if account := state.accounts.get(account_id):
        member_id = account.member_id
        keys = [(KillScope.ACCOUNT.value, x) for x in (account_id, account.parent_id)]
    for key in (*keys, (KillScope.MEMBER.value, member_id)):
        for guard in state.risk.guards.get(key, {}).values():
            yield key, guard


def _current(state: State, account_id: int, member_id: int = 0) -> Iterator[RunawayGuard]:
    """The guards of an account and its member, each in a running window and due for review."""
    for key, guard in _guards(state, account_id, member_id):
        if guard.counts.window_end_ns <= state.now_ns:
            start_window(state, guard)
        state.risk.guards_touched.add(key)
        yield guard
