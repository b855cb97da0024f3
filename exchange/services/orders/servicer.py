"""OrderHistoryService: whose rows a caller may read, and whether the store has them all."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any
from weakref import WeakValueDictionary

import sqlalchemy as sa

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.errors import NotServing, invalid
from exchange.model.store.shards import shard_number
from exchange.model.venue.editions import default_of
from exchange.rpc.access.principal import EVERY_MEMBER, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.translate import page_token as tokens
from exchange.rpc.translate.field_checks import identifier, name
from exchange.rpc.translate.named import named_account, unknown_instrument
from exchange.services.orders import queries
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.config import Config
from exchange.services.orders.coverage import ShardCoverage
from exchange.services.orders.follower import ShardFollower
from exchange.services.orders.lost import list_lost
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.paging import Key, PageWindow
from exchange.services.orders.queries import ID_MAX, RANGES_MAX, OrderQueryScope
from exchange.services.orders.remote_shard import CopyUnavailable, OutdatedView
from exchange.services.orders.shard_reads import INCOMPLETE
from exchange.services.orders.venue_rows import Asked, attach_copies
from exchange.services.runtime import Context, Shard, lookups
from exchange.services.runtime.state.store import Store

RETRY_S = 0.01


@dataclass
class _Query:
    """One call, over all its attempts.

    Attributes:
        down: the shards whose newest rows it lacks, if it `allows_partial`.
        left_out: those of them whose own store it does without.
    """

    call: Call
    allows_partial: bool
    down: dict[int, str] = field(default_factory=dict)
    left_out: set[int] = field(default_factory=set)


class OrderHistoryServicer:
    """The gRPC servicer for past orders, fills and trades.

    Every call first waits until the stores have what the primaries have. `shards` has those that
    may be handed over to a copy.
    """

    def __init__(
        self,
        ctx: Context[Config],
        store: Store,
        catalog: InstrumentCatalog,
        followers: Mapping[int, ShardFollower],
        shards: Mapping[int, ShardCoverage] | None = None,
    ) -> None:
        self._shards = shards or {}
        self._ctx, self._store, self._catalog, self._followers = ctx, store, catalog, followers
        self._messages = MessageBuilder(catalog, self._names)
        self._turns: WeakValueDictionary[tuple[str, ...], asyncio.Lock] = WeakValueDictionary()

    async def GetOrderRecord(
        self, request: pb.GetOrderRecordRequest, call: Call
    ) -> pb.GetOrderRecordResponse:
        return await self._answer(self._get_order, request, call)

    async def ListOrderHistory(
        self, request: pb.ListOrderHistoryRequest, call: Call
    ) -> pb.ListOrderHistoryResponse:
        """Orders by entry time."""
        return await self._answer(self._list_orders, request, call)

    async def ListFills(self, request: pb.ListFillsRequest, call: Call) -> pb.ListFillsResponse:
        """Fills by time."""
        return await self._answer(self._list_fills, request, call)

    async def ListTradeHistory(
        self, request: pb.ListTradeHistoryRequest, call: Call
    ) -> pb.ListTradeHistoryResponse:
        """Public trades by time."""
        return await self._answer(self._list_trades, request, call)

    async def ListLostActivity(
        self, request: pb.ListLostActivityRequest, call: Call
    ) -> pb.ListLostActivityResponse:
        """What forks took back, also of members and accounts that they took back."""
        return await self._answer(self._list_lost, request, call)

    async def _answer[T](
        self, attempt: Callable[[Any, _Query], Awaitable[T]], request: Any, call: Call
    ) -> T:
        """Begin again if an instrument changed or moved on another shard during the read."""
        query = _Query(call, getattr(request, "allow_partial", False))
        deadline = time.monotonic() + self._ctx.config.wait_ms / 1000
        outdated = None
        while True:
            try:
                if outdated:
                    await outdated.sync(catch_up=False)
                return await attempt(request, query)
            except OutdatedView as error:
                if outdated and time.monotonic() > deadline:
                    raise self._behind() from error
                await asyncio.sleep(RETRY_S if outdated else 0)
                outdated = self._shards[error.shard]
            except CopyUnavailable as error:
                if not query.allows_partial or error.shard.number in query.left_out:
                    raise
                outdated = None
                _leave_out(query, error.shard)

    async def _get_order(
        self, request: pb.GetOrderRecordRequest, query: _Query
    ) -> pb.GetOrderRecordResponse:
        order_id = request.order_id
        if bool(order_id) == bool(identifier(request.cl_ord_id, "cl_ord_id")):
            raise invalid("order_id", "exactly one of order_id and cl_ord_id is required")
        if order_id and not request.symbol:
            await self._catch_up(query, {shard_number(order_id)} & self._followers.keys())
            if self._ctx.is_sharded and await self._read(
                query, lambda db: queries.is_in_transit(db, order_id)
            ):
                await self._catch_up(query, self._followers)
            listings: list[int] = []
        else:
            listings = await self._listings(query, request.symbol)
        scope = self._scope(request, query.call, listings, needs_member=not order_id)
        strict = bool(default_of(self._ctx.directory.edition, "refuse_reused_ids"))
        record = await self._read(
            query,
            lambda db: queries.get_order(db, self._messages, scope, request, is_strict=strict),
        )
        return pb.GetOrderRecordResponse(record=record)

    async def _list_orders(
        self, request: pb.ListOrderHistoryRequest, query: _Query
    ) -> pb.ListOrderHistoryResponse:
        scope = self._scope(request, query.call, await self._listings(query, request.symbol))
        return await self._page(
            query,
            request,
            lambda db, part: queries.list_orders(db, self._messages, scope, part, request),
        )

    async def _list_fills(
        self, request: pb.ListFillsRequest, query: _Query
    ) -> pb.ListFillsResponse:
        scope = self._scope(request, query.call, await self._listings(query, request.symbol))
        seqs = {number: follower.seq for number, follower in self._followers.items()}

        def read(db: sa.Connection, window: PageWindow) -> tuple[pb.ListFillsResponse, Key | None]:
            page, following = queries.list_fills(db, self._messages, scope, window, request)
            page.unavailable_shards.extend(query.down.values())
            for number, seq in seqs.items():
                page.seqs[number] = max(seq, queries.last_written(db, number))
            return page, following

        return await self._page(query, request, read)

    async def _list_trades(
        self, request: pb.ListTradeHistoryRequest, query: _Query
    ) -> pb.ListTradeHistoryResponse:
        if not request.symbol:
            raise invalid("symbol", "is required")
        scope = OrderQueryScope(listings=await self._listings(query, request.symbol))
        return await self._page(
            query,
            request,
            lambda db, part: queries.list_trades(db, self._messages, scope, part, request),
        )

    async def _list_lost(
        self, request: pb.ListLostActivityRequest, query: _Query
    ) -> pb.ListLostActivityResponse:
        await self._catch_up(query, self._followers)
        for number in self._handed_over():
            await self._shards[number].remote.complete_losses()
        call = query.call
        name(request.account, "account")
        member = name(request.member, "member") or call.principal.member
        if not call.principal.operator:
            readable_member_id(call.principal, member, self._ctx.directory)
        if request.account and not member:
            raise invalid("member", "an account is a member's; name the member")
        page = await self._page(
            query, request, lambda db, part: list_lost(db, member, request.account, part)
        )
        for shard in self._ctx.shards:
            await shard.sync()
            for fork in shard.forks:
                row = page.forks.add(
                    shard=shard.name,
                    last_order_id=fork.last_order_id,
                    last_trade_id=fork.last_trade_id,
                    first_id=fork.first_id,
                )
                row.fork_time.FromNanoseconds(fork.fork_ts_ns)
        return page

    async def _page[T](
        self,
        query: _Query,
        request: Any,
        read: Callable[[sa.Connection, PageWindow], tuple[T, Key | None]],
    ) -> T:
        filters = [
            (given.name, str(value))
            for given, value in request.ListFields()
            if not given.name.startswith("page_")
        ]
        period = lookups.period(request) if hasattr(request, "start_time") else range(ID_MAX)
        window = PageWindow(
            (period.start, -ID_MAX),
            (period.stop, -ID_MAX),
            tokens.page_size(request.page_size),
            getattr(request, "oldest_first", False),
        )
        if request.page_token:
            window = window.after(_key_of(*tokens.decode_named_token(request.page_token, *filters)))
        page: Any
        page, following = await self._read(query, lambda db: read(db, window))
        if following:
            ts_ns, tie = following
            page.next_page_token = tokens.encode_page_token(ts_ns, *filters, name=str(tie))
        return page  # type: ignore[no-any-return]

    async def _read[T](self, query: _Query, work: Callable[[sa.Connection], T]) -> T:
        """A caller gets one of the store's threads at a time, so it cannot crowd out others."""
        who, loop = query.call.principal, asyncio.get_running_loop()
        patience_s = 2 * self._ctx.config.wait_ms / 1000  # in case the loop ends first

        def ask(asked: Sequence[Asked]) -> list[Any]:
            return asyncio.run_coroutine_threadsafe(self._ask(asked), loop).result(patience_s)

        def read(db: sa.Connection) -> T:
            attach_copies(db, copies, ask)
            return work(db)

        turn = self._turns.setdefault((who.operator, who.member, who.account), asyncio.Lock())
        async with turn:
            copies = {
                number: self._shards[number].remote.view(is_left_out=number in query.left_out)
                for number in self._handed_over()
            }
            result = await self._store.read(read)
        for number in self._handed_over() - copies.keys():
            raise OutdatedView(number)
        return result

    async def _ask(self, asked: Sequence[Asked]) -> list[Any]:
        reads = (self._shards[view.shard].remote.read(view, read) for view, read in asked)
        return await asyncio.gather(*reads)

    def _handed_over(self) -> set[int]:
        return {number for number, one in self._shards.items() if one.is_handed_over}

    def _scope(
        self, request: Any, call: Call, listings: list[int], *, needs_member: bool = True
    ) -> OrderQueryScope:
        directory = self._ctx.directory
        member_id = readable_member_id(call.principal, request.member, directory)
        if member_id == EVERY_MEMBER and (needs_member or request.account):
            raise invalid("member", "name the member whose orders are meant")
        accounts: list[int] = []
        if request.account:
            accounts = [named_account(directory, member_id, request.account).account_id]
        elif listings and member_id and len(directory.account_ids(member_id)) <= RANGES_MAX:
            accounts = list(directory.account_ids(member_id))
        return OrderQueryScope(member_id, accounts, listings)

    async def _listings(self, query: _Query, symbol: str) -> list[int]:
        """Catch up with the shards that matter for a symbol ("" = all); returns its listings."""
        symbol = symbol.strip().upper()
        family = self._catalog.family(symbol)
        if family and family.shard is not None:
            await self._catch_up(query, [family.shard])
            if self._catalog.family(symbol) == family:
                return family.listings
        await self._catch_up(query, self._followers)
        if not symbol:
            return []
        if (family := self._catalog.family(symbol)) is None:
            raise unknown_instrument(symbol)
        return family.listings

    async def _catch_up(self, query: _Query, shards: Iterable[int]) -> None:
        """Raises NotServing, except for shards that are down if the query allows that."""

        async def reach(number: int) -> None:
            source = self._shards.get(number) or self._followers[number]
            shard = source.shard
            await shard.if_up(source.catch_up())
            if shard.is_down and not query.allows_partial:
                raise NotServing(INCOMPLETE, shard.outage().message)
            if shard.is_down:
                query.down[number] = shard.name
                if number in self._shards and not self._shards[number].is_reachable:
                    _leave_out(query, shard)

        try:
            async with asyncio.timeout(self._ctx.config.wait_ms / 1000):
                await asyncio.gather(*(reach(x) for x in shards if x not in query.left_out))
        except TimeoutError:
            raise self._behind() from None

    def _behind(self) -> NotServing:
        return NotServing(
            INCOMPLETE,
            f"the order store has not caught up with the market within {self._ctx.config.wait_ms} "
            "ms; try again, and see `exctl service list`",
        )

    def _names(self, member_id: int, account_id: int) -> tuple[str, str]:
        directory = self._ctx.directory
        account = directory.account(account_id)
        return lookups.member_name(directory, member_id), account.name if account else ""


def _leave_out(query: _Query, shard: Shard) -> None:
    query.down[shard.number] = shard.name
    query.left_out.add(shard.number)


def _key_of(ts_ns: int, tie: str) -> Key:
    try:
        key = ts_ns, int(tie)
    except ValueError:
        raise tokens.unknown_token() from None
    if max(map(abs, key)) >= ID_MAX:
        raise tokens.unknown_token()
    return key
