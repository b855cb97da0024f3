"""What a node publishes of its log, for whoever applies the entries.

The figures of the port `ReplicatedLog` that anybody reads without a lock, and who is told when they
change, at once or a little later. What they are is the machine's answer.

| what is committed       | the engine hears of it                                              |
|-------------------------|---------------------------------------------------------------------|
| on a primary            | at once; if a link's thread brought it, that one lends itself once  |
|                         | it has handled its frames                                           |
| on a follower           | at the next tick if its events are read, else APPLY_AFTER_NS later  |
| on one that may soon    | at once: the primary is gone, or hands over                         |
| lead                    |                                                                     |

Threads: the figures and `listen` any; the rest is for the owner, `Replicator`, under its lock
unless it says otherwise.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from replication.freshness import Freshness
from replication.log_view import PRIMARY, LogView
from replication.protocol.timing import NS_PER_S

APPLY_AFTER_NS: Final = 100_000_000
"""A follower's engine that nobody reads hears so late of what is committed, then of all at once:
orders wait for the cores."""


class PublishedLog:
    """Where this node stands in the log, and what is known to be committed.

    Attributes:
        view: role, epoch and primary.
        committed_index: newest entry that is committed and durable here.
        is_cut_off: this node leads, and would not hear that another one does by now.
        is_held: no entry may be drafted, the leadership is being handed over.
        pause: why nothing is acknowledged: too few copies, and an operator has not accepted that.
        is_read: set by whoever applies the entries: somebody follows what comes of them here.
    """

    def __init__(self, view: LogView, committed_index: int, clock_ns: Callable[[], int]) -> None:
        self.view = view
        self.committed_index = committed_index
        self.is_cut_off = False
        self.is_held = False
        self.pause = ""
        self.is_read = False
        self._clock_ns = clock_ns
        self._fresh = Freshness(clock_ns())
        self._lease_until_ns = 0
        self._untold_ns = 0  # since when a follower's engine has not heard of what is committed
        self._is_lending = False  # a thread that will call `_lend_if_due` brought a commit
        self._on_change: Callable[[], None] = _nobody
        self._lend: Callable[[], None] = _nobody

    @property
    def may_serve(self) -> bool:
        """Whether this node leads and its lease holds."""
        return self._clock_ns() < self._lease_until_ns

    @property
    def lease_s(self) -> float:
        """How long it holds if nothing more is heard."""
        return max(self._lease_until_ns - self._clock_ns(), 0) / NS_PER_S

    @property
    def age_ns(self) -> int:
        """0 with a lease; else since this node knew everything that was committed."""
        now_ns = self._clock_ns()
        since_ns = self._fresh.since_ns
        since_ns = min(since_ns, self._untold_ns or since_ns)
        return 0 if now_ns < self._lease_until_ns else max(now_ns - since_ns, 0)

    def listen(self, on_change: Callable[[], None], lend: Callable[[], None] | None = None) -> None:
        """Call `on_change` after changes of view, committed index or hold; see the port."""
        self._on_change = on_change
        self._lend = lend or on_change

    # `committed_index` has risen. `may_lend`: this thread calls `_lend_if_due` soon.
    def _tell_commit(self, *, may_lend: bool) -> None:
        if self.view.role != PRIMARY:
            self._untold_ns = self._untold_ns or self._clock_ns()
        elif may_lend:
            self._is_lending = True
        else:
            self._on_change()

    # The primary says that entries up to `committed` are; without the lock.
    def _heard(self, committed: int) -> None:
        self._fresh.heard(self._clock_ns(), committed, self.committed_index)

    # At the end of a turn that may have brought a commit; without the lock.
    def _lend_if_due(self) -> None:
        if self._is_lending:
            self._is_lending = False
            self._lend()

    # The engine of a follower is to hear at once what it has not heard; without the lock.
    def _tell_if_due(self) -> None:
        if self._untold_ns:
            self._untold_ns = 0  # before it looks: what is committed from now on is news again
            self._on_change()

    # At each tick, without the lock. True: there is something to tell at the next one.
    def _tell_in_time(self, now_ns: int) -> bool:
        if self.is_read or now_ns - self._untold_ns >= APPLY_AFTER_NS:
            self._tell_if_due()
        return self.is_read or self._untold_ns > 0

    def _follow(self, view: LogView) -> None:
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
    """Called until somebody listens."""
