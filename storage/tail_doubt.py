"""The durable record that a log may have lost entries at its end.

It is stored before the evidence is overwritten, and stays until replication has settled the
question (`replication/protocol/log_recovery.py`).
"""

from __future__ import annotations

from typing import Final

import msgspec

from storage.errors import RENEW, CorruptionError
from storage.meta import DATABASE, LmdbMeta

DOUBT_KEY: Final = "tail_doubt"


class TailDoubt(msgspec.Struct, frozen=True):
    """The durable record that a log may have lost entries at its end, and which.

    Attributes:
        after: its last readable entry at that time.
        durable_to: it reached this entry and, unless `is_unbounded`, none after it or `after`.
        is_unbounded: damage, not a torn write, hides how much further it went.
        is_accepted: an operator lets the node lead without it, in a new history.
    """

    after: int
    durable_to: int = 0
    is_unbounded: bool = False
    is_accepted: bool = False

    def reaches_beyond(self, index: int) -> bool:
        """Whether there is evidence of a loss after that entry. A torn write leaves none."""
        return self.is_unbounded or self.durable_to > index


def read_doubt(meta: LmdbMeta) -> TailDoubt | None:
    """The stored doubt, if any. Raises CorruptionError."""
    stored = meta.get(DOUBT_KEY)
    return msgspec.json.decode(stored, type=TailDoubt) if stored else None


def check_no_loss(meta: LmdbMeta, file: str) -> None:
    """Raise CorruptionError if a repair has found a loss that is neither settled nor accepted."""
    doubt = read_doubt(meta)
    if doubt and doubt.reaches_beyond(doubt.after) and not doubt.is_accepted:
        what = f"the log was damaged, and may lack entries after {doubt.after}"
        raise CorruptionError(file, DATABASE, DOUBT_KEY, what=what, action=RENEW)


def add_doubt(meta: LmdbMeta, doubt: TailDoubt) -> None:
    """Merge a doubt into the stored one; durable on return."""
    old = read_doubt(meta) or doubt
    merged = TailDoubt(
        min(old.after, doubt.after),
        max(old.durable_to, doubt.durable_to),
        old.is_unbounded or doubt.is_unbounded,
        doubt.is_accepted,
    )
    meta.put_many({DOUBT_KEY: msgspec.json.encode(merged)})


def add_evidence(meta: LmdbMeta, last_index: int, reached: int) -> None:
    """Record that a log once had at least entry `reached`, if it ends before that."""
    if reached > last_index:
        known = read_doubt(meta)
        is_explained = known is not None and reached <= known.durable_to
        add_doubt(meta, TailDoubt(last_index, reached, is_unbounded=not is_explained))


def clear_doubt(meta: LmdbMeta) -> None:
    """Record that the log is whole; durable on return."""
    meta.put_many({DOUBT_KEY: b""})
