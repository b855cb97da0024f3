"""The I/O shell of an order session: read the stream, submit commands, write results.

    reader task:  stream -> codec.decode -> submit, with the other sessions -> queue
    writer:       queue, in order -> codec.encode -> stream; what is done is joined by log entry

That the session begins and ends are entries in the log (RULEBOOK R9.2): SessionOpened before
LogonAck, SessionClosed after the stream ended, however it ended. Commands that were submitted
before the end come before it in the log.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from typing import Any

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.errors import NotServing
from exchange.node_api.session.logged_session import close_session, open_session
from exchange.node_api.session.pending import RESPONSE_BYTES_MAX, HeldEvents, PendingMessage
from exchange.node_api.session.session_machine import SessionMachine
from exchange.node_api.session.submission_batcher import SubmissionBatcher
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.request_stream import HEAR_S
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.order_codec import OrderCodec, SessionMessage


class OrderSession:
    """The node's side of one member's gRPC order session; iterate `run` once.

    Args:
        core: the market.
        codec: of the messages.
        machine: of this session, in its first state.
        call: the caller.
        member_id: of the caller.
        gathering: shared with the node's other sessions.
    """

    def __init__(
        self,
        core: Core,
        codec: OrderCodec,
        machine: SessionMachine,
        call: Call,
        member_id: int,
        *,
        gathering: SubmissionBatcher | None = None,
    ) -> None:
        self._gathering = gathering or SubmissionBatcher(core)
        self._core = core
        self._codec = codec
        self._machine = machine
        self._call = call
        self._member_id = member_id
        self._session_id = 0
        self._logged_on = asyncio.Event()
        self._pending: deque[PendingMessage] = deque()
        self._held = HeldEvents()
        self._progress = asyncio.Event()
        self._may_read = asyncio.Event()
        self._may_read.set()

    async def run(self, messages: AsyncIterator[bytes]) -> AsyncGenerator[bytes]:
        """Answer the messages of a stream until it ends.

        Raises:
            ClientFault: the stream broke a rule of the session machine.
            NotServing: the server stops, or this node leads no more (NotLeader).
        """
        stopping = asyncio.create_task(self._until_over(), name="session-stop")
        stopping.add_done_callback(lambda _: self._progress.set())
        tasks: list[asyncio.Task[Any]] = [stopping]
        opening: asyncio.Task[bytes] | None = None
        reason = "connection lost"
        has_lease = True
        try:
            first = asyncio.create_task(_first(messages), name="session-logon")
            tasks.append(first)
            await asyncio.wait((first, stopping), return_when=asyncio.FIRST_COMPLETED)
            if stopping.done():
                # As `RequestStream.hear_first`, which cannot take over a read that has begun.
                await asyncio.wait((first,), timeout=HEAR_S)
                raise stopping.result()
            raw = first.result()
            if raw is None:
                return
            cancels = self._machine.log_on(self._decode(raw))
            opening = asyncio.create_task(self._open(cancel_on_disconnect=cancels))
            yield await asyncio.shield(opening)
            reader = asyncio.create_task(self._read(messages), name="session-reader")
            reader.add_done_callback(lambda _: self._progress.set())
            tasks.append(reader)
            while True:
                await self._progress.wait()
                self._progress.clear()
                for response in self._answers():
                    yield response
                if stopping.done():
                    reason = "node is stopping"
                    raise stopping.result()
                if reader.done() and not self._pending:
                    reason = "stream broke a rule" if reader.exception() else "logged off"
                    reader.result()
                    return
        except NotServing as error:
            has_lease = error.reason != "NO_LEASE"
            raise
        finally:
            for task in tasks:
                cancel_until_done(task)
            if opening is not None:
                closing = self._call.shutdown.finish(self._close(opening, reason))
                if has_lease:  # else its end is logged once there is one again, here or elsewhere
                    await asyncio.shield(closing)

    # What ends a session from our side: the server stops, another node leads from now on, or the
    # exchange closed the session.
    async def _until_over(self) -> NotServing:
        stop = asyncio.create_task(self._call.shutdown.wait())
        lost = asyncio.create_task(self._core.leadership_lost())
        closed = asyncio.create_task(self._until_closed())
        try:
            await asyncio.wait((stop, lost, closed), return_when=asyncio.FIRST_COMPLETED)
            if stop.done():
                return self._call.end_of_stream()
            return lost.result() if lost.done() else closed.result()
        finally:
            for task in (stop, lost, closed):
                cancel_until_done(task)

    async def _until_closed(self) -> NotServing:
        await self._logged_on.wait()
        return await self._core.session_closed(self._session_id)

    def _decode(self, raw: bytes) -> SessionMessage:
        self._machine.check_size(len(raw))
        return self._codec.decode(
            raw,
            self._member_id,
            self._session_id,
            self._core.directory,
            commands_max=self._machine.commands_max,
        )

    async def _open(self, *, cancel_on_disconnect: bool) -> bytes:
        self._session_id, outcome = await open_session(
            self._core, self._member_id, cancel_on_disconnect=cancel_on_disconnect
        )
        self._logged_on.set()
        ack = pb.LogonAck(
            session_id=self._session_id,
            commands_max=self._machine.commands_max,
            message_bytes_max=self._machine.message_bytes_max,
            in_flight_max=self._machine.in_flight_max,
            seq=outcome.batch.head.last_seq,
        )
        header = response_header(self._core, outcome.batch.head.log_index)
        return pb.OrderSessionResponse(header=header, logon=ack).SerializeToString()

    async def _read(self, messages: AsyncIterator[bytes]) -> None:
        async for raw in messages:
            message = self._decode(raw)
            self._machine.take(message)
            # A refusal ends the session, which may cancel its orders: not for the loss of a node
            # that the market does without.
            await self._core.until_leased()
            pending = PendingMessage(message, self._held, lambda _: self._progress.set())
            self._pending.append(pending)
            self._gathering.submit(pending, self._member_id)
            while not self._machine.may_read or self._held.is_full:
                self._may_read.clear()
                await self._may_read.wait()

    def _answers(self) -> Iterator[bytes]:
        """Everything at the head of the queue that is done, as response messages.

        One message at a time, so that other calls get their turn while a large one is written.
        """
        joined: list[bytes] = []
        size = log_index = 0
        while self._pending and self._pending[0].is_done:
            pending = self._pending.popleft()
            message, outcome = pending.take()
            self._machine.answered(message)
            index = outcome.batch.head.log_index if outcome else 0
            for part in self._codec.encode(
                message,
                outcome,
                self._member_id,
                self._core.directory,
                bytes_max=RESPONSE_BYTES_MAX,
            ):
                if joined and (index != log_index or size + len(part) > RESPONSE_BYTES_MAX):
                    yield self._response(joined, log_index)
                    joined, size = [], 0
                joined.append(part)
                size += len(part)
                log_index = index
            if self._machine.may_read:
                self._may_read.set()
        if joined:
            yield self._response(joined, log_index)

    def _response(self, parts: list[bytes], log_index: int) -> bytes:
        return b"".join((self._gathering.header(log_index), *parts))

    async def _close(self, opening: asyncio.Task[bytes], reason: str) -> None:
        self._machine.end()
        await asyncio.wait((opening,))
        while not all(pending.is_done for pending in self._pending):
            self._progress.clear()
            await self._progress.wait()
        if opening.cancelled() or opening.exception() is not None:
            return  # there is no session; `run` told why
        await close_session(self._core, self._call.shutdown, self._session_id, reason)


async def _first(messages: AsyncIterator[bytes]) -> bytes | None:
    return await anext(messages, None)
