"""Carry order requests to the exchange once, across failovers and restarts of the gateway.

A request is stored before it is sent and stays stored until it is answered. After any break the
execution stream is first read up to the present. What is then still unanswered never reached the
market: it is sent again, or rejected if it has become stale.
"""

from __future__ import annotations

import asyncio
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
from exchange.services.fix.application import commands, trading_sessions
from exchange.services.fix.application.conversions import conversion, converted
from exchange.services.fix.application.executions import Executions, live_order
from exchange.services.fix.application.lane import Entry, Lane
from exchange.services.fix.application.listings import BLOCK_TAGS
from exchange.services.fix.application.member_reports import RETRY_S, Member
from exchange.services.fix.application.naming import stated_order_id
from exchange.services.fix.application.peer import Desk, Peer
from exchange.services.fix.application.quotes import QUOTE_TYPES, QuoteRequest
from exchange.services.fix.application.rejects import reject
from exchange.services.fix.application.reports import ORD_STATUS
from exchange.services.fix.application.staleness import check_age
from exchange.services.fix.application.values import SENT_SYMBOL, RefusalError, required
from exchange.services.fix.field_tables import PLAIN_ORDER, SESSION_TAG
from exchange.services.runtime import Permission, Shard

IN_FLIGHT_MAX = 2048
BATCH_MAX = 512


class OrderEntry(Desk):
    """See the module docstring."""

    permissions = dict.fromkeys("DFGqiZ", Permission.ORDER_SESSION)

    def __init__(self, peer: Peer, member: Member) -> None:
        super().__init__(peer)
        self.executions = Executions(peer, member)
        self.naming = self.executions.naming
        self._waiting = self.executions.waiting
        self._unanswered = peer.journal.unanswered
        self._recovered = [parse(raw) for raw in self._unanswered]
        self._changing_terms = ""  # the newest replace that changes more than size and price
        self._lanes = {
            shard: Lane(peer, shard, self.executions, self.refuse, self._queue)
            for shard in peer.ctx.shards
        }

    async def start(self) -> list[FixMessage]:
        """Start reporting. Returns the requests of earlier connections that are still to do."""
        recovered, self._recovered = self._recovered, []
        peer, executions = self.peer, self.executions
        await self.naming.choose(has_pending=bool(recovered))
        self._expect(recovered)
        for shard in self._lanes:  # an order's arrival on one waits for the others to be read
            peer.spawn(executions.follow(shard))
        present = peer.login.event_seqs
        behind = [s for s in self._lanes if peer.journal.position(s.number) != present[s.number]]
        unread = {*await executions.catch_up(behind), *(s for s in self._lanes if s.is_down)}
        held = {
            self._waiting[key].raw: self._waiting[key]
            for key, shards in executions.targets.items()
            if unread.intersection(shards)
        }
        executions.expect_nothing()
        if late := [message for message in recovered if message.raw in held]:
            self._expect(late)
            peer.spawn(self._resume(late, unread))
        for lane in self._lanes.values():
            peer.spawn(lane.run())
        return [m for m in recovered if m.raw in self._unanswered and m.raw not in held]

    def enter(self, message: FixMessage) -> bool:
        """As `handle` for an order, cancel or replace, but False if that might have to wait."""
        ctx, key, waiting = self.peer.ctx, message[11], self._waiting
        if key in waiting or len(waiting) >= _in_flight_max(message):
            return False
        if message[35] != "D":
            return self._change(message)
        if PLAIN_ORDER.issuperset(message.tags):
            instrument = ctx.directory.instrument_by_symbol(message.get(55, ""))
        else:
            self.peer.policy.check(message)
            instrument = self._identify(message, must_be_sure=True)
        if instrument is None or (self.naming.has_changed and _is_repeat(message)):
            return False
        command = trading_sessions.new_order(self.peer, message, instrument)
        self.naming.complete(command, message)
        symbol = self._own_symbol(command) if ctx.is_sharded else ""
        self.executions.wait_for(key, message)
        self._queue((message, command), symbol)
        return True

    def _change(self, message: FixMessage) -> bool:
        """Queue a cancel or ordinary replace that agrees with a cached order."""
        name, is_sharded = message.get(41, ""), self.peer.ctx.is_sharded
        order = self.executions.live.get(name)
        if (
            order is None
            or name in self._waiting
            or message.get(55, "" if is_sharded else order.symbol) != order.symbol
            or not BLOCK_TAGS.isdisjoint(message.tags)
            or stated_order_id(message) not in {0, order.first_order_id, order.order_id}
        ):
            return False
        command: AnyCommand | None
        if message[35] == "F":
            command = commands.cancel(message)
        elif self._changing_terms in self._waiting:  # it may name this order by another id
            return False
        else:
            self.peer.policy.check(message)
            if (command := self._plain_replace(message, order)) is None:
                return False
        self.naming.complete(command, message)
        symbol = self.naming.symbol({55: order.symbol}) if is_sharded else ""
        self.executions.wait_for(message[11], message)
        self._queue((message, command), symbol)
        return True

    async def handle(self, message: FixMessage) -> None:
        """Translate a request and queue it for the exchange."""
        key, msg_type = message.get(11, ""), message[35]
        most = _in_flight_max(message)
        while key in self._waiting or len(self._waiting) >= most:
            if self.executions.is_stuck(key):
                text = f"ClOrdID (11) {key} is in use by a request whose shard is unavailable"
                raise RefusalError(text, api.REJECT_REASON_DUPLICATE_CL_ORD_ID)
            if key not in self._waiting and self._answerable() < most:
                break
            await self._next_answer()
        if self.peer.ctx.is_sharded and msg_type in {"F", "G"}:
            await self._after_answer(message.get(41, ""))
            if msg_type == "G":
                await self._after_answer(self._changing_terms)
        if msg_type != "F":
            try:
                check_age(message, self.peer.config)
            except RefusalError:
                if msg_type in {"D", "G"} and await self._is_resent(message):
                    return
                raise
            self.peer.policy.check(message)
        if msg_type in QUOTE_TYPES:
            quotes = QuoteRequest(message)
            sides = await quotes.commands(self.peer)
            for side in sides:
                self.naming.complete(side, message)
            self.executions.expect(message, quotes)
            for side in sides:
                self._queue((message, side), side.symbol)
            return
        if self._needs_answer(message) and await self._change_after_answer(message):
            return
        if (command := await self._command(message)) is not None:
            self.naming.complete(command, message)
            symbol = await self._symbol(message, command) if self.peer.ctx.is_sharded else ""
            self.executions.wait_for(key, message)
            if self._queue((message, command), symbol) == BATCH_MAX:
                await asyncio.sleep(0)

    def refuse(
        self, message: FixMessage, error: RefusalError, order: api.Order | None = None
    ) -> None:
        """Reject a request that has not reached the market."""
        self.peer.answered(message, str(error))
        known = live_order(order) if order else self.executions.live.get(message.get(41, ""))
        order_id, status = (known.identity, ORD_STATUS[known.ord_status]) if known else (0, "8")
        reject(self.peer, message, error.reason, str(error), order_id=order_id, status=status)

    async def settle(self) -> None:
        """Wait until all earlier requests have been answered, unless their shard is down."""
        while self._answerable():
            await self._next_answer()

    async def find(self, message: FixMessage, tag: int, scope: int | None = None) -> api.Order:
        """The order that a request names, after all earlier requests. Raises RefusalError."""
        cl_ord_id, order_id = commands.target(message, tag)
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
        """Of the orders that share a client order id across shards, `symbol`'s wins."""
        ctx = self.peer.ctx
        if ctx.is_sharded and symbol and query.cl_ord_id and not ctx.shard_of(symbol).is_down:
            query.symbol = symbol
            with suppress(NotFoundError, UnavailableError):  # the wider search decides
                return cast("api.Order", (await self.peer.client.call(query)).order)
            query.symbol = ""
        return cast("api.Order", (await self.peer.client.call(query)).order)

    async def _forget_namesake(self, message: FixMessage) -> None:
        """Uncache the order of an OrigClOrdID, if the request may mean one on another shard."""
        name, live = message.get(41, ""), self.executions.live
        if (known := live.get(name)) is None:
            return
        symbol, ctx = self.naming.symbol(message), self.peer.ctx
        if not (symbol or default_of(ctx.directory.edition, "refuse_reused_ids")):
            return
        if symbol and ctx.shard_of(symbol) is ctx.shard_of(self.naming.symbol({55: known.symbol})):
            return
        with suppress(RefusalError, UnavailableError):  # the cached order is all that is known
            if live_order(await self.find(message, 41)).identity != known.identity:
                live.pop(name, None)

    def _needs_answer(self, message: FixMessage) -> bool:
        """Whether a cancel or replace must be compared with an order that is still in flight.

        The earlier request cannot stand in for that order. If it is rejected, its id may name
        another order, and the engine compares only that one's symbol and side.
        """
        if self.peer.ctx.is_sharded or message[35] not in {"F", "G"}:  # shards: `_after_answer`
            return False
        is_in_flight = message.get(41) in self._waiting
        if message[35] == "G":
            return is_in_flight or self._changing_terms in self._waiting
        return is_in_flight and self.naming.form.has_identity and bool(stated_order_id(message))

    async def _change_after_answer(self, message: FixMessage) -> bool:
        """As `_change`, once the named request is answered. If False, all earlier ones are."""
        while message.get(41) in self._waiting:
            await self._next_answer()
        with suppress(RefusalError):  # `_command` refuses it, with the order's status by then
            if self._change(message):
                return True
        await self.settle()
        return False

    async def _command(self, message: FixMessage) -> AnyCommand | None:
        """None if the request has been answered instead."""
        msg_type = message[35]
        if msg_type == "D":
            if self.naming.has_changed and await self._is_resent(message):
                return None
            instrument = _use(message, await self.peer.instrument(message))
            return trading_sessions.new_order(self.peer, message, instrument)
        has_block = not BLOCK_TAGS.isdisjoint(message.tags)
        if msg_type == "q":
            if has_block and message[530] == "1":
                _use(message, await self.peer.instrument(message))
            return commands.mass_cancel(message)
        is_known = not has_block or self._identify(message)  # the engine compares symbols
        if self.peer.ctx.is_sharded and not stated_order_id(message):
            await self._forget_namesake(message)
        if not is_known and await self._names_another_instrument(message):
            return None
        if self.naming.form.has_identity and await self._is_contradictory(message):
            return None
        return commands.cancel(message) if msg_type == "F" else await self._replace(message)

    def _identify(self, message: FixMessage, *, must_be_sure: bool = False) -> Instrument | None:
        """The instrument that a request names; None if that takes more than a lookup."""
        peer = self.peer
        if BLOCK_TAGS.isdisjoint(message.tags) or not (block := peer.block(message)):
            return peer.ctx.directory.instrument_by_symbol(message.get(55, ""))
        if must_be_sure and peer.needs_sync(block):
            return None
        try:
            return _use(message, peer.resolve_now(block))
        except RefusalError:
            return None  # `handle` tries again with a fresh directory, and answers

    async def _names_another_instrument(self, message: FixMessage) -> bool:
        """Reject a cancel or replace whose Instrument block does not describe its order's.

        A block that fits several listings, or none by their present names, may still do that.
        """
        peer, order = self.peer, None
        if not (block := peer.block(message)):
            return False
        if (known := self.executions.live.get(message.get(41, ""))) is None:
            known = live_order(order := await self.find(message, 41))
        if not known.order_id:  # it was rejected, which the engine will say
            return False
        instrument = await peer.instrument({55: self.naming.symbol({55: known.symbol})})
        block = tuple(  # it may use a former symbol
            (tag, self.naming.symbol({55: text}) if tag == Tag.Symbol else text)
            for tag, text in block
        )
        is_strict = peer.config.strict_fields and message[35] == "G"
        if text := peer.listings.mismatch(block, instrument, is_strict=is_strict):
            self.refuse(message, RefusalError(text, api.REJECT_REASON_ORDER_MISMATCH), order)
            return True
        _use(message, instrument)
        return False

    async def _is_resent(self, message: FixMessage) -> bool:
        """Answer a repeat with its order's status, where the engine would not recognise it."""
        if not _is_repeat(message):
            return False
        # The engine keeps a retired id as a hash with its scope, so only that scope finds it.
        for scope in dict.fromkeys((self.naming.scope, 0)):
            try:
                order = await self.find(message, 11, scope)
            except RefusalError:
                continue
            except ClientError as error:
                if error.reason != "AMBIGUOUS_CL_ORD_ID":  # among other sessions' ids
                    raise
                continue
            if order.session_id in self.executions.order_sessions:
                self.peer.answered(message)
                self.executions.reporter.status(order)
                return True
        return False

    async def _is_contradictory(self, message: FixMessage) -> bool:
        """Reject a request that disagrees with the order of its OrigClOrdID.

        The engine checks this too, but knows only its shard, and answers about the OrderID.
        """
        name, stated, ctx = message.get(41, "NONE"), stated_order_id(message), self.peer.ctx
        known, order = self.executions.live.get(name), None
        if not (ctx.is_sharded or (stated and name != "NONE")):
            return False
        pending = self._waiting.get(name)
        if known is None and (stated or not pending or message.get(55) != pending.get(55)):
            with suppress(RefusalError, ClientError):  # left to the engine
                order = await self.find(message, 41)
                known = live_order(order)
        if known is None or not known.order_id:
            return False
        symbol = self.naming.symbol(message)
        if stated not in {0, known.identity, known.order_id}:
            text = f"OrderID (37) {stated} is not that of order {name}"
        elif symbol not in {"", self.naming.symbol({55: known.symbol})}:
            text = f"Symbol (55) {symbol[:50]!r} is not that of order {known.identity}"
        else:
            return False
        self.refuse(message, RefusalError(text, api.REJECT_REASON_ORDER_MISMATCH), order)
        return True

    def _expect(self, recovered: list[FixMessage]) -> None:
        for message in reversed(recovered):
            quotes = QuoteRequest(message) if message[35] in QUOTE_TYPES else None
            if quotes:
                quotes.identify(self.peer)
            else:
                self._identify(message)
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

    async def _symbol(self, message: FixMessage, command: AnyCommand) -> str:
        """The symbol whose shard takes a command; "" for all shards."""
        ctx, live = self.peer.ctx, self.executions.live
        if isinstance(command, PlainOrder | pb.NewOrder | pb.MassCancel):
            return self._own_symbol(command)
        if order := live.get(command.orig_cl_ord_id):
            return self.naming.symbol({55: order.symbol})
        if (entry := self._waiting.get(command.orig_cl_ord_id)) and Tag.Symbol in entry:
            return entry[55]
        if ctx.directory.instrument_by_symbol(symbol := self.naming.symbol(message)):
            return symbol
        return (await self.find(message, 41)).symbol

    def _own_symbol(self, command: PlainOrder | pb.NewOrder | pb.MassCancel) -> str:
        ctx, used = self.peer.ctx, self.executions.live.get(command.cl_ord_id)
        if used and ctx.shard_of(used.symbol) is not ctx.shard_of(command.symbol):
            text = f"ClOrdID (11) {command.cl_ord_id} has been used; choose another"
            raise RefusalError(text, api.REJECT_REASON_DUPLICATE_CL_ORD_ID)
        return command.symbol

    def _queue(self, entry: Entry, symbol: str) -> int:
        """Hand a command to the lanes of its shards. Returns how many wait in the last one."""
        ctx = self.peer.ctx
        if not ctx.is_sharded:
            return self._lanes[ctx.home].put(entry)
        shards = [ctx.shard_of(symbol)] if symbol else ctx.shards
        self.executions.targets[entry[1].cl_ord_id] = shards
        return [self._lanes[shard].put(entry) for shard in shards][-1]

    def _answerable(self) -> int:
        return len(self._waiting) - sum(map(self.executions.is_stuck, self.executions.targets))

    async def _after_answer(self, key: str) -> None:
        """Wait for the request that a cancel or replace names.

        If its symbol is moving it is sent again later, and must not be overtaken meanwhile.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(self.peer.config.order_age_max_s):
                while key in self._waiting and not self.executions.is_stuck(key):
                    await self._next_answer()

    async def _next_answer(self) -> None:
        self.executions.answered.clear()
        if not self.peer.ctx.is_sharded:
            await self.executions.answered.wait()
            return
        with suppress(TimeoutError):  # a shard may go down meanwhile
            async with asyncio.timeout(RETRY_S):
                await self.executions.answered.wait()

    async def _can_convert(self, symbol: str) -> bool:
        shard = self.peer.ctx.shard_of(symbol)
        version = await shard.if_up(shard.client.rules_version())
        return version is None or version >= RULES_11  # None: it is refused for the outage

    def _needs_terms(self, message: FixMessage, order: commands.LiveOrder) -> bool:
        """Whether a replace must be compared with more than is cached of its order."""
        compares_terms = self.peer.config.full_replace or SESSION_TAG in message
        return (
            (compares_terms and self.executions.reporter.has_terms(order.identity))
            or order.symbol != message.get(55)
            or not commands.is_plain(message, order)
        )

    def _plain_replace(self, message: FixMessage, order: commands.LiveOrder) -> PlainReplace | None:
        """None unless a replace changes only quantity and price, and needs no query."""
        instrument = self.peer.ctx.directory.instrument_by_symbol(order.symbol)
        is_whole = message.get(54) and message.get(40)
        if instrument is None or not is_whole or self._needs_terms(message, order):
            return None
        new = trading_sessions.new_order(self.peer, message, instrument)
        if isinstance(new, PlainOrder) and (command := commands.plain_replace(message, new, order)):
            command.order_qty = self._api_quantity(command.order_qty, order)
            return command
        return None

    def _api_quantity(self, qty: int, order: commands.LiveOrder) -> int:
        declined = self.executions.reporter.adjustment(order.identity).order_qty
        return min(max(1, qty + declined), INT64_MAX) if qty > 0 else qty

    async def _replace(self, message: FixMessage) -> PlainReplace | pb.ReplaceOrder | None:
        order, now = self.executions.live.get(message.get(41, "")), None
        if order and (plain := self._plain_replace(message, order)):
            return plain
        if order is None or self._needs_terms(message, order):
            now = await self.find(message, 41)
            order = live_order(now)
        try:
            instrument = await self.peer.instrument({55: order.symbol})
            required(message, 54)
            required(message, 40)
            new = order_message(trading_sessions.new_order(self.peer, message, instrument))
            trading_sessions.check_kept(self.peer, message, now.terms if now else api.OrderTerms())
            changed = conversion(message, new, order, now)
            if converts := changed.ByteSize() and await self._can_convert(order.symbol):
                order, now = converted(changed, order, now)
            command = commands.replace(message, new, order, now)
            if converts:
                command.terms.MergeFrom(changed)
            if self.peer.config.full_replace:
                commands.check_restated(message, new, order, now)
        except RefusalError as error:
            self.refuse(message, error, now)
            return None
        command.order_qty = self._api_quantity(command.order_qty, order)
        if not isinstance(compact := compact_replace(command), PlainReplace):
            self._changing_terms = command.cl_ord_id
        return compact


def _use(message: FixMessage, instrument: Instrument) -> Instrument:
    """Let a request go on under the listing's symbol."""
    if message.get(55) != instrument.symbol:
        message.setdefault(SENT_SYMBOL, message.get(55, "[N/A]"))
        message[55] = instrument.symbol
    return instrument


def _in_flight_max(message: FixMessage) -> int:
    return IN_FLIGHT_MAX // (1 + len(message.raw) // 1024)  # every commit stores them all


def _is_repeat(message: FixMessage) -> bool:
    return "Y" in {message.get(97), message.get(43)}
