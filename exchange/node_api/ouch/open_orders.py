"""What a new connection must know of the open orders that its login entered before."""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING

from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.protocols.ouch import TOKEN_BYTES
from exchange.rpc.ports import Core

if TYPE_CHECKING:
    from exchange.engine.port import Engine, OrderView

FIRST_PAGE, PAGE = 64, 512


async def note_open_orders(core: Core, reports: OuchReportEncoder) -> None:
    """Note whether there is any, the ids of the reduced ones, and the independent accounts."""
    port, after, limit = reports.port, 0, FIRST_PAGE
    prefix = re.escape(port.prefix.encode())
    pattern = re.compile(prefix)
    reduced = re.compile(b"%s[ -~]{%d}" % (prefix, TOKEN_BYTES + 1))
    accounts = map(core.directory.account, core.directory.account_ids(port.member_id))
    after_first = pattern if any(one and one.independent for one in accounts) else reduced
    while True:
        views, after = await core.query(partial(_page, port.member_id, pattern, after, limit))
        if not after:
            return
        limit = PAGE
        for view in views:
            if port.owns(port.member_id, view.order.cl_ord_id):
                reports.replaced.doubt_unseen()
                reports.note(view.order)
                pattern = after_first


def _page(
    member_id: int, pattern: re.Pattern[bytes], after: int, limit: int, engine: Engine
) -> tuple[list[OrderView], int]:
    return engine.open_orders_like(member_id, pattern, after, limit)
