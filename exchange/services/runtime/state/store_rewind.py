"""Takes a SQL store back in one transaction. What it held stays in tables beside the live ones."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

import sqlalchemy as sa

from exchange.client.feeds.events import Position
from exchange.errors import OperatorFault
from exchange.services.runtime.shard import Shard
from exchange.services.runtime.state.rewinding import Rewind, Rewinds, known_forks
from exchange.services.runtime.state.store import STATE, Store

_ASIDE = re.compile(r"_before_[0-9]+(_again)*$")


class RewindResult(NamedTuple):
    """The result of rolling back a service's SQL store: what was set aside, and new positions.

    Only the shards that have a position are listed.
    """

    outcome: str
    positions: dict[int, Position]


Rewinder = Callable[[sa.Connection, Rewind], RewindResult]


def copy_aside(
    db: sa.Connection, table: str, tag: int, where: sa.ColumnElement[bool] | None = None
) -> str:
    """Copy rows into a new table, and return its name."""
    name, quote = f"{table}_before_{tag}", db.dialect.identifier_preparer.quote
    while sa.inspect(db).has_table(name):
        name += "_again"
    rows = sa.select(sa.text("*")).select_from(sa.table(table))
    query = (rows if where is None else rows.where(where)).compile(
        db, compile_kwargs={"literal_binds": True}
    )
    db.exec_driver_sql(f"CREATE TABLE {quote(name)} AS {query}")
    return name


def live_name(table: str) -> str:
    """The table from which `copy_aside` made this one; for any other, its own name."""
    return _ASIDE.sub("", table)


def start_over(service: str, db: sa.Connection, rewind: Rewind, *, is_own: bool) -> RewindResult:
    """Set all tables of a service aside. In a shared database their names start with its name."""
    tables = [
        table
        for table, _ in sa.inspect(db).get_sorted_table_and_fkc_names()
        if table and table != STATE.name and not _ASIDE.search(table)
        if is_own or table.startswith(f"{service}_")
    ]
    if not tables and not is_own:
        raise OperatorFault(f"{rewind.cause}, but no table's name starts with {service}_")
    for table in reversed(tables):
        copy_aside(db, table, rewind.tag)
        db.execute(sa.table(table).delete())
    outcome = (
        f"rebuilding from the first event; the former rows are in the tables "
        f"*_before_{rewind.tag} of {db.engine.url}"
    )
    return RewindResult(outcome, dict.fromkeys(rewind.held, Position()))


async def rewind_store(
    store: Store,
    shards: Sequence[Shard],
    rewinds: Rewinds,
    rewinder: Rewinder,
    *,
    without_fork: bool = False,
) -> Rewind | None:
    """Rewind if that is due, and note which forks the store has now been through."""
    known = {
        shard.number: {
            int(key.partition(".")[2]): seq
            for key, seq in store.marks.items()
            if key.startswith(f"fork{shard.number}.")
        }
        for shard in shards
    }
    held = dict(store.positions)
    for shard in shards:
        if shard.fork_of(seq := store.reach(shard.number)):
            held[shard.number] = Position(seq)
    rewind = await rewinds.due(held, known, without_fork=without_fork)
    outcome = ""
    marks: dict[str, int] = {}
    for shard in shards:
        if not shard.is_down:
            marks |= {f"fork{shard.number}.{first}": 0 for first in known[shard.number]}
        marks |= {f"fork{shard.number}.{k}": seq for k, seq in known_forks(shard.forks).items()}

    def work(db: sa.Connection) -> dict[int, Position]:
        nonlocal outcome
        outcome, positions = rewinder(db, rewind) if rewind else ("", {})
        for number, position in positions.items():
            marks[f"reach{number}"] = 0
            if position.seq < store.gap(number):
                marks[f"gap{number}"] = 0
        for key, value in marks.items():
            store.save_mark(db, key, value)
        return positions

    if rewind or any(store.marks.get(key, 0) != value for key, value in marks.items()):
        await store.move(work)
    if rewind:
        await rewinds.done(rewind, outcome)
    return rewind
