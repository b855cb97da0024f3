"""Refuses requests that belong to another shard, and records market-wide controls.

Each shard keeps the last halt or resume and the last kill switch command of every scope. The mirror
compares those records and replays the newest on a shard that missed it.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from functools import partial
from typing import Any

import msgspec
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import DecodeError

from exchange.api.v1.options_pb2 import Rules
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.records import UnreadableRecord, decode_record, forks, require_forks
from exchange.feeds.refdata.shard_map import ShardMap
from exchange.model.enums import InstrumentStatus, KillScope
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import COMPARED, CONTROLS, SELF
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shards import (
    ALREADY_SO,
    HALTED_KEY,
    HALTS,
    MIRROR,
    PINNED,
    STALE_DIRECTORY,
    MarketWideControl,
    kill_key,
)
from exchange.model.wire.codec import encode_command
from exchange.rpc.access.permissions import Permission, require
from exchange.rpc.access.principal import Principal
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import Rpc, describe
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused


class ShardGuard:
    """Refuses requests that belong to another shard, and records market-wide controls.

    On a venue without shards it passes everything through.

    Attributes:
        controlling: held from a control until its record, so that no symbol arrives in between.
        listing: held while symbols are listed or placed, so that no two shards get the same one.
    """

    def __init__(self, core: Core) -> None:
        self._core = core
        self._directory = core.directory
        self._shards = core.directory.shards
        self._controls: dict[str, tuple[Rpc, Handler]] = {}
        self.controlling = asyncio.Lock()
        self.listing = asyncio.Lock()

    def __call__(self, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap the handler of any RPC."""
        rpc = describe(method)
        if rpc.rules.shard == Rules.ADDRESSED:
            return handler
        guard, sharded = rpc.rules.guard, handler
        if guard in _SCOPES:
            self._controls[rpc.name] = rpc, handler
            sharded = partial(self._control, rpc, handler)
        elif guard:
            guards = {
                "submit": self._submit,
                "quote": self._quote,
                "listing": self._list,
                "own_rows": self._own_rows,
            }
            sharded = partial(guards[guard], handler)
        elif method.server_streaming and "symbol" in method.input_type.fields_by_name:
            sharded = partial(self._until_moved, rpc, handler)
        elif method.server_streaming and "symbols" in method.input_type.fields_by_name:
            sharded = partial(self._until_any_moved, handler)

        def guarded(request: Any, call: Call) -> Any:
            if not self._shards.own:
                return handler(request, call)
            self._check(rpc, request, call)
            return sharded(request, call)

        return guarded

    def _check(self, rpc: Rpc, request: Any, call: Call) -> None:
        shards, known = self._shards, call.routing
        refuse_stale_directory(shards, known)
        if rpc.rules.guard == "submit":
            return  # the engine sees orders of a symbol that has left, to recognise a retry
        if symbol := rpc.symbol(request):
            shards.refuse_elsewhere(symbol)
            if rpc.rules.refused_in_transit:
                self._refuse_in_transit(symbol)
        elif rpc.changes_shared_state(request):
            if known == MIRROR:
                require(call.principal, Permission.SERVICE)
            elif shards.own != shards.home:
                raise shards.wrong_shard()
            elif rpc.name in {"CreateMember", "CreateAccount"}:
                self._refuse_new_ids()
        else:
            for symbol in getattr(request, "symbols", ()):
                shards.refuse_elsewhere(symbol)

    def _refuse_new_ids(self) -> None:
        """After a fork of home, the next ids may belong to accounts that only other shards have."""
        records = self._directory.records
        require_forks(records)
        newest = max((fork.first_seq for fork in forks(records)), default=0)
        for name in self._shards.entries() if newest else ():
            if name != self._shards.own and (records.decoded(COMPARED, name, int) or 0) < newest:
                raise ClientFault(
                    "FAILED_PRECONDITION",
                    f"the home shard was restored or promoted, and shard {name} may have accounts "
                    "that it lost; start that shard and the `mirror` service, then try again",
                )

    def _refuse_in_transit(self, symbol: str) -> None:
        listed = self._directory.instrument_by_symbol(symbol)
        if listed and listed.status == InstrumentStatus.MOVED:
            raise ClientFault("SYMBOL_MOVED", f"{symbol} is moving to another shard; try again")

    async def _submit(self, handler: Handler, request: Any, call: Call) -> Any:
        response = await handler(request, call)
        if response.reports and response.reports[0].reject_reason == RejectReason.SYMBOL_MOVED:
            order = request.orders[0] if hasattr(request, "orders") else request.order
            self._shards.refuse_elsewhere(order.symbol)
        return response

    async def _quote(self, handler: Handler, request: Any, call: Call) -> Any:
        for entry in request.entries:
            if self._directory.instrument_by_symbol(entry.symbol) is None:
                self._shards.refuse_elsewhere(entry.symbol)
        return await handler(request, call)

    async def _own_rows(self, handler: Handler, request: Any, call: Call) -> Any:
        """A client that joins the lists of all shards must not see a moved symbol twice."""
        response = await handler(request, call)
        for field, rows in response.ListFields() if call.routing.isdecimal() else ():
            for index in reversed(range(len(rows))) if field.is_repeated else ():
                if self._shards.is_elsewhere(getattr(rows[index], "symbol", "")):
                    del rows[index]
        return response

    async def _list(self, handler: Handler, request: Any, call: Call) -> Any:
        async with self.listing:
            self._shards.refuse_elsewhere(getattr(request, "new_symbol", ""))
            for one in getattr(request, "requests", [request]):
                self._shards.refuse_elsewhere(one.instrument.symbol)
            return await handler(request, call)

    async def _until_moved(
        self, rpc: Rpc, handler: Handler, request: Any, call: Call
    ) -> AsyncIterator[Any]:
        async with aclosing(handler(request, call)) as messages:
            async for message in messages:
                yield message
                # After a heartbeat, everything from before the move has been sent.
                if self._shards.is_elsewhere(request.symbol) and _is_heartbeat(rpc, message):
                    raise self._shards.wrong_shard(request.symbol)

    async def _until_any_moved(
        self, handler: Handler, request: Any, call: Call
    ) -> AsyncIterator[Any]:
        """These streams hold state, which the new shard sends again."""
        async with aclosing(handler(request, call)) as messages:
            async for message in messages:
                yield message
                for symbol in request.symbols:
                    self._shards.refuse_elsewhere(symbol)

    async def _control(self, rpc: Rpc, handler: Handler, request: Any, call: Call) -> Any:
        scope = _SCOPES[rpc.rules.guard](request)
        if not scope or call.routing == PINNED or getattr(request, "validate_only", False):
            return await handler(request, call)
        raw, operator = request.SerializeToString(), call.principal.name
        async with self.controlling:
            control = MarketWideControl(rpc.name, raw, request.request_id, operator, time.time_ns())
            if rpc.name == "HaltTrading" and request.cancel_orders:
                control = msgspec.structs.replace(control, canceled_ns=control.ts_ns)
            try:
                response = await handler(request, call)
            except ClientFault as refusal:
                if refusal.reason in ALREADY_SO:
                    await self._remember(scope, control)
                raise
            if not response.poss_dup or self._last(scope) is None:
                await self._remember(scope, control)
            return response

    async def replay(self, scope: str, value: bytes, call: Call) -> None:
        """Carry out a control that another shard recorded, unless this one has a newer one."""
        try:
            control = decode_record(CONTROLS, scope, value, MarketWideControl)
            rpc, handler = self._controls[control.rpc]
            request = rpc.request_class.FromString(control.request)
        except UnreadableRecord, DecodeError, KeyError:
            raise invalid("records", f"{CONTROLS}/{scope} is not a market-wide control") from None
        async with self.controlling:
            last = self._directory.records.decoded(CONTROLS, scope, MarketWideControl)
            if last and (last.request_id == control.request_id or last.ts_ns >= control.ts_ns):
                return
            try:
                if rpc.name != "ResumeTrading" or control.ts_ns > self._halted_ns():
                    await handler(request, call._replace(principal=Principal("", control.operator)))
            except ClientFault as refusal:
                if refusal.reason not in {*ALREADY_SO, "HALTED_UNTIL_NEXT_DAY"}:
                    raise
            await self._remember(scope, control)

    def _halted_ns(self) -> int:
        """When the market was last halted. Any resume would end that, also one that had to wait."""
        started_ns = self._directory.records.decoded(SELF, HALTED_KEY, int) or 0
        last = self._last(f"{HALTS}0")
        return max(started_ns, last.ts_ns if last and last.rpc == "HaltTrading" else 0)

    def _last(self, scope: str) -> MarketWideControl | None:
        """None also for an unreadable one, which an operator's command must supersede."""
        return self._directory.records.decoded_or(CONTROLS, scope, MarketWideControl, None)

    async def _remember(self, scope: str, control: MarketWideControl) -> None:
        last = self._last(scope)
        if last and last.request_id == control.request_id:
            return
        if last and last.ts_ns >= control.ts_ns:  # that one came from a clock that is ahead
            control = msgspec.structs.replace(control, ts_ns=last.ts_ns + 1)
        if last and last.canceled_ns > control.canceled_ns:
            control = msgspec.structs.replace(control, canceled_ns=last.canceled_ns)
        by = secrets.token_hex(12), control.operator
        command = PutRecord(ANY_VERSION, CONTROLS, scope, msgspec.json.encode(control), *by)
        raise_if_refused(await self._core.submit(encode_command(command), 1))


def refuse_stale_directory(shards: ShardMap, known: str) -> None:
    """Raise ClientFault if a caller's routing metadata counts fewer shards than there are."""
    if known.isdecimal() and len(known) < 4 and int(known) < shards.count:  # noqa: PLR2004
        raise ClientFault(
            STALE_DIRECTORY, f"this venue has {shards.count} shards; call GetShards and retry"
        )


def _kill_scope(request: Any) -> str:
    target = request.target
    if target.scope in {KillScope.SESSION, KillScope.INSTRUMENT}:
        return ""
    return kill_key(target.scope, target.member, target.account)


_SCOPES: dict[str, Callable[[Any], str]] = {
    "halt": lambda request: "" if request.symbol else f"{HALTS}{request.asset_class}",
    "kill_switch": _kill_scope,
    "emergency_close": lambda _: f"kill/{KillScope.MARKET.value}//",
}
"""Guards of market-wide controls: the key of a request's record; "" if it concerns one shard."""


def _is_heartbeat(rpc: Rpc, message: Any) -> bool:
    if isinstance(message, bytes):
        message = rpc.response_class.FromString(message)
    return bool(message.heartbeat)
