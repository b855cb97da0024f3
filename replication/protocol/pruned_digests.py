"""Compare a follower's log with entries that the primary has pruned.

A snapshot replaces the follower's whole log. If the other nodes have gone back in time, that log is
the only copy of acknowledged orders (`lost_history.py`). So the primary first reads the digests at
the follower's last entries from its archive, and searches them for the common prefix as usual.

If the archive lacks them or does not answer in time, the offer says that nothing was compared. The
follower then keeps its committed entries in quarantine.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from replication.protocol.effects import ReadPrunedDigests
from replication.protocol.follower_progress import FollowerProgress
from replication.protocol.node_state import NodeState
from replication.protocol.timing import NS_PER_S

READ_TIMEOUT_NS: Final = 30 * NS_PER_S
"""The archive may be on S3, whose outage must not keep a node from joining."""


class _Read(NamedTuple):
    """A request to the archive, with its result: None while it is under way."""

    request: ReadPrunedDigests
    asked_ns: int
    digests: list[bytes] | None = None


class PrunedDigests:
    """The primary's chain digests for each follower: those of its log, and some pruned ones."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._reads: dict[str, _Read] = {}

    def prepare(self, peer: FollowerProgress) -> bool:
        """Ask for the pruned digests from the follower's commit index on; False while it waits."""
        state = self._state
        hello = peer.hello
        last = min(hello.last_index, state.tail.base_index - 1)
        if not 0 < hello.committed <= last:
            self._reads.pop(peer.name, None)
            return True
        request = ReadPrunedDigests(peer.name, hello.committed, last)
        read = self._reads.get(peer.name)
        if read is None or read.request != request:
            read = _Read(request, state.now_ns)
            self._reads[peer.name] = read
            state.out.append(request)
        return read.digests is not None or state.now_ns - read.asked_ns > READ_TIMEOUT_NS

    def on_read(self, request: ReadPrunedDigests, digests: list[bytes]) -> None:
        """Keep the result of a request, unless a newer one has replaced it."""
        read = self._reads.get(request.peer)
        if read is not None and read.request == request:
            self._reads[request.peer] = read._replace(digests=digests)

    def first_index(self, peer: FollowerProgress) -> int:
        """The lowest index at which the follower's log can be compared."""
        read = self._reads.get(peer.name)
        return read.request.first if read and read.digests else self._state.tail.base_index

    def digest(self, peer: FollowerProgress, index: int) -> bytes | None:
        """The chain digest at an entry; None if it is unknown."""
        read = self._reads.get(peer.name)
        if read and read.digests and read.request.first <= index <= read.request.last:
            return read.digests[index - read.request.first]
        return self._state.tail.digest(index)
