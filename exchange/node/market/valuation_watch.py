"""Alarms for stale valuation prices and withheld settlements."""

from __future__ import annotations

import asyncio
from functools import partial

from exchange.engine.port import Engine
from exchange.model.money.valuation import ValuationChanged
from exchange.model.venue.findings import some_of
from exchange.node.market.core import MarketCore

PERIOD_S = 1.0
PAGE = 50
PAGE_GAP_S = 0.1
"""Instruments are read in pages, so that orders do not wait."""
_STALE = (
    "no trustworthy price for {}: margin accounts can only reduce, and their liquidation waits; "
    "restart the price service, or use `exctl marks set` with --mark or --clear"
)
_WITHHELD = (
    "the settlement of {} is withheld; check `exctl band prices`, and state the price with "
    "`exctl instrument update SYMBOL --reference-price PRICE`"
)


async def watch_valuations(core: MarketCore) -> None:
    """Keep the alarms up to date until canceled."""
    try:
        while True:
            await asyncio.sleep(PERIOD_S)
            await _check(core)
    except Exception as error:  # outermost: the node must not go on unwatched
        core.fail(error)


async def _check(core: MarketCore) -> None:
    rows: list[ValuationChanged] = []
    while page := await core.query(partial(_page, len(rows) + 1)):
        rows += page
        if len(page) < PAGE:
            break
        await asyncio.sleep(PAGE_GAP_S)
    for key, text, found in (
        ("stale-price", _STALE, [row for row in rows if row.is_stale]),
        ("settlement", _WITHHELD, [row for row in rows if row.withheld_price]),
    ):
        symbols = [core.directory.symbol(row.instrument_id) for row in found]
        core.alarms.set(key, text.format(some_of(symbols)) if symbols else "")


def _page(first_id: int, engine: Engine) -> list[ValuationChanged]:
    views = map(engine.instrument_risk, range(first_id, first_id + PAGE))
    return [view.valuation for view in views if view]
