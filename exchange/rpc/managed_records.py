"""Lists and writes the node's own JSON records: users, keys, leases, approvals."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Protocol

import msgspec

from exchange.model.store.namespaces import SHARED_NAMESPACES
from exchange.model.store.record_store import DeleteRecord, PutRecord
from exchange.model.wire.codec import encode_command
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused
from exchange.rpc.translate.page_token import page_size

SCAN_MAX = 2000
"""Records examined for one page, so that a narrow filter cannot hold up the event loop."""


class Paged(Protocol):
    """Any list request with a page size and a page token."""

    page_size: int
    page_token: str


async def record_page[Row](
    core: Core, namespace: str, request: Paged, row: Callable[[str], Row | None], **fields: str
) -> tuple[list[Row], str]:
    """One page of the rows made from a namespace's keys, and the next page token.

    With `fields`, only the records that have those texts are examined.
    """
    size, records, after = page_size(request.page_size), core.directory.records, request.page_token
    if fields:
        keys = [key for key in records.keys_with(namespace, **fields) if key > after][:SCAN_MAX]
    else:
        keys = [key for key, _ in islice(records.items(namespace, after), SCAN_MAX)]

    def rows() -> Iterator[tuple[str, Row] | None]:
        count = 0
        for key in keys:
            one = row(key)
            yield None if one is None else (key, one)
            count += one is not None
            if count > size:  # the extra row shows that there is another page
                return

    found = await core.feeds.read_scheduler.read(rows())
    token = keys[-1] if len(keys) == SCAN_MAX else ""
    return [one for _, one in found[:size]], found[size - 1][0] if len(found) > size else token


async def write_record(core: Core, call: Call, namespace: str, key: str, value: object) -> None:
    """Replace the version of a record that this node sees now; None deletes it.

    Raises ClientFault VERSION_MISMATCH if a concurrent write came first, and WrongShard for a
    record that the mirror would overwrite here.
    """
    shards = core.directory.shards
    if namespace in SHARED_NAMESPACES and shards.own not in {"", shards.home}:
        raise shards.wrong_shard()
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
