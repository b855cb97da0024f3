"""The ClusterService methods for rules upgrades and capacity."""

from __future__ import annotations

from typing import cast

from msgspec.structs import asdict

from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.engine.retirement_views import table_limits
from exchange.errors import ClientFault, invalid
from exchange.model.orders.retirement import HORIZON_S_MAX, RECENT_MAX, IdWindow, SetIdWindow
from exchange.model.reject import RejectReason
from exchange.model.versions.rules_version import NEWEST_RULES, ActivateRules
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.node_api.servicers.cluster.cluster_control import ClusterControlServicer
from exchange.node_api.servicers.cluster.edition_servicer import (
    keep_implied_edition,
    note_skipped_rules,
)
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header


class MaintenanceServicer(ClusterControlServicer):
    """The gRPC methods of ClusterService for rules upgrades and capacity.

    They work on a single node too.
    """

    @property
    def _market(self) -> Core:
        self._core.refuse_reads()  # an arbiter has no market and always refuses
        return cast("Core", self._core)

    async def UpgradeRules(
        self, request: pb.UpgradeRulesRequest, call: Call
    ) -> pb.UpgradeRulesResponse:
        """Activate the newest rules version of this build."""
        desk = AdminSubmitter(self._market)
        command = ActivateRules(NEWEST_RULES, **desk.signature(call, request.request_id))
        await keep_implied_edition(self._market, call)
        await note_skipped_rules(self._market, call)
        try:
            response = await desk.answer(command, pb.UpgradeRulesResponse)
            response.changed = True
        except ClientFault as refused:
            if refused.reason != RejectReason.NO_CHANGE.name:
                raise
            response = pb.UpgradeRulesResponse(header=response_header(self._core))
        response.rules_version = NEWEST_RULES
        return response

    async def GetCapacity(
        self, request: pb.GetCapacityRequest, call: Call
    ) -> pb.GetCapacityResponse:
        """The id window, memory and tables."""
        operator_of(call.principal)
        core = self._market
        usage, rules = await core.query(lambda engine: (engine.usage(), engine.rules_version))
        node = core.status()[0]
        rows = [
            ("memory bytes, with reserve", node.memory_needed_bytes, node.memory_limit_bytes),
            *table_limits(usage, rules),
            ("open and recent orders", usage.orders, 0),
            ("ids kept in full", usage.full_ids, 0),
            ("retired ids", usage.retired_ids, 0),
            ("recent trades", usage.trades, 0),
            ("request ids", usage.requests, 0),
        ]
        busiest = core.directory.member(usage.busiest_member_id)
        return pb.GetCapacityResponse(
            header=response_header(core),
            window=pb.IdWindow(**asdict(usage.window)),
            resources=[
                pb.ResourceUse(name=name, used=used, limit=most) for name, used, most in rows
            ],
            busiest_member=busiest.name if busiest else "",
            last_trade_id=usage.first_recent_trade_id + usage.trades - 1,
        )

    async def SetIdWindow(
        self, request: pb.SetIdWindowRequest, call: Call
    ) -> pb.SetIdWindowResponse:
        desk, asked = AdminSubmitter(self._market), request.window
        by = desk.signature(call, request.request_id)
        for field, most in (("horizon_s", HORIZON_S_MAX), ("recent", RECENT_MAX)):
            if getattr(asked, field) > most:
                raise invalid(field, f"is {getattr(asked, field)} and must be at most {most}")
        command = SetIdWindow(IdWindow(asked.ids_per_member, asked.horizon_s, asked.recent), **by)
        response = await desk.answer(command, pb.SetIdWindowResponse)
        usage = await self._core.query(lambda engine: engine.usage())
        response.window.CopyFrom(pb.IdWindow(**asdict(usage.window)))
        return response
