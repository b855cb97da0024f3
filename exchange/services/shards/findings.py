"""What the checks between shards share."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import NamedTuple

from exchange.client import AsyncClient
from exchange.feeds.refdata.records import decode_record
from exchange.model.store.shard_moves import LostTransfer

Action = Callable[[], Awaitable[object]]
Shards = Mapping[str, AsyncClient]
"""A client for each shard, home first."""

REASON = "repair after a restore or promotion"


class Discrepancy(NamedTuple):
    """A discrepancy between shards in funds, positions or symbols, with its repair.

    Attributes:
        key: names it from one check to the next.
        automatic: what the service may do by itself; None if an operator must decide.
        settle: what `exctl shard settle` does.
        accept: records that nothing is to be booked.
    """

    key: str
    problem: LostTransfer
    automatic: Action | None
    settle: Action | None
    accept: Action | None = None


class VersionedValue[T](NamedTuple):
    """A replicated record's decoded value, and its version."""

    value: T
    version: int


async def read_all[T](
    shard: AsyncClient, namespace: str, kind: type[T]
) -> dict[str, VersionedValue[T]]:
    """The records of a namespace. Raises ClientError and UnreadableRecord."""
    return {
        row.key: VersionedValue(decode_record(namespace, row.key, row.value, kind), row.version)
        for row in await shard.list_records(namespace)
    }
