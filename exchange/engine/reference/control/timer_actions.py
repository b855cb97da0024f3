"""The action for each kind of timer."""

from __future__ import annotations

from collections.abc import Callable

from exchange.engine.reference.auctions.call_end import end_call
from exchange.engine.reference.auctions.calls import draw_random_end
from exchange.engine.reference.control.ex_date_hold import begin_hold
from exchange.engine.reference.control.halts import end_breaker_halt
from exchange.engine.reference.control.instrument_terms import expire_instrument
from exchange.engine.reference.control.price_bands import band_is_due
from exchange.engine.reference.control.schedule import take_day_end, take_step
from exchange.engine.reference.control.timers import Timer, TimerKind
from exchange.engine.reference.dark.dark_agenda import draw_session
from exchange.engine.reference.dark.dark_cross import cross
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.fences.raising import follow_fence
from exchange.engine.reference.orders.band_following import follow_band
from exchange.engine.reference.orders.removal import expire
from exchange.engine.reference.perpetuals.funding import fix_funding
from exchange.engine.reference.perpetuals.liquidation import run_slice
from exchange.engine.reference.perpetuals.margin_warnings import warning_is_due
from exchange.engine.reference.perpetuals.review import backstop_is_due
from exchange.engine.reference.risk.margin_calls.calls_and_variation_margin import (
    liquidate_overdue_calls,
    run_margin_sweep,
)
from exchange.engine.reference.risk.prices.price_guard import lapse_supplied_prices, review_guard
from exchange.engine.reference.state import State
from exchange.model.enums import CancelReason


def fire(state: State, out: Emitter, timer: Timer) -> None:
    """Do what a due timer was set for."""
    _, kind, target_id = timer
    _WHEN_DUE[kind](state, out, target_id)


def _expire(state: State, out: Emitter, order_id: int) -> None:
    expire(state, out, state.orders[order_id], CancelReason.GOOD_TILL_DATE)


def _draw_random_end(state: State, _out: Emitter, instrument_id: int) -> None:
    draw_random_end(state, state.listings[instrument_id])


def _end_call(state: State, out: Emitter, instrument_id: int) -> None:
    end_call(state, out, state.listings[instrument_id])


def _take_step(state: State, out: Emitter, instrument_id: int) -> None:
    take_step(state, out, state.listings[instrument_id])


def _reopen(state: State, out: Emitter, instrument_id: int) -> None:
    end_breaker_halt(state, out, state.listings[instrument_id])


def _draw_session(state: State, _out: Emitter, instrument_id: int) -> None:
    draw_session(state, state.listings[instrument_id])


def _cross(state: State, out: Emitter, instrument_id: int) -> None:
    cross(state, out, state.listings[instrument_id])


def _take_day_end(state: State, out: Emitter, _: int) -> None:
    take_day_end(state, out)


_WHEN_DUE: dict[int, Callable[[State, Emitter, int], None]] = {
    TimerKind.EX_DATE: begin_hold,
    TimerKind.GOOD_TILL_DATE: _expire,
    TimerKind.CALL_END: _draw_random_end,
    TimerKind.CALL_UNCROSS: _end_call,
    TimerKind.SCHEDULE_STEP: _take_step,
    TimerKind.REOPENING: _reopen,
    TimerKind.DAY_END: _take_day_end,
    TimerKind.FENCE: follow_fence,
    TimerKind.MARGIN_SWEEP: run_margin_sweep,
    TimerKind.LIQUIDATION: liquidate_overdue_calls,
    TimerKind.DARK_CROSS: _draw_session,
    TimerKind.DARK_HOLD: _cross,
    TimerKind.EXPIRY: expire_instrument,
    TimerKind.MARK_EXPIRY: lapse_supplied_prices,
    TimerKind.PRICE_BAND: band_is_due,
    TimerKind.FUNDING: fix_funding,
    TimerKind.PERPETUAL_SLICE: run_slice,
    TimerKind.BACKSTOP: backstop_is_due,
    TimerKind.MARGIN_WARNING: warning_is_due,
    TimerKind.GUARD_REVIEW: review_guard,
    TimerKind.FOLLOW_BAND: follow_band,
}
