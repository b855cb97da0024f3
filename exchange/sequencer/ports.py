"""The log and clock protocols of the sequencer. Callers must use the threads named."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from exchange.native._loop import Loop


class Clock(Protocol):
    """The sequencer's source of timestamps. The engine never reads it."""

    def now_ns(self) -> int:
        """Nanoseconds since the Unix epoch; may jump, the sequencer never goes back."""


class Journal(Protocol):
    """Thread-safe read access to one node's durable log."""

    @property
    def first_index(self) -> int:
        """Oldest entry kept; 1 on an untouched journal, also when it is empty."""

    @property
    def last_index(self) -> int:
        """Newest entry; 0 when none was ever written."""

    def read(self, index: int) -> bytes:
        """One entry, its CRC checked."""

    def scan(self, start: int, stop: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Entries start..stop (exclusive) in order; CRC, index and chain checked."""


PRIMARY = "primary"
"""The one role in which a node writes the log: `LogView.role`."""

OUT_OF_SERVICE = frozenset({"fenced", "stopped"})
"""Roles in which a node serves no reads."""


class LogView(Protocol):
    """An immutable view of this node's replication role."""

    @property
    def role(self) -> str:
        """primary, standby, dr, joining, fenced or stopped."""

    @property
    def epoch(self) -> int:
        """The epoch in which this node leads or follows."""

    @property
    def primary(self) -> str:
        """Name of the node that leads, "" when nobody is known to."""

    @property
    def since(self) -> int:
        """The epoch in which this primary took over; `epoch` may have risen since."""


class ReplicatedLog(Journal, Protocol):
    """The interface of the cluster's replicated log, as the sequencer of one node uses it.

    Only committed entries may be applied: they are in every later log. On a single node durable is
    committed. `view` and `committed_index` are read without a lock; an entry of a new epoch is
    never committed before the view says that epoch, so read the index first, then the view.
    """

    is_read: bool
    """Set by the consumer while this node has subscribers to its events."""

    @property
    def view(self) -> LogView:
        """Role, epoch and primary."""

    @property
    def committed_index(self) -> int:
        """Newest entry that is known to be committed; never falls."""

    @property
    def may_serve(self) -> bool:
        """Whether this node holds the lease: it leads, and nobody else can lead now."""

    @property
    def lease_s(self) -> float:
        """Seconds left on the lease unless it is renewed; 0 = no lease."""

    @property
    def is_cut_off(self) -> bool:
        """Whether this node is an isolated primary that would not learn of a takeover."""

    @property
    def is_held(self) -> bool:
        """Whether sequencing is suspended for a planned switch."""

    @property
    def pause(self) -> str:
        """Why the primary has paused acknowledgements; "" if it has not."""

    @property
    def age_ns(self) -> int:
        """Staleness of `committed_index` in nanoseconds; 0 while this node holds the lease.

        On a follower, the time since it was last known to be up to date with the primary.
        """

    @property
    def is_granted(self) -> bool:
        """Whether the native loop writes the log. The indexes here then lag until `catch_up`."""

    @property
    def why_no_grant(self) -> str:
        """What stands against a grant, apart from entries in flight; "" if nothing does."""

    def grant(self, loop: Loop) -> Callable[[], None] | None:
        """Lend the primary's log to a loop, in place of `append`; None if that cannot be now.

        The caller must call the result. It returns once the grant is over and its entries are
        durable here, and raises as `append`.
        """

    def catch_up(self) -> None:
        """Adopt what the native loop has logged. Any thread."""

    def append(self, entries: Sequence[tuple[int, bytes]]) -> bool:
        """Write entries as the primary: to the followers and here; durable here on return.

        One thread. Any disk fault leaves none of them visible here and must stop the process.

        Returns:
            False: this node does not lead (any more), and nothing was written or sent.
        """

    def delete_prefix(self, before: int) -> None:
        """Durably prune the entries below `before`. Blocks; any thread.

        Appends wait meanwhile, so prune in small steps. Entries that a connected follower still
        needs are kept, and nothing is pruned while the log has more urgent work.
        """

    def applied(self, log_index: int, events_digest: bytes) -> None:
        """Report the events digest after an entry, for comparison between nodes. Cheap."""

    def listen(self, on_change: Callable[[], None]) -> None:
        """Call `on_change` after every change of `view`, `committed_index` or `is_held`.

        A follower coalesces commits for up to 0.1 s, or less while `is_read`. There is one
        listener. It may run on any thread and must neither block nor call the log.
        """
