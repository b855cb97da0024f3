"""Writes the JSON records that the node manages itself: users, keys, leases, approvals."""

from __future__ import annotations

import secrets

import msgspec

from exchange.gateway.call import Call
from exchange.gateway.ports import Core
from exchange.gateway.translate.admin_outcome import raise_if_refused
from exchange.model.codec import encode_command
from exchange.model.record_store import DeleteRecord, PutRecord


async def write_record(core: Core, call: Call, namespace: str, key: str, value: object) -> None:
    """Replace the version of a record that this node sees now; None deletes it.

    Raises ClientFault VERSION_MISMATCH if a concurrent write came first.
    """
    version = core.directory.records.version(namespace, key)
    by = secrets.token_hex(12), call.principal.name
    command = (
        DeleteRecord(version, namespace, key, *by)
        if value is None
        else PutRecord(version, namespace, key, msgspec.json.encode(value), *by)
    )
    member = core.directory.member_by_name(call.principal.member)
    owner = member.member_id if member else 0
    raise_if_refused(await core.submit(encode_command(command), 1, owner=owner))
