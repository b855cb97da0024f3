"""The client's call to list kill switches."""

from __future__ import annotations

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.client.api_number import number
from exchange.client.calls.generated import PlainCalls
from exchange.model.enums import KillScope


def kill_target(
    scope: KillScope | str | int,
    *,
    member: str = "",
    account: str = "",
    symbol: str = "",
    session_id: int = 0,
) -> pb.KillTarget:
    """Build a kill switch target; pass the fields that `scope` requires (RULEBOOK R9.1)."""
    return pb.KillTarget(
        scope=number(KillScope, scope),
        member=member,
        account=account,
        symbol=symbol,
        session_id=session_id,
    )


class MarketCalls(PlainCalls):
    """The client's method to list kill switches (AdminService)."""

    async def list_kill_switches(self) -> list[pb.KillSwitch]:
        """Kill switches that are engaged, by scope and target."""
        rows = await self.rows(pb.ListKillSwitchesRequest())
        return list({row.target.SerializeToString(): row for row in rows}.values())  # deduplicate
