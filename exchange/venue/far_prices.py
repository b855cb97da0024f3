"""Preview the reference prices that a file or form changes."""

from __future__ import annotations

from exchange.client import AsyncClient
from exchange.model.enums import InstrumentStatus
from exchange.model.market.far_price import PRICES_SHOWN, is_far
from exchange.model.notation.price_scale import PriceScale
from exchange.venue.changes import VenuePlan


def repriced(changes: VenuePlan) -> set[str]:
    """The existing instruments that get another reference price."""
    updates = (one for one in changes.items if one.kind == "instrument" and one.before)
    return {one.name for one in updates if "reference_price" in one.after}


async def preview_prices(changes: VenuePlan, client: AsyncClient) -> tuple[str, str]:
    """The impact of those that are far from the valuation price, or "", and the edition."""
    symbols, far, impacts, edition = repriced(changes), [], [], ""
    for row in await client.valuations() if symbols else ():
        if row.symbol in symbols and row.price:
            new = changes.state.instruments[row.symbol]
            if is_far(new.reference_price, PriceScale.of(new).units(row.price), new.price_offset):
                far.append(new)
    for new in far[:PRICES_SHOWN]:
        answer = await client.preview_reference_price(
            new.symbol,
            PriceScale.of(new).text(new.reference_price),
            retires=new.status == InstrumentStatus.RETIRED.value,
        )
        impacts.append(answer.impact)
        edition = answer.edition
    if more := far[PRICES_SHOWN:]:
        impacts.append(f"{len(more)} more prices are far too.")
    return " ".join(filter(None, impacts)), edition
