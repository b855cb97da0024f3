"""A follower's native loop on a write-ahead log in memory. The test is its primary."""

from __future__ import annotations

from itertools import accumulate

from exchange.native.loop import new_loop
from replication.protocol import messages as m
from replication.protocol.native_grant import GrantProgress, NativeGrant
from storage.format import GENESIS_DIGEST, next_chain_digest
from tests.exchange.native.loop.primary import (
    AUTHORITY,
    SYNC_ID,
    link_frame,
    memory_wal,
    next_message,
)
from tests.exchange.native.loop.sockets import KIB, Peer
from tests.exchange.native.loop.threads import NativeThread

GRANT = NativeGrant(False, m.encode_head(*AUTHORITY), [], [SYNC_ID], 0, GENESIS_DIGEST, 0)


class Follower:
    """Until `run`, the loop has no thread, and `progress` reads the link in its place."""

    def __init__(self, stack, peer=None, **wal_position):
        self.stack, self.peer, self.loop = stack, peer or Peer(stack), new_loop(0)
        self.wal = memory_wal(stack)._replace(**wal_position)
        self.index, self.digest = 0, GENESIS_DIGEST
        self.loop.begin(GRANT, [self.peer.wire], self.wal)
        stack.callback(self._end)

    def _end(self):
        self.loop.end("the test is over")

    def run(self):
        self.thread = NativeThread(self.stack, self.loop.run, self._end)
        return self

    def next_append(self, *entries):
        """The frame that continues the log, and reports all earlier entries as committed."""
        *_, digest = accumulate(entries, next_chain_digest, initial=self.digest)
        append = m.Append(SYNC_ID, self.index, self.digest, list(entries), digest, self.index)
        self.index, self.digest = self.index + len(entries), digest
        return link_frame(append)

    def replicate(self, *entries):
        """Wait until the running loop has acknowledged these entries."""
        self.peer.send(self.next_append(*entries))
        assert next_message(self.peer).durable_index == self.index

    def progress(self):
        return GrantProgress(*self.loop.take_progress()[0])

    def deliver(self, data):
        """Have the data read. Returns the new entries, and why the grant has ended."""
        entries = []
        for at in range(0, len(data), 32 * KIB):
            self.peer.send(data[at : at + 32 * KIB])
            progress = self.progress()
            entries += progress.entries
        return entries, progress.ended
