"""Every query gives the same rows wherever cold storage ends. The bucket is a dictionary."""

from __future__ import annotations

import zlib
from itertools import product
from types import SimpleNamespace

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations

from exchange.model.store.shards import id_base
from exchange.model.units import DAY_NS
from exchange.services.clearing.books import cold, tables
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.records import Leg
from exchange.services.runtime.cold.catalog import catalog_of, create_catalog
from exchange.services.runtime.cold.lists import ColdStorage
from tests.exchange.services.clearing.plain_books import PlainBooks
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    NOW_NS,
    PX,
    XYZ,
    virtual_time,
)

DAYS = [f"2040-01-{day:02}" for day in range(9, 13)]
CATALOG = catalog_of("clearing")


class FakeMover:
    def __init__(self, db):
        self._db, self._chunks = db, {}
        self.store = SimpleNamespace(rows=self._rows)

    def read(self, chunk):
        return self._chunks[chunk.id]

    def read_all(self, chunks):
        return map(self.read, chunks)

    async def _rows(self, query):
        return self._db.execute(query).all()

    async def move(self, chunks, delete):
        for chunk in chunks:
            row = chunk._asdict() | {"id": len(self._chunks) + 1}
            assert row["id"] < 100, "the same rows are moved again and again"
            self._chunks[row["id"]] = zlib.decompress(row.pop("data"))
            self._db.execute(CATALOG.insert().values(row))
        delete(self._db)


@pytest.fixture
def venue():
    """Two trades and two journal rows on each of three days."""
    venue = PlainBooks(shards=2)
    books, db = venue.books, venue.books.history.db
    for number, day in enumerate(DAYS[:3]):
        books.head.date, when = day, {"date": day, "ts_ns": NOW_NS + number * DAY_NS}
        venue.add_trade(ABC, price=100 + number, buy_flags=number, **when)
        books.record("split" if number == 1 else "deposit", "", Leg(ALICE, f"#{XYZ}", number))
        venue.add_trade(XYZ if number else ABC, shard=1, buyer=CAROL, sell_flags=None, **when)
        books.record("deposit", "", Leg(BOB, f"COIN{number}", 1), 5 if number else None)
    books.save()
    create_catalog("clearing", Operations(MigrationContext.configure(db)))
    venue.mover = FakeMover(db)
    db.execution_options(cold=ColdStorage(CATALOG, venue.mover))
    yield venue
    db.execution_options(cold=None)
    db.rollback()


def answers(history):
    pages = [
        HistoryFilter(accounts, after=after, newest_first=newest_first, limit=2)
        for accounts, after, newest_first in product((None, [BOB]), (0, 3), (False, True))
    ]
    pages.append(HistoryFilter([ALICE], DAYS[1], DAYS[1]))
    second_day = NOW_NS + DAY_NS, NOW_NS + DAY_NS
    return {
        "trades": [list(history.trades(page)) for page in pages],
        "entries": [list(history.entries(page, movements=True)) for page in pages],
        "by id": [history.trade(key) for key in (1, 2, id_base(1) + 2)],
        "during": [list(history.trades_during(second_day, DAYS[0], x)) for x in ([], [XYZ])],
        "flagged": list(history.flagged_trades(0, 1)),
        "last": [list(history.last_trades(ABC, after, 3, 9)) for after in (0, 1, 2)],
        "at": history.last_price(ABC, 0, 6, at=101 * PX),
        "outdated": [history.last_outdated_trade(*x) for x in product((ABC, XYZ), DAYS)],
        "costs": [history.has_booked([], [f"COIN{number}"]) for number in range(3)],
        "traded": [history.has_booked([key], []) for key in (XYZ, 9)],
    }


@pytest.mark.parametrize(("days", "local"), [(1, [4, 4]), (2, [2, 3]), (3, [0, 1])])
@virtual_time()
async def test_moved_rows_read_like_local_ones(venue, monkeypatch, days, local):
    monkeypatch.setattr(cold, "STEP_ROWS", 3)
    history = venue.books.history
    before = answers(history)

    await cold.move_old(venue.mover, NOW_NS + days * DAY_NS)

    left = [history.db.execute(table.select()).all() for table in (tables.TRADES, tables.JOURNAL)]
    assert (list(map(len, left)), answers(history)) == (local, before)


@virtual_time()
async def test_a_bust_hides_the_moved_trade_from_a_search_by_price(venue):
    history = venue.books.history
    await cold.move_old(venue.mover, NOW_NS + 3 * DAY_NS)
    history.replace_trade(history.trade(3)._replace(status="busted", price=PX))
    assert (history.trade(3).status, history.last_price(ABC, 0, 6, at=101 * PX)) == ("busted", 0)
