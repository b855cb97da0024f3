"""Sends each unary call to the shard or shards that it concerns.

A routing client tells every node how many shards it knows. A venue without shards ignores that, so
it costs no call there. A venue with more refuses with STALE_DIRECTORY, before it does anything.
"""

from __future__ import annotations

import asyncio
import copy
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Self, TypeVar, cast

import grpc

from exchange.api.v1 import order_service_pb2 as orders
from exchange.api.v1.common_pb2 import Order
from exchange.api.v1.options_pb2 import Rules
from exchange.api.v1.reference_data_service_pb2 import GetInstrumentRequest
from exchange.api.v1.shard_service_pb2 import SymbolPlacement
from exchange.client.errors import (
    ClientError,
    Fault,
    InvalidRequestError,
    NotFoundError,
    RefusedError,
    ShardsUnconfirmedError,
    UnavailableError,
)
from exchange.client.shards import perpetuals
from exchange.client.shards.calls import ShardCalls, first_answer
from exchange.client.shards.moved_symbols import is_duplicate
from exchange.client.transport.backoff import Backoff
from exchange.client.transport.caller import Answer, Caller, Question
from exchange.client.transport.retry import Attempts
from exchange.model.enums import InstrumentStatus, KillScope, OrdStatus
from exchange.model.reject import TEXT, RejectReason
from exchange.model.store.shards import (
    ALREADY_SO,
    STALE_DIRECTORY,
    WRONG_SHARD,
)
from exchange.rpc.catalogue import Rpc, is_declared, rpc_of

REDIRECT_S_FIRST, REDIRECT_S_MAX = 0.005, 0.1
MOVE_POLL_S = 0.02
PREVIEW_S = 1.0
EARLIER_S = 2.0
_STATE = (
    *("order_id", "first_order_id", "ord_status", "price"),
    *("order_qty", "cum_qty", "leaves_qty", "avg_px"),
)
NO_PREVIEW = Fault("UNAVAILABLE", "NOT_REACHED", "it did not answer")

Sent = tuple[Any, int]
Change = TypeVar("Change", orders.CancelOrder, orders.ReplaceOrder)
SYMBOL_MOVED = RejectReason.SYMBOL_MOVED.value
ELSEWHERE = frozenset({SYMBOL_MOVED, RejectReason.UNKNOWN_ORDER.value})
"""Rejections of a cancel or replace whose order may be on another shard."""


@dataclass(frozen=True, slots=True)
class Call:
    """A unary call that is not yet bound to a shard."""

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

    def changed(self, **fields: Any) -> Call:
        """The same call with other values in some fields of its request."""
        request = type(self.request)()
        request.CopyFrom(self.request)
        for name in fields:
            request.ClearField(name)
        request.MergeFrom(type(request)(**fields))
        return replace(self, request=request)


class ShardRouting(ShardCalls):
    """Routes unary calls to shards by overriding `_command`."""

    async def _command(
        self,
        method: grpc.aio.UnaryUnaryMultiCallable[Question, Answer],
        request: Question,
        key: str,
        *,
        attempt_s: float = 0.0,
        attempts: Attempts | None = None,
    ) -> tuple[Answer, int]:
        if not (self.is_routed and self.shard_directory.shards and is_declared(request)):
            try:
                return await super()._command(
                    method, request, key, attempt_s=attempt_s, attempts=attempts
                )
            except RefusedError as refusal:
                if refusal.reason != STALE_DIRECTORY or not self.is_routed:
                    raise
        call = Call(request, key, attempt_s)
        if (call.rpc.rules.shard == Rules.OWN_CLUSTER and not self.has_choice) or not (
            self.shard_directory.shards or await self.shards()
        ):
            return await self._on_own_cluster(call)
        return await self.following(lambda: self._dispatch(call))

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

    async def on(self, name: str, rpc: Call) -> Sent:
        """Make a call on one shard."""
        view = self.via(name)
        try:
            return await Caller._command(
                view, rpc.method(view), rpc.request, rpc.key, attempt_s=rpc.attempt_s
            )
        except UnavailableError as error:
            raise UnavailableError(
                replace(error.fault, message=f"shard {name}: {error.message}")
            ) from None

    async def find_order(self, cl_ord_id: str, member: str = "") -> tuple[str, Sent]:
        """The shard that knows a client order id, and its answer. An open order comes first."""
        return await self.locate_order(orders.GetOrderRequest(cl_ord_id=cl_ord_id, member=member))

    async def locate_order(self, request: orders.GetOrderRequest) -> tuple[str, Sent]:
        """The shard that has an order now, and its answer. An open order comes first."""
        directory = self.shard_directory
        if request.order_id:
            name = directory.arrived.get(request.order_id) or directory.of_id(request.order_id)
            try:
                found = name, await self.on(name, Call(request))
            except NotFoundError:  # a shard forgets an order a day after it left
                found = await self._search(request)
        else:
            found = await self._by_client_id(request)
        order = found[1][0].order
        if order.ord_status != OrdStatus.CANCELED.value or len(directory.shards) == 1:
            return found
        # An order that has left a shard looks canceled there.
        await self.locate(order.symbol)
        first = orders.GetOrderRequest(order_id=_identity(order), member=request.member)
        return await self._search(first, found)

    async def _by_client_id(self, request: orders.GetOrderRequest) -> tuple[str, Sent]:
        """Apply R10.3 across the shards: the caller's own scope first, then the member's."""
        directory, call = self.shard_directory, Call(request)
        found = await self._search(request)
        order = found[1][0].order
        if len(directory.shards) == 1 or (order.leaves_qty and order.id_scope == request.id_scope):
            return found

        async def ask(name: str) -> list[tuple[str, Sent]]:
            try:
                async with asyncio.timeout(EARLIER_S):
                    return [(name, await self.on(name, call))]
            except NotFoundError:
                return []
            except (UnavailableError, TimeoutError):
                if request.account or not (order.leaves_qty and order.id_scope):
                    return []
                text = f"shard {name} does not answer; name the order's account or its order id"
                raise UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", text)) from None

        def rank(one: tuple[str, Sent]) -> tuple[bool, bool, bool]:
            scope, leaves = one[1][0].order.id_scope, one[1][0].order.leaves_qty
            return scope != request.id_scope, scope != 0, not leaves

        others = await _all(ask(name) for name in directory.shards if name != found[0])
        answers: list[tuple[str, Sent]] = [found]
        answers += (one for each in cast("Any", others) for one in each)
        best = [one for one in answers if rank(one) == min(map(rank, answers))]
        if len({_identity(x[1][0].order) for x in best if x[1][0].order.leaves_qty}) > 1:
            reason = RejectReason.AMBIGUOUS_CL_ORD_ID
            text = f"{request.cl_ord_id!r}: {TEXT[reason]}"
            raise RefusedError(Fault("FAILED_PRECONDITION", reason.name, text))
        return best[0]

    async def _search(
        self, request: orders.GetOrderRequest, known: tuple[str, Sent] | None = None
    ) -> tuple[str, Sent]:
        """Search all shards. Given a `known` result, only the symbol's shard must respond."""
        directory, call = self.shard_directory, Call(request)
        ended = [known] if known else []
        needed = directory.owner(known[1][0].order.symbol) if known else ""
        failures: list[UnavailableError] = []

        async def ask(name: str) -> tuple[str, Sent]:
            with suppress(TimeoutError):
                async with asyncio.timeout(EARLIER_S if needed not in {"", name} else None):
                    try:
                        sent = await self.on(name, call)
                    except UnavailableError as error:
                        failures.extend([error] * (name == needed))
                        raise
                    if sent[0].order.leaves_qty:
                        return name, sent
                    ended.append((name, sent))
            raise NotFoundError(Fault("NOT_FOUND", "UNKNOWN_ORDER", f"no open order on {name}"))

        try:
            return await first_answer(map(ask, directory.shards))
        except (NotFoundError, UnavailableError):
            if failures:
                raise failures[0] from None
            if not ended:
                raise
        ended.sort(key=lambda found: _progress(found[1][0].order))
        last = {_identity(found[1][0].order): found for found in ended}.values()
        return max(last, key=lambda found: found[0] == directory.owner(found[1][0].order.symbol))

    async def shard_of_change(self, change: orders.CancelOrder | orders.ReplaceOrder) -> str:
        """The shard of the order that a cancel or replace names; home if there is none."""
        directory = self.shard_directory
        if change.order_id:
            return directory.arrived.get(change.order_id) or directory.of_id(change.order_id)
        if not change.account and (name := directory.of_order(change.orig_cl_ord_id)):
            return name
        try:
            return (await self.locate_order(_query(change)))[0]
        except (NotFoundError, InvalidRequestError):
            return directory.of_order(change.orig_cl_ord_id) or directory.home

    async def _dispatch(self, call: Call) -> Sent:
        rules = call.rpc.rules
        if rules.router:
            return await ROUTERS[rules.router](self, call)
        if rules.shard != Rules.ADDRESSED and (symbol := call.rpc.symbol(call.request)):
            return await self._by_symbol(symbol, call)
        return await _WITHOUT_SYMBOL.get(rules.shard, ShardRouting._at_home)(self, call)

    async def _by_symbol(self, symbol: str, call: Call) -> Sent:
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
        except (TimeoutError, ClientError):
            return False
        directory.load(answer.shards)
        return True

    def _own_cluster(self) -> Self:
        """Return a view of the cluster at `endpoints`; the first, if they span several shards."""
        directory = self.shard_directory
        given = [row for row in directory.shards.values() if {*row.endpoints} & {*self.endpoints}]
        return self.pinned(given[0].name) if len(given) > 1 else self.with_routing(routed=False)

    async def _on_own_cluster(self, call: Call) -> Sent:
        view = self._own_cluster()
        method = call.method(view)
        return await view._command(method, call.request, call.key, attempt_s=call.attempt_s)

    async def _at_home(self, call: Call) -> Sent:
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

    async def _submit(self, call: Call) -> Sent:
        order, directory = call.request.order, self.shard_directory
        directory.trim()
        directory.recent[order.cl_ord_id] = directory.owner(order.symbol)
        sent = await self._by_symbol(order.symbol, call)
        if has_moved(sent[0]) and await self.locate(order.symbol):
            directory.recent[order.cl_ord_id] = directory.owner(order.symbol)
            sent = await self._by_symbol(order.symbol, call)
        if is_duplicate(sent[0].reports) and (first := await self.first_answers({0: order})):
            return first[0], sent[1]
        if len(directory.shards) > 1 and sent[0].reports and sent[0].reports[-1].poss_dup:
            await self._bring_up_to_date(sent[0].reports[-1])
        return sent

    async def first_answers(
        self, retries: Mapping[int, orders.NewOrder]
    ) -> dict[int, orders.SubmitOrderResponse]:
        """Fetch retried orders' original responses from the shards that their symbols left.

        The new shard has only the ids of finished orders, and rejects a retry as a duplicate. That
        rejection stands for an order that is not found within EARLIER_S.
        """
        directory, found = self.shard_directory, dict[int, orders.SubmitOrderResponse]()

        async def ask(name: str, at: int, order: orders.NewOrder) -> None:
            read = Call(
                orders.GetOrderRequest(
                    cl_ord_id=order.cl_ord_id, account=order.account, id_scope=order.id_scope
                )
            )
            if (await self.on(name, read))[0].order.symbol == order.symbol:
                request = orders.SubmitOrderRequest(order=order)
                answer, _ = await self.on(name, Call(request, order.cl_ord_id))
                if not (is_duplicate(answer.reports) or has_moved(answer)):
                    await self._bring_up_to_date(answer.reports[-1])
                    found[at] = answer

        async def search(name: str) -> None:
            for at, order in retries.items():
                if name != directory.owner(order.symbol):
                    with suppress(ClientError):  # that shard has no such order, or is down
                        await ask(name, at, order)

        with suppress(TimeoutError):
            async with asyncio.timeout(EARLIER_S):
                await asyncio.gather(*map(search, directory.shards))
        return found

    async def _change(self, call: Call) -> Sent:
        field = call.request.DESCRIPTOR.fields[0].name
        change = getattr(call.request, field)
        self.shard_directory.trim()
        deadline = asyncio.get_running_loop().time() + self.timeout_s
        while True:
            name = await self.shard_of_change(change)
            self.shard_directory.recent[change.cl_ord_id] = name
            sent = await self.on(name, call)
            if not sent[0].reports or asyncio.get_running_loop().time() >= deadline:
                return sent
            if (change := await self.redirect(change, sent[0].reports[0])) is None:
                return sent
            call = call.changed(**{field: change})

    async def locate(self, symbol: str) -> bool:
        """Wait for the end of a symbol's move; returns False if the timeout ends first."""
        waiting = self.shard_directory.locating
        if symbol not in waiting:  # one poll for all the orders that wait
            waiting[symbol] = asyncio.create_task(self._locate(symbol), name="locate")
            waiting[symbol].add_done_callback(lambda _: waiting.pop(symbol))
        return await asyncio.shield(waiting[symbol])

    async def _locate(self, symbol: str) -> bool:
        ask = Call(GetInstrumentRequest(symbol=symbol))
        with suppress(TimeoutError, ClientError, RuntimeError):  # RuntimeError: client closed
            async with asyncio.timeout(self.timeout_s):
                while True:
                    answer, _ = await self.following(lambda: self._by_symbol(symbol, ask))
                    if answer.instrument.status != InstrumentStatus.MOVED:
                        return True
                    await asyncio.sleep(MOVE_POLL_S)
        return False

    async def redirect(self, change: Change, rejection: orders.ExecutionReport) -> Change | None:
        """Return the cancel or replace to resend for a moved order, or None to keep a rejection."""
        directory, reason = self.shard_directory, rejection.reject_reason
        if len(directory.shards) == 1:
            return None
        if reason not in ELSEWHERE:
            if change.order_id and reason == RejectReason.TOO_LATE.value:
                with suppress(ClientError):  # the rejection stands in any case
                    await self._bring_up_to_date(rejection)
            return None
        if reason == SYMBOL_MOVED and rejection.ord_status != OrdStatus.CANCELED.value:
            _too_late(rejection)  # it had ended before the move
            return None
        if reason == SYMBOL_MOVED and not await self.locate(rejection.symbol):
            with suppress(ClientError):  # else it was renamed after the move
                await self._by_symbol(
                    rejection.symbol, Call(GetInstrumentRequest(symbol=rejection.symbol))
                )
                return None
        tried, again = directory.of_order(change.cl_ord_id), copy.copy(change)
        try:
            name, (answer, _) = await self.locate_order(_query(change))
            if reason == SYMBOL_MOVED and name == tried and not answer.order.leaves_qty:
                name, (answer, _) = await self._by_last_name(answer.order, name)
        except ClientError:
            return None
        order = answer.order
        if name == tried and not (reason == SYMBOL_MOVED and order.leaves_qty):
            if reason == SYMBOL_MOVED:
                _too_late(rejection)
            return None
        if not change.order_id:
            directory.recent[change.orig_cl_ord_id] = name
        elif change.order_id == order.first_order_id:
            directory.arrived[change.order_id] = name
        else:
            again.order_id = order.order_id
        return again

    async def _bring_up_to_date(self, report: orders.ExecutionReport) -> None:
        """Give a report the order's present state, if it is from a shard that the order left."""
        if report.order_id and report.ord_status == OrdStatus.CANCELED.value:
            query = orders.GetOrderRequest(order_id=report.order_id)
            try:
                order = (await self.locate_order(query))[1][0].order
            except NotFoundError:  # it ended on an earlier day
                return
            if order.order_id != report.order_id:
                for name in _STATE:
                    setattr(report, name, getattr(order, name))

    async def _by_last_name(self, left: Order, name: str) -> tuple[str, Sent]:
        """Find a moved order by client order id, the only link before rules version 10."""
        owner = self.shard_directory.owner(left.symbol)
        ask = orders.GetOrderRequest(cl_ord_id=left.cl_ord_id)
        with suppress(NotFoundError, InvalidRequestError):
            sent = await self.on(owner, Call(ask))
            if sent[0].order.entry_time == left.entry_time:
                return owner, sent
        return name, (orders.GetOrderResponse(order=left), 1)

    async def _get_order(self, call: Call) -> Sent:
        name, sent = await self.locate_order(call.request)
        order = sent[0].order
        is_canceled = order.ord_status == OrdStatus.CANCELED.value
        if is_canceled and name != self.shard_directory.owner(order.symbol):
            # It may have left for a shard that has since forgotten it. Only the store can tell.
            client = cast("Any", self)
            with suppress(ClientError):
                if any(one.name == "orders" for one in await client.services()):
                    member = call.request.member
                    record = await client.order_record(order_id=order.order_id, member=member)
                    order.CopyFrom(record.order)
        return sent

    async def _by_id(self, call: Call) -> Sent:
        number = getattr(call.request, "trade_id", 0) or getattr(call.request, "order_id", 0)
        return await self.on(self.shard_directory.of_id(number), call)

    async def _decide(self, call: Call) -> Sent:
        sent = await first_answer(self.on(name, call) for name in self.shard_directory.shards)
        await self._confirm()
        return sent

    async def _instruments(self, call: Call) -> Sent:
        directory = self.shard_directory
        return await self._page(call, None if directory.missing is None else directory.unlisted)

    async def _page(self, call: Call, missing: dict[str, str] | None = None) -> Sent:
        """Page through the shards in turn; the page token starts with the shard's position."""
        wanted = self.split(getattr(call.request, "symbols", ()))
        names = list(wanted or self.shard_directory.shards)
        position, _, token = (call.request.page_token or "0/").partition("/")
        if not position.isdecimal() or int(position[:3]) >= len(names):
            raise InvalidRequestError(
                Fault("INVALID_ARGUMENT", "INVALID_PAGE_TOKEN", "not a token of this list")
            )
        index = int(position[:3])
        if wanted:
            call = call.changed(symbols=wanted[names[index]])
        name, missing = names[index], self.shard_directory.missing if missing is None else missing
        page, count = call.rpc.response_class(), 1
        try:
            if wanted or name not in (missing or ()):
                page, count = await self.on(name, call.changed(page_token=token))
        except UnavailableError as error:
            if missing is None or wanted or len({*missing, name}) == len(names):
                raise
            missing[name] = error.message
        if page.next_page_token:
            page.next_page_token = f"{index}/{page.next_page_token}"
        elif index + 1 < len(names):
            page.next_page_token = f"{index + 1}/"
        return page, count

    def split(self, symbols: Sequence[str]) -> dict[str, list[str]]:
        """Group symbols by owning shard."""
        found: dict[str, list[str]] = {}
        for symbol in symbols:
            found.setdefault(self.shard_directory.owner(symbol), []).append(symbol)
        return found

    async def _risk_settings(self, call: Call) -> Sent:
        """Home's settings, then what the other shards have for their own symbols."""
        page, count = await self._page(call)
        if not (call.request.page_token or "0/").startswith("0/"):
            del page.account_limits[:], page.member_limits[:]
            for rows in (page.fee_schedules, page.restrictions):
                for row in [row for row in rows if not row.symbol]:
                    rows.remove(row)
        return page, count

    async def _everywhere(self, call: Call) -> Sent:
        if getattr(getattr(call.request, "target", None), "scope", 0) == KillScope.SESSION:
            return await self.on(
                self.shard_directory.of_session(call.request.target.session_id), call
            )
        done, errors = await self._fan_out(call)
        missing = {name: one for name, one in errors.items() if one.reason not in ALREADY_SO}
        if not done and (not missing or len(missing) == len(errors)):
            is_refused = all(isinstance(one, RefusedError) for one in errors.values())
            if is_refused or len({one.reason for one in errors.values()}) == 1:
                raise next(iter(errors.values()))
        answer = _merged([sent[0] for sent in done.values()])
        if getattr(call.request, "validate_only", False):  # a preview of those that answered
            return answer or call.rpc.response_class(), 1
        self._fail_for({name: one.message for name, one in missing.items()}, answer)
        return answer, max(count for _, count in done.values())

    async def _fan_out(self, call: Call) -> tuple[dict[str, Sent], dict[str, ClientError]]:
        """The answers and errors of all shards, home first."""
        directory = self.shard_directory
        results: dict[str, Sent | ClientError] = {}

        async def send(name: str) -> None:
            try:
                results[name] = await self.on(name, call)
            except ClientError as error:
                results[name] = error

        while names := [name for name in directory.shards if name not in results]:
            count = len(directory.shards)
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(send(name)) for name in names]
                if getattr(call.request, "validate_only", False):  # a halt must not wait for this
                    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                    for late in (await asyncio.wait(tasks, timeout=PREVIEW_S))[1]:
                        late.cancel()
            for name in names:
                results.setdefault(name, UnavailableError(NO_PREVIEW))
            stale = [n for n in names if getattr(results[n], "reason", "") == STALE_DIRECTORY]
            if stale:
                await self.refresh_shards()
                for name in stale if len(directory.shards) > count else ():
                    del results[name]
        rows = [(name, results[name]) for name in directory.shards]
        return (
            {name: one for name, one in rows if not isinstance(one, ClientError)},
            {name: one for name, one in rows if isinstance(one, ClientError)},
        )

    def _fail_for(self, shards: dict[str, str], answer: Any) -> None:
        noted = self.shard_directory.missing
        if shards and (noted is None or answer is None):
            raise ShardsUnconfirmedError(shards, answer)
        if noted is not None:
            noted |= shards

    async def _quote(self, call: Call) -> Sent:
        """Send a mass quote. Quotes for moved symbols are not retried, but update the directory."""
        sent = await self._quote_parts(call)
        moved = {one.reports[0].symbol for one in sent[0].results if has_moved(one)}
        await asyncio.gather(*map(self.locate, moved))
        return sent

    async def _quote_parts(self, call: Call) -> Sent:
        request, directory = call.request, self.shard_directory
        owners = [directory.owner(entry.symbol) for entry in request.entries]
        if len(set(owners)) <= 1:
            return await self.on(owners[0] if owners else directory.home, call)

        def part(name: str) -> Awaitable[Sent]:
            entries = [row for row, own in zip(request.entries, owners, strict=True) if own == name]
            key = f"{request.quote_id}-{directory.shards[name].number}"
            return self.on(name, replace(call.changed(quote_id=key, entries=entries), key=key))

        names = list(dict.fromkeys(owners))
        sent = dict(zip(names, await _all(map(part, names)), strict=True))
        results = {name: iter(answer.results) for name, (answer, _) in sent.items()}
        merged = [next(results[name]) for name in owners for _ in ("bid", "offer")]
        first, count = sent[names[0]]
        return orders.MassQuoteResponse(header=first.header, results=merged), count

    async def _rows(self, call: Call) -> Sent:
        """A table, split by symbol. Every shard checks its part before any of them applies it."""
        table, parts = call.rpc.rules.symbol.partition(".")[0], dict[str, list[Any]]()
        for row in getattr(call.request, table):
            parts.setdefault(self.shard_directory.owner(row.symbol), []).append(row)
        if len(parts) <= 1:
            return await self._by_symbol(call.rpc.symbol(call.request), call)
        calls = {name: call.changed(**{table: rows}) for name, rows in parts.items()}

        results = await self._send_parts(calls, validate_only=True)
        for error in _failures(results).values():
            raise error
        if not call.request.validate_only:
            results = await self._send_parts(calls, validate_only=False)
        answer = _merged([one[0] for one in results.values() if isinstance(one, tuple)])
        self._fail_for({name: one.message for name, one in _failures(results).items()}, answer)
        if answer is None:  # no shard had anything to change
            raise next(iter(results.values()))
        return answer, 1

    async def _send_parts(self, calls: dict[str, Call], *, validate_only: bool) -> dict[str, Any]:
        """Each shard's answer, or its exception."""
        sent = (
            self.on(name, one.changed(validate_only=validate_only)) for name, one in calls.items()
        )
        return dict(zip(calls, await asyncio.gather(*sent, return_exceptions=True), strict=True))

    async def place(self, instruments: Sequence[Any], shard: str = "") -> list[str]:
        """Assign shards to instruments that are about to be listed; `shard` "" = automatically."""
        rows = [
            SymbolPlacement(symbol=one.symbol or "?", shard=shard, near=one.option.underlying)
            for one in instruments
        ]
        names = await self.place_symbols(rows)
        for index, (row, name) in enumerate(zip(rows, names, strict=True)):
            if shard and name != shard:
                ask = Call(GetInstrumentRequest(symbol=row.symbol))
                try:
                    await self.on(name, ask)
                except NotFoundError:  # left by a listing that failed, or by a rename
                    row.unused_on = name
                    names[index] = (await self.place_symbols([row]))[0]
        return names

    async def _create(self, call: Call) -> Sent:
        (name,) = await self.place([call.request.instrument])
        return await self.on(name, call)

    async def _create_batch(self, call: Call) -> Sent:
        requests = call.request.requests
        names = await self.place([one.instrument for one in requests])
        parts = {name: list[Any]() for name in names or [self.shard_directory.home]}
        for name, one in zip(names, requests, strict=True):
            parts[name].append(one)
        sent = await _all(
            self.on(name, call.changed(requests=part)) for name, part in parts.items()
        )
        return _merged([answer for answer, _ in sent]), sent[0][1]

    async def _update(self, call: Call) -> Sent:
        request = call.request
        if request.new_symbol:
            renamed = type(request.instrument)(symbol=request.new_symbol)
            name = await self.shard_of(request.instrument.symbol)
            if await self.place([renamed], name) != [name]:
                message = f"{request.new_symbol} is listed on another shard"
                raise RefusedError(Fault("ALREADY_EXISTS", "SYMBOL_EXISTS", message))
        return await self._by_symbol(request.instrument.symbol, call)


def _identity(order: Order) -> int:
    return order.first_order_id or order.order_id


def _progress(order: Order) -> tuple[bool, int, int]:
    """Sort key for an order's finished copies on several shards; the latest sorts last."""
    has_ended = order.ord_status != OrdStatus.CANCELED.value
    return has_ended, order.transact_time.ToNanoseconds(), order.first_order_id


def _query(change: orders.CancelOrder | orders.ReplaceOrder) -> orders.GetOrderRequest:
    return orders.GetOrderRequest(
        order_id=change.order_id,
        cl_ord_id="" if change.order_id else change.orig_cl_ord_id,
        account=change.account,
        id_scope=change.id_scope,
    )


def _too_late(rejection: orders.ExecutionReport) -> None:
    rejection.reject_reason = cast("Any", RejectReason.TOO_LATE.value)
    rejection.text = TEXT[RejectReason.TOO_LATE]


def has_moved(answer: Any) -> bool:
    """Whether an order command was rejected because its symbol moves or has moved."""
    return bool(answer.reports) and answer.reports[0].reject_reason == SYMBOL_MOVED


async def _all(calls: Any) -> list[Sent]:
    """The results of all calls. The first error is raised only when all have ended."""
    results = await asyncio.gather(*calls, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return results  # type: ignore[return-value]


def _failures(results: dict[str, Any]) -> dict[str, ClientError]:
    """Return the errors by shard, ignoring NO_CHANGE."""
    for one in results.values():
        if not isinstance(one, tuple | ClientError):
            raise one
    errors = {name: one for name, one in results.items() if isinstance(one, ClientError)}
    return {name: one for name, one in errors.items() if one.reason != RejectReason.NO_CHANGE.name}


def _merged(answers: list[Any]) -> Any:
    """Merge responses into the first, joining lists and summing counts; None if there are none."""
    if not answers:
        return None
    first, *others = answers
    for other in others:
        for field, value in other.ListFields():
            if field.is_repeated:
                getattr(first, field.name).extend(value)
            elif field.name.endswith("_count"):
                setattr(first, field.name, getattr(first, field.name) + value)
        if hasattr(first, "report"):
            first.report.canceled_count += other.report.canceled_count
            if other.report.reject_reason:
                first.report.reject_reason = other.report.reject_reason
                first.report.text = other.report.text
        elif hasattr(first, "poss_dup"):
            first.poss_dup &= other.poss_dup
    return first


Router = Callable[[ShardRouting, Call], Awaitable[Sent]]

ROUTERS: dict[str, Router] = {
    "submit": ShardRouting._submit,
    "change": ShardRouting._change,
    "get_order": ShardRouting._get_order,
    "quote": ShardRouting._quote,
    "rows": ShardRouting._rows,
    "create": ShardRouting._create,
    "create_batch": ShardRouting._create_batch,
    "update": ShardRouting._update,
    "decide": ShardRouting._decide,
    "instruments": ShardRouting._instruments,
    "margin": perpetuals.move_margin,
    "perpetuals": perpetuals.listed,
    "income": perpetuals.income,
    "risk_settings": ShardRouting._risk_settings,
}
"""Custom routers, keyed by the RPC's `router` option."""

_WITHOUT_SYMBOL: dict[int, Router] = {
    Rules.BY_ID: ShardRouting._by_id,
    Rules.EVERYWHERE: ShardRouting._everywhere,
    Rules.MERGED: ShardRouting._page,
    Rules.OWN_CLUSTER: ShardRouting._on_own_cluster,
}
"""Routers for calls without a symbol, by shard rule. Other rules go to the home shard."""
