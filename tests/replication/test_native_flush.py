"""The native loop writes an entry, flushes it, and only then acknowledges it."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from exchange.engine.build import build_engine
from exchange.model.command import CreateMember
from exchange.model.wire.codec import encode_command
from exchange.native.loop import LOOP, WireFactory, new_loop, why_unavailable
from exchange.node.market.native_path import MarketSettings
from replication.lent_log import LentLog
from replication.links.frames import DATA, FRAME_OVERHEAD, pack_frame
from replication.protocol import messages as m
from replication.protocol.native_grant import NativeGrant
from storage.env import open_environment
from storage.errors import DiskFaultError
from storage.format import GENESIS_DIGEST, next_chain_digest
from storage.journal import LmdbJournal
from storage.wal import WAL_FILE, read_wal
from tests.storage.failing_flushes import needs_failing_flushes, thread_with_failing_flushes
from tests.waiting import TIMEOUT_S, until

pytestmark = [
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
    needs_failing_flushes,
]
AUTHORITY = 7, 1, 1, "a"
SYNC_ID = 1
FOREVER_NS = 2**63 - 1


class Grant:
    """A native loop on an empty journal. The test is the peer at the other end of its link."""

    def __init__(self, folder, stack):
        env = open_environment(folder, ["log", "meta"], create=True, map_bytes=1 << 26)
        stack.callback(env.close)
        self._wal = folder / WAL_FILE
        self._stack = stack
        self.loop = new_loop(0)
        self.lent = LentLog(self.loop, stack.enter_context(closing(LmdbJournal(env))))
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.peer = stack.enter_context(socket.create_connection(server.getsockname()))
            self.wire = WireFactory()(server.accept()[0], server_side=True, queue_bytes=1 << 20)
        self.peer.settimeout(TIMEOUT_S)

    def follow(self):
        """Become a follower, to which the primary has sent entry 1."""
        head = m.encode_head(*AUTHORITY)
        grant = NativeGrant(False, head, [("a", 1)], [SYNC_ID], 0, GENESIS_DIGEST, 0)
        self.lent.begin(grant, [self.wire])
        digest = next_chain_digest(GENESIS_DIGEST, b"entry")
        append = m.Append(SYNC_ID, 0, GENESIS_DIGEST, [b"entry"], digest, 0)
        self.peer.sendall(pack_frame(DATA, m.encode(m.Envelope(*AUTHORITY, append))))

    def lead(self):
        """Become a primary with one command waiting. No follower's flush can hide its own."""
        market = LOOP.MarketContext()
        market.open(build_engine("native"), MarketSettings(100, 1 << 16, 0.001, 100))
        self.loop.lead(market, 1, 0)
        self.lent.begin(NativeGrant(True, b"", [], [], 0, GENESIS_DIGEST, 0), [])
        self.lent.renew(FOREVER_NS, 0, 0)
        self.loop.submit(encode_command(CreateMember("alice", "request", "staff")), 1)

    def run_on(self, thread):
        running = self._stack.enter_context(thread).submit(self.lent.run)
        self._stack.callback(self.lent.end, "the test is over")
        return running

    def written_frames(self):
        return len(read_wal(self._wal).bodies)

    def acknowledged_index(self):
        """Of the next Ack; 0 if the link ends without one."""
        frame = self.peer.recv(999)
        return m.decode(frame[FRAME_OVERHEAD:]).body.durable_index if frame else 0


@pytest.fixture
def grant(tmp_path):
    with ExitStack() as stack:
        yield Grant(tmp_path / "log", stack)


def test_a_follower_acknowledges_an_entry_that_it_has_flushed(grant):
    grant.follow()
    grant.run_on(ThreadPoolExecutor(1))

    assert grant.acknowledged_index() == 1


def test_a_follower_acknowledges_no_entry_whose_flush_fails(grant):
    grant.follow()
    running = grant.run_on(thread_with_failing_flushes())
    running.add_done_callback(lambda _: grant.wire.close("the loop has ended"))

    assert grant.acknowledged_index() == 0
    assert isinstance(running.exception(TIMEOUT_S), DiskFaultError)
    assert grant.written_frames() == 1


def test_a_primary_answers_a_command_that_it_has_flushed(grant):
    grant.lead()
    grant.run_on(ThreadPoolExecutor(1))

    until(grant.loop.take_page, "the answer")
    assert grant.lent.take().committed == 1


def test_a_primary_answers_no_command_whose_flush_fails(grant):
    grant.lead()
    running = grant.run_on(thread_with_failing_flushes())

    until(lambda: running.done() or grant.lent.take().committed, "the flush")
    assert grant.lent.take().committed == 0
    assert grant.loop.take_page() is None
    assert isinstance(running.exception(), DiskFaultError)
    assert grant.written_frames() == 1
