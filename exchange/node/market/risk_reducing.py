"""The commands that a primary still accepts below its disk reserve."""

from __future__ import annotations

from exchange.feeds.records import UnreadableRecord, decode_record
from exchange.model.codec import command_kinds, decode_command, decode_command_record
from exchange.model.command import LOWERS_RISK, CommandKind, UpdateAccount, UpdateMember
from exchange.model.enums import Standing
from exchange.model.record_store import DeleteRecord, PutRecord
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
from exchange.rpc.access.sub_accounts import INHERITED

_ALWAYS = LOWERS_RISK | {CommandKind.RESTRICT}
_BY_CONTENT = {
    CommandKind.UPDATE_MEMBER,
    CommandKind.UPDATE_ACCOUNT,
    CommandKind.PUT_RECORD,
    CommandKind.DELETE_RECORD,
}
_ACCESS = {KEYS, SESSIONS, USERS, INVITATIONS, "web.listen_key"}
_UPKEEP = {CONSUMERS, LEASES}
"""Retention frees no space until consumers report progress, and they need their leases for that."""


def passes_disk_reserve(body: bytes, count: int) -> bool:
    """Whether `count` command records only remove orders or rights, or help to free the disk."""
    kinds = command_kinds(body)
    if kinds <= _ALWAYS:
        return True
    if count != 1 or not kinds <= _BY_CONTENT:
        return False
    match decode_command(decode_command_record(body)):
        case UpdateMember(standing=standing) | UpdateAccount(standing=standing):
            return standing == Standing.DISABLED
        case DeleteRecord(namespace=namespace):
            return namespace in _ACCESS | _UPKEEP
        case PutRecord() as put:
            return put.namespace in {*_UPKEEP, INHERITED} or _ends_access(put)
    return False


def _ends_access(put: PutRecord) -> bool:
    try:
        if put.namespace in {KEYS, SESSIONS}:
            return decode_record(put.namespace, put.key, put.value, Credential).revoked
        return put.namespace == USERS and decode_record(USERS, put.key, put.value, User).disabled
    except UnreadableRecord:
        return False
