"""Warn of a PostgreSQL server that acknowledges commits which a crash or a failover would lose.

The commit counter notices such a loss afterwards, but only if a copy of the count survives.
"""

from __future__ import annotations

import asyncio

import sqlalchemy as sa

from exchange.model.venue.findings import Finding
from exchange.redaction import redact
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable

CHECK = "database-durability"
PERIOD_S = 30.0
# These columns need no pg_monitor. Backups and logical subscribers never take over.
_SETTINGS = sa.text("""
    SELECT current_setting('synchronous_commit'), current_setting('synchronous_standby_names'),
        EXISTS (
            SELECT FROM pg_stat_replication
            WHERE application_name NOT IN ('pg_basebackup', 'pg_receivewal')
                AND NOT EXISTS (
                    SELECT FROM pg_replication_slots
                    WHERE active_pid = pid AND slot_type = 'logical'
                )
        )
""")


class DurabilityCheck:
    """Checks that a store's PostgreSQL server is set up to keep acknowledged commits.

    While the server cannot be asked, the last `finding` stands.
    """

    def __init__(self, store: Store) -> None:
        self.finding: Finding | None = None
        self._store = store

    async def examine(self) -> None:
        """Ask the server."""
        try:
            self.finding = await self._store.read(_finding)
        except (StoreUnavailable, sa.exc.DatabaseError) as error:
            log.info("the settings of the %s database were not read: %s", self._store.name, error)

    async def keep_examining(self) -> None:
        """Follow changes until cancelled."""
        while True:
            await asyncio.sleep(PERIOD_S)
            await self.examine()


def _finding(db: sa.Connection) -> Finding | None:
    commit, synchronous, has_standby = db.execute(_SETTINGS).one()
    name = redact(f"the database {db.engine.url}")
    if commit == "off" or (commit == "local" and has_standby):
        return Finding(
            CHECK,
            f"{name} has synchronous_commit = {commit}, so it can lose acknowledged changes",
            "set synchronous_commit = on for the server and the services' role",
            serious=True,
        )
    if has_standby and not synchronous:
        return Finding(
            CHECK,
            f"{name} has only asynchronous standbys, so a failover can lose acknowledged changes",
            "name a standby in the server's synchronous_standby_names",
        )
    return None
