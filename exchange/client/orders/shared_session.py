"""An order session that shares its connection's channel with other callers, for gateways.

It ends with its connection and never resends. Results arrive by callback, so an order needs no task
or future. If the node does not support channels, it falls back to a dedicated OrderSession.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.order_channel import Ending, Lane, LaneKey, OrderChannel
from exchange.client.errors import ClientError, Fault, OverloadedError, UnavailableError, read_fault
from exchange.client.orders.commands import Command
from exchange.client.orders.session import LOGON_S, OrderSession
from exchange.client.transport.caller import CLIENT_CLOSED, Caller
from exchange.client.transport.retry import Attempts
from exchange.client.transport.route import Line, is_cancelled
from exchange.link.commands import AnyCommand, PlainCancel, put_command

UNANSWERED_MAX = 4096
"""In-flight command limit per session; cancels get twice the limit."""

MESSAGE_BYTES_SPARE = 1024
CLOSED = Fault("CANCELLED", "SESSION_LEFT", "the session was closed")

Done = Callable[[Sequence[pb.CommandResult]], None]
OnEnd = Callable[[ClientError], None]


class SharedSession:
    """A callback-based order session; create it with `open_shared_session`.

    Attributes:
        logon: the exchange's answer: session_id, seq and limits.
        epoch: of the primary that gave that answer; 0 = not known.
        unanswered: commands that were posted and have no result yet.
    """

    def __init__(self, on_end: OnEnd) -> None:
        self.logon = pb.LogonAck()
        self.epoch = self.unanswered = 0
        self._on_end = on_end
        self._failure: ClientError | None = None
        self._posts: deque[tuple[int, Done]] = deque()
        self._results: list[pb.CommandResult] = []

    def post(self, commands: Sequence[AnyCommand] | bytes, done: Done, count: int = 0) -> None:
        """Send commands in a later turn of the loop. `done` gets their results, in posting order.

        `commands` may be a serialized OrderSessionRequest with `count` commands.

        Raises:
            OverloadedError: too many commands are unanswered; nothing was sent.
            ClientError: the session has ended; nothing was sent.
        """
        if self._failure is not None:
            raise self._failure
        if self.unanswered >= UNANSWERED_MAX:
            self._refuse_unless_cancels(commands)
        if not isinstance(commands, bytes):
            message, count = pb.OrderSessionRequest(), len(commands)
            for command in commands:
                put_command(message.commands.add(), 0, command)
            commands = message.SerializeToString()
        if not count:
            raise ValueError("post needs commands, and their `count` if they are serialized")
        self._posts.append((count, done))
        self.unanswered += count
        self._send(commands, count)

    def close(self) -> None:
        """Log off after the commands already posted. No callback is called afterwards."""
        if self._failure is None:
            self._failure = UnavailableError(CLOSED)
            self._leave()

    def _send(self, raw: bytes, count: int) -> None:
        raise NotImplementedError

    def _leave(self) -> None:
        raise NotImplementedError

    def _refuse_unless_cancels(self, commands: Sequence[AnyCommand] | bytes) -> None:
        if isinstance(commands, bytes):
            commands = _commands_in(commands)
        are_cancels = all(
            isinstance(one, PlainCancel | pb.CancelOrder | pb.MassCancel) for one in commands
        )
        if not are_cancels or self.unanswered >= 2 * UNANSWERED_MAX:
            text = f"{self.unanswered} commands of this session are unanswered; nothing was sent"
            raise OverloadedError(Fault("RESOURCE_EXHAUSTED", "QUEUE_FULL", text))

    def _take(self, results: Sequence[pb.CommandResult]) -> None:
        posts = self._posts
        self.unanswered -= len(results)
        try:
            if not self._results and posts[0][0] == len(results) and self._failure is None:
                posts.popleft()[1](results)
                return
            self._results += results
            while posts and posts[0][0] <= len(self._results) and self._failure is None:
                count, done = posts.popleft()
                whole, self._results = self._results[:count], self._results[count:]
                done(whole)
        except Exception as error:  # outermost: one caller's fault must not end the others' channel
            report = {"message": "the callback of an order session failed", "exception": error}
            asyncio.get_running_loop().call_exception_handler(report)
            self._leave()
            self._end(ClientError(Fault("INTERNAL", "INTERNAL", "a callback failed")))

    def _end(self, error: ClientError) -> None:
        if self._failure is None:
            self._failure = error
            asyncio.get_running_loop().call_soon(self._on_end, error)


async def open_shared_session(
    caller: Caller, on_end: OnEnd, *, cancel_on_disconnect: bool
) -> SharedSession:
    """Log on, waiting out a failover within the client's timeout. Raises ClientError."""
    loop, logon_s = asyncio.get_running_loop(), LOGON_S
    attempts = Attempts("", loop.time() + caller.timeout_s)
    while True:
        await caller.connected(attempts)
        line = caller.line
        try:
            async with asyncio.timeout(logon_s):
                if (opened := await caller.open_channel(line)) is None:
                    break
                session = _LaneSession(caller, line, on_end)
                return await session.open(*opened, cancel_on_disconnect=cancel_on_disconnect)
        except grpc.aio.AioRpcError as error:
            fault = read_fault(error)
        except TimeoutError:
            fault = Fault("UNAVAILABLE", "LOGON_SILENT", f"no logon within {logon_s} s")
            logon_s *= 2
        except asyncio.CancelledError:
            if is_cancelled():
                raise
            raise UnavailableError(CLIENT_CLOSED) from None
        caller.failed(fault, line)
        await asyncio.sleep(attempts.wait_s(fault, loop.time()))
    return await _OwnSession(on_end).open(caller, cancel_on_disconnect=cancel_on_disconnect)


class _LaneSession(SharedSession, Lane):
    def __init__(self, caller: Caller, line: Line, on_end: OnEnd) -> None:
        SharedSession.__init__(self, on_end)
        self._caller, self._line = caller, line
        self._logged_on: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def open(
        self, channel: OrderChannel, key: LaneKey, *, cancel_on_disconnect: bool
    ) -> SharedSession:
        logon = pb.Logon(cancel_on_disconnect=cancel_on_disconnect)
        terms = pb.LaneOpen(delegation=key.delegation, routing=key.routing, session=logon)
        Lane.__init__(self, channel, terms)
        try:
            await self._logged_on
        except BaseException:
            self.close()
            raise
        return self

    @property
    def is_owed(self) -> bool:
        return bool(self.unanswered)

    def receive(self, response: pb.LaneResponse) -> None:
        message = pb.OrderSessionResponse.FromString(response.message)
        if self.logon.session_id:
            self._take(message.results)
        elif not self._logged_on.done():
            self.logon, self.epoch = message.logon, message.header.epoch
            self.logon.message_bytes_max = self.channel.limits.message_bytes_max
            self._line.led_in(self.channel.call, message.header.epoch)
            self._logged_on.set_result(None)

    def ended(self, ending: Ending) -> None:
        if self.logon.session_id:
            fault = read_fault(ending.error) if ending.error else CLIENT_CLOSED
            if ending.error:
                self._caller.failed(fault, self._line)
            self._end(UnavailableError(fault))
        elif ending.error is None:
            self._logged_on.cancel()
        elif not self._logged_on.done():
            self._logged_on.set_exception(ending.error)

    def _send(self, raw: bytes, count: int) -> None:
        logon = self.logon
        is_small = len(raw) <= logon.message_bytes_max - MESSAGE_BYTES_SPARE
        if count == 1 or (is_small and count <= logon.commands_max):
            self.channel.send(pb.LaneRequest(lane=self.number, commands=raw), count)
            return
        items = pb.OrderSessionRequest.FromString(raw).commands
        for half in (items[: count // 2], items[count // 2 :]):
            self._send(pb.OrderSessionRequest(commands=half).SerializeToString(), len(half))

    def _leave(self) -> None:
        self.leave()


class _OwnSession(SharedSession):
    _running: set[asyncio.Task[None]] = set()  # noqa: RUF012 - the loop keeps only weak references

    async def open(self, caller: Caller, *, cancel_on_disconnect: bool) -> SharedSession:
        self._unsent: asyncio.Queue[bytes] = asyncio.Queue()
        session = OrderSession(
            caller,
            caller._orders,
            caller.metadata,
            cancel_on_disconnect=cancel_on_disconnect,
            reconnect=False,
        )
        session.on_failure = self._end
        self.logon = (await session.__aenter__()).logon
        task = asyncio.create_task(self._relay(session), name="order-session-relay")
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return self

    async def _relay(self, session: OrderSession) -> None:
        try:
            while raw := await self._unsent.get():
                for part in await session.post(_commands_in(raw)):
                    part.add_done_callback(self._on_results)
        except ClientError as error:
            self._end(error)
        finally:
            await session.close()

    def _on_results(self, part: asyncio.Future[list[pb.CommandResult]]) -> None:
        if not part.cancelled() and part.exception() is None:  # else `on_failure` has been called
            self._take(part.result())

    def _send(self, raw: bytes, count: int) -> None:
        self._unsent.put_nowait(raw)

    def _leave(self) -> None:
        self._unsent.put_nowait(b"")

    def _end(self, error: ClientError) -> None:
        self._leave()
        super()._end(error)


def _commands_in(raw: bytes) -> list[Command]:
    items = pb.OrderSessionRequest.FromString(raw).commands
    return [getattr(item, item.WhichOneof("command") or "submit") for item in items]
