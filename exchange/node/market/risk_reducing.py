"""The commands that a primary still accepts below its disk reserve."""

from __future__ import annotations

from exchange.feeds.refdata.records import Records, UnreadableRecord, decode_record
from exchange.model.command import LOWERS_RISK, Command, CommandKind, UpdateAccount, UpdateMember
from exchange.model.enums import Standing
from exchange.model.money.payments import ASSETS, AssetTerms
from exchange.model.orders.identity import SESSION_SCOPES
from exchange.model.store.record_store import DeleteRecord, PutRecord
from exchange.model.store.shards import COMPARED, CONTROLS, COPIED
from exchange.model.wire.codec import decode_command, decode_command_record, split_commands
from exchange.rpc.access.identities import (
    CONSUMERS,
    INVITATIONS,
    KEYS,
    LEASES,
    SESSIONS,
    USERS,
    Credential,
    User,
)
from exchange.rpc.access.kyc_status import BLOCKING, GATES, Gate
from exchange.rpc.access.permissions import STAFF_ROLES
from exchange.rpc.access.sub_accounts import INHERITED

_ALWAYS = LOWERS_RISK | {CommandKind.RESTRICT, CommandKind.SESSION_OPENED}
"""A gateway, or a member who reconnects, needs a session to cancel in."""
_BY_CONTENT = {
    CommandKind.UPDATE_MEMBER,
    CommandKind.UPDATE_ACCOUNT,
    CommandKind.PUT_RECORD,
    CommandKind.DELETE_RECORD,
}
_ACCESS = {KEYS, SESSIONS, USERS, INVITATIONS, "web.listen_key"}
_UPKEEP = {CONSUMERS, LEASES}
"""Retention frees no space until consumers report progress, and they need their leases for that."""
_LOGONS = {SESSION_SCOPES, "ouch.session"}
_COUNTDOWNS, _PARENTS = "web.countdown", "algos.parents"
_NOTES = {INHERITED, CONTROLS, COPIED, COMPARED, _COUNTDOWNS, "algos.breaches"}
"""Written in the course of a stop or cancel, or by the mirror, which spreads them."""


def passes_disk_reserve(body: bytes, records: Records) -> bool:
    """Whether all of some command records serve to remove orders or rights, or to free the disk."""
    return all(
        kind in _ALWAYS
        or (kind in _BY_CONTENT and _passes(decode_command(decode_command_record(one)), records))
        for kind, one in split_commands(body)
    )


def _passes(command: Command, records: Records) -> bool:
    match command:
        case UpdateMember(standing=standing) | UpdateAccount(standing=standing):
            return standing == Standing.DISABLED
        case DeleteRecord(namespace=namespace):
            return namespace in {*_ACCESS, *_UPKEEP, _COUNTDOWNS}
        case PutRecord(namespace=namespace):
            try:
                return (
                    namespace in _UPKEEP | _LOGONS | _NOTES
                    or _restricts(command, records)
                    or _serves_a_stop(command, records)
                )
            except UnreadableRecord:
                return False
    return False


def _restricts(put: PutRecord, records: Records) -> bool:
    record = put.namespace, put.key, put.value
    if put.namespace in {KEYS, SESSIONS}:
        return decode_record(*record, Credential).revoked
    if put.namespace == GATES:
        return decode_record(*record, Gate).status in BLOCKING
    if put.namespace == ASSETS:
        old = records.decoded(ASSETS, put.key, AssetTerms)
        return decode_record(*record, AssetTerms).only_pauses(old)
    return put.namespace == USERS and decode_record(*record, User).disabled


def _serves_a_stop(put: PutRecord, records: Records) -> bool:
    if put.namespace == SESSIONS:  # staff must be able to sign in
        name = decode_record(SESSIONS, put.key, put.value, Credential).user
        user = records.decoded(USERS, name, User)
        return user is not None and user.role in STAFF_ROLES
    if put.namespace == _PARENTS:  # a cancel waits behind any earlier change of its parent
        return bool(records.version(_PARENTS, put.key))
    return (put.namespace, put.key) == ("funding.mark", "forks")  # completes the pause at a fork
