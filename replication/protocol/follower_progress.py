"""The primary's record of one follower's progress and send window."""

from __future__ import annotations

from collections import deque
from enum import IntEnum
from typing import Final

from replication.protocol.common_prefix import PrefixSearch
from replication.protocol.messages import Hello, SnapshotPull
from replication.protocol.timing import MS

WINDOW_BYTES: Final = 8 * 1024 * 1024
"""The most unacknowledged bytes per follower. Sending waits while the window is full."""

WINDOW_MESSAGES: Final = 512

ROUND_TRIP_MAX_NS: Final = 100 * MS
"""The longest supported round trip between voters. Any delay beyond it counts as lateness."""

PULLS_MAX: Final = 3
"""After this many requests for one chunk, its snapshot is presumed deleted."""


class Stage(IntEnum):
    """The phase of a follower's replication stream, as the primary tracks it."""

    WAITING = 1
    """The follower has promised a higher epoch, or has sent no Hello."""
    PROBING = 2
    """The primary is searching for the common prefix, or reading pruned digests for that."""
    SNAPSHOT = 3
    """The follower is downloading a snapshot."""
    SYNCING = 4
    """The primary has sent a Sync, which the follower has not acknowledged yet."""
    STREAMING = 5
    """The follower receives entries."""


class FollowerProgress:
    """The primary's record of one follower on one link: stage, flushed index, send window."""

    def __init__(self, name: str, kind: str, link: int, hello: Hello, now_ns: int) -> None:
        self.name = name
        self.kind = kind
        self.link = link
        self.hello = hello
        self.stage = Stage.WAITING
        self.sync_id = 0
        self.search: PrefixSearch | None = None
        self.offered_common = -1  # `SnapshotOffer.common` of the last offer
        self.next_index = 0  # next entry to send
        self.match = 0  # newest entry that it has flushed with the same digest as ours
        self.heard_ns = now_ns  # last acknowledgement in this epoch
        self.asked_ns = now_ns  # last step of a sync or snapshot that awaits an answer
        self.sent_ns = 0  # last append
        self.beat_ns = 0  # last heartbeat
        self.echo_ns = 0  # sent_ns of the newest heartbeat it answered
        self.round_trip_ns = ROUND_TRIP_MAX_NS  # the quickest answer to a heartbeat
        self.progressed_ns = now_ns  # when it last made progress or was caught up
        self.applied_index = 0
        self.is_reading = False  # the shell reads the journal for it
        self.gets_uncommitted = kind == "data"  # a DR node gets them only as a spare (rule 7)
        self._last_pull: SnapshotPull | None = None
        self._pull_count = 0
        self._in_flight: deque[tuple[int, int]] = deque()  # (last index, bytes) of each append
        self._in_flight_bytes = 0

    @property
    def has_room(self) -> bool:
        """Whether the send window has room for another append."""
        return self._in_flight_bytes < WINDOW_BYTES and len(self._in_flight) < WINDOW_MESSAGES

    def begin(self, stage: Stage, sync_id: int, now_ns: int) -> None:
        """Enter a stage with a new sync id and an empty send window."""
        self.stage = stage
        self.sync_id = sync_id
        self.asked_ns = now_ns
        self._in_flight.clear()
        self._in_flight_bytes = 0
        self.is_reading = False

    def count_pull(self, pull: SnapshotPull) -> bool:
        """Count a chunk request; True once it was made more than PULLS_MAX times in a row."""
        if pull == self._last_pull:
            self._pull_count += 1
        else:
            self._pull_count = 1
        self._last_pull = pull
        return self._pull_count > PULLS_MAX

    def sent(self, last_index: int, size: int, now_ns: int) -> None:
        """Record an append of `size` bytes that ends at `last_index`."""
        self.sent_ns = now_ns
        self._in_flight.append((last_index, size))
        self._in_flight_bytes += size
        self.next_index = last_index + 1

    def echoed(self, sent_ns: int, now_ns: int) -> None:
        """Record that the follower has answered the heartbeat that was sent at `sent_ns`."""
        if sent_ns > self.echo_ns:
            self.echo_ns = sent_ns
            self.round_trip_ns = min(self.round_trip_ns, now_ns - sent_ns)

    def acknowledged(self, index: int, now_ns: int) -> None:
        """Record that the follower has flushed up to `index`, and free the send window."""
        if index > self.match:
            self.match = index
            self.progressed_ns = now_ns
        while self._in_flight:
            last_index, size = self._in_flight[0]
            if last_index > index:
                break
            self._in_flight.popleft()
            self._in_flight_bytes -= size
