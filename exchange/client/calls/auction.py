"""Trading schedules, for operators."""

from __future__ import annotations

from collections.abc import Sequence

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.client.api_number import number
from exchange.client.calls.generated import PlainCalls
from exchange.client.orders.commands import new_id
from exchange.model.enums import AssetClass, Phase
from exchange.model.market.trading_rules import ScheduleStep, SessionStep


class AuctionCalls(PlainCalls):
    """The client's method to set trading schedules (AdminService)."""

    async def set_schedule(
        self,
        steps: Sequence[ScheduleStep],
        *,
        symbol: str = "",
        asset_class: AssetClass | str | int | None = None,
        request_id: str | None = None,
        sessions: Sequence[SessionStep] = (),
    ) -> pb.SetScheduleResponse:
        """Replace the remaining schedule of an instrument, an asset class or the whole market.

        `sessions` are replaced too; without any, the session is regular from now on.
        """
        request = pb.SetScheduleRequest(
            request_id=request_id or new_id(),
            symbol=symbol,
            steps=[
                pb.ScheduleStep(ts_ns=x.ts_ns, phase=number(Phase, x.phase), call_ns=x.call_ns)
                for x in steps
            ],
        )
        for session in sessions:
            request.sessions.add(
                ts_ns=session.ts_ns,
                is_extended=bool(session.is_extended),
                band_percent=session.band_percent,
                no_cancels=bool(session.no_cancels),
            )
        if asset_class is not None:
            request.asset_class = number(AssetClass, asset_class)
        return await self._keyed(self._admin.SetSchedule, request)
