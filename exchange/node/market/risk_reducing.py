"""The commands that a primary still accepts below its disk reserve."""

from __future__ import annotations

from contextlib import suppress

from exchange.feeds.refdata.records import Records, UnreadableRecord, decode_record
from exchange.model.command import LOWERS_RISK, Command, CommandKind, UpdateAccount, UpdateMember
from exchange.model.enums import Standing
from exchange.model.money.payments import AssetTerms
from exchange.model.orders.identity import SET_REDUCE_ONLY
from exchange.model.store.namespaces import (
    ASSETS,
    DISK_FULL_DELETE,
    DISK_FULL_PUT,
    DISK_FULL_STOP,
    GATES,
    KEYS,
    MARKS,
    PARENTS,
    SESSIONS,
    USERS,
    declared,
)
from exchange.model.store.record_store import DeleteRecord, PutRecord
from exchange.model.wire.codec import decode_command, decode_command_record, split_commands
from exchange.rpc.access.accounts.kyc_status import BLOCKING, KycRecord
from exchange.rpc.access.identities import Credential, User
from exchange.rpc.access.permissions import STAFF_ROLES

_ALWAYS = LOWERS_RISK | {CommandKind.RESTRICT, CommandKind.SESSION_OPENED}
"""A gateway, or a member who reconnects, needs a session to cancel in."""
_BY_CONTENT = {
    CommandKind.UPDATE_MEMBER,
    CommandKind.UPDATE_ACCOUNT,
    CommandKind.PUT_RECORD,
    CommandKind.DELETE_RECORD,
}


def passes_disk_reserve(body: bytes, records: Records) -> bool:
    """Whether all of some command records serve to remove orders or rights, or to free the disk."""
    return all(
        kind in _ALWAYS
        or (kind in _BY_CONTENT and _passes(decode_command(decode_command_record(one)), records))
        for kind, one in split_commands(body)
    )


def _passes(command: Command, records: Records) -> bool:
    match command:
        case UpdateAccount(standing=0, independent=0, reduce_only=change):
            return change == SET_REDUCE_ONLY
        case UpdateMember(standing=standing) | UpdateAccount(standing=standing):
            return standing == Standing.DISABLED
        case DeleteRecord(namespace=namespace):
            return DISK_FULL_DELETE in declared(namespace).traits
        case PutRecord(namespace=namespace) if DISK_FULL_STOP in declared(namespace).traits:
            with suppress(UnreadableRecord):
                return _serves_a_stop(command, records)
        case PutRecord(namespace=namespace):
            return DISK_FULL_PUT in declared(namespace).traits
    return False


def _serves_a_stop(put: PutRecord, records: Records) -> bool:
    record = put.namespace, put.key, put.value
    if put.namespace == SESSIONS:  # staff must be able to sign in
        session = decode_record(*record, Credential)
        user = None if session.revoked else records.decoded(USERS, session.user, User)
        return session.revoked or (user is not None and user.role in STAFF_ROLES)
    if put.namespace == KEYS:
        return decode_record(*record, Credential).revoked
    if put.namespace == USERS:
        return decode_record(*record, User).disabled
    if put.namespace == GATES:
        return decode_record(*record, KycRecord).status in BLOCKING
    if put.namespace == ASSETS:
        old = records.decoded(ASSETS, put.key, AssetTerms)
        return decode_record(*record, AssetTerms).only_pauses(old)
    if put.namespace == PARENTS:  # a cancel waits behind any earlier change of its parent
        return bool(records.version(PARENTS, put.key))
    return put.namespace == MARKS and put.key.partition("/")[0] == "forks"  # the pause at a fork
