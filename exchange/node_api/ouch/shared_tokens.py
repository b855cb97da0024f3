"""Orders whose token was used again in another id scope, which the engine allows (R10.3)."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from exchange.model.event import OrderState
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.rpc.ports import Core

if TYPE_CHECKING:
    from exchange.engine.port import Engine

SHARED = "several firms have used this token, so its orders can only be canceled in full"


async def open_under(core: Core, reports: OuchReportEncoder, token: bytes) -> list[int]:
    """The ids of the independent accounts' open orders that go by a token."""
    if not reports.scopes:
        return []
    port = reports.port
    found = await core.query(partial(_named, port.member_id, port.id_of(token), [*reports.scopes]))
    own = filter(None, (reports.as_own(order, core.last_seq) for order in found))
    return [x.order_id for x in own if x.leaves_qty and port.split(x.cl_ord_id)[0] == token]


def _named(member_id: int, name: str, scopes: list[int], engine: Engine) -> list[OrderState]:
    ids = {engine.resolve_id(member_id, name, scope, scope) for scope in scopes}
    return [view.order for one in sorted(ids) if one > 0 and (view := engine.order(one))]
