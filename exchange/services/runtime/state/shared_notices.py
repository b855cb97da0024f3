"""A copy of a service's notices in PostgreSQL, for the host that takes over."""

from __future__ import annotations

import asyncio

import sqlalchemy as sa

from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.state.rewinding import NOTICES_FILE, OperatorNotices
from exchange.services.runtime.state.shared_files import read_shared, write_shared
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable

RETRY_S = 5.0


async def keep_sharing(store: Store, notices: OperatorNotices, added: asyncio.Event) -> None:
    """Merge the database's notices with this host's, now and after each change."""

    def merge(db: sa.Connection) -> None:
        stored = read_shared(db, store.name, NOTICES_FILE)
        merged = notices.merge(stored)
        if merged != stored:
            write_shared(db, store.name, NOTICES_FILE, merged)

    while True:
        added.clear()
        try:
            await store.write_uncounted(merge)
        except StoreUnavailable as error:
            log.info("the notices of %s are not in its database yet: %s", store.name, error)
            await asyncio.sleep(RETRY_S)
        else:
            await added.wait()
