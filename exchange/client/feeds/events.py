"""Pages of the raw event stream, and positions in it."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_filter import numbers_of
from exchange.model.batches.event_scan import Kinds


class Position(NamedTuple):
    """A position in the event stream: the sequence number and time of the last event read.

    The log time, if not 0, reveals a log that was since replaced.
    """

    seq: int = 0
    ts_ns: int = 0


class Page(NamedTuple):
    """A page of the event stream: batches in log order, and the position after them."""

    batches: list[EventBatch]
    position: Position


class EventCursor:
    """A reader's cursor in the event stream. It reassembles pages and survives reconnects.

    `kinds` selects batches. With `only`, a node may leave their events of other kinds out.

    Attributes:
        awaited_seq: somebody waits for the events up to this one.
        on_hurry: called when `awaited_seq` has moved beyond the position.
    """

    def __init__(
        self,
        after: Position | int,
        kinds: Kinds | None,
        linger_ms: int,
        quiet_ms: int = 0,
        *,
        only: Kinds | None = None,
    ) -> None:
        self.position = Position(after) if isinstance(after, int) else after
        self._kinds, self._event_kinds = numbers_of(kinds), numbers_of(only)
        self._linger_ms, self._quiet_ms = linger_ms, quiet_ms
        self.awaited_seq = 0
        self.on_hurry: Callable[[], None] | None = None
        self._fragments: list[bytes] = []

    @property
    def is_awaited(self) -> bool:
        """Whether somebody waits for its next page."""
        return self.position.seq < self.awaited_seq

    def hurry(self, seq: int) -> None:
        """Ask for the events up to `seq` without the usual pause."""
        self.awaited_seq = max(self.awaited_seq, seq)
        if self.on_hurry and self.is_awaited:
            self.on_hurry()

    def request(self) -> pb.SubscribeEventsRequest:
        """Return the request that resumes the stream, discarding any partial batch."""
        self._fragments.clear()
        seq, ts_ns = self.position
        return pb.SubscribeEventsRequest(
            after_seq=seq,
            after_ts_ns=ts_ns,
            kinds=self._kinds,
            event_kinds=self._event_kinds,
            linger_ms=self._linger_ms,
            quiet_ms=self._quiet_ms,
            awaited_seq=self.awaited_seq,
        )

    def page(self, message: pb.SubscribeEventsResponse) -> Page:
        """Advance the position and return the batches that `message` completes."""
        raws = list(message.batches)
        if raws and self._fragments:
            raws[0] = b"".join([*self._fragments, raws[0]])
            self._fragments.clear()
        if message.fragment:
            self._fragments.append(message.fragment)
        self.position = Position(message.seq, message.ts_ns)
        return Page([EventBatch(raw) for raw in raws], self.position)
