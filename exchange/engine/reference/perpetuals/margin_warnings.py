"""R18.11: warn the owners of pools that are near their maintenance margin."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import Pool
from exchange.engine.reference.perpetuals.pools import open_positions, value_of, worth_of
from exchange.engine.reference.state import State
from exchange.model.money.perpetual import SLICE_WARNINGS, WARNING_REPEAT_NS, MarginWarning
from exchange.model.versions.rules_version import RULES_12


def warn_some(state: State, out: Emitter) -> bool:
    """Send one slice of warnings; returns whether there were any."""
    books = state.perpetuals
    pools = books.unwarned[:SLICE_WARNINGS]
    for pool in pools:
        books.unwarned.remove(pool)
        warn(state, out, pool)
    return bool(pools)


def warn(state: State, out: Emitter, pool: Pool) -> None:
    """Warn a pool that has positions."""
    books, again_ns = state.perpetuals, later(state.now_ns, WARNING_REPEAT_NS)
    books.warned[pool] = again_ns
    if again_ns > state.now_ns:
        state.timers.discard(again_ns, TimerKind.MARGIN_WARNING, pool.account_id)
        state.timers.add(again_ns, TimerKind.MARGIN_WARNING, pool.account_id)
    largest = max(open_positions(state, pool), key=lambda x: abs(value_of(state, x)))
    whose = (pool.account_id, largest.instrument_id, int(largest.is_isolated))
    worth, currency = worth_of(state, pool), state.listings[pool.wallet_id].instrument.currency
    out.emit(MarginWarning(*whose, worth.equity, worth.maintenance, currency, pool.side))


def renew_warning(state: State, pool: Pool) -> None:
    """A pool's equity no longer follows from its last warning and the events since."""
    if state.rules_version >= RULES_12 and state.perpetuals.warned.pop(pool, None) is not None:
        state.perpetuals.touched.add(pool)


def renew_side_warning(state: State, pool: Pool) -> None:
    """Money of a pool has changed. Events do not say to which isolated side of a hedge it went."""
    if pool.side:
        renew_warning(state, pool)


def warning_is_due(state: State, _out: Emitter, account_id: int) -> None:
    """Timer MARGIN_WARNING: an account's pools can be warned again."""
    books = state.perpetuals
    for pool, again_ns in list(books.warned.items()):
        if pool.account_id == account_id and again_ns <= state.now_ns:
            del books.warned[pool]
            books.touched.add(pool)
