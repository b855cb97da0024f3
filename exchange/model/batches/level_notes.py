"""Conflate book updates: keep the newest value of each price level that changed.

Noting costs little and makes no Python object of a level; whoever looks takes every level once,
however often it changed. The native extension notes where it is built; `PlainLevelNotes` is the
specification, and what notes where it is not built.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from exchange.model.batches.event_scan import NATIVE_SCAN, Events
from exchange.model.event import LevelChanged
from exchange.model.layout import CodecError
from exchange.model.wire.codec import decode_batch, decode_batch_head
from exchange.native.topics import SCAN


class ChangedLevel(NamedTuple):
    """A price level as the newest batch left it; `repeated`: it had other values in between.

    `ts_ns` and `seq` are those of the event with that value.
    """

    ts_ns: int
    seq: int
    instrument_id: int
    side: int
    price: int
    qty: int
    order_count: int
    repeated: bool


class LevelNotes(Protocol):
    """A conflation table with the newest value of each changed price level. One thread only."""

    def __len__(self) -> int:
        """How many levels `take` would give."""

    def follow(self, instrument_id: int, *, is_followed: bool) -> None:
        """Keep the levels of an instrument apart from now on, or no longer; none may be noted."""

    def take_followed(self) -> list[ChangedLevel]:
        """As `take`, of the instruments that are followed."""

    def note(self, batch: Events) -> None:
        """Note the levels of the next batch. Raises CodecError, and is of no use then."""

    def note_all(self, batches: Sequence[Events]) -> None:
        """As `note` for each."""

    def take(self) -> list[ChangedLevel]:
        """The other levels that changed since the last call, by seq; they are noted no more."""


class PlainLevelNotes:
    """The conflation table of changed price levels, in pure Python."""

    def __init__(self) -> None:
        self._found: dict[tuple[int, int, int], ChangedLevel] = {}
        self._followed: dict[tuple[int, int, int], ChangedLevel] = {}
        self._followed_ids: dict[int, bool] = {}

    def __len__(self) -> int:
        return len(self._found)

    def follow(self, instrument_id: int, *, is_followed: bool) -> None:
        self._followed_ids[instrument_id] = is_followed

    def take_followed(self) -> list[ChangedLevel]:
        found, self._followed = self._followed, {}
        return list(found.values())

    def note(self, batch: Events) -> None:
        ts_ns = decode_batch_head(batch.raw).ts_ns
        for seq, _, event in batch.events:
            if type(event) is LevelChanged:
                key = (event.instrument_id, event.side, event.price)
                found = self._followed if self._followed_ids.get(key[0]) else self._found
                repeated = found.pop(key, None) is not None  # popped: the newest stands last
                values = (event.qty, event.order_count, repeated)
                found[key] = ChangedLevel(ts_ns, seq, *key, *values)

    def note_all(self, batches: Sequence[Events]) -> None:
        for batch in batches:
            self.note(batch)

    def take(self) -> list[ChangedLevel]:
        found, self._found = self._found, {}
        return list(found.values())


class NativeLevelNotes:
    """The conflation table of changed price levels, in native code."""

    def __init__(self) -> None:
        self._notes = SCAN.Levels()

    def __len__(self) -> int:
        return self._notes.count()

    def follow(self, instrument_id: int, *, is_followed: bool) -> None:
        self._notes.follow(instrument_id, is_followed)

    def take_followed(self) -> list[ChangedLevel]:
        return [ChangedLevel(*row) for row in self._notes.take_followed()]

    def note(self, batch: Events) -> None:
        if not self._notes.note(batch.raw):
            decode_batch(batch.raw)  # says what is wrong
            raise CodecError("an event batch that the native scan does not take")

    def note_all(self, batches: Sequence[Events]) -> None:
        if not all(map(self._notes.note, [batch.raw for batch in batches])):
            for batch in batches:
                self.note(batch)

    def take(self) -> list[ChangedLevel]:
        return [ChangedLevel(*row) for row in self._notes.take()]


def level_notes() -> LevelNotes:
    """An empty table of the faster kind."""
    return NativeLevelNotes() if NATIVE_SCAN else PlainLevelNotes()
