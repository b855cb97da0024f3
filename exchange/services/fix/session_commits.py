"""The record of one commit to a FIX session, and the SQL rows that such records add up to."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import msgspec
from msgspec import msgpack

ENTRIES_PER_ROW = 256
"""A log row takes no further commit once it has this many entries."""

Entry = tuple[int | str, str]
"""A frame under its sequence number, or a text under its direction.

In a log row of several commits, a negated time in nanoseconds follows the entries of each but the
last, whose time is the row's.
"""


class SessionCommit(msgspec.Struct, array_like=True, gc=False):
    """One commit to a FIX session: its sequence numbers, new messages and changed notes.

    It applies only to the session's revision `base`. The redo log stores it in this layout.
    """

    comp_id: str
    base: int
    revision: int
    time_ns: int
    begin_string: str
    generation: int
    reset_s: int
    next_in: int
    next_out: int
    event_seq: int
    unanswered: bytes
    entries: list[Entry]
    notes: Sequence[tuple[str, int, bytes | None]]


class TransactionRows(NamedTuple):
    """The SQL parameters of one transaction of the FIX session store, by statement."""

    sessions: list[tuple[object, ...]]
    log: list[tuple[object, ...]]
    old_notes: list[tuple[object, ...]]
    new_notes: list[tuple[object, ...]]


def rows_of(changes: Iterable[SessionCommit]) -> TransactionRows:
    """Merge each session's consecutive changes."""
    by_session: defaultdict[str, list[SessionCommit]] = defaultdict(list)
    for change in changes:
        by_session[change.comp_id].append(change)
    rows = TransactionRows([], [], [], [])
    for name, own in by_session.items():
        last = own[-1]
        numbers = last.generation, last.reset_s, last.next_in, last.next_out, last.event_seq
        rows.sessions.append(
            (last.revision, last.begin_string, *numbers, last.unanswered, name, own[0].base)
        )
        for end, entries in _log_rows([one for one in own if one.entries]):
            key = name, end.generation, end.next_out, end.base
            rows.log.append((*key, end.time_ns, msgpack.encode(entries)))
        notes = {(name, topic, key): value for one in own for topic, key, value in one.notes}
        rows.old_notes.extend(notes)
        rows.new_notes.extend((*key, value) for key, value in notes.items() if value is not None)
    return rows


def _log_rows(changes: list[SessionCommit]) -> Iterator[tuple[SessionCommit, list[Entry]]]:
    entries: list[Entry] = []
    for change, later in zip(changes, [*changes[1:], None], strict=False):
        entries += change.entries
        if later and later.generation == change.generation and len(entries) < ENTRIES_PER_ROW:
            entries.append((-change.time_ns, ""))
        else:
            yield change, entries
            entries = []


def newest_first(entries: bytes, time_ns: int) -> Iterator[tuple[int, str, str]]:
    """Time in nanoseconds, direction and text of a log row's entries."""
    for kind, text in reversed(msgpack.decode(entries)):
        if isinstance(kind, str):
            yield time_ns, kind, text
        elif kind < 0:
            time_ns = -kind
        else:
            yield time_ns, "out", text
