"""How far a reader is behind."""

from __future__ import annotations

from exchange.feeds.refdata.records import Records, forks
from exchange.model.store.histories import distance


def lag_events(records: Records, seq: int, last_seq: int) -> int:
    """The events after `seq`, without the numbers that a fork has skipped."""
    return distance(forks(records), seq, last_seq)
