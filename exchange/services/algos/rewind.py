"""Sets aside the archive's documents about a lost tail."""

from __future__ import annotations

from typing import Any

from exchange.model.store.namespaces import PARENTS
from exchange.services.algos.archive import AlgoArchive
from exchange.services.algos.parent_runner import ParentRecord
from exchange.services.runtime import Context
from exchange.services.runtime.cluster.venue_directory import local_id


async def set_lost_documents_aside(ctx: Context[Any], archive: AlgoArchive) -> None:
    """Once for each fork, before the desk starts."""
    for shard in ctx.shards:
        for fork in shard.forks:
            name = f"{shard.number}-{fork.first_seq}"
            if await archive.get("forks", name, int):
                continue
            tickets = await archive.between("parents", ParentRecord)
            tickets += ctx.records.values(PARENTS, ParentRecord)
            elsewhere = {
                ticket.parent.id
                for ticket in tickets
                if local_id(ticket.instrument_id)[0] != shard.number
            }

            def is_lost(key: str, number: int = shard.number, other: set[str] = elsewhere) -> bool:
                topic, subject, *_ = key.split("/")
                if topic == "midpoints":
                    return local_id(int(subject))[0] == number
                return topic in {"parents", "children"} and subject not in other

            if count := await archive.set_aside(f"lost-{name}", fork.fork_ts_ns, is_lost):
                await ctx.notice(
                    f"the log lost its events after {fork.fork_seq}: {count} rows of algos_archive "
                    f"now have the topic lost-{name}; their fills on outside venues still stand"
                )
            await archive.put("forks", name, 0, 1)
