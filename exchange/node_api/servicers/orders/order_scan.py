"""The orders of the trading day by order_id, in slices.

A query pauses the engine, so each slice is a separate query and shows its own moment.
"""

from __future__ import annotations

from itertools import takewhile
from typing import NamedTuple

from exchange.engine.port import Engine, OrderView
from exchange.engine.retirement_views import RetiredId
from exchange.errors import ClientFault
from exchange.feeds.index.order_accounts import search
from exchange.model.enums import OrdStatus
from exchange.model.event import EventKind
from exchange.model.orders.identity import AMBIGUOUS
from exchange.model.reject import TEXT, RejectReason
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.model.store.shards import id_base, shard_number
from exchange.rpc.ports import Core

SLICE = 64
"""Orders asked for at a time: 1 or 2 ms in which the engine matches nothing."""

RUNS = 64
"""Records of the index's account column that are searched at a time: at most 1 MB."""

Listed = dict[int, OrderView | RetiredId]
"""What the engine has of some orders, by ascending order id."""


class OrderScanFilter(NamedTuple):
    """The filter of a listing of orders: member, instrument and whether open; 0 = any."""

    member_id: int = 0
    instrument_id: int = 0
    is_live: bool = False


async def order_slice(
    core: Core, scope: OrderScanFilter, after: int, limit: int = SLICE
) -> tuple[list[OrderView], int]:
    """The first orders with order_id > `after`, at most `limit` and SLICE.

    The second value is the order_id after which to go on; 0 = there are no more.
    """
    most = min(limit, SLICE)
    async with core.feeds.read_scheduler.slice():
        listed = await core.query(lambda engine: _listed(engine, scope, after, most))
    return await _views(core, listed), max(listed) if len(listed) == most else 0


async def account_slice(
    core: Core, scope: OrderScanFilter, account_id: int, after: int, limit: int
) -> tuple[list[OrderView], int]:
    """As `order_slice`, of one account. Where the index lacks the accounts, it may give more."""
    of_member = OrderScanFilter(scope.member_id)

    def read(engine: Engine) -> Listed:
        nearest = ((key, _listed(engine, of_member, key - 1, 1)) for key in order_ids)
        return {key: found[key] for key, found in nearest if key in found}

    async with core.feeds.read_scheduler.slice():
        first = min(await core.query(lambda engine: _listed(engine, scope, after, 1)), default=0)
        if not first:
            return [], 0
        runs = core.feeds.history.order_accounts(first, RUNS)
        order_ids, following = search(runs, account_id, first - 1, min(limit, SLICE))
        listed = await core.query(read) if order_ids else {}
    if following < first:
        views, following = await order_slice(core, scope, after)
        return [view for view in views if view.order.account_id == account_id], following
    wanted = {key: x for key, x in listed.items() if scope.instrument_id in {0, _instrument(x)}}
    return await _views(core, wanted), following


def _instrument(one: OrderView | RetiredId) -> int:
    return (one.order if isinstance(one, OrderView) else one).instrument_id


def _listed(engine: Engine, scope: OrderScanFilter, after: int, limit: int) -> Listed:
    asked = (scope.member_id, scope.instrument_id, after, limit)
    found: Listed = {} if scope.is_live else {x.ref: x for x in engine.retired_orders(*asked)}
    found |= {view.order.order_id: view for view in engine.orders(*asked, live=scope.is_live)}
    return {order_id: found[order_id] for order_id in sorted(found)[:limit]}


async def _views(core: Core, listed: Listed) -> list[OrderView]:
    views = {key: one for key, one in listed.items() if isinstance(one, OrderView)}
    if retired := listed.keys() - views.keys():
        views |= await core.feeds.retired.orders(retired)
    return [views[order_id] for order_id in listed if order_id in views]


async def order_by_id(core: Core, member_id: int, order_id: int) -> OrderView | None:
    """An order of the trading day. The caller checks whose it is."""
    if view := await core.query(lambda engine: engine.order(order_id)):
        return view
    records = await core.query(lambda engine: engine.retired_orders(member_id, 0, order_id - 1, 1))
    if records and records[0].ref == order_id:
        return await _details(core, records[0], member_id, "")
    usage = await core.query(lambda engine: engine.usage())
    if not usage.retired_ids or order_id - id_base(shard_number(order_id)) > core.last_seq:
        return None
    view = (await core.feeds.retired.orders([order_id])).get(order_id)  # its id may have expired
    return view if view and view.last_ts_ns > usage.day_start_ns else None


async def order_by_client_id(
    core: Core, member_id: int, cl_ord_id: str, scope: int = 0, account_id: int = 0
) -> OrderView | None:
    """The order that a client order id is about, found as a cancel finds it (R10.4)."""
    key = (member_id, cl_ord_id, scope)
    if view := await core.query(lambda engine: engine.order_by_cl_ord_id(*key)):
        return view
    record = await core.query(lambda engine: engine.retired_id(*key))
    if record is None or not record.ref:
        order_id = await core.query(lambda engine: engine.resolve_id(*key, account_id))
        if not (order_id or scope or record):
            order_id = await _retired_in_a_session(core, member_id, cl_ord_id)
        if order_id == AMBIGUOUS:
            reason = RejectReason.AMBIGUOUS_CL_ORD_ID
            raise ClientFault(reason.name, f"{cl_ord_id!r}: {TEXT[reason]}")
        return await order_by_id(core, member_id, order_id) if order_id else None
    if record.outcome != EventKind.REJECTED and not record.ord_status:
        return await order_by_id(core, member_id, record.ref)  # it may live on under another id
    return await _details(core, record, member_id, cl_ord_id)


async def _retired_in_a_session(core: Core, member_id: int, cl_ord_id: str) -> int:
    """An order id, 0 or AMBIGUOUS. The engine keeps a retired id only as a hash with its scope."""
    prefix = f"{member_id}/"
    keys = (key for key, _ in core.directory.records.items(SESSION_SCOPES, prefix))
    names = (key[len(prefix) :] for key in takewhile(lambda key: key.startswith(prefix), keys))
    scopes = [int(name) for name in names if name.isdecimal() and int(name) < 1 << 32]

    def read(engine: Engine) -> set[int]:
        return {engine.resolve_id(member_id, cl_ord_id, scope) for scope in scopes} - {0}

    found = await core.query(read) if scopes else set()
    return AMBIGUOUS if len(found) > 1 else max(found, default=0)


async def _details(core: Core, record: RetiredId, member_id: int, cl_ord_id: str) -> OrderView:
    retired = core.feeds.retired
    if record.outcome == EventKind.REJECTED:
        view = await retired.rejected(member_id, record.key, record.ref)
    else:
        view = (await retired.orders([record.ref])).get(record.ref)
    if view is None:
        status = OrdStatus(record.ord_status or OrdStatus.REJECTED).name
        raise ClientFault(
            "SEQ_NOT_AVAILABLE",
            f"order {cl_ord_id or record.ref!r} is {status}; this node no longer has its events",
        )
    return view
