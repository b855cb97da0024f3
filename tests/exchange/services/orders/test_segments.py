"""The segmented indexes give what a sorted list gives, also in the middle of their merges."""

from __future__ import annotations

import random
from collections import defaultdict

import pytest
import sqlalchemy as sa

from exchange.services.orders import client_id_index, segments, time_index
from exchange.services.orders.paging import PageWindow
from exchange.services.orders.schema import MIGRATIONS, NAMES, RUNS, TABLES, insert
from exchange.services.runtime.state.store import Store
from tests.conformance.postgres import postgres
from tests.exchange.services.orders.test_order_history import follow_one_order
from tests.service_rig import venue


@pytest.fixture(autouse=True)
def _small_segments(monkeypatch):
    monkeypatch.setattr(segments, "SEGMENT_ROWS", 4)
    monkeypatch.setattr(segments, "FANOUT", 3)


class Model:
    def __init__(self):
        self.chance, self.lists, self.names = random.Random(1), defaultdict(list), []

    def rows(self, ts_ns):
        pick, listed, named = self.chance.choice, [], []
        for key in range(10 * ts_ns, 10 * ts_ns + pick((1, 5, 9))):
            own = time_index.IndexList(pick((0, 7)), pick((1, 2)), pick((0, 3)))
            self.lists[own].append((ts_ns, key, key))
            listed.append((own, (ts_ns, key, key)))
            name = pick("aB-é") + pick(("00", "01"))
            named.append(client_id_index.ClientIdEntry(pick((0, 2**32 - 1)), name, key, key, 0, 1))
        self.names += named
        return time_index.rows_of(listed), client_id_index.rows_of(named)

    def as_version_1(self, db):
        for table, rows in zip((RUNS, NAMES), self.rows(0), strict=True):
            insert(db, table, rows)

    def grow(self, db):
        for ts_ns in range(1, 70):
            self.compare(db, ts_ns)
            for module, rows in zip((time_index, client_id_index), self.rows(ts_ns), strict=True):
                module.INDEX.add(db, rows)
            own = self.chance.choice([own for own, entries in self.lists.items() if entries])
            time_index.remove(db, [(own, self.take(self.lists[own]))])
            gone = self.take(self.names)
            client_id_index.remove(db, [(gone.member_id, gone.cl_ord_id, gone.key)])
        return time_index.INDEX.offsets(db)

    def take(self, items):
        return items.pop(self.chance.randrange(len(items)))

    def compare(self, db, now_ns):
        own, start = self.chance.choice(list(self.lists)), self.chance.randrange(now_ns)
        for low, step in (((start, 10 * start + 2), 1), ((0, 0), -1)):
            found = time_index.read(db, own, PageWindow(low, (now_ns, 0), 0, step > 0))
            assert list(found) == [one for one in self.lists[own] if one >= low][::step]
        others = [x for x, entries in self.lists.items() if entries and x[:2] == own[:2]]
        assert list(time_index.of_all_shards(db, *own[:2])) == sorted(others)
        name = self.chance.choice(self.names)[:2]
        assert sorted(client_id_index.find(db, *name)) == [
            one for one in self.names if one[:2] == name
        ]


async def grow_a_migrated_store(url):
    store, model = Store("orders", url), Model()
    try:
        await store.migrate(MIGRATIONS[:1])
        await store.write(model.as_version_1)
        await store.migrate(MIGRATIONS)
        offsets = await store.write(model.grow)
    finally:
        await store.close()
    assert offsets[-1] // time_index.INDEX.stride > 27, "three levels were merged"
    assert len(offsets) < 12


async def test_on_sqlite(tmp_path):
    await grow_a_migrated_store(f"sqlite:///{tmp_path}/store.sqlite")


@pytest.mark.slow
async def test_on_postgresql():
    with postgres() as url:
        await grow_a_migrated_store(url)


async def test_through_the_service(tmp_path):
    async with venue(tmp_path, "orders", secure=True) as v:
        await follow_one_order(v)


@pytest.mark.parametrize("oldest_first", [True, False])
def test_a_page_does_not_read_its_whole_list(oldest_first):
    own, steps = time_index.IndexList(0, 1), []
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).begin() as db:
        TABLES.create_all(db)
        for first in range(0, 15_000, 3_000):
            times = range(first, first + 3_000)
            time_index.INDEX.add(
                db, [(*own, ns, 0, time_index.ENTRY.pack(ns, 0, 0)) for ns in times]
            )
        db.connection.dbapi_connection.set_progress_handler(lambda: steps.append(1), 1)

        assert list(time_index.of_all_shards(db, 0, 1)) == [own]
        entry = next(time_index.read(db, own, PageWindow((5_000, 0), (14_000, 0), 1, oldest_first)))

    assert entry[0] == (5_000 if oldest_first else 13_999)
    assert len(steps) < 1_000
