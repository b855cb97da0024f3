"""Loading the books' records from SQLite."""

from __future__ import annotations

import pytest
import sqlalchemy as sa

from exchange.model.versions.stored_format import Unreadable
from exchange.services.clearing.books.stored import PAGE_ROWS, TrackedTable
from exchange.services.clearing.books.tables import STATE


@pytest.fixture
def db():
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as connection:
        connection.exec_driver_sql(f"CREATE TABLE {STATE.name} (kind, key, body)")
        yield connection


def save(db, kind, count):
    table = TrackedTable(db, kind, int, str)
    for number in range(count):
        table.put(number, f"{kind}\x1e\0é{number}")
    table.save(db)
    return table


@pytest.mark.parametrize("count", [0, 1, PAGE_ROWS, 2 * PAGE_ROWS + 1])
def test_all_records_arrive_in_one_row_per_page(db, count):
    saved, fetched = save(db, "account", count), []
    save(db, "member", 3)
    db.connection.driver_connection.row_factory = lambda _, row: fetched.append(row) or row

    assert TrackedTable(db, "account", int, str) == saved
    assert len(fetched) == count // PAGE_ROWS + 1


@pytest.mark.parametrize("body", [None, "", "{", '"a"\x1e7\x1e"b"'])
def test_a_damaged_record_is_refused(db, body):
    save(db, "account", 3)
    db.execute(STATE.update().where(STATE.c.key == "1").values(body=body))

    with pytest.raises(Unreadable, match="'account' row"):
        TrackedTable(db, "account", int, str)
