"""The home copy's end of WatchShard."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator
from typing import Any

import grpc

from exchange.api.v1 import surveillance_service_pb2 as pb
from exchange.api.v1.surveillance_service_pb2_grpc import ShardSurveillanceServiceStub
from exchange.cancellation import cancel_until_done
from exchange.client.errors import read_fault
from exchange.client.transport.streams import CallEndedError, read_message
from exchange.errors import ClientFault
from exchange.services.runtime import Position, Shard
from exchange.services.runtime.peers.shard_copies import decoded
from exchange.services.surveillance import watch_messages as wire
from exchange.services.surveillance.detection.state import Market
from exchange.services.surveillance.shard_watch import Report, Score

ANSWER_S = 5.0
CHECKPOINT_ANSWER_S = 120.0
SILENCE_S = 30.0
"""A copy that reports nothing for so long has failed: even an idle stream has heartbeats."""


class CopyFailed(Exception):
    """A shard's copy of surveillance has ended its session, or does not answer."""


class RemoteWatch:
    """A `Watch` that runs in a shard's copy of the service. Methods raise CopyFailed.

    Attributes:
        failure: why the session has ended; "" while it lasts.
    """

    def __init__(self, shard: Shard, endpoint: str) -> None:
        self.failure = ""
        self._shard, self._endpoint = shard, endpoint
        self._outgoing = asyncio.Queue[wire.WatchRequest | None]()
        self._answers = deque[asyncio.Future[bytes | None]]()
        self._reports = asyncio.Queue[Report | None]()
        self._deadline = 0.0
        client = shard.client.redirected([endpoint], "surveillance")
        stub = client.line.stub(ShardSurveillanceServiceStub)
        self._call = stub.WatchShard(self._requests(), metadata=client.metadata)
        self._reader = asyncio.create_task(self._read())

    async def greet(self, hello: wire.Hello) -> None:
        """Check that the copy can take over."""
        await self._ask(hello)

    async def start(self, start: wire.Start) -> None:
        """Hand the detectors over."""
        await self._ask(start, allowed_s=CHECKPOINT_ANSWER_S)

    def close(self, why: str = "the session is closed") -> None:
        """End the session, and fail whatever waits for it."""
        if self.failure:
            return
        self.failure = f"{self._endpoint}: {why}"
        self._call.cancel()
        cancel_until_done(self._reader)
        self._outgoing.put_nowait(None)
        self._reports.put_nowait(None)
        while self._answers:
            self._answers.popleft().set_result(None)

    async def reports(self) -> AsyncGenerator[Report]:
        while True:
            self._outgoing.put_nowait(wire.Next())
            report = await self._next_report()
            if report.has_news:  # for its names, and so that a fork restarts the service first
                await self._shard.reach(report.position.seq + bool(report.arrivals))
            yield report

    async def save(self) -> bytes:
        saved: bytes = await self._ask(wire.Save(), bytes, CHECKPOINT_ANSWER_S)
        return saved

    async def relate(self, owners: dict[str, bytes]) -> None:
        await self._ask(wire.Relate(owners))

    async def inherit(self, instrument_id: int, baselines: Market) -> None:
        await self._ask(wire.Inherit(instrument_id, baselines))

    async def baselines(self, instrument_id: int) -> Market | None:
        market: Market | None = await self._ask(wire.GetBaselines(instrument_id), Market | None)
        return market

    async def progress(self) -> Position:
        position: Position = await self._ask(wire.GetProgress(), Position)
        return position

    async def scores(self, accounts: set[int]) -> list[Score]:
        scores: list[Score] = await self._ask(wire.GetScores(accounts), list[Score])
        return scores

    async def _next_report(self) -> Report:
        while not self.failure:
            try:
                async with asyncio.timeout(SILENCE_S):
                    report = await self._reports.get()
            except TimeoutError:
                if not self._shard.is_down:
                    self.close(f"no report for {SILENCE_S:g} s")
            else:
                if report:
                    return report
        raise CopyFailed(self.failure)

    async def _ask(
        self, request: wire.WatchRequest, result: Any = None, allowed_s: float = 0
    ) -> Any:
        if self.failure:
            raise CopyFailed(self.failure)
        loop = asyncio.get_running_loop()
        earlier = self._deadline if self._answers else 0  # answers come in order
        self._deadline = max(loop.time() + (allowed_s or ANSWER_S), earlier)
        self._answers.append(answer := loop.create_future())
        self._outgoing.put_nowait(request)
        await asyncio.wait([answer], timeout=self._deadline - loop.time())
        if not answer.done():
            self.close(f"no answer to {type(request).__name__}")
        if (data := answer.result()) is not None:
            try:
                return decoded(data, result, "WatchShard")
            except ClientFault as fault:
                self.close(fault.message)
        raise CopyFailed(self.failure)

    async def _requests(self) -> AsyncIterator[pb.WatchShardRequest]:
        while (request := await self._outgoing.get()) is not None:
            for fields in wire.parts_of(request):
                yield pb.WatchShardRequest(**fields)

    async def _read(self) -> None:
        joiner, why = wire.PartJoiner(wire.WatchResponse), "the copy has ended the session"
        try:
            while (message := await read_message(self._call)) is not None:
                if response := joiner.add(message.part, more=message.more):
                    self._take(response)
        except grpc.aio.AioRpcError as error:
            why = read_fault(error).message
        except CallEndedError:
            why = "the connection was closed"
        except ClientFault as fault:
            why = fault.message
        finally:
            self.close(why)

    def _take(self, response: wire.WatchResponse) -> None:
        if isinstance(response, Report) and self._reports.empty():
            self._reports.put_nowait(response)
        elif isinstance(response, wire.Answer) and self._answers:
            self._answers.popleft().set_result(response.result)
        else:
            raise ClientFault("MALFORMED_MESSAGE", "the copy has answered without a request")
