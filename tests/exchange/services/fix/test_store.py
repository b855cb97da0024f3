"""Durable sessions."""

from __future__ import annotations

import time

import pytest

from exchange.services.fix.store import MIGRATIONS, SessionStore, TakenOverError
from exchange.services.runtime.store import Store


@pytest.fixture
async def store(tmp_path):
    database = Store("fix", f"sqlite:///{tmp_path}/fix.db")
    await database.migrate(MIGRATIONS)
    sessions = SessionStore(database.engine, fsync=False)
    sessions.create("A", "alice", "FIX.4.4", 0)
    yield sessions
    sessions.close()
    await database.close()


def send(journal, count):
    for _ in range(count):
        journal.keep(journal.next_out, f"m{journal.next_out}")
        journal.next_out += 1
        journal.commit()


def test_a_gateway_that_was_replaced_cannot_commit(store):
    old, new = store.open("A"), store.open("A")
    with pytest.raises(TakenOverError):
        send(old, 1)
    send(new, 2)
    assert store.session("A").next_out == 3


def test_pruning_and_resets_end_resending(store):
    journal = store.open("A")
    send(journal, 10)
    cutoff = time.time_ns()
    send(journal, 40)
    assert store.prune("A", cutoff)
    assert not store.prune("A", cutoff)
    assert list(journal.kept(5, 45)) == [(n, f"m{n}") for n in range(11, 46)]
    journal.reset()
    send(journal, 1)
    assert list(journal.kept(1, 50)) == [(1, "m1")]
    assert len(list(store.log("A"))) == 42
