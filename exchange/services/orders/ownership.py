"""Which shard's copy of the service a store belongs to, and whether the venue relies on it."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.client import ClientError
from exchange.model.store.namespaces import SHARD_STORES
from exchange.services.orders.schema import MIGRATIONS, REFERENCE
from exchange.services.runtime import Shard
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import CannotOpenStore

_OWNER = "owner"
"""The store's mark with the owner's shard number plus one."""


def owner_of(store: Store) -> int:
    """The number of the shard whose copy has the store; 0 for the home shard."""
    return store.marks.get(_OWNER, 1) - 1


def shards_of(store: Store) -> list[int]:
    """The shards whose rows it may have. The runtime numbers a copy's own shard 0."""
    return [owner_of(store) + number for number in store.positions]


async def claim(store: Store, shard: int, *, is_sharded: bool) -> None:
    """Make a store that of a shard's copy. Raises CannotOpenStore if it is another shard's.

    A cluster that is no shard yet claims nothing, because it may still join a venue.
    """

    def write(db: sa.Connection) -> None:
        owner = store.stored_mark(db, _OWNER) - 1
        if owner < 0 and db.execute(REFERENCE.select().limit(1)).first():
            owner = 0  # it was filled before there were copies, or shards
        if owner not in {-1, shard}:
            whose = f"shard number {owner}" if owner else "the home shard"
            raise CannotOpenStore(
                f"{store.engine.url.set(query={})} has the orders of {whose}; "
                "give each shard's copy of the service its own orders.database"
            )
        store.save_mark(db, _OWNER, shard + 1)
        if shard:
            store.upgrade(db, MIGRATIONS)

    if owner_of(store) != shard or (is_sharded and _OWNER not in store.marks):
        await store.write(write)


def is_recorded(shard: Shard, service: str) -> bool:
    """Whether a shard's log says that its copy's store may have rows which home lacks."""
    return bool(shard.directory.records.version(SHARD_STORES, service))


async def record_in_use(shard: Shard, service: str) -> str:
    """Commit the record that `is_recorded` reads. Returns why that failed; "" if it did not."""
    try:
        await shard.client.put_record(SHARD_STORES, service, b"")
        await shard.sync()
    except ClientError as error:
        return f"cannot record in the shard's log that its store is in use: {error.message}"
    return ""
