"""The events of one entry, encoded in emission order.

Collecting and ordering (R11.1). A rule module emits its events as they happen; phase changes are
held back, and `finish` closes each command with LevelChanged, BboChanged and then PhaseChanged.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.phase_table import CALL_PHASES
from exchange.engine.reference.state import State, is_parked
from exchange.errors import InvariantViolation
from exchange.model.enums import Phase
from exchange.model.event import BboChanged, Event, PhaseChanged, Requeued
from exchange.model.money.risk_event import EmergencyClosed
from exchange.model.versions.rules_version import RULES_9, RULES_11
from exchange.model.wire.codec import encode_event

_CONTINUOUS = Phase.CONTINUOUS.value


class Emitter:
    """Collects and encodes the events that the engine emits for one log entry.

    The position in `records` fixes an event's sequence number.
    """

    __slots__ = ("_phases", "_state", "command_no", "records")

    def __init__(self, state: State) -> None:
        self.records: list[bytes] = []
        self.command_no = 0
        self._state = state
        self._phases: list[PhaseChanged | EmergencyClosed] = []

    def emit(self, event: Event) -> None:
        """Append an event of the running command."""
        self.records.append(encode_event(event, self.command_no))

    def requeued(self, order: Order, *, is_parked: bool = False) -> None:
        """Report a change of queue position that no other event implies."""
        if order.price and self._state.rules_version >= RULES_9:
            self.emit(Requeued(order.instrument_id, order.order_id, int(is_parked)))

    def entered_with(self, order: Order, others: list[Order]) -> None:
        """Report that an order has just joined the queue of one that was announced with it.

        The other's trigger or trade came after both announcements, and implies the opposite.
        """
        state, queue = self._state, (order.instrument_id, order.side, order.price)
        if state.rules_version < RULES_11 or not order.is_resting:
            return
        resting = (one for one in others if one is not order and one.is_resting)
        if any((one.instrument_id, one.side, one.price) == queue for one in resting):
            self.requeued(order, is_parked=is_parked(state.listings[order.instrument_id], order))

    def emit_last(self, event: PhaseChanged | EmergencyClosed) -> None:
        """Append a phase change or an emergency close after the book events (R11.1)."""
        self._phases.append(event)

    def moved_instruments(self) -> set[int]:
        """Ids of the instruments whose phase the running command has changed."""
        return {x.instrument_id for x in self._phases if isinstance(x, PhaseChanged)}

    def finish(self) -> None:
        """Close the running command: book, BBO and phase changes, and the cheap invariants."""
        dirty = self._state.dirty
        if dirty:
            bbos: list[BboChanged] = []
            for instrument_id in sorted(dirty):
                book = dirty[instrument_id]
                levels, bbo = book.changes()
                for level in levels:
                    self.emit(level)
                if bbo is not None:
                    bbos.append(bbo)
                    self._state.note_quotes(self._state.listings[instrument_id])
                phase = self._state.listings[instrument_id].phase
                if phase in CALL_PHASES:
                    self._state.calls_touched.add(instrument_id)
                if phase == _CONTINUOUS and (book.is_crossed() or book.has_market_orders()):
                    raise InvariantViolation("book_not_crossed", instrument_id=instrument_id)
            for bbo in bbos:
                self.emit(bbo)
            dirty.clear()
        if self._phases:
            for change in self._phases:
                self.emit(change)
            self._phases.clear()
