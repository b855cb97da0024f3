"""OrderHistoryService: whose rows a caller may read, and whether the store has them all."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar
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
from exchange.services.orders.follower import ShardFollower
from exchange.services.orders.lost import list_lost
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.paging import Key, PageWindow
from exchange.services.orders.queries import ID_MAX, RANGES_MAX, OrderQueryScope
from exchange.services.runtime import Context, lookups
from exchange.services.runtime.state.store import Store

T = TypeVar("T")

INCOMPLETE = "ORDERS_INCOMPLETE"


class OrderHistoryServicer:
    """The gRPC servicer for past orders, fills and trades.

    Every call first waits until the store has what the primaries have.
    """

    def __init__(
        self,
        ctx: Context[Config],
        store: Store,
        catalog: InstrumentCatalog,
        followers: Mapping[int, ShardFollower],
    ) -> None:
        self._ctx, self._store, self._catalog, self._followers = ctx, store, catalog, followers
        self._messages = MessageBuilder(catalog, self._names)
        self._turns: WeakValueDictionary[tuple[str, ...], asyncio.Lock] = WeakValueDictionary()

    async def GetOrderRecord(
        self, request: pb.GetOrderRecordRequest, call: Call
    ) -> pb.GetOrderRecordResponse:
        order_id = request.order_id
        if bool(order_id) == bool(identifier(request.cl_ord_id, "cl_ord_id")):
            raise invalid("order_id", "exactly one of order_id and cl_ord_id is required")
        if order_id and not request.symbol:
            await self._catch_up({shard_number(order_id)} & self._followers.keys())
            if self._ctx.is_sharded and await self._read(
                call, lambda db: queries.is_in_transit(db, order_id)
            ):
                await self._catch_up(self._followers)
            listings: list[int] = []
        else:
            listings = await self._listings(request.symbol)
        scope = self._scope(request, call, listings, needs_member=not order_id)
        strict = bool(default_of(self._ctx.directory.edition, "refuse_reused_ids"))
        record = await self._read(
            call, lambda db: queries.get_order(db, self._messages, scope, request, is_strict=strict)
        )
        return pb.GetOrderRecordResponse(record=record)

    async def ListOrderHistory(
        self, request: pb.ListOrderHistoryRequest, call: Call
    ) -> pb.ListOrderHistoryResponse:
        """Orders by entry time."""
        scope = self._scope(request, call, await self._listings(request.symbol))
        return await self._page(
            call,
            request,
            lambda db, part: queries.list_orders(db, self._messages, scope, part, request),
        )

    async def ListFills(self, request: pb.ListFillsRequest, call: Call) -> pb.ListFillsResponse:
        """Fills by time."""
        down: list[str] = []
        listings = await self._listings(request.symbol, down if request.allow_partial else None)
        scope = self._scope(request, call, listings)
        seqs = {number: follower.seq for number, follower in self._followers.items()}

        def read(db: sa.Connection, window: PageWindow) -> tuple[pb.ListFillsResponse, Key | None]:
            page, following = queries.list_fills(db, self._messages, scope, window, request)
            page.unavailable_shards.extend(dict.fromkeys(down))
            for number, seq in seqs.items():
                page.seqs[number] = max(seq, queries.last_written(db, number))
            return page, following

        return await self._page(call, request, read)

    async def ListTradeHistory(
        self, request: pb.ListTradeHistoryRequest, call: Call
    ) -> pb.ListTradeHistoryResponse:
        """Public trades by time."""
        if not request.symbol:
            raise invalid("symbol", "is required")
        scope = OrderQueryScope(listings=await self._listings(request.symbol))
        return await self._page(
            call,
            request,
            lambda db, part: queries.list_trades(db, self._messages, scope, part, request),
        )

    async def ListLostActivity(
        self, request: pb.ListLostActivityRequest, call: Call
    ) -> pb.ListLostActivityResponse:
        """What forks took back, also of members and accounts that they took back."""
        await self._catch_up(self._followers)
        name(request.account, "account")
        member = name(request.member, "member") or call.principal.member
        if not call.principal.operator:
            readable_member_id(call.principal, member, self._ctx.directory)
        if request.account and not member:
            raise invalid("member", "an account is a member's; name the member")
        page = await self._page(
            call, request, lambda db, part: list_lost(db, member, request.account, part)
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

    async def _page(
        self,
        call: Call,
        request: Any,
        read: Callable[[sa.Connection, PageWindow], tuple[T, Key | None]],
    ) -> T:
        filters = [
            (field.name, str(value))
            for field, value in request.ListFields()
            if not field.name.startswith("page_")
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
        page, following = await self._read(call, lambda db: read(db, window))
        if following:
            ts_ns, tie = following
            page.next_page_token = tokens.encode_page_token(ts_ns, *filters, name=str(tie))
        return page  # type: ignore[no-any-return]

    async def _read(self, call: Call, work: Callable[[sa.Connection], T]) -> T:
        """A caller gets one of the store's threads at a time, so it cannot crowd out others."""
        who = call.principal
        turn = self._turns.setdefault((who.operator, who.member, who.account), asyncio.Lock())
        async with turn:
            return await self._store.read(work)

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

    async def _listings(self, symbol: str, down: list[str] | None = None) -> list[int]:
        """Catch up with the shards that matter for a symbol ("" = all); returns its listings."""
        symbol = symbol.strip().upper()
        family = self._catalog.family(symbol)
        if family and family.shard is not None:
            await self._catch_up([family.shard], down)
            if self._catalog.family(symbol) == family:
                return family.listings
        await self._catch_up(self._followers, down)
        if not symbol:
            return []
        if (family := self._catalog.family(symbol)) is None:
            raise unknown_instrument(symbol)
        return family.listings

    async def _catch_up(self, shards: Iterable[int], down: list[str] | None = None) -> None:
        """Raises NotServing, except for shards that are down if there is a list for them."""

        async def reach(follower: ShardFollower) -> None:
            shard = follower.shard
            await shard.if_up(follower.catch_up())
            if shard.is_down and down is None:
                raise NotServing(INCOMPLETE, shard.outage().message)
            if shard.is_down and down is not None:
                down.append(shard.name)

        wait_ms = self._ctx.config.wait_ms
        try:
            async with asyncio.timeout(wait_ms / 1000):
                await asyncio.gather(*(reach(self._followers[number]) for number in shards))
        except TimeoutError:
            raise NotServing(
                INCOMPLETE,
                f"the order store has not caught up with the market within {wait_ms} ms; "
                "try again, and see `exctl service list`",
            ) from None

    def _names(self, member_id: int, account_id: int) -> tuple[str, str]:
        directory = self._ctx.directory
        account = directory.account(account_id)
        return lookups.member_name(directory, member_id), account.name if account else ""


def _key_of(ts_ns: int, tie: str) -> Key:
    try:
        key = ts_ns, int(tie)
    except ValueError:
        raise tokens.unknown_token() from None
    if max(map(abs, key)) >= ID_MAX:
        raise tokens.unknown_token()
    return key
