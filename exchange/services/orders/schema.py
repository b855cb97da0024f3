"""Tables of the orders service.

A *place* is an event's sequence number plus its shard's id base, so it is unique in the venue. A
*listing* is an instrument on one shard, as `venue_id` numbers it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Any

import sqlalchemy as sa

from exchange.services.runtime.state.bulk import insert as insert  # noqa: PLC0414

if TYPE_CHECKING:
    from alembic.operations import Operations

KEYS_AT_ONCE = 4096
PAGE_BYTES = 16_384
"""Of a new SQLite file. SQLite spends four system calls on each page that it writes."""

TABLES = sa.MetaData()
_KEY = sa.BigInteger().with_variant(sa.Integer, "sqlite")  # there, only INTEGER is the row id


def _where_set(column: str) -> dict[str, Any]:
    return dict.fromkeys(("sqlite_where", "postgresql_where"), sa.text(f"{column} IS NOT NULL"))


ORDERS = sa.Table(
    "orders_orders",
    TABLES,
    sa.Column("id", _KEY, primary_key=True, autoincrement=False),
    sa.Column("unfilled_ns", sa.BigInteger),
    sa.Column("executed_ns", sa.BigInteger),
    sa.Column("data", sa.LargeBinary, nullable=False),
    sa.Index("orders_orders_unfilled", "unfilled_ns", **_where_set("unfilled_ns")),
    sa.Index("orders_orders_executed", "executed_ns", **_where_set("executed_ns")),
)
"""Blocks of orders, with the earliest end of one without and with a fill."""

LINKS = sa.Table(
    "orders_links",
    TABLES,
    sa.Column("id", _KEY, primary_key=True, autoincrement=False),
    sa.Column("member_id", sa.Integer, nullable=False),
    sa.Column("account_id", sa.Integer, nullable=False),
    sa.Column("listing", sa.Integer, nullable=False),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
    sa.Column("place", sa.BigInteger, nullable=False),
    sa.Column("first_order_id", sa.BigInteger, nullable=False),
    sa.Column("superseded", sa.Integer, nullable=False),
    sa.Column("arrived_in", sa.Text),
    sa.Column("left_in", sa.Text),
    sa.Index("orders_links_member", "member_id", "ts_ns", "place"),
    sa.Index("orders_links_account", "account_id", "ts_ns", "place"),
    sa.Index("orders_links_listing", "account_id", "listing", "ts_ns", "place"),
    sa.Index("orders_links_arrived", "arrived_in", **_where_set("arrived_in")),
    sa.Index("orders_links_left", "left_in", **_where_set("left_in")),
)
"""The identity of each order that moved, or was entered before the store's first event. The rows
of a moved order share `ts_ns`, `place` and `first_order_id`; all but the newest are
`superseded`."""

ALIASES = sa.Table(
    "orders_aliases",
    TABLES,
    sa.Column("order_id", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("cl_ord_id", sa.Text, nullable=False),
    sqlite_with_rowid=False,
)
"""The client order ids of replaces and cancels."""

NAMES = sa.Table(
    "orders_names",
    TABLES,
    sa.Column("member_id", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("stem", sa.Text, primary_key=True),
    sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("entries", sa.LargeBinary, nullable=False),
    sqlite_with_rowid=False,
)
"""The index by client order id; see `names`."""

TRADES = sa.Table(
    "orders_trades",
    TABLES,
    sa.Column("id", _KEY, primary_key=True, autoincrement=False),
    sa.Column("first_trade_id", sa.BigInteger),
    sa.Column("data", sa.LargeBinary, nullable=False),
    sa.Index("orders_trades_first", "first_trade_id"),
)
"""Blocks of trades, busts and corrections."""

REVISIONS = sa.Table(
    "orders_revisions",
    TABLES,
    sa.Column("place", _KEY, primary_key=True, autoincrement=False),
    sa.Column("trade_id", sa.BigInteger, nullable=False),
    sa.Index("orders_revisions_trade", "trade_id"),
)
"""The busts and corrections."""

RUNS = sa.Table(
    "orders_runs",
    TABLES,
    sa.Column("kind", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("owner", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("part", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("ts_ns", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("tie", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("entries", sa.LargeBinary, nullable=False),
    sqlite_with_rowid=False,
)
"""The indexes by time; see `runs`."""

SEGMENTS = sa.Table(
    "orders_segments",
    TABLES,
    sa.Column("name", sa.Text, primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("added", sa.Integer, nullable=False),
)
"""The segments of NAMES and RUNS, and how many rows each got as the newest; see `segments`."""

REFERENCE = sa.Table(
    "orders_reference",
    TABLES,
    sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("kind", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("doc", sa.LargeBinary, nullable=False),
)
"""Versions of instruments, and names of members and accounts, by their place."""

PAGES = sa.Table(
    "orders_pages",
    TABLES,
    sa.Column("id", _KEY, primary_key=True, autoincrement=False),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
    sa.Column("undo", sa.LargeBinary, nullable=False),
)
"""For each transaction, by the place of its last event: the earlier states of its orders."""

HORIZONS = sa.Table(
    "orders_horizons",
    TABLES,
    sa.Column("shard", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("kind", sa.Text, primary_key=True),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
)
"""For each kind of row, the time before which some may be missing."""

LOST = sa.Table(
    "orders_lost",
    TABLES,
    sa.Column("ts_ns", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("item", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("member", sa.Text, nullable=False),
    sa.Column("account", sa.Text, nullable=False),
    sa.Column("message", sa.LargeBinary, nullable=False),
    sa.Index("orders_lost_member", "member", "ts_ns", "item"),
    sa.Index("orders_lost_account", "member", "account", "ts_ns", "item"),
)
"""What forks took back. Member and account ids can be issued again, so it goes by names.
`item` is the id of a fill, or a negative number for an order."""

MOVED = sa.Table(
    "orders_moved",
    TABLES,
    sa.Column("id", _KEY, primary_key=True, autoincrement=False),
    sa.Column("data", sa.LargeBinary, nullable=False),
)
"""At home: the documents of the orders that came to or left a shard after its hand-over, as of
that move. Only a store of version 3 has this table."""


def select_in(
    db: sa.Connection, table: sa.Table, columns: str, ids: Collection[int]
) -> Iterator[sa.Row[Any]]:
    """Some columns of the rows with these ids."""
    keys, is_sqlite = sorted(ids), db.dialect.name == "sqlite"
    # One parameter, so that one prepared statement serves any number of ids.
    wanted = "IN (SELECT value FROM json_each(?))" if is_sqlite else "= ANY(%s)"
    query = f"SELECT {columns} FROM {table.name} WHERE id {wanted}"  # noqa: S608 - our names
    for at in range(0, len(keys), KEYS_AT_ONCE):
        part = keys[at : at + KEYS_AT_ONCE]
        yield from db.exec_driver_sql(query, (str(part) if is_sqlite else part,)).all()


def _v1_orders(op: Operations) -> None:
    op.create_table(
        "orders_orders",
        sa.Column("id", _KEY, primary_key=True, autoincrement=False),
        sa.Column("unfilled_ns", sa.BigInteger),
        sa.Column("executed_ns", sa.BigInteger),
        sa.Column("data", sa.LargeBinary, nullable=False),
        sa.Index("orders_orders_unfilled", "unfilled_ns", **_where_set("unfilled_ns")),
        sa.Index("orders_orders_executed", "executed_ns", **_where_set("executed_ns")),
    )
    op.create_table(
        "orders_links",
        sa.Column("id", _KEY, primary_key=True, autoincrement=False),
        sa.Column("member_id", sa.Integer, nullable=False),
        sa.Column("account_id", sa.Integer, nullable=False),
        sa.Column("listing", sa.Integer, nullable=False),
        sa.Column("ts_ns", sa.BigInteger, nullable=False),
        sa.Column("place", sa.BigInteger, nullable=False),
        sa.Column("first_order_id", sa.BigInteger, nullable=False),
        sa.Column("superseded", sa.Integer, nullable=False),
        sa.Column("arrived_in", sa.Text),
        sa.Column("left_in", sa.Text),
        sa.Index("orders_links_member", "member_id", "ts_ns", "place"),
        sa.Index("orders_links_account", "account_id", "ts_ns", "place"),
        sa.Index("orders_links_listing", "account_id", "listing", "ts_ns", "place"),
        sa.Index("orders_links_arrived", "arrived_in", **_where_set("arrived_in")),
        sa.Index("orders_links_left", "left_in", **_where_set("left_in")),
    )
    op.create_table(
        "orders_aliases",
        sa.Column("order_id", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("cl_ord_id", sa.Text, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "orders_names",
        sa.Column("member_id", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("stem", sa.Text, primary_key=True),
        sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("entries", sa.LargeBinary, nullable=False),
        sqlite_with_rowid=False,
    )


def _v1_trades(op: Operations) -> None:
    op.create_table(
        "orders_trades",
        sa.Column("id", _KEY, primary_key=True, autoincrement=False),
        sa.Column("first_trade_id", sa.BigInteger),
        sa.Column("data", sa.LargeBinary, nullable=False),
        sa.Index("orders_trades_first", "first_trade_id"),
    )
    op.create_table(
        "orders_revisions",
        sa.Column("place", _KEY, primary_key=True, autoincrement=False),
        sa.Column("trade_id", sa.BigInteger, nullable=False),
        sa.Index("orders_revisions_trade", "trade_id"),
    )
    op.create_table(
        "orders_runs",
        sa.Column("kind", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("owner", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("part", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("ts_ns", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("tie", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("entries", sa.LargeBinary, nullable=False),
        sqlite_with_rowid=False,
    )


def _v1_state(op: Operations) -> None:
    op.create_table(
        "orders_reference",
        sa.Column("place", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("kind", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("doc", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "orders_pages",
        sa.Column("id", _KEY, primary_key=True, autoincrement=False),
        sa.Column("ts_ns", sa.BigInteger, nullable=False),
        sa.Column("undo", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "orders_horizons",
        sa.Column("shard", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("kind", sa.Text, primary_key=True),
        sa.Column("ts_ns", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "orders_lost",
        sa.Column("ts_ns", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("item", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("member", sa.Text, nullable=False),
        sa.Column("account", sa.Text, nullable=False),
        sa.Column("message", sa.LargeBinary, nullable=False),
        sa.Index("orders_lost_member", "member", "ts_ns", "item"),
        sa.Index("orders_lost_account", "member", "account", "ts_ns", "item"),
    )


def _v1(op: Operations) -> None:
    for step in (_v1_orders, _v1_trades, _v1_state):
        step(op)


def _v2(op: Operations) -> None:
    """The existing index rows are segment 0, and stay where they are."""
    segments = op.create_table(
        "orders_segments",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("added", sa.Integer, nullable=False),
    )
    names = "orders_names", "orders_runs"
    op.bulk_insert(segments, [{"name": name, "number": 0, "added": 0} for name in names])


def _v3(op: Operations) -> None:
    """A store of this version may lack the rows of some shards, which other stores have."""
    op.create_table(
        "orders_moved",
        sa.Column("id", _KEY, primary_key=True, autoincrement=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )


MIGRATIONS = [_v1, _v2, _v3]
DEFERRED = 1
"""Version 3 waits until the store is split, so release 0.4.0 can open any other."""
