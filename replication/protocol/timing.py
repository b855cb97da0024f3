"""Protocol timeouts in monotonic nanoseconds. No acknowledged entry depends on them."""

from __future__ import annotations

from typing import Final

import msgspec

MS: Final = 1_000_000
"""One millisecond, ns."""

NS_PER_S: Final = 1_000 * MS


class ReplicationTiming(msgspec.Struct, frozen=True):
    """The replication protocol's intervals and timeouts, in nanoseconds.

    Attributes:
        heartbeat: interval between the primary's heartbeats.
        suspect: silence before a primary is suspected, or a disconnected member is removed from the
            in-sync set.
        link_down: delay before a takeover once the link to the primary has closed.
        lease: how long after sending an acknowledged heartbeat the primary may serve reads.
        grace: delay between granting a lease and taking over, unless the link closed.
        shrink: silence before a member is removed from the in-sync set.
        stall: time without flush progress before a primary steps aside.
        stagger: extra takeover delay per position in the node list.
        retry: retry interval for a Hello, a probe or a register change of unknown outcome.
        boot_grace: how long a starting node waits for its peers.
        transfer: timeout of a planned switch.
        request: timeout of other operator requests.
        commit_note: interval for recording an advancing commit index in the register.
        dr_lag_alarm: DR lag that raises an alarm once it has lasted `LATE_LASTS`.
    """

    heartbeat: int = 50 * MS
    suspect: int = 400 * MS
    link_down: int = 100 * MS
    lease: int = 600 * MS
    grace: int = 900 * MS
    shrink: int = 1_000 * MS
    stall: int = 1_000 * MS
    stagger: int = 50 * MS
    retry: int = 250 * MS
    boot_grace: int = 1_000 * MS
    transfer: int = 1_000 * MS
    request: int = 5_000 * MS
    commit_note: int = 3_600_000 * MS
    dr_lag_alarm: int = 100 * MS

    def __post_init__(self) -> None:
        """Raise ValueError for times that contradict each other."""
        if any(getattr(self, field) <= 0 for field in self.__struct_fields__):
            raise ValueError("every time of the protocol is above 0")
        if not self.heartbeat * 3 <= self.suspect:
            raise ValueError("suspect must be at least three heartbeats")
        if not self.lease < self.grace:
            raise ValueError("grace must be longer than lease: a lease ends before a takeover")
