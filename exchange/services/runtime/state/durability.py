"""Ask a PostgreSQL server whether a crash, a failover or its host's loss would lose commits.

The commit counter notices such a loss afterwards, but only if a copy of the count survives.
"""

from __future__ import annotations

import asyncio
import re
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.config.address import is_loopback
from exchange.model.venue.findings import Finding
from exchange.redaction import redact
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable

CHECK = "database-durability"
PERIOD_S = 10.0
_SETTINGS = sa.text("""
    SELECT current_setting('synchronous_commit'), current_setting('synchronous_standby_names'),
        host(inet_server_addr())
""")
# Without pg_monitor, all but the name are NULL. Backups and logical subscribers never take over.
_STANDBYS = sa.text("""
    SELECT application_name, sync_state, host(client_addr)
    FROM pg_stat_replication
    WHERE application_name NOT IN ('pg_basebackup', 'pg_receivewal')
        AND NOT EXISTS (
            SELECT FROM pg_replication_slots WHERE active_pid = pid AND slot_type = 'logical'
        )
""")


class Servers(NamedTuple):
    """The hosts of a database's primary, as it was dialled, and of its connected standbys.

    A standby whose address the role may not see goes by its `application_name`.
    """

    primary: str
    synchronous: list[str]
    others: list[str]


class DurabilityCheck:
    """Checks that a store's PostgreSQL server is set up to keep acknowledged commits.

    While the server cannot be asked, the last `finding` and `servers` stand.
    """

    def __init__(self, store: Store) -> None:
        self.finding: Finding | None = None
        self.servers: Servers | None = None
        self._store = store

    async def examine(self) -> None:
        """Ask the server."""
        try:
            self.finding, self.servers = await self._store.read(_examine)
        except (StoreUnavailable, sa.exc.DatabaseError) as error:
            log.info("the settings of the %s database were not read: %s", self._store.name, error)

    async def keep_examining(self) -> None:
        """Follow changes until cancelled."""
        while True:
            await asyncio.sleep(PERIOD_S)
            await self.examine()


def _examine(db: sa.Connection) -> tuple[Finding | None, Servers]:
    commit, standby_names, own_address = db.execute(_SETTINGS).one()
    connection: Any = db.connection.dbapi_connection
    servers = Servers(connection.info.host, [], [])
    for name, state, address in db.execute(_STANDBYS):
        if state is None:
            host, is_awaited = name, is_named(name, standby_names)
        else:
            is_beside = not address or address == own_address or is_loopback(address)
            host, is_awaited = (
                servers.primary if is_beside else address,
                state in {"sync", "quorum"},
            )
        is_synchronous = is_awaited and commit not in {"off", "local"}
        (servers.synchronous if is_synchronous else servers.others).append(host)
    has_standby = bool(servers.synchronous or servers.others)
    database = redact(f"the database {db.engine.url}")
    return _finding(database, commit, standby_names, has_standby=has_standby), servers


def is_named(standby: str, standby_names: str) -> bool:
    """Whether a value of `synchronous_standby_names` includes a standby."""
    listed = re.sub(r"(?is)^\s*(?:first|any)?\s*\d+\s*\((.*)\)\s*$", r"\1", standby_names)
    words = re.findall(r'"((?:[^"]|"")*)"|([^\s,]+)', listed)
    names = {(quoted.replace('""', '"') or bare).lower() for quoted, bare in words}
    return bool(names & {"*", standby.lower()})


def _finding(name: str, commit: str, standby_names: str, *, has_standby: bool) -> Finding | None:
    if commit == "off" or (commit == "local" and has_standby):
        return Finding(
            CHECK,
            f"{name} has synchronous_commit = {commit}, so it can lose acknowledged changes",
            "set synchronous_commit = on for the server and the services' role",
            serious=True,
        )
    if has_standby and not standby_names:
        return Finding(
            CHECK,
            f"{name} has only asynchronous standbys, so a failover can lose acknowledged changes",
            "name a standby in the server's synchronous_standby_names",
        )
    return None
