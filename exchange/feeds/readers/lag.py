"""How far a reader is behind."""

from __future__ import annotations

from exchange.feeds.refdata.records import Records
from exchange.model.store.histories import distance, forks
from exchange.model.versions.stored_format import Unreadable


def lag_events(records: Records, seq: int, last_seq: int) -> int:
    """The events after `seq`, without the numbers that a fork has skipped."""
    try:
        return distance(forks(records), seq, last_seq)
    except Unreadable:  # too large a lag is noticed; a failing heartbeat would stop the node
        return max(last_seq - seq, 0)
