"""The redo log in front of the default session store."""

from __future__ import annotations

import asyncio
import errno
import os
import random
import sqlite3
import time
from contextlib import AsyncExitStack, closing
from unittest import mock

import pytest
from msgspec import msgpack

from chaos.block_damage import KINDS, damaged
from exchange.errors import OperatorFault
from exchange.files.live_copy import read_tree
from exchange.model.versions.stored_format import Unreadable
from exchange.services.fix import buffered_store, redo_log
from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.fix.store import MIGRATIONS, OUTDATED, TakenOverError
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable
from tests.exchange.services.fix.test_store import changed_journals, send, stored
from tests.waiting import eventually

HALF_BYTES = 4096


@pytest.fixture
async def start(tmp_path):
    """Opens a store in a new folder with the given files."""

    async def opened(files, name="copy"):
        (folder := tmp_path / name).mkdir()
        for file, content in files.items():
            (folder / file).write_bytes(content)
        database = Store("fix", f"sqlite:///{folder}/store.sqlite")
        stack.push_async_callback(database.close)
        await database.migrate(MIGRATIONS)
        return stack.enter_context(closing(BufferedStore(database.engine, folder, fsync=False)))

    async with AsyncExitStack() as stack:
        yield opened


@pytest.fixture
async def store(start, monkeypatch):
    for module in (redo_log, buffered_store):
        monkeypatch.setattr(module, "FILE_BYTES", HALF_BYTES)
    sessions = await start({}, "live")
    sessions.create("A", "alice", "FIX.4.4", 0)
    return sessions


@pytest.fixture
def backup(tmp_path):
    return lambda: {name: b"".join(parts) for name, parts in read_tree("", tmp_path / "live")}


def frames(store):
    return [seq for seq, _ in store.open("A").kept(1, 10**6)]


async def test_commits_survive_before_the_database_has_them(store, start, backup):
    assert store.commit(changed_journals(store)) == {}
    files = backup()
    assert b"to B" not in files["store.sqlite"]
    copy = await start(files)
    for name in "ABC":
        assert stored(copy, name) == (2, [(1, f"to {name}")], {f"from {name}": 1.5}, {7: name})


@pytest.mark.parametrize("seeds", [20, pytest.param(200, marks=pytest.mark.slow)])
async def test_damage_loses_no_commit_or_demands_a_reset(store, start, backup, seeds):
    journal, outcomes = store.open("A"), set()
    for seed in range(seeds):
        chance = random.Random(seed)
        send(journal, chance.randint(1, 9))
        content = (files := backup())["redo-log"]
        last = content.index(msgpack.encode([journal.next_out - 1, f"m{journal.next_out - 1}"]))
        at = chance.choice((last, chance.randrange(len(content))))
        files["redo-log"] = damaged(content, chance.choice(KINDS), at, chance)
        with closing(await start(files, str(seed))) as copy:
            outcomes.add(must_reset := bool(copy.open("A").notes(OUTDATED)))
            assert must_reset or frames(copy) == list(range(1, journal.next_out)), seed
    assert outcomes == {False, True}


async def test_damage_to_what_the_database_has_is_no_loss(store, start, backup):
    send(journal := store.open("A"), 2)
    store.settle()
    send(journal, 2)
    files = backup()
    copy = await start(files | {"redo-log": files["redo-log"].replace(b"\xa2m1", b"\xa2m0")})
    assert (frames(copy), bool(copy.open("A").notes(OUTDATED))) == ([1, 2, 3, 4], False)


async def test_a_missing_log_demands_a_reset(store, start, backup):
    del (files := backup())["redo-log"]
    assert (await start(files)).open("A").notes(OUTDATED)


async def test_a_commit_that_is_larger_than_the_log_is_stored(store, start, backup):
    send(journal := store.open("A"), 1)
    journal.log("event", "x" * 3 * HALF_BYTES)
    send(journal, 2)
    assert frames(await start(backup())) == [1, 2, 3]


def test_only_a_clean_stop_lets_an_earlier_release_open_the_store(store, backup):
    assert backup()["redo-0"].startswith(b"FIX redo\2")
    store.close()
    assert list(backup()) == ["store.sqlite"]


async def test_files_are_reused_without_loss(store, start, backup):
    send(journal := store.open("A"), 2)
    store.settle()
    early = backup()["store.sqlite"]
    send(journal, 98)
    files = backup()
    assert len(files["redo-log"]) == 2 * HALF_BYTES
    assert frames(copy := await start(files)) == list(range(1, 101))
    assert not copy.open("A").notes(OUTDATED)
    assert frames(await start(files | {"store.sqlite": early}, "slow backup")) == [1, 2]


def test_a_database_that_fails_stops_commits_once_both_halves_are_full(store):
    journal, full = store.open("A"), sqlite3.OperationalError("database or disk is full")
    with mock.patch.object(store, "execute", side_effect=full), pytest.raises(type(full)):
        send(journal, 100)
    assert frames(store) == list(range(1, journal.next_out - 1))


def test_a_failed_write_raises_an_alarm_and_stores_nothing(store):
    journal, store.on_problem = store.open("A"), (problems := []).append
    full = OSError(errno.ENOSPC, "No space left on device")
    with mock.patch.object(os, "pwrite", side_effect=full), pytest.raises(StoreUnavailable):
        send(journal, 1)
    assert "No space left" in problems[0]
    assert frames(store) == []


def test_a_stale_or_unstorable_journal_fails_alone(store):
    journals = changed_journals(store)
    store.open("B")
    journals[2].next_in = 1 << 63
    failed = {one.comp_id: type(error) for one, error in store.commit(journals).items()}
    assert failed == {"B": TakenOverError, "C": OverflowError}
    assert [row.next_out for row in store.sessions()] == [2, 1, 1]


def test_merged_commits_keep_their_times_notes_and_generations(store):
    journal = store.open("A")
    notes = journal.notes("topic")
    with mock.patch.object(time, "time_ns", side_effect=range(1, 301)):
        for number in range(300):
            notes.put(number - 1, None)
            notes.put(number, "x")
            send(journal, 1)
    assert list(store.log("A")) == [(n, "out", f"m{n}") for n in range(300, 0, -1)]
    assert [seq for seq, _ in journal.kept(100, 290)] == list(range(100, 291))
    journal.reset()
    send(journal, 1)
    assert stored(store, "A") == (2, [(1, "m1")], {}, {299: "x"})


async def test_a_thread_applies_commits(store, tmp_path, monkeypatch):
    monkeypatch.setattr(buffered_store, "APPLY_AFTER_BYTES", 1)
    task = asyncio.create_task(store.maintain())
    send(store.open("A"), 200)
    await eventually(lambda: b"m200" in (tmp_path / "live/store.sqlite").read_bytes())
    task.cancel()


async def test_a_later_format_is_refused(start):
    with pytest.raises(Unreadable, match="format version 3"):
        await start({"redo-1": b"FIX redo\3".ljust(20, b"\0")})


async def test_another_store_is_refused_until_the_log_is_applied(store, tmp_path):
    store.commit(changed_journals(store))
    with pytest.raises(OperatorFault, match="start once without"):
        buffered_store.refuse_unapplied(tmp_path / "live")
    store.close()
    buffered_store.refuse_unapplied(tmp_path / "live")


async def test_pruned_messages_leave_the_log_too(store, backup):
    store.commit(changed_journals(store))
    assert store.prune("A", time.time_ns())
    assert b"to A" not in backup()["redo-log"]
