"""The lock-free attributes of `ReplicatedLog`, and notification of its listener.

The listener learns of a commit:

- on a primary, at once.
- on a follower, at the next tick if it has live subscribers, otherwise after APPLY_AFTER_NS.
- on a follower whose primary is gone or handing over, at once, since it may soon lead.

Threads: any thread may read the attributes and call `listen`. `Replicator` calls the rest, under
its lock unless noted.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from replication.log_view import PRIMARY, RoleView
from replication.protocol.timing import NS_PER_S
from replication.staleness import StalenessTracker

APPLY_AFTER_NS: Final = 100_000_000
"""How long a follower without subscribers batches commits, to leave CPU for order entry."""


class PublishedLog:
    """A node's replication role, commit index and lease, readable without a lock.

    Attributes:
        view: role, epoch and primary.
        committed_index: newest entry that is committed and durable here.
        is_cut_off: this node is an isolated primary that would not learn of a takeover.
        is_held: sequencing is suspended for a planned switch.
        pause: why commits are paused for lack of a second copy, or "".
        is_read: set by the consumer while this node has subscribers that want each event soon.
        why_no_grant: what stood against a grant at the last tick, or "".
    """

    def __init__(self, view: RoleView, committed_index: int, clock_ns: Callable[[], int]) -> None:
        self.view = view
        self.committed_index = committed_index
        self.is_cut_off = False
        self.is_held = False
        self.pause = ""
        self.is_read = False
        self.why_no_grant = "starting"
        self._clock_ns = clock_ns
        self._fresh = StalenessTracker(clock_ns())
        self._lease_until_ns = 0
        self._untold_ns = 0  # time of the oldest commit not yet notified; 0 = none
        self._on_change: Callable[[], None] = _nobody

    @property
    def may_serve(self) -> bool:
        """Whether this node leads and its lease holds."""
        return self._clock_ns() < self._lease_until_ns

    @property
    def lease_s(self) -> float:
        """Seconds left on the lease unless it is renewed."""
        return max(self._lease_until_ns - self._clock_ns(), 0) / NS_PER_S

    @property
    def age_ns(self) -> int:
        """Staleness of reads: 0 with a lease, else the time since this node was up to date."""
        now_ns = self._clock_ns()
        since_ns = self._fresh.since_ns
        since_ns = min(since_ns, self._untold_ns or since_ns)
        return 0 if now_ns < self._lease_until_ns else max(now_ns - since_ns, 0)

    def listen(self, on_change: Callable[[], None]) -> None:
        """Call `on_change` after changes of view, committed index or hold; see the port."""
        self._on_change = on_change

    # `committed_index` has risen.
    def _tell_commit(self) -> None:
        if self.view.role != PRIMARY:
            self._untold_ns = self._untold_ns or self._clock_ns()
        else:
            self._on_change()

    # Send a follower's deferred commit notification now. Called without the lock.
    def _tell_if_due(self) -> None:
        if self._untold_ns:
            self._untold_ns = 0  # reset first, so that a concurrent commit is notified again
            self._on_change()

    # Called at each tick, without the lock. True if the next tick may have to notify.
    def _tell_in_time(self, now_ns: int) -> bool:
        if self.is_read or now_ns - self._untold_ns >= APPLY_AFTER_NS:
            self._tell_if_due()
        return self.is_read or self._untold_ns > 0

    def _follow(self, view: RoleView) -> None:
        self.view = view
        self._untold_ns = 0
        self._on_change()

    def _hold(self, is_held: bool) -> None:  # noqa: FBT001 - a value, not a switch
        self.is_held = is_held
        self._on_change()

    # 0 = there is no lease.
    def _set_lease(self, until_ns: int, now_ns: int) -> None:
        self._lease_until_ns = until_ns
        if until_ns:
            self._fresh.since_ns = now_ns


def _nobody() -> None:
    """No-op default listener."""
