"""The checkpoints of FIX sessions in the log, from which a gateway without their store goes on.

A checkpoint is the value of a session's `fix.scope` record, one on each shard. To the exchange, a
session is a member and a SenderCompID. Releases up to 0.5.0 wrote that record empty, just before
the first order that had the session's own id scope.

Under edition 0.2, orders do not name their session. A checkpoint then lists the order sessions of
the last ORDER_SESSIONS_MAX connections, and the client gets a News if there may be older ones.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from typing import Any, NamedTuple

import msgspec

from exchange.client import ClientError
from exchange.model.orders.identity import session_scope
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.model.store.shard_transfer import SESSION_BITS
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.fix.application.fields.parties import SOURCE_PREFIX
from exchange.services.fix.application.parent_checkpoints import (
    KEY_PREFIX,
    PARENTS_TOPIC,
    ParentCheckpoints,
)
from exchange.services.fix.application.translation.order_ids import may_lack_sources
from exchange.services.fix.config import Config
from exchange.services.fix.store import RECOVER, UNRECOVERED, SessionStore, StoredJournal
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.state.commit_reports import reported_counts

ORDER_SESSIONS_MAX = 256
FORGET_S = 2.0
RETRY_S = 30.0
STAFF = "staff:"
"""Prefixed to a member's name to form the owner of a staff drop copy. No member has such a name."""
_UNCHECKPOINTED = "uncheckpointed"
"""The topic of a note under the name "": when this store replaced one that left no checkpoint."""


class Checkpoint(msgspec.Struct, frozen=True, omit_defaults=True):
    """What one shard's log keeps of a FIX session.

    Attributes:
        session: SenderCompID and TargetCompID, with a space between; "" in an empty record.
        store: the id of the gateway's store.
        seq: the client has had its reports up to this event.
        order_sessions: the newest ones on this shard, if their orders may have no `source`.
        is_partial: there may be other orders without a `source`.
        is_forgotten: the operator has deleted the session.
    """

    session: str = ""
    store: int = 0
    seq: int = 0
    order_sessions: tuple[int, ...] = ()
    is_partial: bool = False
    is_forgotten: bool = False


class SessionTrace(NamedTuple):
    """What a shard's record says about a FIX session that has existed.

    Attributes:
        start_seq: the client may lack the reports after this event; None if that is unknown.
        checkpoint: None if the record is empty or unreadable.
    """

    start_seq: int | None
    checkpoint: Checkpoint | None


class SessionCheckpoints:
    """Reads and writes one FIX session's checkpoints. `owner` is its member in the store.

    Attributes:
        parents: those of its parent orders.
    """

    def __init__(self, ctx: Context[Config], store_id: int, owner: str, comp_id: str) -> None:
        self._ctx = ctx
        self._store_id = store_id
        self._member = owner.removeprefix(STAFF)
        self._scope = session_scope(SOURCE_PREFIX + comp_id)
        self._session = f"{comp_id} {ctx.config.comp_id}"
        self.parents = ParentCheckpoints(ctx, self._member, self._session)

    @property
    def _key(self) -> str:
        member = self._ctx.directory.member_by_name(self._member)
        return f"{member.member_id if member else 0}/{self._scope}"

    def version(self, shard: Shard) -> int:
        """The event that last wrote the record; 0 if there is none."""
        return shard.directory.records.version(SESSION_SCOPES, self._key)

    def trace(self, shard: Shard) -> SessionTrace | None:
        """None if the shard has no record, or that of a forgotten or another session."""
        version = self.version(shard)
        if not version:
            return None
        found = shard.directory.records.decoded_or(SESSION_SCOPES, self._key, Checkpoint, None)
        if found is None:
            return SessionTrace(None, None)
        if not found.session:
            return SessionTrace(version, None)
        if found.session != self._session or found.is_forgotten:
            return None
        return SessionTrace(min(found.seq, version), found)

    def traces(self) -> list[SessionTrace]:
        """Those of all shards that have one."""
        return [trace for shard in self._ctx.shards if (trace := self.trace(shard))]

    def own(self, shard: Shard) -> Checkpoint | None:
        """The shard's checkpoint, if it comes from this store."""
        trace = self.trace(shard)
        found = trace.checkpoint if trace else None
        return found if found and found.store == self._store_id else None

    def is_ahead_of(self, journal: StoredJournal, shard: Shard) -> bool:
        """Whether the session has gone on in another store, or in a later state of this one."""
        trace = self.trace(shard)
        if trace is None or trace.checkpoint is None:
            return False
        is_later = (trace.start_seq or 0) > journal.position(shard.number)
        return is_later or trace.checkpoint.store != self._store_id

    def make(
        self, shard: Shard, seq: int, unsourced: Iterable[int], *, is_partial: bool = False
    ) -> Checkpoint:
        """A checkpoint. `unsourced` are the order sessions whose orders may have no `source`."""
        ids = sorted(one for one in unsourced if is_session_of(shard, one))
        newest = tuple(ids[-ORDER_SESSIONS_MAX:])
        return Checkpoint(
            self._session, self._store_id, seq, newest, is_partial or len(newest) < len(ids)
        )

    async def write(self, shard: Shard, checkpoint: Checkpoint, version: int | None = None) -> bool:
        """Replace the record, or only a given version of it. Returns whether that was possible."""
        value = msgspec.json.encode(checkpoint)
        put = shard.client.put_record(SESSION_SCOPES, self._key, value, expected_version=version)
        try:
            return bool(await shard.if_up(put))
        except ClientError as error:
            self._ctx.log.warning("no checkpoint of FIX session %s: %s", self._session, error)
            return False

    async def forget(self) -> None:
        """Let the next logon start a new session. The record stays, because it names a scope."""
        forgotten = Checkpoint(self._session, self._store_id, is_forgotten=True)
        for shard in self._ctx.shards:
            try:
                async with asyncio.timeout(FORGET_S):
                    await shard.if_up(shard.sync())
                    if self.trace(shard) and await self.write(shard, forgotten):
                        await shard.if_up(shard.sync())
            except (TimeoutError, ClientError) as error:
                text = "FIX session %s keeps its checkpoint, so its next logon repeats reports: %r"
                self._ctx.log.warning(text, self._session, error)
        for key in self.parents.versions():
            await self.parents.delete(key)


def is_session_of(shard: Shard, session_id: int) -> bool:
    """Whether a shard opened an order session. The only shard of a venue has no name."""
    return not shard.name or session_id >> SESSION_BITS == shard.number


async def write_missing_checkpoints(
    ctx: Context[Config], store: SessionStore, shard: Shard
) -> None:
    """Give checkpoints to the stored sessions of an earlier release, which may stay offline."""
    await shard.loaded()
    while True:
        try:
            if all([await _write_if_missing(ctx, store, shard, row) for row in store.sessions()]):
                return
        except store.outages as error:
            ctx.log.warning("FIX sessions may lack their checkpoints: %s", error)
        await asyncio.sleep(RETRY_S)


async def _write_if_missing(
    ctx: Context[Config], store: SessionStore, shard: Shard, row: Any
) -> bool:
    """Returns False if that failed. A session that awaits its recovery writes its own."""
    checkpoints = SessionCheckpoints(ctx, store.id, row.member, row.comp_id)
    trace = checkpoints.trace(shard)
    has_checkpoint = bool(trace and trace.checkpoint)
    may_lack_parents = shard is ctx.home and store.has_note(row.comp_id, PARENTS_TOPIC)
    if has_checkpoint and not (may_lack_parents and checkpoints.own(shard)):
        return True
    journal = StoredJournal(store, row)  # This does not take the session over.
    seq = journal.position(shard.number)
    if not seq or journal.notes(RECOVER) or shard.number in journal.notes(UNRECOVERED):
        return True
    version = checkpoints.version(shard)
    if may_lack_parents and not await checkpoints.parents.write_missing(journal):
        return False
    if has_checkpoint:
        return True
    unsourced = journal.order_sessions if may_lack_sources(journal) else ()
    checkpoint = checkpoints.make(shard, seq, unsourced)
    return await checkpoints.write(shard, checkpoint, version)


def note_uncheckpointed_loss(ctx: Context[Config], store: SessionStore, *, went_back: bool) -> None:
    """At a start, note whether this store may lack sessions of which the log has no trace."""
    if not (went_back or (store.commits and store.commits.is_new)):
        return
    records = ctx.records
    earlier = {count.store for count in reported_counts(records, ctx.name).values()} - {store.id}
    if went_back and not earlier:
        earlier = {store.id}
    for key, _ in records.items(SESSION_SCOPES):
        if key.startswith(KEY_PREFIX):
            continue
        if checkpoint := records.decoded_or(SESSION_SCOPES, key, Checkpoint, None):
            earlier.discard(checkpoint.store)
    if earlier:
        store.note_for_gateway(_UNCHECKPOINTED, time.time_ns() // NS_PER_S)


def may_lack_traces(ctx: Context[Config], store: SessionStore) -> bool:
    """Whether the store has replaced one without checkpoints, within the last `keep_days`."""
    noted_s = store.gateway_note(_UNCHECKPOINTED) or 0
    return noted_s * NS_PER_S > time.time_ns() - ctx.config.keep_days * DAY_NS
