"""R17: a new history, after a restore or a DR promotion."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.control.instrument_changes import ALL_INSTRUMENTS, note_change
from exchange.engine.reference.control.record_store import write_record
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.retirement.retire import TRADES_PER_EVENT, retire_trades
from exchange.engine.reference.state import State
from exchange.model.event import CommandIgnored
from exchange.model.store.histories import Fork, HistoryStarted, StartHistory, next_base
from exchange.model.store.namespaces import HISTORIES as NAMESPACE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shard_transfer import ID_BITS


def start_history(state: State, out: Emitter, command: StartHistory, before_ns: int) -> None:
    """Let the counters jump, before any other event of the entry.

    Recent trades are kept by consecutive ids, so they are retired. They can still be busted.
    """
    last_id = max(state.last_order_id, state.last_trade_id)
    shard = last_id >> ID_BITS << ID_BITS
    fork = Fork(
        fork_seq=state.next_event_seq - 1,
        fork_index=state.applied_index,
        fork_ts_ns=before_ns,
        first_seq=next_base(state.next_event_seq, state.now_ns),
        last_order_id=state.last_order_id,
        last_trade_id=state.last_trade_id,
        first_id=shard + next_base(last_id - shard, state.now_ns),
        halted=int(command.halted != 0),
        given_up=command.given_up,
    )
    state.next_event_seq = fork.first_seq
    out.emit(HistoryStarted(fork))
    note_change(state, out, ALL_INSTRUMENTS)
    while state.risk.trades:
        retire_trades(state, out, min(len(state.risk.trades), TRADES_PER_EVENT))
    state.last_order_id = state.last_trade_id = fork.first_id - 1
    state.risk.first_recent_trade_id = fork.first_id
    value = msgspec.json.encode(fork)
    write_record(
        state, out, PutRecord(ANY_VERSION, NAMESPACE, f"{fork.first_seq:020}", value, "", "")
    )


def misplaced_fork(_state: State, out: Emitter, _command: StartHistory, origin: Origin) -> None:
    """A StartHistory that is not the first command of its entry does nothing."""
    out.emit(CommandIgnored(origin.kind, "StartHistory must begin its entry"))
