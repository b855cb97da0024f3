"""Streams on a venue with shards: from the shard of a symbol, or merged from all shards.

Sequence numbers are per shard. A merged stream packs its position on each into one integer, 64 bits
for each shard number, so that `next_seq` can be stored and passed back like any other.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from exchange.cancellation import cancel_until_done
from exchange.client.errors import (
    ClientError,
    Fault,
    HistoryDivergedError,
    InvalidRequestError,
    RefusedError,
    UnavailableError,
)
from exchange.client.shards.arrivals import MovedOrderBarrier, split_at_arrivals
from exchange.client.shards.delivery import REDIRECT_S_MAX
from exchange.client.shards.moved_symbols import without_moves
from exchange.client.shards.routing import ShardRouting
from exchange.client.transport.streams import messages_of
from exchange.model.store.shards import STALE_DIRECTORY, WRONG_SHARD, id_base

SEQ_BITS = 64
SEQ_MASK = (1 << SEQ_BITS) - 1
BEGIN_S = 2.0
"""A merged stream begins without a shard that has not answered by then, and adds it later."""

Open = Callable[[Any, int, Sequence[str]], Any]
"""Opens the call on a client, from a sequence number, for the given symbols (none = all)."""

Read = Callable[[Any, Sequence[str], int], AsyncGenerator[Any]]


class MergedMessage:
    """One shard's stream message, with `seq` replaced by the position of the merged stream."""

    def __init__(self, message: Any, seq: int) -> None:
        self._message, self.seq = message, seq
        self.reports = without_moves(message.reports)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._message, name)


async def routed_messages(
    client: ShardRouting,
    open_stream: Open,
    symbols: Sequence[str],
    start_seq: int = 0,
    *,
    is_history: bool = False,
    service: str = "",
    after_move: Open | None = None,
) -> AsyncGenerator[Any]:
    """Yield a resuming stream's messages from the symbol's shard, or merged from several.

    `is_history`: the stream carries sequenced events rather than snapshots and updates.

    `service`: it is served by each shard's copy of that service instead of the nodes.
    `after_move`: opens a history on its symbol's new shard, where 0 stands for the arrival.
    """
    read = partial(_from, open_stream=open_stream, service=service)
    if start_seq > SEQ_MASK:  # of a merged stream, and this may be the client's first call
        if client.is_routed and not client.shard_directory.shards:
            await client.refresh_shards()
        if not (client.is_routed and client.shard_directory.shards) or len(symbols) == 1:
            message = f"sequence number {start_seq} is of several shards, and this stream is of one"
            raise InvalidRequestError(Fault("INVALID_ARGUMENT", "INVALID_FIELD", message))
    while True:
        if not (client.is_routed and client.shard_directory.shards):
            source = read(client, symbols, start_seq)
        elif len(symbols) == 1:
            view = client.via(client.shard_directory.owner(symbols[0]))
            source = read(view, symbols, start_seq)
        else:
            source = _StreamMerger(client, read, symbols, is_history=is_history).run(start_seq)
        has_begun = False
        try:
            async with aclosing(source):
                async for message in source:
                    has_begun = True
                    yield message
                    if is_history:
                        start_seq = message.seq + 1
        except RefusedError as refusal:
            if not (client.is_routed and await client.corrected(refusal.fault)):
                raise
            if refusal.reason == WRONG_SHARD and has_begun and is_history:
                if after_move is None:
                    raise  # the position means nothing on the symbol's new shard
                read, start_seq = partial(read, open_stream=after_move), 0
            if refusal.reason != STALE_DIRECTORY:
                await asyncio.sleep(REDIRECT_S_MAX / 2)


async def _from(
    client: Any, symbols: Sequence[str], seq: int, *, open_stream: Open, service: str
) -> AsyncGenerator[Any]:
    client = await client.service_client(service) if service else client
    messages = messages_of(client, lambda start: open_stream(client, start, symbols), seq)
    async with aclosing(messages):
        async for message in messages:
            yield message


class _StreamMerger:
    """Merges several shards' streams, and continues while some shards are down."""

    def __init__(
        self, client: ShardRouting, read: Read, symbols: Sequence[str], *, is_history: bool
    ) -> None:
        self._client, self._from, self._is_history = client, read, is_history
        shards = client.shard_directory.shards
        self._symbols = client.split(symbols) or {name: [] for name in shards}
        self._shifts = {name: SEQ_BITS * shards[name].number for name in self._symbols}
        self._end = 1 << SEQ_BITS * len(shards)  # shards added later then begin at 1
        self._queue: asyncio.Queue[tuple[str, Any]] = asyncio.Queue(len(self._symbols))
        self._down: set[str] = set()
        self._queued = dict.fromkeys(self._symbols, 0)
        self._arrivals = MovedOrderBarrier(self._symbols, self._queued.__getitem__, self._present)

    async def run(self, start_seq: int) -> AsyncGenerator[Any]:
        positions = self._unpack(start_seq)
        tasks = [asyncio.create_task(self._read(*row), name="shard") for row in positions.items()]
        try:
            first = await self._first_messages()
            if self._is_history:  # all positions are known before the first one is handed out
                for name, seq in positions.items():
                    begun = next((one.seq + 1 for own, one in first if own == name), 0)
                    positions[name] = seq or begun
            else:
                for _, message in first[1:]:
                    first[0][1].MergeFrom(message)
                del first[1:]
            while True:
                name, message = first.pop(0) if first else await self._next()
                positions[name] = message.seq + 1
                packed = self._pack(positions)
                yield MergedMessage(message, packed - 1) if self._is_history else message
        except HistoryDivergedError as error:
            if error.first_seq:
                resume = {**positions, error.shard: error.fork_seq + 1}
                raise _with(error, resume_seq=self._pack(resume)) from None
            raise
        finally:
            for task in tasks:
                cancel_until_done(task)
            await asyncio.wait(tasks)

    def _pack(self, positions: dict[str, int]) -> int:
        return self._end + sum(seq << self._shifts[name] for name, seq in positions.items())

    def _unpack(self, start_seq: int) -> dict[str, int]:
        if 1 < start_seq <= SEQ_MASK and len(self._shifts) > 1:
            message = (
                f"sequence number {start_seq} is of one shard; pass the `next_seq` of a stream, 0 "
                "or 1, or read one shard (`client.shard`, `exctl --shard`)"
            )
            raise InvalidRequestError(Fault("INVALID_ARGUMENT", "SHARD_REQUIRED", message))
        if start_seq <= 1:
            return dict.fromkeys(self._shifts, start_seq)
        return {
            name: start_seq >> shift & SEQ_MASK if start_seq >> shift else 1
            for name, shift in self._shifts.items()
        }

    async def _first_messages(self) -> list[tuple[str, Any]]:
        found = [await self._next()]
        with suppress(TimeoutError):
            async with asyncio.timeout(BEGIN_S):
                while len({name for name, _ in found}) < len(self._symbols):
                    found.append(await self._next())
        return found

    async def _next(self) -> tuple[str, Any]:
        name, message = await self._queue.get()
        if isinstance(message, Exception):
            raise message
        return name, message

    async def _put(self, name: str, message: Any) -> None:
        for ts_ns, part in split_at_arrivals(message) if self._is_history else [(0, message)]:
            if ts_ns:
                await self._arrivals.wait(name, ts_ns)
            await self._queue.put((name, part))
            self._queued[name] = part.seq

    async def _present(self, name: str) -> int | None:
        if name not in self._down:
            with suppress(UnavailableError):
                async with aclosing(self._from(self._client.via(name), (), 0)) as source:
                    return int((await anext(source)).seq)
        return None

    async def _read(self, name: str, seq: int) -> None:
        try:
            while True:
                source = self._from(self._client.via(name), self._symbols[name], seq)
                try:
                    async with aclosing(source):
                        async for message in source:
                            self._down.discard(name)
                            await self._put(name, message)
                            seq = message.seq + 1
                except UnavailableError as error:
                    self._down.add(name)
                    if len(self._down) == len(self._symbols) or error.reason == "CLIENT_CLOSED":
                        raise
                    await asyncio.sleep(REDIRECT_S_MAX)
        except HistoryDivergedError as error:
            base = id_base(self._shifts[name] // SEQ_BITS)
            await self._queue.put((name, _with(error, shard=name, id_base=base)))
        except (ClientError, RuntimeError) as error:
            await self._queue.put((name, error))


def _with(error: HistoryDivergedError, **more: object) -> HistoryDivergedError:
    metadata = {**error.fault.metadata, **{key: str(value) for key, value in more.items()}}
    return HistoryDivergedError(replace(error.fault, metadata=metadata))
