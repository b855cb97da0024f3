"""Reads one shard's history, with errors that name the shard."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from exchange.errors import ClientFault
from exchange.services.runtime import Shard
from exchange.services.runtime.peers.history_reading import HistoryBehind, with_archive

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

ATTEMPTS = 6


async def read_history[T](shard: Shard, until_ns: int, work: Callable[[HistoryArchive], T]) -> T:
    """As `with_archive`. A history that is behind is asked again, and each time waits a while."""
    attempts_left = ATTEMPTS
    while True:
        try:
            return await with_archive(shard, until_ns, work)
        except ClientFault as fault:
            attempts_left -= 1
            if not (attempts_left and isinstance(fault.__cause__, HistoryBehind)):
                where = f"shard {shard.name}: " if shard.name else ""
                raise ClientFault("FAILED_PRECONDITION", where + fault.message) from fault
