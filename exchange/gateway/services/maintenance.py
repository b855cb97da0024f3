"""The ClusterService methods for rules upgrades and capacity."""

from __future__ import annotations

from typing import cast

from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.gateway.call import Call
from exchange.gateway.ports import Core
from exchange.gateway.services.admin_desk import AdminDesk
from exchange.gateway.services.cluster_control import ClusterControlServicer
from exchange.gateway.translate.header import response_header
from exchange.model.reject import RejectReason
from exchange.model.rules_version import NEWEST_RULES, ActivateRules


class MaintenanceServicer(ClusterControlServicer):
    """These methods work on a single node too."""

    @property
    def _market(self) -> Core:
        self._core.refuse_reads()  # an arbiter has no market and always refuses
        return cast("Core", self._core)

    async def UpgradeRules(
        self, request: pb.UpgradeRulesRequest, call: Call
    ) -> pb.UpgradeRulesResponse:
        """Activate the newest rules version of this build."""
        desk = AdminDesk(self._market)
        command = ActivateRules(NEWEST_RULES, **desk.signature(call, request.request_id))
        try:
            response = await desk.answer(command, pb.UpgradeRulesResponse)
            response.changed = True
        except ClientFault as refused:
            if refused.reason != RejectReason.NO_CHANGE.name:
                raise
            response = pb.UpgradeRulesResponse(header=response_header(self._core))
        response.rules_version = NEWEST_RULES
        return response
