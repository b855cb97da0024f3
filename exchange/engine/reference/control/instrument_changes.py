"""R12.2: when each instrument last changed, which a conditional transfer is checked against."""

from __future__ import annotations

from typing import Final

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import State
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_12

ALL_INSTRUMENTS: Final = 0


def note_change(state: State, out: Emitter, instrument_id: int) -> None:
    """Record that an instrument has changed with the event emitted last."""
    if state.rules_version >= RULES_12:
        state.changed_seqs[instrument_id] = state.next_event_seq + len(out.records) - 1


def judge_unchanged(state: State, instrument_id: int, since_seq: int) -> Verdict:
    """Whether an instrument is on this shard and has not changed after an event."""
    if instrument_id not in state.listings:
        return refuse(R.UNKNOWN_SYMBOL, "if_unchanged")
    symbol = state.listings[instrument_id].instrument.symbol
    if state.is_moved(instrument_id):
        return refuse(R.SYMBOL_MOVED, symbol)
    if since_seq >= state.next_event_seq:
        last = state.next_event_seq - 1
        return refuse(R.INVALID_FIELD, f"since_seq must be at most {last}, not {since_seq}")
    changed = max(state.changed_seqs.get(key, 0) for key in (ALL_INSTRUMENTS, instrument_id))
    if changed > since_seq:
        return refuse(R.INSTRUMENT_CHANGED, f"{symbol} at event {changed}, since_seq {since_seq}")
    return Verdict()
