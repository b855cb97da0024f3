"""RunawayService: runaway limits (R9.5), and notices of trips and liquidations."""

from __future__ import annotations

from itertools import islice

from msgspec.structs import replace

from exchange.api.v1 import runaway_service_pb2 as pb
from exchange.engine.risk_views import RunawayView
from exchange.model.command import Command
from exchange.model.enums import KillScope
from exchange.model.market.runaway import RunawayLimits, RunawayMeasure, SetRunawayLimits
from exchange.model.store.shards import shard_share
from exchange.node_api.servicers.admin_submitter import AdminFields, AdminSubmitter, admin_rpc
from exchange.node_api.servicers.risk_pages import readable
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import margin as to
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_text
from exchange.rpc.translate.page_token import (
    decode_named_token,
    decode_page_token,
    encode_page_token,
    join_ids,
    page_size,
)


class RunawayServicer:
    """The gRPC servicer for runaway limits, and for notices of trips and liquidations."""

    def __init__(self, core: Core) -> None:
        self._core, self._directory = core, core.directory
        self._desk = AdminSubmitter(core)

    @admin_rpc(pb.SetRunawayLimitsResponse)
    def SetRunawayLimits(self, request: pb.SetRunawayLimitsRequest, by: AdminFields) -> Command:
        """Replace one set of limits."""
        return SetRunawayLimits(to.runaway_limits_of(request.limits, self._directory), **by)

    async def ListRunawayLimits(
        self, request: pb.ListRunawayLimitsRequest, call: Call
    ) -> pb.ListRunawayLimitsResponse:
        """Limits with their figures."""
        size, whose = page_size(request.page_size), readable(request, call, self._directory)
        after = decode_named_token(request.page_token, *whose)
        views, now_ns = await self._core.query(lambda engine: (engine.runaway(), engine.now_ns))
        rest = [x for x in views if _place(x) > after and self._is_of(x.limits, *whose)]
        answer = pb.ListRunawayLimitsResponse(
            header=response_header(self._core),
            statuses=[self._status(view, now_ns) for view in rest[:size]],
        )
        if len(rest) > size:
            ids, currency = _place(rest[size - 1])
            answer.next_page_token = encode_page_token(ids, *whose, name=currency)
        return answer

    async def ListRiskNotices(
        self, request: pb.ListRiskNoticesRequest, call: Call
    ) -> pb.ListRiskNoticesResponse:
        """The notices that this node has, newest first."""
        size, whose = page_size(request.page_size), readable(request, call, self._directory)
        before = decode_page_token(request.page_token, *whose)
        found = list(islice(self._core.feeds.risk_notices.newest(*whose, before), size + 1))
        answer = pb.ListRiskNoticesResponse(header=response_header(self._core))
        for notice in found[:size]:
            answer.notices.add(
                seq=notice.seq,
                kind=notice.kind,
                member=notice.member,
                account=notice.account,
                text=notice.text,
                symbol=notice.symbol,
                order_id=notice.order_id,
            ).transact_time.FromNanoseconds(notice.ts_ns)
        if len(found) > size:
            answer.next_page_token = encode_page_token(found[size - 1].seq, *whose)
        return answer

    def _is_of(self, limits: RunawayLimits, member_id: int, account_id: int) -> bool:
        if limits.scope == KillScope.MEMBER:
            return not account_id and member_id in {0, limits.target_id}
        account = self._directory.account(limits.target_id)
        is_members = account is not None and member_id in {0, account.member_id}
        return is_members and account_id in {0, limits.target_id}

    def _status(self, view: RunawayView, now_ns: int) -> pb.RunawayStatus:
        limits = view.limits
        status = pb.RunawayStatus(
            limits=to.describe_runaway_limits(limits, self._directory),
            shard=self._directory.shards.own,
            loss="0",
            notional="0",
            killed=self._directory.is_killed(limits.scope, limits.target_id),
        )
        if (shares := self._directory.limit_shares) > 1:
            names = (f"max_{measure.name.lower()}" for measure in RunawayMeasure)
            share = replace(limits, **{x: shard_share(getattr(limits, x), shares) for x in names})
            status.share.CopyFrom(to.describe_runaway_limits(share, self._directory))
        if view.window_end_ns > now_ns:
            status.window_end.FromNanoseconds(view.window_end_ns)
        if view.window_end_ns > now_ns or status.killed:  # the figures that tripped it stay
            status.loss, status.notional = cash_text(view.loss), cash_text(view.notional)
            status.executions, status.rejections = view.executions, view.rejections
        return status


def _place(view: RunawayView) -> tuple[int, str]:
    return join_ids(view.limits.scope, view.limits.target_id), view.limits.currency
