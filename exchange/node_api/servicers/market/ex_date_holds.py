"""Find the instruments that wait for clearing to apply a corporate action (R7.8)."""

from __future__ import annotations

from collections.abc import Iterable

from exchange.model.enums import HaltScope
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import EX_DATES
from exchange.rpc.ports import Core


async def held_for_ex_date(core: Core, instruments: Iterable[Instrument]) -> list[str]:
    """The symbols of those with an ex-date hold."""
    records = core.directory.records
    dated = [one for one in instruments if records.get(EX_DATES, str(one.instrument_id))]
    if not dated:
        return []
    views = await core.query(lambda engine: [engine.auction(x.instrument_id) for x in dated])
    pairs = zip(dated, views, strict=True)
    return [one.symbol for one, view in pairs if view and view.holds & HaltScope.EX_DATE]
