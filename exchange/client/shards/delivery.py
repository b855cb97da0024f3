"""Deliver a call to one shard, and follow redirects and the moves of symbols."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Self

from exchange.api.v1.options_pb2 import Rules
from exchange.api.v1.reference_data_service_pb2 import GetInstrumentRequest
from exchange.client.errors import (
    ClientError,
    Fault,
    RefusedError,
    ShardsUnconfirmedError,
    UnavailableError,
)
from exchange.client.shards.calls import ShardCalls, first_answer
from exchange.client.transport.backoff import Backoff
from exchange.client.transport.caller import Caller
from exchange.model.enums import InstrumentStatus
from exchange.model.store.shards import STALE_DIRECTORY, WRONG_SHARD
from exchange.rpc.catalogue import Rpc, rpc_of

REDIRECT_S_FIRST, REDIRECT_S_MAX = 0.005, 0.1
MOVE_POLL_S = 0.02

Sent = tuple[Any, int]


@dataclass(frozen=True, slots=True)
class UnroutedCall:
    """A unary RPC request that is not yet bound to a shard."""

    request: Any
    key: str = ""
    attempt_s: float = 0.0

    @property
    def rpc(self) -> Rpc:
        """The RPC's declaration, including its routing rules."""
        return rpc_of(self.request)

    def method(self, client: Caller) -> Any:
        """Return the RPC's stub method on `client`'s connection."""
        return getattr(client._route.stub(self.rpc.service.name), self.rpc.name)

    def changed(self, **fields: Any) -> UnroutedCall:
        """A copy of the call with other values in some fields of its request."""
        request = type(self.request)()
        request.CopyFrom(self.request)
        for name in fields:
            request.ClearField(name)
        request.MergeFrom(type(request)(**fields))
        return replace(self, request=request)


class ShardDelivery(ShardCalls):
    """Sends a client's call to the shard given by a name, a symbol or an id."""

    async def following(self, attempt: Callable[[], Awaitable[Sent]]) -> Sent:
        """Run a call, retrying shard redirects with an updated directory until the timeout."""
        loop = asyncio.get_running_loop()
        deadline, pause_s = loop.time() + self.timeout_s, 0.0
        backoff = Backoff(REDIRECT_S_FIRST, REDIRECT_S_MAX)
        while True:
            try:
                return await attempt()
            except RefusedError as refusal:
                if loop.time() >= deadline or not await self.corrected(refusal.fault):
                    raise
            await asyncio.sleep(pause_s)  # during a move, two shards may point at each other
            pause_s = backoff.next_s()

    async def corrected(self, fault: Fault) -> bool:
        """Update the directory on WRONG_SHARD or STALE_DIRECTORY; return False for other faults."""
        directory, named = self.shard_directory, fault.metadata.get("shard", "")
        if fault.reason not in {WRONG_SHARD, STALE_DIRECTORY}:
            return False
        if named in directory.shards and (symbol := fault.metadata.get("symbol")):
            directory.owners[symbol] = named
        else:
            await self.refresh_shards()
        return True

    def via(self, name: str) -> Any:
        """The view through which routed calls reach a shard."""
        if not self._is_open:
            raise RuntimeError("the client is closed")
        shards = self.shard_directory.shards
        made_from, view = self._shard_views.get(name, (None, self))
        if made_from is not shards:
            view = self.pinned(name, str(len(shards)))
            self._shard_views[name] = shards, view
        return view

    async def on(self, name: str, rpc: UnroutedCall) -> Sent:
        """Make a call on one shard."""
        view = self.via(name)
        try:
            return await Caller._command(
                view, rpc.method(view), rpc.request, rpc.key, attempt_s=rpc.attempt_s
            )
        except UnavailableError as error:
            raise type(error)(
                replace(error.fault, message=f"shard {name}: {error.message}")
            ) from None

    async def locate(self, symbol: str) -> bool:
        """Wait for the end of a symbol's move; returns False if the timeout ends first."""
        waiting = self.shard_directory.locating
        if symbol not in waiting:  # one poll for all the orders that wait
            waiting[symbol] = asyncio.create_task(self._locate(symbol), name="locate")
            waiting[symbol].add_done_callback(lambda _: waiting.pop(symbol))
        return await asyncio.shield(waiting[symbol])

    async def _locate(self, symbol: str) -> bool:
        ask = UnroutedCall(GetInstrumentRequest(symbol=symbol))
        with suppress(TimeoutError, ClientError, RuntimeError):  # RuntimeError: client closed
            async with asyncio.timeout(self.timeout_s):
                while True:
                    answer, _ = await self.following(lambda: self._by_symbol(symbol, ask))
                    if answer.instrument.status != InstrumentStatus.MOVED:
                        return True
                    await asyncio.sleep(MOVE_POLL_S)
        return False

    async def _by_symbol(self, symbol: str, call: UnroutedCall) -> Sent:
        directory = self.shard_directory
        name = directory.owner(symbol)
        before = name, directory.shards[name].endpoints
        try:
            return await self.on(name, call)
        except UnavailableError:  # nothing took effect, and the directory may be stale
            is_final = len(directory.shards) == 1 or not self._is_open
            if is_final or not await self._is_refreshed(name):
                raise
            name = directory.owner(symbol)
            if (name, directory.shards[name].endpoints) == before:
                raise
        return await self.on(name, call)

    async def _is_refreshed(self, without: str) -> bool:
        directory = self.shard_directory
        others = [self.pinned(name) for name in directory.shards if name != without]
        others.append(self.with_routing(routed=False))
        try:
            async with asyncio.timeout(1):
                answer = await first_answer(one.shard_status(with_symbols=True) for one in others)
        except TimeoutError, ClientError:
            return False
        directory.load(answer.shards)
        return True

    async def _by_id(self, call: UnroutedCall) -> Sent:
        number = getattr(call.request, "trade_id", 0) or getattr(call.request, "order_id", 0)
        return await self.on(self.shard_directory.of_id(number), call)

    def _own_cluster(self) -> Self:
        """Return a view of the cluster at `endpoints`; the first, if they span several shards."""
        directory = self.shard_directory
        given = [row for row in directory.shards.values() if {*row.endpoints} & {*self.endpoints}]
        return self.pinned(given[0].name) if len(given) > 1 else self.with_routing(routed=False)

    async def _on_own_cluster(self, call: UnroutedCall) -> Sent:
        view = self._own_cluster()
        method = call.method(view)
        return await view._command(method, call.request, call.key, attempt_s=call.attempt_s)

    async def _at_home(self, call: UnroutedCall) -> Sent:
        sent = await self.on(self.shard_directory.home, call)
        if call.rpc.changes_shared_state(call.request):
            behind = await self._confirm()
            if call.rpc.rules.shard == Rules.SHARED:
                self._fail_for(behind, sent[0])
        return sent

    async def _confirm(self) -> dict[str, str]:
        """Wait for the mirror; returns the shards that lack the change, and why."""
        directory = self.shard_directory
        try:
            behind = await self.await_copies()
        except UnavailableError as error:
            behind = dict.fromkeys(list(directory.shards)[1:], error.message)
        directory.unconfirmed = behind
        return behind

    def _fail_for(self, shards: dict[str, str], answer: Any) -> None:
        noted = self.shard_directory.missing
        if shards and (noted is None or answer is None):
            raise ShardsUnconfirmedError(shards, answer)
        if noted is not None:
            noted |= shards


async def all_of(calls: Any) -> list[Sent]:
    """The results of all calls. The first error is raised only when all have ended."""
    results = await asyncio.gather(*calls, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return results  # type: ignore[return-value]
