"""Lets another service work on the history, off the event loop."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError
from typing import TYPE_CHECKING, Any

from exchange.client import ClientError
from exchange.errors import ClientFault, OperatorFault
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.history.files import ServedFiles, history_api, seq_of

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive


class HistoryBehind(OperatorFault):
    """The history service has not stored the events that a reader needs yet."""


async def with_archive[T](
    ctx: Context[Any] | Shard, until_ns: int, work: Callable[[HistoryArchive], T]
) -> T:
    """Run `work` on a thread, with a history that is complete up to a time or to now.

    Raises ClientFault if the history is unreachable, behind or incomplete.
    """
    loop, abandoned = asyncio.get_running_loop(), threading.Event()

    def call(request: Coroutine[Any, Any, Any]) -> Any:
        if abandoned.is_set():
            request.close()
            raise CancelledError
        return asyncio.run_coroutine_threadsafe(request, loop).result()

    def run(files: ServedFiles, last_seq: int) -> T:
        from exchange.services.runtime.history.archive import HistoryArchive

        archive = HistoryArchive(files)
        newest = archive.after(seq_of(archive.segments[-1]) - 1) if archive.segments else ()
        heads = (batches[-1].head for batches in newest)
        if not any(head.last_seq >= last_seq or head.ts_ns > until_ns for head in heads):
            raise HistoryBehind("it has not stored the newest events yet; try again")
        return work(archive)

    try:
        files = ServedFiles(await history_api(ctx.client), call)
        return await asyncio.to_thread(run, files, (await ctx.client.status()).last_seq)
    except (ClientError, OperatorFault) as error:
        raise ClientFault("FAILED_PRECONDITION", f"cannot read the history: {error}") from error
    finally:
        abandoned.set()
