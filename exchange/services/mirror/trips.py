"""Turns a runaway limit that tripped on one shard into a kill switch command for all (R8.15)."""

from __future__ import annotations

from collections.abc import Mapping
from uuid import NAMESPACE_OID, uuid5

from exchange.api.v1.admin_service_pb2 import EngageKillSwitchRequest
from exchange.client import AsyncClient
from exchange.model.market.runaway import RUNAWAY_OPERATOR
from exchange.model.store.namespaces import POLICIES
from exchange.model.store.shards import MarketWideControl, kill_key
from exchange.model.venue.editions import DIVIDING_EDITIONS
from exchange.model.venue.venue_settings import EDITION

_ENGAGE, _ELSEWHERE = "EngageKillSwitch", " on shard "


async def new_trips(
    name: str, shard: AsyncClient, recorded: Mapping[str, MarketWideControl]
) -> dict[str, MarketWideControl]:
    """The trips that are not among a shard's controls, which the caller must have read first.

    Each has the time of the trip, so an operator's release wins however late the trip is spread.
    """
    edition, found = await shard.get_record(POLICIES, EDITION), dict[str, MarketWideControl]()
    if edition is None or edition.value not in DIVIDING_EDITIONS:
        return found
    for switch in await shard.list_kill_switches():
        if switch.operator != RUNAWAY_OPERATOR or _ELSEWHERE in switch.reason:
            continue
        target, ts_ns = switch.target, switch.engage_time.ToNanoseconds()
        key = kill_key(target.scope, target.member, target.account)
        if (last := recorded.get(key)) and last.ts_ns >= ts_ns:
            if last.rpc == _ENGAGE:
                continue
            ts_ns = last.ts_ns + 1  # that release came from a clock that is ahead
        request_id = uuid5(NAMESPACE_OID, f"{name}/{key}/{ts_ns}").hex
        request = EngageKillSwitchRequest(
            request_id=request_id, target=target, reason=switch.reason + _ELSEWHERE + name
        )
        raw = request.SerializeToString()
        found[key] = MarketWideControl(_ENGAGE, raw, request_id, RUNAWAY_OPERATOR, ts_ns)
    return found
