"""The queries of the service. Each runs on a thread, in one consistent view of the home store."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, NamedTuple

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.model.money.risk_event import TradeBusted
from exchange.model.orders.identity import reused_id_text
from exchange.model.store.shards import id_base, shard_number
from exchange.schedule.moments import show_moment
from exchange.services.orders import client_id_index, time_index, trades
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.moves import rows_of
from exchange.services.orders.paging import Entry, Key, PageWindow, in_order, read_page
from exchange.services.orders.records import OrderRow
from exchange.services.orders.retention import EXECUTED, UNFILLED, in_shard
from exchange.services.orders.schema import LINKS, PAGES
from exchange.services.orders.time_index import NEIGHBOUR_BITS, IndexList, TimeIndex
from exchange.services.orders.venue_rows import VenueRows
from exchange.services.runtime.cluster.venue_directory import local_id

Fill = tuple[trades.StoredTrade, int]
"""An event, and the id of one of its sides."""

ALIASES_MAX = 1000
RANGES_MAX = 8
ID_MAX = (1 << 63) - 1


class OrderQueryScope(NamedTuple):
    """The member, accounts and instruments that a query of the order store covers.

    Member 0 is any; no accounts or listings are all.
    """

    member_id: int = 0
    accounts: Sequence[int] = ()
    listings: Sequence[int] = ()

    def has(self, row: OrderRow) -> bool:
        """Whether an order is inside it."""
        order = row.record.order
        return (
            self.member_id in {0, order.member_id}
            and (not self.accounts or order.account_id in self.accounts)
            and self.covers(row.listing)
        )

    def covers(self, listing: int) -> bool:
        """Whether a listing is inside it."""
        return not self.listings or listing in self.listings

    def reaches(self, shard: int) -> bool:
        """Whether any of its listings is on a shard."""
        return not self.listings or any(local_id(one)[0] == shard for one in self.listings)

    def lists(self, db: sa.Connection, of_member: TimeIndex) -> list[IndexList]:
        """Its lists of orders or fills. Those of a member also have other listings."""
        if self.accounts and self.listings:
            return [
                IndexList(of_member + 2, x, one) for x in self.accounts for one in self.listings
            ]
        kind = of_member + bool(self.accounts)
        lists: set[IndexList] = set()
        for owner in self.accounts or [self.member_id]:
            lists.update(time_index.of_all_shards(db, kind, owner))
            lists.update(IndexList(kind, owner, shard) for shard in VenueRows(db).copies)
        return sorted(one for one in lists if self.reaches(one.part))

    def linked(self, db: sa.Connection, window: PageWindow) -> Iterator[Iterable[Entry]]:
        """The scope's lists of the orders in LINKS."""
        parts = [LINKS.c.account_id == one for one in self.accounts]
        if self.listings:
            parts = [part & (LINKS.c.listing == one) for part in parts for one in self.listings]
        for part in parts or [LINKS.c.member_id == self.member_id]:
            rows = in_order(db, LINKS.c.place, part & (LINKS.c.superseded == 0), window)
            # Key 0 loads nothing, so an order in another listing needs no other shard's store.
            yield ((x.ts_ns, x.place, x.id if self.covers(x.listing) else 0) for x in rows)


def get_order(
    db: sa.Connection,
    messages: MessageBuilder,
    scope: OrderQueryScope,
    request: pb.GetOrderRecordRequest,
    *,
    is_strict: bool = False,
) -> pb.OrderRecord:
    """An order with all its ids. Raises ClientFault. `is_strict` is `refuse_reused_ids`."""
    venue = VenueRows(db)
    if request.order_id:
        rows = _by_order_id(venue, scope, request.order_id)
    else:
        rows = _by_client_id(venue, scope, request, is_strict=is_strict)
    if not rows:
        since = venue.horizon(UNFILLED, EXECUTED)
        kept = f"; orders entered before {show_moment(since)} may have been deleted" * bool(since)
        name = request.order_id or request.cl_ord_id
        raise ClientFault("UNKNOWN_ORDER", f"there is no order {name!r}{kept}")
    message = messages.order(rows[-1])
    message.order_ids.extend(row.id for row in rows if row.id > 0)
    message.first_cl_ord_id = rows[0].record.first_cl_ord_id
    message.cl_ord_ids.append(message.first_cl_ord_id)
    for row in rows:
        message.cl_ord_ids.extend(venue.aliases(row, ALIASES_MAX))
    return message


def is_in_transit(db: sa.Connection, order_id: int) -> bool:
    """Whether another shard may know more about an order."""
    row = _order(VenueRows(db), order_id)
    return row is not None and bool(row.record.arrived_in or row.record.left_in)


def list_orders(
    db: sa.Connection,
    messages: MessageBuilder,
    scope: OrderQueryScope,
    window: PageWindow,
    request: pb.ListOrderHistoryRequest,
) -> tuple[pb.ListOrderHistoryResponse, Key | None]:
    """A page of orders, and where the next begins."""
    response, venue = pb.ListOrderHistoryResponse(), VenueRows(db)
    start = _start(venue, scope, request, "from_order_id")
    kinds = (EXECUTED,) if request.executed_only else (EXECUTED, UNFILLED)
    window = _bounded(request, response, window, start, venue.horizon(*kinds))

    def is_wanted(row: OrderRow) -> bool:
        if row.superseded or not scope.covers(row.listing):
            return False
        if request.executed_only:
            return bool(row.record.order.cum_qty)
        return row.id > 0 or not request.accepted_only

    def load(entries: Sequence[Entry]) -> Iterator[OrderRow | None]:
        found = venue.orders(key for _, _, key in entries)
        for entry in entries:
            row = found.get(entry[2])
            yield row if row and venue.is_listed_at(row, entry) and is_wanted(row) else None

    ranges = [
        *venue.entries(scope.lists(db, TimeIndex.ORDERS_OF_MEMBER), window),
        *venue.seeded_entries(scope.member_id, scope.accounts, scope.reaches, window),
        *scope.linked(db, window),
    ]
    rows, following = read_page(ranges, window, load)
    _bounded(request, response, window, start, venue.horizon(*kinds))  # after a purge meanwhile
    for row in rows:
        response.records.append(messages.order(row))
        if row.record.arrived_in:
            response.records[-1].first_cl_ord_id = rows_of(db, row)[0].record.first_cl_ord_id
    return response, following


def list_fills(
    db: sa.Connection,
    messages: MessageBuilder,
    scope: OrderQueryScope,
    window: PageWindow,
    request: pb.ListFillsRequest,
) -> tuple[pb.ListFillsResponse, Key | None]:
    """A page of fills, and where the next begins."""
    response, venue, orders = pb.ListFillsResponse(), VenueRows(db), []
    start = _start(venue, scope, request, "from_trade_id")
    start, since = start and (start[0], 2 * start[1]), venue.horizon(EXECUTED)
    if request.order_id:
        orders = _by_order_id(venue, scope, request.order_id)
        if orders and not request.HasField("start_time"):
            start = start or (min(row.record.entry_ns for row in orders), 0)
    window = _bounded(request, response, window, start, since)

    def load(entries: Sequence[Entry]) -> Iterator[Fill | None]:
        found = venue.trades(fill_id // 2 for _, fill_id, _ in entries)
        for _, fill_id, _ in entries:
            row = found.get(fill_id // 2)
            yield (row, fill_id) if row and (orders or scope.covers(row.listing)) else None

    lists = () if request.order_id else scope.lists(db, TimeIndex.FILLS_OF_MEMBER)
    ranges = venue.entries(lists, window)
    for order in orders:
        neighbours = IndexList(TimeIndex.FILLS_OF_ORDERS, order.id >> NEIGHBOUR_BITS)
        ranges += venue.entries([neighbours], window, order_id=order.id)
    fills, following = read_page(ranges, window, load)
    response.fills.extend(fill_messages(db, messages, _net(venue, fills) if request.net else fills))
    _bounded(request, response, window, start, venue.horizon(EXECUTED))  # after a purge meanwhile
    return response, following


def _net(venue: VenueRows, fills: Sequence[Fill]) -> list[Fill]:
    """The fills that stand, with their corrected terms."""
    revisions, found = venue.revisions(row for row, _ in fills), []
    for row, fill_id in fills:
        event, revision = row.event, revisions.get(row.event.trade_id)
        if row.is_revision or isinstance(revision, TradeBusted):
            continue
        if revision:
            fields = ("price", "qty", "buy_fee", "sell_fee", "currency")
            event = replace(event, **{name: getattr(revision, name) for name in fields})
        found.append((row._replace(event=event), fill_id))
    return found


def fill_messages(
    db: sa.Connection, messages: MessageBuilder, fills: Sequence[Fill]
) -> list[pb.FillRecord]:
    """Fills as messages, with their orders' first ids."""
    keys = [(row.event.sell if fill_id % 2 else row.event.buy).order_id for row, fill_id in fills]
    first = {key: row.first_order_id for key, row in VenueRows(db).orders(keys).items()}
    return [messages.fill(*fill, first.get(key, 0)) for fill, key in zip(fills, keys, strict=True)]


def list_trades(
    db: sa.Connection,
    messages: MessageBuilder,
    scope: OrderQueryScope,
    window: PageWindow,
    request: pb.ListTradeHistoryRequest,
) -> tuple[pb.ListTradeHistoryResponse, Key | None]:
    """A page of public trades, and where the next begins."""
    response, venue = pb.ListTradeHistoryResponse(), VenueRows(db)
    start = _start(venue, scope, request, "from_trade_id")
    window = _bounded(request, response, window, start, venue.horizon(EXECUTED))

    def load(entries: Sequence[Entry]) -> Iterator[trades.StoredTrade | None]:
        found = venue.trades(place for _, place, _ in entries)
        return (found.get(place) for _, place, _ in entries)

    lists = [IndexList(TimeIndex.TRADES, one) for one in scope.listings]
    rows, following = read_page(venue.entries(lists, window), window, load)
    revisions = venue.revisions(rows)
    _bounded(request, response, window, start, venue.horizon(EXECUTED))  # after a purge meanwhile
    for row in rows:
        revision = revisions.get(row.event.trade_id)
        if not (request.net and isinstance(revision, TradeBusted)):
            response.trades.append(messages.trade(row, revision))
    return response, following


def last_written(db: sa.Connection, shard: int) -> int:
    """An event of a shard up to which this view has all fills, and after which it has none."""
    if copy := VenueRows(db).copies.get(shard):
        return copy.through - id_base(shard)
    place = db.scalar(sa.select(sa.func.max(PAGES.c.id)).where(in_shard(PAGES.c.id, shard)))
    return place - id_base(shard) if place else 0


def _order(venue: VenueRows, key: int) -> OrderRow | None:
    return venue.orders([min(key, ID_MAX)]).get(key)


def _by_order_id(venue: VenueRows, scope: OrderQueryScope, order_id: int) -> list[OrderRow]:
    if row := _order(venue, order_id):
        return venue.rows_of(row) if scope.has(row) else []
    since = venue.horizon(UNFILLED, EXECUTED, shard=shard_number(order_id))
    if since and _after(_order_up_to(venue, min(order_id, ID_MAX)))[0] < since:
        raise _beyond_retention(f"order {order_id} is not kept", since)
    return []


def _by_client_id(
    venue: VenueRows, scope: OrderQueryScope, request: pb.GetOrderRecordRequest, *, is_strict: bool
) -> list[OrderRow]:
    """Recent uses of the id come first, so that finding them never waits for cold storage."""
    for only_recent in (True, False) if venue.has_cold_rows else (False,):
        uses = venue.uses(scope.member_id, request.cl_ord_id, scope.reaches, recent=only_recent)
        if rows := _by_use(venue, scope, request, uses, is_strict=is_strict):
            return rows
    return []


def _by_use(
    venue: VenueRows,
    scope: OrderQueryScope,
    request: pb.GetOrderRecordRequest,
    uses: list[client_id_index.ClientIdEntry],
    *,
    is_strict: bool,
) -> list[OrderRow]:
    """The engine's rule (R10.3): the own id scope, then the member's, then the only other one."""
    uses = [one for one in uses if not scope.accounts or one.account_id in scope.accounts]

    def newest(id_scope: int) -> OrderRow | None:
        found = venue.orders(one.key for one in uses if one.id_scope == id_scope).values()
        inside = [row for row in found if scope.covers(row.listing)]
        live = {shard_number(row.id): row for row in inside if row.record.order.leaves_qty}
        if is_strict and len({row.first_order_id for row in live.values()}) > 1:
            raise ClientFault("AMBIGUOUS_CL_ORD_ID", reused_id_text(request.cl_ord_id))
        return max(inside, key=lambda row: (row.ts_ns, row.place), default=None)

    own = request.id_scope or (scope.accounts[0] if request.account else 0)
    for id_scope in dict.fromkeys((own, 0)):
        if row := newest(id_scope):
            return venue.rows_of(row)
    others = list(islice(filter(None, map(newest, {one.id_scope for one in uses})), 2))
    if len(others) > 1:
        raise ClientFault(
            "AMBIGUOUS_CL_ORD_ID",
            f"several accounts or sessions have used {request.cl_ord_id!r}; "
            "name the account or the order id",
        )
    return venue.rows_of(others[0]) if others else []


class _Found(NamedTuple):
    """A stored order or trade that a query found by its id."""

    id: int
    listing: int
    key: Key


def _order_up_to(venue: VenueRows, order_id: int) -> _Found | None:
    """The order with an id, or else the one of that shard with the next lower id."""
    key = venue.key_up_to(order_id)
    row = None if key is None else _order(venue, key)
    return row and _Found(row.id, row.listing, (row.ts_ns, row.place))


def _trade_up_to(venue: VenueRows, trade_id: int) -> _Found | None:
    row = venue.trade_up_to(trade_id)
    return row and _Found(row.event.trade_id, row.listing, (row.ts_ns, row.place))


def _after(found: _Found | None) -> Key:
    return (found.key[0], found.key[1] + 1) if found else (0, 0)


def _start(venue: VenueRows, scope: OrderQueryScope, request: Any, field: str) -> Key | None:
    """Where a list from an id on begins.

    Ids rise with time only within one shard. A client that asks for its last id plus one must also
    get the rows that followed on another shard.
    """
    if not request.HasField(field):
        return None
    first_id = min(getattr(request, field), ID_MAX)
    shards = {local_id(listing)[0] for listing in scope.listings}
    if not first_id or (shards and shard_number(first_id) not in shards):
        return (ID_MAX, 0) if shard_number(first_id) > max(shards, default=0) else (0, 0)
    up_to = _order_up_to if field == "from_order_id" else _trade_up_to
    earlier = up_to(venue, first_id - 1)
    if earlier and earlier.id == first_id - 1 and scope.covers(earlier.listing):
        return _after(earlier)
    if (own := up_to(venue, first_id)) and own.id == first_id and scope.covers(own.listing):
        return own.key
    return _after(earlier if shard_number(first_id - 1) == shard_number(first_id) else None)


def _bounded(
    request: Any, response: Any, window: PageWindow, start: Key | None, since: int
) -> PageWindow:
    """A window from a start on. Raises ClientFault if the request reaches back beyond `since`."""
    if since:
        response.complete_since.FromNanoseconds(since)
        first_ns = max(request.start_time.ToNanoseconds(), start[0] if start else 0)
        if ((start or request.HasField("start_time")) and first_ns < since) or (
            request.HasField("end_time") and request.end_time.ToNanoseconds() <= since
        ):
            raise _beyond_retention("the list would be incomplete; ask for a later start", since)
    return window._replace(low=max(window.low, start or (0, 0)))


def _beyond_retention(what: str, since: int) -> ClientFault:
    return ClientFault(
        "BEYOND_RETENTION", f"the store is complete only since {show_moment(since)}: {what}"
    )
