"""Serve stored events to the peers that lack them (`event_copier.py`)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol

import msgspec

from replication.repair.copies import EventPage, EventsPart, EventsWanted
from storage.errors import CorruptionError, EntryNotFoundError
from storage.event_layout import EventBatchRecord

PAGE_BYTES: Final = 512 << 10
"""A page ends with the batch that crosses this size. One batch can have a gigabyte."""

PART_BYTES: Final = 1 << 20


class EventSource(Protocol):
    """The read side of an event store, from which a peer's request for events is answered."""

    @property
    def first_seq(self) -> int:
        """Oldest event stored; 0 when there is none."""

    @property
    def last_seq(self) -> int:
        """Newest event stored; 0 when there is none."""

    def read_before(self, seq: int, max_bytes: int) -> list[EventBatchRecord]:
        """Consecutive batches up to the one that holds `seq - 1`."""


class EventExports:
    """Answers requests for events. It keeps a page that needs several parts until they are sent.

    Args:
        listings: gives `EventPage.listings`.
        floor: gives the event below which this node is known to lack none that retention keeps.
        page_bytes, part_bytes: 0 = PAGE_BYTES and PART_BYTES.
    """

    def __init__(
        self,
        store: EventSource,
        listings: Callable[[], dict[int, int]],
        floor: Callable[[], int],
        page_bytes: int = 0,
        part_bytes: int = 0,
    ) -> None:
        self._page_bytes = page_bytes or PAGE_BYTES
        self._part_bytes = part_bytes or PART_BYTES
        self._store = store
        self._listings = listings
        self._floor = floor
        self._pages: dict[str, tuple[int, bytes]] = {}

    def part(self, peer: str, wanted: EventsWanted) -> EventsPart:
        """Answer a peer, on its link's thread."""
        held = self._store.first_seq, self._store.last_seq
        if not wanted.before:
            return EventsPart(*held, is_whole=0 < held[0] <= self._floor())
        before, page = self._pages.pop(peer, (0, b""))
        if before != wanted.before:
            if wanted.offset:
                return EventsPart(*held, problem="it has restarted")
            try:
                page = self._page(wanted.before)
            except (CorruptionError, EntryNotFoundError) as error:
                return EventsPart(*held, problem=str(error).splitlines()[0])
        end = wanted.offset + self._part_bytes
        if end < len(page):
            self._pages[peer] = wanted.before, page
        return EventsPart(*held, page[wanted.offset : end], len(page))

    def _page(self, before: int) -> bytes:
        payloads = [batch.payload for batch in self._store.read_before(before, self._page_bytes)]
        return msgspec.msgpack.encode(EventPage(payloads, self._listings()))
