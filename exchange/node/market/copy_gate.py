"""Keeps members out of a returning shard until the mirror has brought it what it missed.

The wait is a record, so a restart or failover does not end it. The mirror deletes the record.
"""

from __future__ import annotations

import time

from exchange.errors import NotServing, Overloaded
from exchange.feeds.refdata.directory import Directory
from exchange.model.store.namespaces import MAP, STALE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shards import STALE_KEY, ShardEntry
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import default_of
from exchange.sequencer.submission import lowers_risk

OUTAGE_NS = 3 * NS_PER_S
"""After a shorter silence, whoever made a change still waits for its confirmation."""
WAIT_S = 5.0
"""Until then clients retry. Later commands are refused, so that none is carried out late."""
WAITING = "this shard is catching up with limits, keys and halts"


class CopyGate:
    """Refuses members on a returning shard until the mirror has copied what it missed.

    Any thread may use it.
    """

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._closed_s: float | None = None

    def commands_after(self, silence_ns: int, epoch: int) -> list[PutRecord]:
        """What a new primary logs first, if the last entry is so old."""
        directory = self._directory
        entry = directory.records.decoded_or(MAP, directory.shards.own, ShardEntry, None)
        is_back = entry and entry.number and silence_ns > OUTAGE_NS
        if is_back and default_of(directory.edition, "await_mirror"):
            return [PutRecord(ANY_VERSION, STALE, STALE_KEY, b"", f"stale-{epoch}", "")]
        return []

    def follow(self) -> bool:
        """Take in a change of the records. Returns whether the gate has opened or closed."""
        directory = self._directory
        is_stale = directory.records.version(STALE, STALE_KEY)
        is_closed = bool(is_stale and default_of(directory.edition, "await_mirror"))
        if has_changed := is_closed != self.is_closed():
            self._closed_s = time.monotonic() if is_closed else None
        return has_changed

    def is_closed(self) -> bool:
        """Whether members wait."""
        return self._closed_s is not None

    def alarm(self) -> str:
        """What operators read once the wait is overdue; else ""."""
        if not self._is_overdue():
            return ""
        return (
            "members can only cancel until the mirror has updated this shard; start the home "
            "shard and the mirror. To trade under the old limits, keys and halts, run "
            f"`exctl --shard {self._directory.shards.own} record delete {STALE} {STALE_KEY}`"
        )

    def admit(self, member_id: int, body: bytes, _: int) -> None:
        """At first refuse as a failover does, so that clients and gateways send it again."""
        if not member_id or lowers_risk(body):
            return
        if self._is_overdue():
            message = f"{WAITING}, and takes only cancels until the home shard and the mirror run"
            raise Overloaded("AWAITS_MIRROR", message, retry_after_ms=5000)
        raise NotServing("JOINING", f"{WAITING}; retry shortly")

    def _is_overdue(self) -> bool:
        closed_s = self._closed_s
        return closed_s is not None and time.monotonic() >= closed_s + WAIT_S
