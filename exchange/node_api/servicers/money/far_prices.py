"""Refuse a manual price that is far from the last one, and say what it would cause."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.api.v1.margin_service_pb2 import RiskTotal
from exchange.engine.risk_views import InstrumentRiskView
from exchange.engine.stress_views import StressQuery
from exchange.errors import ClientFault
from exchange.model.enums import AssetClass
from exchange.model.market.far_price import PRICES_SHOWN, distance_text, settlement_text
from exchange.model.market.instrument import Instrument
from exchange.model.money.margin import SuppliedMark
from exchange.model.money.valuation import PriceSource
from exchange.node_api.servicers.money.risk_report import risk_report
from exchange.node_api.servicers.orders.position_scan import SLICE, positions_after
from exchange.rpc.ports import Core


async def refuse_far_prices(core: Core, rows: tuple[SuppliedMark, ...]) -> None:
    """Raises ClientFault FAR_PRICE. Its metadata has the message without the remedy."""
    views = await core.query(lambda engine: [engine.instrument_risk(x.instrument_id) for x in rows])
    far: list[str] = []
    for row, view in zip(rows, views, strict=True):
        if view and (listed := core.directory.instrument(row.instrument_id)):
            far += _far_prices(row, view, listed)
    if not far:
        return
    if more := far[PRICES_SHOWN:]:
        far[PRICES_SHOWN:] = [f"{len(more)} more prices are far too"]
    impact = f"{'; '.join(far)}. It would mean {await _consequences(core, rows)}."
    raise ClientFault(
        "FAR_PRICE",
        f"{impact} To confirm it, send it again without `manual`",
        metadata={"impact": impact, "edition": core.directory.edition},
    )


async def reference_impact(core: Core, listed: Instrument, price: int, *, retires: bool) -> str:
    """What a far reference price would pay or cause; "" for a near one."""
    key = listed.instrument_id
    view = await core.query(lambda engine: engine.instrument_risk(key))
    last = (view and view.mark) or listed.reference_price
    if not (view and (far := distance_text(listed, "reference price", price, last))):
        return ""
    is_perpetual = core.directory.perpetual(key) is not None
    if is_perpetual and not retires:
        return f"{far}. It moves the static band, but not the mark."
    effect = "Price protection, the static band and valuation can move with it"
    if listed.asset_class == AssetClass.FUTURE:
        paid = settlement_text(listed, await _open_interest(core, key), price - last)
        if retires:
            effect = f"All positions are closed at it: {paid}"
        elif view.valuation.withheld_price:
            effect += f". The withheld settlement is paid at once: {paid}"
        else:
            effect += f". If the day settles at it, {paid}"
    row = SuppliedMark(instrument_id=key, mark_price=price, index_price=price * is_perpetual)
    return (
        f"{far}. {effect}. Valuing positions at it would mean {await _consequences(core, (row,))}."
    )


async def _open_interest(core: Core, instrument_id: int) -> int:
    accounts, total, after = core.directory.account_ids(0), 0, 0
    while True:
        rows, after = await positions_after(core, accounts, after, SLICE)
        total += sum(max(row.qty, 0) for row in rows if row.instrument_id == instrument_id)
        if not after:
            return total


async def _consequences(core: Core, rows: tuple[SuppliedMark, ...]) -> str:
    report = await risk_report(core, StressQuery(marks=rows), 1)
    effects = "; ".join(text for total in report.totals for text in _effects(total))
    return effects or "no liquidation and no margin call"


def _far_prices(row: SuppliedMark, view: InstrumentRiskView, listed: Instrument) -> Iterator[str]:
    source = PriceSource(view.source or PriceSource.REFERENCE)
    mark = view.mark or listed.reference_price
    compared = [("mark", row.mark_price, mark, source)]
    if index := view.supplied.mark.index_price:
        compared.append(("index", row.index_price, index, PriceSource.INDEX))
    elif not listed.option.underlying_id:  # an option's index need not be its own price
        compared.append(("index", row.index_price, mark, source))
    for name, new, last, origin in compared:
        if text := distance_text(listed, name, new, last, origin.name.lower()):
            yield text


def _effects(total: RiskTotal) -> Iterator[str]:
    currency = total.currency
    if total.liquidations:
        yield (
            f"{_counted(total.liquidations, 'liquidation')}, in which the insurance fund loses "
            f"{total.fund_loss} of its {total.fund} {currency} and other traders "
            f"{total.uncovered_loss} {currency}"
        )
    if total.margin_calls:
        yield (
            f"{_counted(total.margin_calls, 'margin call')}, with negative equity of "
            f"{total.margin_deficit} {currency}"
        )


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'s' * (count != 1)}"
