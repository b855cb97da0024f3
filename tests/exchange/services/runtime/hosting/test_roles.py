"""The processes that services are split into, and the limits that copies share."""

from __future__ import annotations

from contextlib import closing

import pytest

from exchange.services.runtime.definition import service_names
from exchange.services.runtime.hosting.roles import CONSUMERS, assign_roles
from exchange.services.runtime.ipc import shared_memory
from exchange.services.runtime.ipc.shared_memory import SharedBuckets, SharedCounts, SharedMemory


@pytest.mark.parametrize(("cores", "consumers"), [(1, 1), (2, 1), (4, 2), (8, 4), (64, 4)])
def test_every_service_runs_once_and_only_consumers_yield(cores, consumers):
    roles = assign_roles(service_names(), cores)

    assert sorted(name for role in roles for name in role.services) == sorted(service_names())
    assert {("fix",), ("web",)} <= {role.services for role in roles}
    assert {name for role in roles if role.nice for name in role.services} == set(CONSUMERS)
    assert sum(bool(role.nice) for role in roles) == consumers


def test_more_cores_give_the_readers_of_every_event_their_own_processes():
    two, eight = ({role.services for role in assign_roles(service_names(), n)} for n in (2, 8))

    assert {("orders",), ("marketdata", "itch")} <= two
    assert {("orders",), ("marketdata",), ("itch",)} <= eight
    assert {"history", "audit", "clearing", "surveillance"} <= {names[0] for names in eight}


def test_no_process_is_empty_and_web_has_as_many_as_configured():
    roles = assign_roles(["audit", "web"], 16, web_processes=2, consumer_processes=3)

    assert [role.services for role in roles] == [("web",), ("web",), ("audit",)]
    assert len({role.name for role in roles}) == 3


def test_counts_are_summed_over_processes_and_freed_with_a_dead_one():
    with closing(SharedCounts(2)) as counts:
        assert [counts.acquire("a", 3) for _ in range(2)] == [True, True]
        counts.column = 1
        assert [counts.acquire("a", 3) for _ in range(2)] == [True, False]
        assert counts.acquire("b", 1)
        counts.release("a")
        assert counts.acquire("a", 3)
        counts.clear(0)
        assert [counts.acquire("a", 3) for _ in range(3)] == [True, True, False]


def test_a_full_table_never_loosens_a_limit(monkeypatch):
    monkeypatch.setattr(shared_memory, "ROWS", 4)
    with closing(SharedBuckets()) as buckets:
        taken = [sum(buckets.take(str(key), 100, 250) for _ in range(5)) for key in range(10)]

    assert taken == [2] * 4 + [0] * 6


def test_a_message_replaces_the_last_unless_it_is_too_large():
    with closing(SharedMemory(16)) as memory:
        assert memory.read() == b""
        memory.write(b"a long one")
        memory.write(b"short")
        with pytest.raises(ValueError, match="13 bytes"):
            memory.write(bytes(13))
        assert memory.read() == b"short"
