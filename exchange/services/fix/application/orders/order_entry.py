"""FIX order entry: each request reaches the exchange once, across failovers and gateway restarts.

A request is stored before it is sent and stays stored until it is answered. After any break the
execution stream is first read up to the present. What is then still unanswered never reached the
market: it is sent again, or rejected if it has become stale. The native path may send a new order
before it is stored; `lost_orders.py` finds that again after a crash.

The MsgTypes are NewOrderSingle (D), OrderCancelRequest (F), OrderCancelReplaceRequest (G),
OrderMassCancelRequest (q), MassQuote (i) and QuoteCancel (Z). A request has its own id in
ClOrdID (11). A cancel or replace names its order in OrigClOrdID (41) or OrderID (37).
"""

from __future__ import annotations

import asyncio
from collections.abc import Container
from contextlib import suppress
from typing import cast

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import ClientError, NotFoundError, UnavailableError
from exchange.client.decimals import INT64_MAX
from exchange.model.market.instrument import Instrument
from exchange.model.venue.editions import default_of
from exchange.model.versions.rules_version import RULES_11
from exchange.protocols.fix.codec import FixMessage, parse
from exchange.protocols.fix.tags import Tag
from exchange.protocols.gateway_link.commands import AnyCommand, PlainOrder, PlainReplace
from exchange.protocols.gateway_link.conversions import compact_replace, order_message
from exchange.services.fix.application.execution_reports.rejects import reject
from exchange.services.fix.application.execution_reports.report_writer import ORD_STATUS
from exchange.services.fix.application.execution_reports.shared_feeds import RETRY_S, MemberFeeds
from exchange.services.fix.application.execution_reports.tracker import ExecutionTracker, live_order
from exchange.services.fix.application.fields.staleness import check_age
from exchange.services.fix.application.fields.values import SENT_SYMBOL, RefusalError, required
from exchange.services.fix.application.instruments.listings import BLOCK_TAGS
from exchange.services.fix.application.orders.shard_sender import (
    RequestAndCommand,
    ShardOrderSender,
)
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.fix.application.translation import commands, trading_sessions
from exchange.services.fix.application.translation.order_conversions import (
    apply_conversion,
    conversion_terms,
)
from exchange.services.fix.application.translation.order_ids import stated_order_id
from exchange.services.fix.application.translation.quotes import QUOTE_TYPES, QuoteRequest
from exchange.services.fix.field_tables import PLAIN_ORDER, SESSION_TAG
from exchange.services.runtime import Permission, Shard

IN_FLIGHT_MAX = 2048
"""Commands of one session that may await their answers at once. Long requests get fewer."""
BATCH_MAX = 512
"""When this many commands are queued for a shard, `handle` yields so that they can be sent."""


class FixOrderEntry(FixRequestHandler):
    """Handles a FIX session's new orders, cancels, replaces, mass cancels and quotes.

    It translates each request to commands and queues those for their shards. `enter` is the fast
    path, which never waits; `handle` takes every request that `enter` cannot.

    Attributes:
        executions: matches the execution stream to the requests, and sends the reports.
        naming: the session's scheme of client order ids.
        answer_waiters: how many tasks wait for `executions.answered`.
        senders: send the commands, by shard.
    """

    permissions = dict.fromkeys("DFGqiZ", Permission.ORDER_SESSION)

    def __init__(self, peer: FixPeer, member: MemberFeeds) -> None:
        super().__init__(peer)
        self.executions = ExecutionTracker(peer, member)
        self.naming = self.executions.naming
        self.answer_waiters = 0
        self._waiting = self.executions.waiting
        self._unanswered = peer.journal.unanswered
        self._recovered = [parse(raw) for raw in self._unanswered]
        # The ClOrdID of the newest replace that changes more than quantity and price.
        self._terms_replace_id = ""
        self.senders = {
            shard: ShardOrderSender(peer, shard, self.executions, self.refuse, self._queue)
            for shard in peer.ctx.shards
        }

    async def start(self, foreign_frames: Container[str] = ()) -> list[FixMessage]:
        """Start reporting. Returns the requests of earlier connections that are still to do.

        Those in `foreign_frames` belong to another handler, and are returned even in an outage.
        """
        peer = self.peer
        executions = self.executions
        recovered = self._recovered
        self._recovered = []
        await self.naming.choose(has_pending=bool(recovered))
        self._expect_answers(recovered)
        peer.journal.on_search_ended = executions.report_searches
        for shard in self.senders:  # first, because a recovery moves the shard's position back
            await shard.if_up(executions.recovery.check(shard))
            peer.spawn(executions.checkpoints.run(shard))
        executions.report_searches()
        # All shards are followed before any is caught up, because the report of an order that has
        # moved to one shard waits until the others have been read.
        for shard in self.senders:
            peer.spawn(executions.follow(shard))
        newest_seqs = peer.login.event_seqs
        shards_behind = [
            shard
            for shard in self.senders
            if peer.journal.position(shard.number) != newest_seqs[shard.number]
        ]
        unread_shards = set(await executions.catch_up(shards_behind))
        unread_shards.update(shard for shard in self.senders if shard.is_down)
        # A request may have reached a shard that could not be read, so it is not sent again yet.
        frames_in_doubt = {
            self._waiting[cl_ord_id].raw
            for cl_ord_id, shards in executions.targets.items()
            if unread_shards.intersection(shards)
            and self._waiting[cl_ord_id].raw not in foreign_frames
        }
        executions.expect_nothing()
        in_doubt = [message for message in recovered if message.raw in frames_in_doubt]
        if in_doubt:
            self._expect_answers(in_doubt)
            peer.spawn(self._resume(in_doubt, unread_shards))
        for sender in self.senders.values():
            peer.spawn(sender.run())
        return [
            message
            for message in recovered
            if message.raw in self._unanswered and message.raw not in frames_in_doubt
        ]

    def enter(self, message: FixMessage) -> bool:
        """Queue an order, cancel or replace for the exchange at once. Raises RefusalError.

        Returns False if that might need waiting. The request must then go through `handle`.
        """
        waiting = self._waiting
        if message[11] in waiting or len(waiting) >= _in_flight_max(message):
            return False
        return self._enter_now(message)

    def _enter_now(self, message: FixMessage) -> bool:
        translated = self.translate_now(message)
        if translated is None:
            return False
        command, symbol = translated
        self.executions.wait_for(message[11], message)
        self._queue((message, command), symbol)
        return True

    def translate_now(self, message: FixMessage) -> tuple[AnyCommand, str] | None:
        """The command of an order, cancel or replace, and its routing symbol. Raises RefusalError.

        Returns None if that might need waiting.
        """
        ctx = self.peer.ctx
        if message[35] != "D":
            return self._translate_change_now(message)
        if PLAIN_ORDER.issuperset(message.tags):
            instrument = ctx.directory.instrument_by_symbol(message.get(55, ""))
        else:
            self.peer.policy.check(message)
            instrument = self._resolve_instrument_now(message, must_be_sure=True)
        if instrument is None:
            return None
        if self.naming.has_changed and _is_marked_resent(message):
            return None
        command = trading_sessions.new_order(self.peer, message, instrument)
        self.naming.complete(command, message)
        return command, self._checked_symbol(command) if ctx.is_sharded else ""

    def _translate_change_now(self, message: FixMessage) -> tuple[AnyCommand, str] | None:
        """Translate a cancel or ordinary replace if it agrees with a cached order."""
        orig_cl_ord_id = message.get(41, "")
        is_sharded = self.peer.ctx.is_sharded
        order = self.executions.live.get(orig_cl_ord_id)
        if order is None or orig_cl_ord_id in self._waiting:
            return None
        # On a sharded venue, a request without a symbol may mean an order on another shard.
        default_symbol = "" if is_sharded else order.symbol
        if (
            message.get(55, default_symbol) != order.symbol
            or not BLOCK_TAGS.isdisjoint(message.tags)
            or stated_order_id(message) not in {0, order.first_order_id, order.order_id}
        ):
            return None
        command: AnyCommand | None
        if message[35] == "F":
            command = commands.cancel(message)
        elif self._terms_replace_id in self._waiting:
            # That replace may name this order by another id, and so make the cache out of date.
            return None
        else:
            self.peer.policy.check(message)
            command = self._plain_replace(message, order)
            if command is None:
                return None
        self.naming.complete(command, message)
        return command, self.naming.symbol({55: order.symbol}) if is_sharded else ""

    async def handle(self, message: FixMessage) -> None:
        """Translate a request and queue it for the exchange, waiting for whatever that needs."""
        cl_ord_id = message.get(11, "")
        msg_type = message[35]
        in_flight_max = _in_flight_max(message)
        while cl_ord_id in self._waiting or len(self._waiting) >= in_flight_max:
            if self.executions.is_stuck(cl_ord_id):
                text = f"ClOrdID (11) {cl_ord_id} is in use by a request whose shard is unavailable"
                raise RefusalError(text, api.REJECT_REASON_DUPLICATE_CL_ORD_ID)
            # Commands for a shard that is down do not count toward the limit.
            if cl_ord_id not in self._waiting and self._answerable_count() < in_flight_max:
                break
            await self._next_answer()
        if self.peer.ctx.is_sharded and msg_type in {"F", "G"}:
            await self._wait_for_answer_to(message.get(41, ""))
            if msg_type == "G":
                await self._wait_for_answer_to(self._terms_replace_id)
        # A cancel is checked for neither age nor fields: refusing it would leave its order open.
        if msg_type != "F":
            try:
                check_age(message, self.peer.config)
            except RefusalError:
                if msg_type in {"D", "G"} and await self._answer_if_resent(message):
                    return
                raise
            self.peer.policy.check(message)
        if msg_type in QUOTE_TYPES:
            quotes = QuoteRequest(message)
            side_commands = await quotes.commands(self.peer)
            for side_command in side_commands:
                self.naming.complete(side_command, message)
            self.executions.expect(message, quotes)
            for side_command in side_commands:
                self._queue((message, side_command), side_command.symbol)
            return
        if self._depends_on_in_flight(message):
            is_queued = await self._enter_change_after_answer(message)
            if is_queued:
                return
        command = await self._translate(message)
        if command is None:
            return
        self.naming.complete(command, message)
        symbol = ""
        if self.peer.ctx.is_sharded:
            symbol = await self._routing_symbol(message, command)
        self.executions.wait_for(cl_ord_id, message)
        queued_count = self._queue((message, command), symbol)
        if queued_count == BATCH_MAX:
            await asyncio.sleep(0)

    def refuse(
        self, message: FixMessage, error: RefusalError, order: api.Order | None = None
    ) -> None:
        """Reject a request that has not reached the market. `order` is the one that it names."""
        self.peer.answered(message, str(error))
        target = live_order(order) if order else self.executions.live.get(message.get(41, ""))
        order_id = 0
        status = "8"  # OrdStatus Rejected
        if target:
            order_id = target.identity
            status = ORD_STATUS[target.ord_status]
        reject(self.peer, message, error.reason, str(error), order_id=order_id, status=status)

    async def settle(self) -> None:
        """Wait until all earlier requests have been answered, unless their shard is down."""
        while self._answerable_count():
            await self._next_answer()

    async def find(self, message: FixMessage, tag: int, scope: int | None = None) -> api.Order:
        """Query the order that a request names, after all earlier requests. Raises RefusalError."""
        cl_ord_id, order_id = commands.target_order_ids(message, tag)
        await self.settle()
        try:
            query = self.naming.lookup(cl_ord_id, order_id, message)
            if scope is not None:
                query.id_scope = scope
            order = await self._get_order(query, self.naming.symbol(message))
        except NotFoundError as error:
            raise RefusalError(str(error), api.REJECT_REASON_UNKNOWN_ORDER) from None
        await self.peer.know([order.symbol])
        return order

    async def _get_order(self, query: pb.GetOrderRequest, symbol: str) -> api.Order:
        """Query an order. If shards share its client order id, the shard of `symbol` wins."""
        ctx = self.peer.ctx
        if ctx.is_sharded and symbol and query.cl_ord_id and not ctx.shard_of(symbol).is_down:
            query.symbol = symbol
            with suppress(NotFoundError, UnavailableError):  # The search of all shards decides.
                response = await self.peer.client.call(query)
                return cast("api.Order", response.order)
            query.symbol = ""
        response = await self.peer.client.call(query)
        return cast("api.Order", response.order)

    async def _uncache_if_other_order_is_meant(self, message: FixMessage) -> None:
        """Uncache the order of an OrigClOrdID, if the request means one on another shard."""
        orig_cl_ord_id = message.get(41, "")
        live = self.executions.live
        cached = live.get(orig_cl_ord_id)
        if cached is None:
            return
        symbol = self.naming.symbol(message)
        ctx = self.peer.ctx
        if not (symbol or default_of(ctx.directory.edition, "refuse_reused_ids")):
            return
        if symbol:
            cached_symbol = self.naming.symbol({55: cached.symbol})
            if ctx.shard_of(symbol) is ctx.shard_of(cached_symbol):
                return
        # If the query fails, the cached order is the only one known, so it stays.
        with suppress(RefusalError, UnavailableError):
            meant_order = await self.find(message, 41)
            if live_order(meant_order).identity != cached.identity:
                live.pop(orig_cl_ord_id, None)

    def _depends_on_in_flight(self, message: FixMessage) -> bool:
        """Whether a cancel or replace must be compared with an order that is still in flight.

        The earlier request cannot stand in for that order. If it is rejected, its id may name
        another order, and the engine compares only that one's symbol and side.
        """
        # On a sharded venue, `handle` has already waited in `_wait_for_answer_to`.
        if self.peer.ctx.is_sharded or message[35] not in {"F", "G"}:
            return False
        is_in_flight = message.get(41) in self._waiting
        if message[35] == "G":
            return is_in_flight or self._terms_replace_id in self._waiting
        return is_in_flight and self.naming.form.has_identity and bool(stated_order_id(message))

    async def _enter_change_after_answer(self, message: FixMessage) -> bool:
        """Try the fast path for a cancel or replace, once the request that it names is answered.

        If this returns False, all earlier requests have been answered.
        """
        while message.get(41) in self._waiting:
            await self._next_answer()
        with suppress(RefusalError):  # `_translate` refuses it, with the order's status by then.
            if self._enter_now(message):
                return True
        await self.settle()
        return False

    async def _translate(self, message: FixMessage) -> AnyCommand | None:
        """The command for a request, or None if the request has been answered instead."""
        msg_type = message[35]
        if msg_type == "D":
            if self.naming.has_changed and await self._answer_if_resent(message):
                return None
            instrument = await self.peer.instrument(message)
            _use_listed_symbol(message, instrument)
            return trading_sessions.new_order(self.peer, message, instrument)
        has_block = not BLOCK_TAGS.isdisjoint(message.tags)
        if msg_type == "q":
            if has_block and message[530] == "1":  # It cancels the orders of one security.
                instrument = await self.peer.instrument(message)
                _use_listed_symbol(message, instrument)
            return commands.mass_cancel(message)
        # Once the request has a listed symbol, the engine compares that with the order's.
        is_unresolved = False
        if has_block:
            is_unresolved = not self._resolve_instrument_now(message)
        if self.peer.ctx.is_sharded and not stated_order_id(message):
            await self._uncache_if_other_order_is_meant(message)
        if is_unresolved and await self._reject_if_other_instrument(message):
            return None
        if self.naming.form.has_identity and await self._reject_if_contradictory(message):
            return None
        if msg_type == "F":
            return commands.cancel(message)
        return await self._translate_replace(message)

    def _resolve_instrument_now(
        self, message: FixMessage, *, must_be_sure: bool = False
    ) -> Instrument | None:
        """Find a request's instrument, and put its listed symbol into the request.

        Returns None if that takes more than a lookup in the directory as it is.
        """
        peer = self.peer
        block = () if BLOCK_TAGS.isdisjoint(message.tags) else peer.block(message)
        if not block:
            return peer.ctx.directory.instrument_by_symbol(message.get(55, ""))
        if must_be_sure and peer.needs_sync(block):
            return None
        try:
            instrument = peer.resolve_now(block)
        except RefusalError:
            return None  # `handle` tries again with a fresh directory, and answers.
        _use_listed_symbol(message, instrument)
        return instrument

    async def _reject_if_other_instrument(self, message: FixMessage) -> bool:
        """Reject a cancel or replace whose Instrument block does not describe its order's listing.

        A block that fits several listings, or none by their present names, may still describe it.
        Returns whether the request was rejected.
        """
        peer = self.peer
        block = peer.block(message)
        if not block:
            return False
        queried = None
        target = self.executions.live.get(message.get(41, ""))
        if target is None:
            queried = await self.find(message, 41)
            target = live_order(queried)
        if not target.order_id:  # The order was rejected, which the engine will say.
            return False
        symbol = self.naming.symbol({55: target.symbol})
        instrument = await peer.instrument({55: symbol})
        # The request may use a former symbol of the instrument.
        block = tuple(
            (tag, self.naming.symbol({55: text}) if tag == Tag.Symbol else text)
            for tag, text in block
        )
        is_strict = peer.config.strict_fields and message[35] == "G"
        mismatch = peer.listings.mismatch(block, instrument, is_strict=is_strict)
        if mismatch:
            self.refuse(message, RefusalError(mismatch, api.REJECT_REASON_ORDER_MISMATCH), queried)
            return True
        _use_listed_symbol(message, instrument)
        return False

    async def _answer_if_resent(self, message: FixMessage) -> bool:
        """Answer a resent request with its order's status, where the engine would not know it.

        Returns whether the request was answered.
        """
        if not _is_marked_resent(message):
            return False
        # The engine keeps a retired id as a hash with its scope, so only that scope finds it.
        for scope in dict.fromkeys((self.naming.scope, 0)):
            try:
                order = await self.find(message, 11, scope)
            except RefusalError:
                continue
            except ClientError as error:
                # An id is ambiguous only among the orders of other sessions.
                if error.reason != "AMBIGUOUS_CL_ORD_ID":
                    raise
                continue
            if order.session_id in self.executions.order_sessions:
                self.peer.answered(message)
                self.executions.reporter.status(order)
                return True
        return False

    async def _reject_if_contradictory(self, message: FixMessage) -> bool:
        """Reject a request whose OrderID or Symbol is not that of its OrigClOrdID's order.

        The engine checks this too, but knows only its shard, and answers about the OrderID.
        Returns whether the request was rejected.
        """
        orig_cl_ord_id = message.get(41, "NONE")
        order_id = stated_order_id(message)
        ctx = self.peer.ctx
        target = self.executions.live.get(orig_cl_ord_id)
        has_both_ids = order_id and orig_cl_ord_id != "NONE"
        if not (ctx.is_sharded or has_both_ids):
            return False
        queried = None
        in_flight = self._waiting.get(orig_cl_ord_id)
        if target is None and (order_id or not in_flight or message.get(55) != in_flight.get(55)):
            with suppress(RefusalError, ClientError):  # The check is then left to the engine.
                queried = await self.find(message, 41)
                target = live_order(queried)
        if target is None or not target.order_id:
            return False
        symbol = self.naming.symbol(message)
        if order_id not in {0, target.identity, target.order_id}:
            text = f"OrderID (37) {order_id} is not that of order {orig_cl_ord_id}"
        elif symbol not in {"", self.naming.symbol({55: target.symbol})}:
            text = f"Symbol (55) {symbol[:50]!r} is not that of order {target.identity}"
        else:
            return False
        self.refuse(message, RefusalError(text, api.REJECT_REASON_ORDER_MISMATCH), queried)
        return True

    def _expect_answers(self, recovered: list[FixMessage]) -> None:
        """Watch the execution stream for the answers to requests of earlier connections."""
        # In reverse, so that the oldest of the requests that share a ClOrdID waits under it.
        for message in reversed(recovered):
            quotes = None
            if message[35] in QUOTE_TYPES:
                quotes = QuoteRequest(message)
                quotes.identify(self.peer)
            else:
                self._resolve_instrument_now(message)
            self.executions.expect(message, quotes)

    async def _resume(self, requests: list[FixMessage], shards: set[Shard]) -> None:
        """Go on with recovered requests once their shards are back and have been read."""
        for shard in shards:
            await self.executions.read(shard)
        for message in requests:
            if message.raw in self._unanswered:
                self.executions.forget(message)
                try:
                    await self.handle(message)
                except RefusalError as error:
                    self.refuse(message, error)
                except ClientError as error:
                    self.refuse(message, RefusalError(str(error)))

    async def _routing_symbol(self, message: FixMessage, command: AnyCommand) -> str:
        """The symbol whose shard takes a command, or "" if it goes to all shards."""
        ctx = self.peer.ctx
        live = self.executions.live
        if isinstance(command, PlainOrder | pb.NewOrder | pb.MassCancel):
            return self._checked_symbol(command)
        cached = live.get(command.orig_cl_ord_id)
        if cached:
            return self.naming.symbol({55: cached.symbol})
        in_flight = self._waiting.get(command.orig_cl_ord_id)
        if in_flight and Tag.Symbol in in_flight:
            return in_flight[55]
        symbol = self.naming.symbol(message)
        if ctx.directory.instrument_by_symbol(symbol):
            return symbol
        queried = await self.find(message, 41)
        return queried.symbol

    def _checked_symbol(self, command: PlainOrder | pb.NewOrder | pb.MassCancel) -> str:
        """A command's symbol. Raises RefusalError if its ClOrdID is open on another shard.

        An engine knows only the client order ids of its own shard.
        """
        ctx = self.peer.ctx
        open_order = self.executions.live.get(command.cl_ord_id)
        if open_order and ctx.shard_of(open_order.symbol) is not ctx.shard_of(command.symbol):
            text = f"ClOrdID (11) {command.cl_ord_id} has been used; choose another"
            raise RefusalError(text, api.REJECT_REASON_DUPLICATE_CL_ORD_ID)
        return command.symbol

    def _queue(self, entry: RequestAndCommand, symbol: str) -> int:
        """Hand a command to the senders of its shards. Returns how many wait in the last one."""
        ctx = self.peer.ctx
        if not ctx.is_sharded:
            return self.senders[ctx.home].put(entry)
        _, command = entry
        shards = [ctx.shard_of(symbol)] if symbol else ctx.shards
        self.executions.targets[command.cl_ord_id] = shards
        queued_count = 0
        for shard in shards:
            queued_count = self.senders[shard].put(entry)
        return queued_count

    def _answerable_count(self) -> int:
        """How many commands await an answer from shards that are up."""
        stuck_count = sum(map(self.executions.is_stuck, self.executions.targets))
        return len(self._waiting) - stuck_count

    async def _wait_for_answer_to(self, cl_ord_id: str) -> None:
        """Wait for the answer to an earlier request, on which a cancel or replace depends.

        If its symbol is moving it is sent again later, and must not be overtaken meanwhile.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(self.peer.config.order_age_max_s):
                while cl_ord_id in self._waiting and not self.executions.is_stuck(cl_ord_id):
                    await self._next_answer()

    async def _next_answer(self) -> None:
        """Wait until a request may have been answered. The caller checks its condition again."""
        self.executions.answered.clear()
        self.answer_waiters += 1
        try:
            with suppress(TimeoutError):  # A shard may go down meanwhile.
                async with asyncio.timeout(RETRY_S if self.peer.ctx.is_sharded else None):
                    await self.executions.answered.wait()
        finally:
            self.answer_waiters -= 1

    async def _can_convert(self, symbol: str) -> bool:
        """Whether the shard's rules let a replace change type, time in force or expiry."""
        shard = self.peer.ctx.shard_of(symbol)
        version = await shard.if_up(shard.client.rules_version())
        # None means that the shard is down. The request is then rejected for the outage instead.
        return version is None or version >= RULES_11

    def _needs_terms(self, message: FixMessage, order: commands.LiveOrder) -> bool:
        """Whether a replace must be compared with more than is cached of its order."""
        compares_terms = self.peer.config.full_replace or SESSION_TAG in message
        return (
            (compares_terms and self.executions.reporter.has_terms(order.identity))
            or order.symbol != message.get(55)
            or not commands.is_plain(message, order)
        )

    def _plain_replace(self, message: FixMessage, order: commands.LiveOrder) -> PlainReplace | None:
        """Translate a replace if it changes only quantity and price and needs no query."""
        instrument = self.peer.ctx.directory.instrument_by_symbol(order.symbol)
        has_side_and_type = message.get(54) and message.get(40)
        if instrument is None or not has_side_and_type or self._needs_terms(message, order):
            return None
        new = trading_sessions.new_order(self.peer, message, instrument)
        if not isinstance(new, PlainOrder):
            return None
        command = commands.plain_replace(message, new, order)
        if command is not None:
            command.order_qty = self._api_quantity(command.order_qty, order)
        return command

    def _api_quantity(self, qty: int, order: commands.LiveOrder) -> int:
        """Convert a replace's OrderQty to the API's, which is higher for an adjusted order."""
        declined_qty = self.executions.reporter.adjustment(order.identity).order_qty
        if qty <= 0:
            return qty
        return min(max(1, qty + declined_qty), INT64_MAX)

    async def _translate_replace(
        self, message: FixMessage
    ) -> PlainReplace | pb.ReplaceOrder | None:
        """The command for a replace, or None if the request has been rejected instead."""
        order = self.executions.live.get(message.get(41, ""))
        if order:
            plain = self._plain_replace(message, order)
            if plain:
                return plain
        queried = None
        if order is None or self._needs_terms(message, order):
            queried = await self.find(message, 41)
            order = live_order(queried)
        try:
            instrument = await self.peer.instrument({55: order.symbol})
            required(message, 54)
            required(message, 40)
            new = order_message(trading_sessions.new_order(self.peer, message, instrument))
            old_terms = queried.terms if queried else api.OrderTerms()
            trading_sessions.check_sessions_unchanged(self.peer, message, old_terms)
            changed = conversion_terms(message, new, order, queried)
            converts = False
            if changed.ByteSize():
                converts = await self._can_convert(order.symbol)
            if converts:
                order, queried = apply_conversion(changed, order, queried)
            command = commands.replace(message, new, order, queried)
            if converts:
                command.terms.MergeFrom(changed)
            if self.peer.config.full_replace:
                commands.check_restated(message, new, order, queried)
        except RefusalError as error:
            self.refuse(message, error, queried)
            return None
        command.order_qty = self._api_quantity(command.order_qty, order)
        compact = compact_replace(command)
        if not isinstance(compact, PlainReplace):
            self._terms_replace_id = command.cl_ord_id
        return compact


def _use_listed_symbol(message: FixMessage, instrument: Instrument) -> None:
    """Put the listing's symbol into a request, and remember the symbol that the client sent."""
    if message.get(55) != instrument.symbol:
        message.setdefault(SENT_SYMBOL, message.get(55, "[N/A]"))
        message[55] = instrument.symbol


def _in_flight_max(message: FixMessage) -> int:
    # Every commit stores all unanswered requests, so the limit falls with each KiB of a request.
    return IN_FLIGHT_MAX // (1 + len(message.raw) // 1024)


def _is_marked_resent(message: FixMessage) -> bool:
    """Whether PossResend (97) or PossDupFlag (43) is set."""
    return "Y" in {message.get(97), message.get(43)}
