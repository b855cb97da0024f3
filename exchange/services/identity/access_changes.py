"""A copy of the latest decision on each key, session, user and KYC status.

If the log loses one that took access away, it is made again. One that gave access is only named.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.policy_service_pb2_grpc import AccountGateServiceStub
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import UnreadableRecord, decode_record
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.namespaces import GATES, KEYS, REVOCATIONS, SESSIONS, USERS
from exchange.model.store.record_store import RecordChanged
from exchange.model.units import NS_PER_S
from exchange.rpc.access.accounts.kyc_status import BLOCKING, KycRecord, kyc_state, kyc_status
from exchange.rpc.access.identities import REPEATED, Credential, User, waiting_key
from exchange.services.identity.batches import chunks, insert_all
from exchange.services.identity.owners import claim
from exchange.services.identity.schema import CHANGES
from exchange.services.runtime import Context
from exchange.services.runtime.lookups import account_names
from exchange.services.runtime.state.store import Store

KEPT_NS = 90 * 86_400 * NS_PER_S
REVOKED, DISABLED = "revoked", "disabled"
REPAIR_POLL_S = 0.05
_RESTRICTIONS = {REVOKED, DISABLED, *BLOCKING}
_RECORDS = kinds_of(RecordChanged)


def changes_in(batches: list[EventBatch]) -> list[dict[str, Any]]:
    """The rows for some batches."""
    return [
        {
            "namespace": event.record.namespace,
            "key": event.record.key,
            "seq": seq,
            "ts_ns": batch.head.ts_ns,
            "decision": decision,
            "state": _state(event),
        }
        for batch in batches
        for seq, _, event in batch.of_kinds(_RECORDS)
        if isinstance(event, RecordChanged) and (decision := _decision(event))
    ]


def _state(event: RecordChanged) -> str:
    record = event.record
    is_gate = record.namespace == GATES
    return decode_record(GATES, record.key, record.value, KycRecord).state if is_gate else ""


def _decision(event: RecordChanged) -> str:
    record = event.record
    stored = record.namespace, record.key, record.value
    try:
        if record.namespace in {KEYS, SESSIONS}:
            if event.deleted or decode_record(*stored, Credential).revoked:
                return REVOKED
            return "created or changed" if record.namespace == KEYS else ""
        if record.namespace == USERS:
            user = None if event.deleted else decode_record(*stored, User)
            return f"given role {user.role}" if user and not user.disabled else DISABLED
        if record.namespace == GATES and not event.deleted and record.key.isdecimal():
            return decode_record(*stored, KycRecord).status
    except UnreadableRecord:
        return ""  # it grants nothing, and the namespace is watched
    return ""


def store_changes(db: sa.Connection, directory: Directory, rows: list[dict[str, Any]]) -> None:
    """Replace earlier decisions. A repair does not replace a restriction that waits for it."""
    for namespace in {row["namespace"] for row in rows}:
        for some in chunks([row for row in rows if row["namespace"] == namespace]):
            _replace(db, directory, namespace, some)
    if rows:
        is_old = CHANGES.c.ts_ns < rows[-1]["ts_ns"] - KEPT_NS
        db.execute(CHANGES.delete().filter_by(is_lost=False).where(is_old))


def _replace(
    db: sa.Connection, directory: Directory, namespace: str, rows: Sequence[dict[str, Any]]
) -> None:
    own, key = CHANGES.c.namespace == namespace, CHANGES.c.key
    lost = sa.select(key).where(own, key.in_([row["key"] for row in rows]), CHANGES.c.is_lost)
    waiting, latest = set(db.scalars(lost)), {}
    for row in rows:
        if row["decision"] in _RESTRICTIONS or row["key"] not in waiting:
            waiting.discard(row["key"])
            latest[row["key"]] = row | {"is_lost": False}
    db.execute(CHANGES.delete().where(own, key.in_(list(latest))))
    insert_all(db, CHANGES, list(latest.values()))
    if namespace == GATES:
        claim(db, directory, *map(int, latest))


async def decide_again(ctx: Context[Any], store: Store) -> None:
    """Work off the rows that are marked as lost. That of an unreadable record stays."""
    repeated, named, waiting = [], [], {}
    lost = await store.rows(CHANGES.select().filter_by(is_lost=True).order_by("seq"))
    for row in lost:
        what = {KEYS: "API key", SESSIONS: "session", USERS: "user"}.get(row.namespace, "")
        name = row.key if what else "/".join(account_names(ctx.directory, int(row.key)))
        text = f"{what or 'KYC of'} {name} {row.decision}"
        try:
            if row.decision not in _RESTRICTIONS:
                named.append(text)
            elif await _restrict(ctx, row.namespace, row.key, row.decision, row.state):
                repeated.append(text)
        except UnreadableRecord:
            waiting[row.namespace, row.key] = text
    if repeated:
        await ctx.notice(f"lost decisions that were applied again: {'; '.join(repeated)}")
    if named:
        await ctx.notice(f"lost decisions that are yours to make again: {'; '.join(named)}")

    def forget(db: sa.Connection) -> None:
        for namespace, key in {(row.namespace, row.key) for row in lost} - waiting.keys():
            db.execute(CHANGES.delete().filter_by(namespace=namespace, key=key, is_lost=True))

    await _log_waiting(ctx, {waiting_key(*record) for record in waiting})
    await store.write(forget)
    if waiting:
        await ctx.notice(
            "lost decisions that wait for the repair or deletion of their records, and hold "
            f"meanwhile: {'; '.join(waiting.values())}"
        )
        ctx.spawn(_decide_after_repair(ctx, store, set(waiting)))


async def _log_waiting(ctx: Context[Any], keys: set[str]) -> None:
    """Have these refused from the moment of their repair, also if the service is down then."""
    logged = {key for key, _ in ctx.records.items(REVOCATIONS)} - {REPEATED}
    for key in sorted(keys - logged):
        await ctx.put_record(REVOCATIONS, key, b"")
    for key in sorted(logged - keys):
        await ctx.home.client.delete_record(REVOCATIONS, key)
        await ctx.home.sync()


async def _decide_after_repair(
    ctx: Context[Any], store: Store, records: set[tuple[str, str]]
) -> None:
    while True:
        await asyncio.sleep(REPAIR_POLL_S)
        if records - ctx.records.unreadable.keys():
            return await decide_again(ctx, store)


async def _restrict(ctx: Context[Any], namespace: str, key: str, decision: str, state: str) -> bool:
    """Returns whether that changed anything."""
    records, version = ctx.records, ctx.records.version(namespace, key)
    changed: Credential | User
    if namespace == GATES:
        member, account = account_names(ctx.directory, int(key))
        with suppress(UnreadableRecord):  # the decision replaces it
            is_same = kyc_status(records, int(key)) == decision
            if not member or (is_same and state in {"", kyc_state(records, int(key))}):
                return False
        request = SetKycStatusRequest(member=member, account=account, status=decision, state=state)
        await ctx.client.api(AccountGateServiceStub).SetKycStatus(request)
        await ctx.sync()
        return True
    if namespace == USERS:
        if (user := records.decoded(USERS, key, User)) is None or user.disabled:
            return False
        changed = replace(user, disabled=True)
    else:
        if (found := records.decoded(namespace, key, Credential)) is None or found.revoked:
            return False
        changed = replace(found, revoked=True, sealed_secret=b"", expires=time.time())
    await ctx.put_record(namespace, key, msgspec.json.encode(changed), version)
    return True
