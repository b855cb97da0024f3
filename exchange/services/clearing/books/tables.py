"""The SQL schema. Cash amounts exceed 64 bits, so they are decimal text."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import sqlalchemy as sa

from exchange.services.clearing.books.records import AccountJournalRow, DailyValuation, TradeRow
from exchange.services.runtime.state import bulk

if TYPE_CHECKING:
    from alembic.operations import Operations


def _table(name: str, *columns: str) -> sa.TableClause:
    return sa.table(f"clearing_{name}", *map(sa.column, columns))


STATE = _table("state", "kind", "key", "body")
TRADES = _table("trades", *("trade_id" if n == "number" else n for n in TradeRow._fields))
"""`id` holds a trade's number, and `trade_id` its id if that differs."""
JOURNAL = _table("journal", *AccountJournalRow._fields)
VALUATIONS = _table("valuations", *DailyValuation._fields)
PRICES = _table("prices", "date", "body")
CLOSED = _table("closed_obligations", "id", "member", "instrument", "date", "body")
REQUESTS = _table("requests", "id", "fingerprint", "reason", "message")
NOTICES = _table("notices", "channel", "event_id", "body", "id")
LEDGER = _table("ledger", "id", "entry", "date", "kind", "reference", "name", "asset", "credit")
CLOSINGS = _table("closings", "date", "body")
PAYMENTS = _table("payments", "id", "account", "date", "body")
"""The last PaymentPosting of each payment. `date` is when its fee last changed."""
INCIDENTS = _table("incidents", "id", "number", "body")
"""The finished ones."""


def _v1(op: Operations) -> None:
    whole = sa.BigInteger().with_variant(sa.Integer(), "sqlite")

    def create(name: str, key: str, integers: str, texts: str, indexed: str = "") -> None:
        op.create_table(
            f"clearing_{name}",
            *(sa.Column(column, whole, nullable=False) for column in integers.split()),
            *(sa.Column(column, sa.Text) for column in texts.split()),
            sa.PrimaryKeyConstraint(*key.split()),
        )
        for column in indexed.split():
            op.create_index(f"clearing_{name}_{column}", f"clearing_{name}", [column, "id"])

    create("state", "kind key", "", "kind key body")
    create(
        "trades",
        "id",
        "id ts_ns is_deferred instrument buyer seller price qty",
        "date settlement_date status value accrued buy_fee sell_fee buy_commission "
        "sell_commission worth",
        "buyer seller",
    )
    create(
        "journal", "id", "id after_trade account", "date kind unit detail amount value", "account"
    )
    create("valuations", "account date currency", "account", "date currency value inflow outflow")
    create("prices", "date", "", "date body")
    create("closed_obligations", "id", "id member instrument", "date body", "member")
    create("requests", "id", "", "id fingerprint reason message")
    create("notices", "id", "id", "channel event_id body", "channel")


def _v2(op: Operations) -> None:
    op.add_column("clearing_trades", sa.Column("trade_id", sa.BigInteger))
    where = sa.text("trade_id IS NOT NULL")
    op.create_index(
        "clearing_trades_trade_id",
        "clearing_trades",
        ["trade_id"],
        sqlite_where=where,
        postgresql_where=where,
    )


def _v3(op: Operations) -> None:
    op.add_column("clearing_trades", sa.Column("currency", sa.Text))
    for name in ("buy_type", "sell_type", "buy_flags", "sell_flags"):
        op.add_column("clearing_trades", sa.Column(name, sa.Integer))
    op.add_column("clearing_journal", sa.Column("currency", sa.Text))
    op.add_column("clearing_journal", sa.Column("lots", sa.Text))


def _v4(op: Operations) -> None:
    op.create_table(
        "clearing_ledger",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("entry", sa.BigInteger),
        *(sa.Column(x, sa.Text) for x in ("date", "kind", "reference", "name", "asset", "credit")),
        sa.Index("clearing_ledger_date", "date", "id"),
    )
    op.create_table(
        "clearing_closings",
        sa.Column("date", sa.Text, primary_key=True),
        sa.Column("body", sa.Text),
    )
    op.create_table(
        "clearing_payments",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("account", sa.BigInteger),
        sa.Column("date", sa.Text),
        sa.Column("body", sa.Text),
        sa.Index("clearing_payments_account", "account", "date"),
    )


def _v5(op: Operations) -> None:
    op.create_table(
        "clearing_incidents",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("number", sa.BigInteger),
        sa.Column("body", sa.Text),
    )
    op.execute(
        "INSERT INTO clearing_state (kind, key, body) SELECT DISTINCT 'split', "
        "'[' || substr(unit, 2) || ',' || after_trade || ']', '1' "
        "FROM clearing_journal WHERE kind = 'split' AND substr(unit, 1, 1) = '#'"
    )


MIGRATIONS = [_v1, _v2, _v3, _v4, _v5]


def insert(db: sa.Connection, table: sa.TableClause, rows: Sequence[tuple[Any, ...]]) -> None:
    """Bulk-insert values for the table's first columns, by the driver's fastest way."""
    if not rows:
        return
    names = table.c.keys()[: len(rows[0])]
    target = f"{table.name} ({', '.join(names)})"
    if db.dialect.name == "sqlite":
        bulk.expect_many_rows(db)
        bulk.insert_rows(db.exec_driver_sql, f"{bulk.INSERT} {target}", rows)
    else:
        _copy(db, target, rows)


def insert_columns(
    db: sa.Connection,
    table: sa.TableClause,
    columns: Mapping[str, Sequence[Any]],
    same: Mapping[str, Any],
) -> None:
    """As `insert`, for rows that are given by column. `same` has the values that all share."""
    if db.dialect.name == "sqlite":
        bulk.expect_many_rows(db)
        bulk.insert_columns(db.exec_driver_sql, table.name, columns, same)
    else:
        rows = [(*same.values(), *row) for row in zip(*columns.values(), strict=True)]
        _copy(db, f"{table.name} ({', '.join((*same, *columns))})", rows)


def _copy(db: sa.Connection, target: str, rows: Sequence[tuple[Any, ...]]) -> None:
    with db.connection.cursor().copy(f"COPY {target} FROM STDIN") as copy:
        for row in rows:
            copy.write_row(row)


_DELETE_STATE = STATE.delete().where(
    STATE.c.kind == sa.bindparam("of"), STATE.c.key.in_(sa.bindparam("keys", expanding=True))
)


def replace_state(db: sa.Connection, kind: str, bodies: dict[str, str | None]) -> None:
    """Write records of one kind by key; None deletes."""
    replace_kinds(db, {kind: bodies})


def replace_kinds(db: sa.Connection, changes: Mapping[str, Mapping[str, str | None]]) -> None:
    """Write records of several kinds by key; None deletes."""
    is_sqlite = db.dialect.name == "sqlite"  # PostgreSQL's COPY cannot replace a row
    rows = []
    for kind, bodies in sorted(changes.items()):
        keys, step = [key for key, body in bodies.items() if body is None or not is_sqlite], 2000
        for start in range(0, len(keys), step):
            db.execute(_DELETE_STATE, {"of": kind, "keys": keys[start : start + step]})
        # In key order, a large transaction visits each page of the index once.
        rows += [(kind, key, body) for key in sorted(bodies) if (body := bodies[key]) is not None]
    if is_sqlite:
        bulk.insert_rows(db.exec_driver_sql, f"REPLACE INTO {STATE.name} (kind, key, body)", rows)
    else:
        insert(db, STATE, rows)
