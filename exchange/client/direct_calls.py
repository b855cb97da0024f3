"""Send the blocking client's orders from the calling thread.

Through the event loop a call crosses three threads. Here the same coroutines run without a loop,
over a synchronous connection to the same nodes. Orders that follow each other closely use a stream.
Connecting, retries, failover and the stream's timeouts run on the loop.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, cast

import grpc

from exchange.client.aio import AsyncClient
from exchange.client.channel.blocking_channel import IDLE_S, BlockingChannel, NotOpenError
from exchange.client.channel.call_lane import fits_lane
from exchange.client.display.methods import twin
from exchange.client.errors import read_fault
from exchange.client.loop_thread import LoopThread
from exchange.client.transport.caller import CLIENT_CLOSED
from exchange.client.transport.retry import RetryState
from exchange.client.transport.route import NodeConnection
from exchange.model.store.shards import STALE_DIRECTORY
from exchange.rpc.catalogue import rpc_of, stub_class

_SINGLE_ORDER_ROUTERS = frozenset({"submit", "change"})
_READY = grpc.ChannelConnectivity.READY.value[0]

WATCH_S = 0.02
"""Polling interval for stream timeouts, and so their maximum lateness."""

REFUSED_S = 5.0
"""How long orders stay unary after a node refuses the stream, as older releases do."""


def result_of[R](call: Coroutine[Any, Any, R]) -> R:
    """Run a method of `DirectCalls`, which blocks where it would suspend."""
    try:
        call.send(None)
    except StopIteration as done:
        return cast("R", done.value)
    call.close()
    raise RuntimeError("a direct call must not wait for an event loop")


class DirectCalls(AsyncClient):
    """A client view that sends single orders from the calling thread, for low latency.

    Other calls go through `thread`'s loop.
    """

    def __init__(self, client: AsyncClient, thread: LoopThread) -> None:
        vars(self).update(vars(client))
        client = self._plain = twin(client, AsyncClient)
        self._on_loop: Callable[..., Awaitable[tuple[Any, int]]] = client._command
        self._run = thread.run
        self._loop = thread.loop
        self._in_use = threading.Lock()  # concurrent calls go through the loop
        self._changing = threading.Lock()
        self._line: NodeConnection | None = None
        self._channel: Any = None
        self._stub: Any = None
        self._stream: BlockingChannel | None = None
        self._sent_at = self._refused_at = -math.inf

    def disconnect(self) -> None:
        """Close the channel for good, ending a call on it."""
        with self._changing:
            self._is_open = False
            self._close_unused_stream()
            if self._channel:
                self._channel.close()

    async def _command(
        self,
        method: Any,
        request: Any,
        key: str,
        *,
        attempt_s: float = 0.0,
        attempts: RetryState | None = None,
    ) -> tuple[Any, int]:
        rpc, line, began = rpc_of(request), self.line, time.monotonic()
        name = rpc.name if rpc.rules.router in _SINGLE_ORDER_ROUTERS else ""
        timeout, fault = min(self._attempt_s, self.timeout_s), None
        is_direct = name and not (self.is_routed and self.shard_directory.shards)
        if name and is_direct and self._in_use.acquire(blocking=False):
            try:
                if self._is_connected(line):
                    return self._attempt(name, request, timeout), 1
            except grpc.RpcError as error:
                fault = read_fault(cast("Any", error))
            except ValueError:  # grpc's error for a closed channel; nothing was sent
                if self._is_open:
                    raise
            finally:
                self._in_use.release()
        if fault is None or fault.reason == STALE_DIRECTORY:
            call = self._on_loop(method, request, key, attempt_s=attempt_s, attempts=attempts)
            return self._run(call)
        tried = RetryState(key, began + self.timeout_s, self._chance)
        tried.sent = 1

        async def reroute() -> None:
            self.failed(fault, line)

        try:
            self._run(reroute())
            time.sleep(tried.wait_s(fault, time.monotonic()))  # noqa: ASYNC251 - there is no loop
            attempt_s = 2 * timeout if fault.code == "DEADLINE_EXCEEDED" else timeout
            call = self._on_loop(method, request, key, attempt_s=attempt_s, attempts=tried)
            return self._run(call)
        except RuntimeError:  # closed meanwhile
            tried.may_have_taken_effect = True
            raise tried.give_up(CLIENT_CLOSED) from None

    async def _peek_decimals(self, symbol: str) -> int:
        return int(self._run(self._plain._peek_decimals(symbol)))

    def _attempt(self, name: str, request: Any, timeout: float) -> Any:
        now, key = time.monotonic(), self._lane_key
        is_steady, self._sent_at = now < self._sent_at + IDLE_S, now
        if key and is_steady and fits_lane(request) and now > self._refused_at + REFUSED_S:
            try:
                if self._stream is None or self._stream.is_over:
                    self._stream = BlockingChannel(self._channel, key)
                    self._loop.call_soon_threadsafe(self._keep_time, self._stream)
                return self._stream.call(request, timeout)
            except NotOpenError:
                self._refused_at = now
        return getattr(self._stub, name)(request, timeout, self._metadata)

    def _keep_time(self, stream: BlockingChannel) -> None:
        if not stream.is_over:
            if stream.watch():
                self._close_unused_stream()
            self._loop.call_later(WATCH_S, self._keep_time, stream)

    def _close_unused_stream(self) -> None:
        if self._stream is not None and self._in_use.acquire(blocking=False):
            try:
                self._stream.close()
            finally:
                self._in_use.release()

    def _is_connected(self, line: NodeConnection) -> bool:
        """Return whether the channel is ready; sending only then keeps "never sent" provable."""
        with self._changing:
            if not self._is_open:
                return False
            if line is not self._line:
                if self._stream:
                    self._stream.close()
                if self._channel:
                    self._channel.close()
                self._line, self._channel = line, line.open(api=grpc)
                self._stub = stub_class("OrderService")(self._channel)
            # The public way to this state, `subscribe`, polls on a thread of its own.
            is_ready = self._channel._channel.check_connectivity_state(True) == _READY  # noqa: FBT003
            if self._stream and not is_ready:
                self._stream.close()
            return bool(is_ready)
