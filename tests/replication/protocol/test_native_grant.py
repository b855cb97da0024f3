"""Races between the replica and the native log machine that are too narrow for the simulator."""

from __future__ import annotations

import pytest
from msgspec import msgpack

from exchange.native.loop import LOOP, why_unavailable
from replication.protocol import messages as m
from replication.protocol.native_grant import GrantProgress, NativeGrant
from replication.protocol.timing import MS, ReplicationTiming
from storage.format import next_chain_digest
from tests.replication.lab import Lab

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())


class Racing:
    """The machine of primary "a". It takes the frames in `late` just before a recall."""

    def __init__(self, lab: Lab) -> None:
        self.native = LOOP.ReplicationMachine()
        self.renew = self.native.renew
        self.late: list[bytes] = []
        assert lab["a"].replica.grant(lab.now, self.begin)

    def begin(self, grant: NativeGrant) -> Racing:
        self.grant = grant
        self.native.begin(grant)
        return self

    def take(self) -> GrantProgress:
        return GrantProgress(*self.native.take_progress())

    def end(self, why: str) -> None:
        while self.late:
            assert self.native.on_frame(0, self.late.pop())
        self.native.end(why)

    def ack(self, index: int, digest: bytes) -> bytes:
        body = m.Ack(self.grant.sync_ids[0], index, digest, 0, 0)
        return self.grant.envelope + msgpack.encode(body)


def standby_answers_as_the_spare_is_chosen() -> Lab:
    lab = Lab("a", "b", mode="spare", dr=("d",), timing=ReplicationTiming(shrink=300 * MS)).settle()
    lab.write(2)
    lab.cut("a", "b", seen=False)
    machine = Racing(lab)
    digest = next_chain_digest(machine.grant.last_digest, b"third")
    machine.native.propose(b"third")
    lab["a"].journal.append(machine.native.begin_write())
    machine.native.flushed(3, digest)
    machine.late.append(machine.ack(3, digest))
    while machine.late:
        lab.run(10)
    return lab


def test_no_node_joins_without_what_was_committed_during_the_recall() -> None:
    lab = standby_answers_as_the_spare_is_chosen()
    assert (lab["a"].replica.committed_index, lab["a"].stopped()) == (3, "")
    assert lab.register.in_sync == {"a": 1, "b": 2}, "d had two entries when it was chosen"


def test_a_spare_that_was_not_needed_prevents_no_grant() -> None:
    lab = standby_answers_as_the_spare_is_chosen()
    lab.link("a", "b")
    lab.run(500)
    assert lab["a"].replica.grantor.why_not() == ""


def test_a_repeated_ack_with_another_digest_is_left_to_the_replica() -> None:
    lab = Lab("a", "b").settle()
    lab.write(2)
    machine = Racing(lab)
    assert machine.native.on_frame(0, machine.ack(2, machine.grant.last_digest))
    assert not machine.native.on_frame(0, machine.ack(2, bytes(16)))
    assert machine.native.end_reason() == "a follower's log differs"
