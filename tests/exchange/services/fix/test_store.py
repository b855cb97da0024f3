"""Durable sessions."""

from __future__ import annotations

import asyncio
import time
from types import SimpleNamespace
from unittest import mock

import pytest

from exchange.services.fix.store import CHECKPOINT_AFTER, MIGRATIONS, SessionStore, TakenOverError
from exchange.services.runtime.state.store import Store
from tests.conformance.postgres import postgres
from tests.waiting import eventually


@pytest.fixture(scope="module")
def postgres_url():
    with postgres() as url:
        yield url


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.slow)])
async def store(tmp_path, request):
    url = f"sqlite:///{tmp_path}/fix.db"
    database = Store(
        "fix", url if request.param == "sqlite" else request.getfixturevalue("postgres_url")
    )
    await database.migrate(MIGRATIONS)
    sessions = SessionStore(database.engine, fsync=False)
    sessions.create("A", "alice", "FIX.4.4", 0)
    yield sessions
    for row in sessions.sessions():
        sessions.delete(row.comp_id)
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


def changed_journals(store):
    for name in "BC":
        store.create(name, "alice", "FIX.4.4", 0)
    journals = [store.open(name) for name in "ABC"]
    for journal in journals:
        journal.keep(1, f"to {journal.comp_id}")
        journal.next_out = 2
        journal.unanswered[f"from {journal.comp_id}"] = 1.5
        journal.notes("topic").put(7, journal.comp_id)
    return journals


def stored(store, name):
    journal = store.open(name)
    return journal.next_out, list(journal.kept(1, 9)), journal.unanswered, journal.notes("topic")


def test_sessions_share_one_transaction(store):
    journals = changed_journals(store)
    with mock.patch.object(store, "transaction", wraps=store.transaction) as transaction:
        assert store.commit(journals) == store.commit(journals) == {}
    assert transaction.call_count == 1
    for name in "ABC":
        assert stored(store, name) == (2, [(1, f"to {name}")], {f"from {name}": 1.5}, {7: name})


def test_a_session_that_was_taken_over_fails_alone(store):
    journals = changed_journals(store)
    store.open("B")
    ((journal, error),) = store.commit(journals).items()
    assert (journal, type(error)) == (journals[1], TakenOverError)
    assert stored(store, "B") == (1, [], {}, {})
    for name in "AC":
        assert stored(store, name) == (2, [(1, f"to {name}")], {f"from {name}": 1.5}, {7: name})


@pytest.mark.parametrize("shard", [0, 2])
def test_a_position_moves_with_its_cursor_until_it_leaves(store, shard):
    journal, cursor = store.open("A"), SimpleNamespace(seq=5)
    journal.follow(shard, cursor)
    send(journal, 1)
    cursor.seq = 8
    journal.follow(shard, None)
    cursor.seq = 9
    assert (journal.position(shard), store.open("A").position(shard)) == (8, 5)


@pytest.mark.parametrize("store", ["sqlite"], indirect=True)
async def test_checkpoints_are_made_outside_commits(store, tmp_path):
    path, task = tmp_path / "fix.db", asyncio.create_task(store.maintain())
    send(store.open("A"), CHECKPOINT_AFTER)
    assert b"m500" not in path.read_bytes()
    await eventually(lambda: b"m500" in path.read_bytes())
    task.cancel()
