"""The stored tape and quotes, and what the mark supplier must remember."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

import sqlalchemy as sa

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.services.runtime.cluster.lease import Lease
from exchange.services.runtime.state.store import Store

PRUNED_AT_ONCE = 50_000
_TEXTS = {
    "trades": ("symbol", "venue", "trade_id", "price", "qty", "aggressor", "kind"),
    "quotes": ("symbol", "bid", "ask", "index_price"),
}
TRADES, QUOTES = (
    sa.table(
        f"consolidator_{name}",
        sa.column("seq", sa.BigInteger),
        sa.column("time_ns", sa.BigInteger),
        *map(sa.column, texts),
    )
    for name, texts in _TEXTS.items()
)
_NOTES = sa.text("SELECT symbol, document FROM consolidator_notes")
_PUT_NOTE = sa.text(
    "INSERT INTO consolidator_notes VALUES (:symbol, :document) "
    "ON CONFLICT (symbol) DO UPDATE SET document = excluded.document"
)


def _v1(op: Any) -> None:
    for name, texts in _TEXTS.items():
        table = f"consolidator_{name}"
        op.create_table(
            table,
            sa.Column("seq", sa.BigInteger, primary_key=True, autoincrement=False),
            sa.Column("time_ns", sa.BigInteger, nullable=False),
            *(sa.Column(column, sa.Text, nullable=False) for column in texts),
        )
        op.create_index(f"{table}_by_symbol", table, ["symbol", "time_ns", "seq"])
        op.create_index(f"{table}_by_time", table, ["time_ns"])
    op.create_table(
        "consolidator_notes",
        sa.Column("symbol", sa.Text, primary_key=True),
        sa.Column("document", sa.Text, nullable=False),
    )


MIGRATIONS = [_v1]


class ConsolidatedStore:
    """The consolidator's SQL store of the trades and quotes that it received.

    It does not follow from the log, so a fork leaves it alone.

    If copies can share the store, trades and quotes are stored only while `lease` is valid.
    """

    def __init__(self, store: Store, keep_ns: int, lease: Lease | None = None) -> None:
        self._store, self._keep_ns, self._lease = store, keep_ns, lease

    async def last_seq(self) -> int:
        """The highest number in use."""
        queries = [sa.select(sa.func.max(table.c.seq)) for table in (TRADES, QUOTES)]
        return await self._store.read(lambda db: max(db.scalar(query) or 0 for query in queries))

    async def add(
        self,
        trades: Sequence[pb.ConsolidatedTrade],
        quotes: Sequence[tuple[int, str, pb.ConsolidatedQuote]],
    ) -> None:
        """Store trades and (seq, symbol, quote) samples, and delete expired rows."""
        now = time.time_ns()

        def write(db: sa.Connection) -> None:
            samples = [
                _row(quote) | {"seq": seq, "symbol": symbol, "time_ns": now}
                for seq, symbol, quote in quotes
            ]
            for table, rows in ((TRADES, list(map(_row, trades))), (QUOTES, samples)):
                if rows:
                    db.execute(table.insert(), rows)
                old = sa.select(table.c.seq).where(table.c.time_ns < now - self._keep_ns)
                db.execute(table.delete().where(table.c.seq.in_(old.limit(PRUNED_AT_ONCE))))

        if (trades or quotes) and (self._lease is None or self._lease.is_valid):
            await self._store.write(write)

    async def before(
        self, table: sa.TableClause, symbol: str, start_ns: int, end: tuple[int, int], limit: int
    ) -> list[dict[str, Any]]:
        """A symbol's rows from a time up to a (time, seq), exclusive; newest first."""
        at, seq = table.c.time_ns, table.c.seq
        query = sa.select(table).where(
            table.c.symbol == symbol, at.between(start_ns, end[0]), (at < end[0]) | (seq < end[1])
        )
        query = query.order_by(at.desc(), seq.desc()).limit(limit)
        return await self._store.read(lambda db: list(map(dict, db.execute(query).mappings())))

    async def notes(self) -> dict[str, str]:
        """The supplier's documents by symbol."""
        return await self._store.read(lambda db: {row[0]: row[1] for row in db.execute(_NOTES)})

    async def put_notes(self, notes: Mapping[str, str]) -> None:
        """Add or replace documents."""
        rows = [{"symbol": symbol, "document": document} for symbol, document in notes.items()]
        await self._store.write(lambda db: db.execute(_PUT_NOTE, rows).close(), is_routine=True)


def _row(message: Any) -> dict[str, Any]:
    return {name: getattr(message, name) for name in message.DESCRIPTOR.fields_by_name}
