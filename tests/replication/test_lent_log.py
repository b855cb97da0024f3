"""A follower's native loop on a real journal and socket."""

from __future__ import annotations

import os
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from exchange.native.loop import WireFactory, new_loop, why_unavailable
from replication.lent_log import LentLog
from replication.links.frames import DATA, FRAME_OVERHEAD, pack_frame
from replication.protocol import messages as m
from replication.protocol.native_grant import NativeGrant
from storage.env import open_environment
from storage.errors import DiskFaultError
from storage.format import next_chain_digest
from storage.journal import LmdbJournal, decode_append
from storage.wal import WAL_FILE, read_wal
from storage.wal_growth import STRIPES_MAX
from tests.waiting import TIMEOUT_S

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")
AUTHORITY = 7, 1, 1, "a"


@pytest.fixture
def rig(tmp_path):
    """A journal with entry 1, lent to a running loop."""

    def send(entry):
        digests.append(next_chain_digest(digests[-1], entry))
        append = m.Append(1, len(digests) - 1, digests[-2], [entry], digests[-1], 1)
        primary.sendall(pack_frame(DATA, m.encode(m.Envelope(*AUTHORITY, append))))

    def acknowledged(seconds=TIMEOUT_S):
        primary.settimeout(seconds)
        return m.decode(primary.recv(999)[FRAME_OVERHEAD:]).body.durable_index

    def in_wal():
        lap = read_wal(env.path / WAL_FILE)
        return [decode_append(body)[0][0][0] for body in (*lap.before, *lap.bodies)]

    with ExitStack() as stack, socket.create_server(("127.0.0.1", 0)) as server:
        env = open_environment(tmp_path / "log", ["log", "meta"], create=True, map_bytes=1 << 26)
        stack.callback(env.close)
        stack.callback((journal := LmdbJournal(env)).close)
        journal.append([(1, b"one")])
        digests = [journal.last_chain_digest]
        primary = stack.enter_context(socket.create_connection(server.getsockname()))
        wire = WireFactory()(server.accept()[0], server_side=True, queue_bytes=1 << 20)
        grant = NativeGrant(False, m.encode_head(*AUTHORITY), [("a", 1)], [1], 1, digests[0], 1)
        lent = LentLog(new_loop(0), journal).begin(grant, [wire])
        running = stack.enter_context(ThreadPoolExecutor(1)).submit(lent.run)
        stack.callback(lent.end, "the test is over")
        calls = {"send": send, "acknowledged": acknowledged, "in_wal": in_wal}
        yield SimpleNamespace(journal=journal, lent=lent, running=running, **calls)


def test_after_a_fault_python_overwrites_no_frame_that_it_has_not_adopted(rig):
    for index in (2, 3, 4):
        rig.send(b"entry")
        assert rig.acknowledged() == index
    fd = rig.journal.lend().fd
    good, full = os.dup(fd), os.open("/dev/full", os.O_WRONLY)
    os.dup2(full, fd)
    rig.send(b"lost")
    assert isinstance(rig.running.exception(TIMEOUT_S), DiskFaultError)
    os.dup2(good, fd)
    os.close(good)
    os.close(full)

    rig.journal.note_durable()
    with pytest.raises(DiskFaultError):
        rig.journal.append([(2, b"other")])
    assert rig.in_wal() == [1, 2, 3, 4]


def test_a_lap_waits_for_the_checkpoint_of_what_it_overwrites(rig, monkeypatch):
    gate, put = threading.Event(), rig.journal._put  # noqa: SLF001
    monkeypatch.setattr(rig.journal, "_put", lambda *given: gate.wait(TIMEOUT_S) and put(*given))
    for index in range(2, 12):  # five fit in a lap
        rig.send(bytes(100_000))
        assert rig.acknowledged() == index
    rig.lent.take()
    rig.send(bytes(100_000))
    with pytest.raises(TimeoutError):
        rig.acknowledged(0.1)
    assert rig.in_wal() == list(range(1, 12))

    gate.set()
    assert rig.acknowledged() == 12
    rig.lent.end("recalled")
    rig.lent.finish(rig.running.result(TIMEOUT_S))
    rig.journal.append([(13, b"from Python")])
    assert rig.in_wal() == list(range(7, 14))
    assert [index for index, _ in rig.journal.scan(1)] == list(range(1, 14))


def test_the_loop_writes_two_seconds_of_the_top_rate_while_checkpoints_stand_still(
    rig, monkeypatch
):
    entry, top_rate = bytes(100_000), 17_500_000  # bytes a second, with those around each entry

    def replicate():
        rig.send(entry)
        index = rig.acknowledged()
        assert rig.lent.take().durable_index == index

    monkeypatch.setattr("storage.wal_growth.HOLD_S", 3600)
    monkeypatch.setattr("storage.wal_growth._STEP_STRIPES_MIN", STRIPES_MAX)
    rig.journal.allow_wal_growth(0)
    while rig.journal.checkpointed_index == 0:
        replicate()
    gate, put = threading.Event(), rig.journal._put  # noqa: SLF001
    monkeypatch.setattr(rig.journal, "_put", lambda *given: gate.wait(TIMEOUT_S) and put(*given))
    for _ in range(2 * top_rate // len(entry)):
        replicate()
    last = rig.journal.last_index
    assert rig.in_wal()[-340:] == list(range(last - 339, last + 1))

    gate.set()
    rig.lent.end("recalled")
    rig.lent.finish(rig.running.result(TIMEOUT_S))
    rig.journal.settle()
    assert sum(one == entry for _, one in rig.journal.scan(1)) == last - 1
