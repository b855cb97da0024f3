"""A member's private channels."""

from __future__ import annotations

import asyncio
from typing import Annotated

import msgspec

from exchange.client.decimals import INT64_MAX
from exchange.client.messages import ExecutionReport
from exchange.errors import invalid
from exchange.model.enums import ExecType
from exchange.model.market.order_limits import without_wire_units
from exchange.model.reject import RejectReason
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Id, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.market import account_views as views
from exchange.services.web.market import venue_reports
from exchange.services.web.market.triggered_stops import TriggeredStops
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import batches
from exchange.services.web.websocket import Updates, channel

REVALUE_S = 0.5
Position = Annotated[str, msgspec.Meta(pattern="^[1-9][0-9]{0,999}$")]
"""On a sharded venue it exceeds 64 bits."""


class Owner(Params, frozen=True):
    """Parameters of a private WebSocket channel: whose data; by default all of the caller's."""

    account: Name = ""
    member: Name = ""


class ExecutionParams(Owner, frozen=True):
    """Parameters of the WebSocket channel of executions: whose, and where to resume."""

    from_seq: Id | Position | None = None


class Execution(View):
    """An execution report on the WebSocket. A rejection has a code and detail, and no order."""

    seq: str
    exec_type: str
    client_order_id: str
    order: views.Order | None = None
    fill: views.Fill | None = None
    code: str | None = None
    detail: str = ""


@channel("executions", Permission.ACCOUNT_READ, conflate=False)
async def executions(call: Call, params: ExecutionParams, topic: Topic) -> Updates:
    """Every execution report, once and in order."""
    member, account = call.member(params.member), call.account(params.account)
    if account:
        await call.require_account(member, account)
    start = topic.next_seq or int(params.from_seq or 0)
    if start > INT64_MAX and not call.ctx.is_sharded:
        raise invalid("fromSeq", f"must be at most {INT64_MAX}")
    stops = TriggeredStops()
    async with topic.client.executions(start, member=member) as stream:
        async for rows in batches(stream):
            data = [await _execution(call, row, stops) for row in views.new_reports(rows, account)]
            if data or not rows:
                yield TopicUpdate(data, stream.next_seq - 1, [])


async def _execution(call: Call, report: ExecutionReport, stops: TriggeredStops) -> Execution:
    report = venue_reports.make_unique(call.ctx, report)
    kind = ExecType(report.exec_type).name
    detail = without_wire_units(report.text)
    execution = Execution(str(report.exec_id), kind, report.cl_ord_id, detail=detail)
    if report.reject_reason:
        execution.code = RejectReason(report.reject_reason).name
    else:
        market = await call.markets.get(report.symbol)
        execution.order = views.order_view(market, report)
        execution.order.triggered = stops.follow(report)
        execution.fill = views.fill_view(market, report) if report.trade_id else None
    return execution


@channel("portfolio", Permission.ACCOUNT_READ)
async def portfolio(call: Call, params: Owner, topic: Topic) -> Updates:
    """Balances, positions and P&L. They are polled, because any price change moves them."""
    member, account = call.member(params.member), call.account(params.account)
    before = None
    while True:
        call.require_all_shards()
        rows = await topic.client.portfolios(member, account)
        if rows != before:
            yield TopicUpdate([await views.portfolio_view(call.markets, row) for row in rows])
        before = rows
        await asyncio.sleep(REVALUE_S)
