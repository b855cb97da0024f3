"""Keeps revocations that a fork has lost from being undone on the other shards.

While home waits for the identity service, nothing older than its fork may give access back. A shard
that has forked itself refuses older credentials until it has a newer copy of home's.
"""

from __future__ import annotations

from typing import NamedTuple, Self

from exchange.api.v1.record_service_pb2 import Record
from exchange.client import AsyncClient
from exchange.feeds.refdata.records import UnreadableRecord, decode_record
from exchange.model.store.namespaces import (
    GATES,
    HISTORIES,
    KEYS,
    POLICIES,
    REVOCATIONS,
    SESSIONS,
    USERS,
)
from exchange.model.venue.venue_settings import EDITION
from exchange.rpc.access.accounts.kyc_status import BLOCKING, KycRecord
from exchange.rpc.access.identities import (
    REPEATED,
    Credential,
    User,
    awaits_revocations,
    newest_fork_among,
    waiting_key,
)


class HomeRevocations(NamedTuple):
    """The home shard's progress in repeating revocations that a fork lost.

    It limits what the mirror copies.

    Attributes:
        keys: of its records in REVOCATIONS.
        awaited_fork: the fork after which it waits for the identity service; 0 if it does not.
    """

    keys: frozenset[str] = frozenset()
    awaited_fork: int = 0

    @classmethod
    async def read(cls, home: AsyncClient) -> Self:
        """Ask the home shard."""
        versions = {row.key: row.version for row in await home.list_records(REVOCATIONS)}
        repeated = versions.get(REPEATED, 0)
        if repeated and repeated < (fork := await _newest_fork(home)):
            edition = await home.get_record(POLICIES, EDITION)
            if edition and awaits_revocations(edition.value, repeated, fork):
                return cls(frozenset(versions), fork)
        return cls(frozenset(versions))

    def may_copy(self, row: Record) -> bool:
        """False for a record of home that may undo a revocation. A version of 0 is a new change."""
        is_old = 0 < row.version < self.awaited_fork
        is_doubted = is_old or waiting_key(row.namespace, row.key) in self.keys
        return not (is_doubted and _gives_access(row))

    def may_delete(self, row: Record) -> bool:
        """False for a shard's KYC block that home may have lost."""
        return not (self.awaited_fork and row.namespace == GATES and not _gives_access(row))

    async def confirm(self, shard: AsyncClient) -> None:
        """After a full copy, let a shard that has forked accept older credentials again."""
        there = await shard.get_record(REVOCATIONS, REPEATED)
        if REPEATED not in self.keys:
            if there:
                await shard.delete_record(REVOCATIONS, REPEATED)
        elif not self.awaited_fork and (not there or there.version < await _newest_fork(shard)):
            await shard.put_record(REVOCATIONS, REPEATED, b"")


async def _newest_fork(shard: AsyncClient) -> int:
    return newest_fork_among(row.key for row in await shard.list_records(HISTORIES))


def _gives_access(row: Record) -> bool:
    stored = row.namespace, row.key, row.value
    try:
        if row.namespace in {KEYS, SESSIONS}:
            return not decode_record(*stored, Credential).revoked
        if row.namespace == USERS:
            return not decode_record(*stored, User).disabled
        return row.namespace == GATES and decode_record(*stored, KycRecord).status not in BLOCKING
    except UnreadableRecord:
        return False  # a shard refuses what depends on it
