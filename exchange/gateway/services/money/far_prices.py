"""Refuse a manual price that is far from the last one, and say what it would cause."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.api.v1.margin_service_pb2 import RiskTotal
from exchange.engine.risk_views import InstrumentRiskView
from exchange.engine.stress_views import StressQuery
from exchange.errors import ClientFault
from exchange.gateway.services.money.risk_report import risk_report
from exchange.model.market.instrument import Instrument
from exchange.model.money.margin import SuppliedMark
from exchange.model.money.valuation import PriceSource
from exchange.model.notation.price_scale import PriceScale
from exchange.rpc.ports import Core

FAR_PERCENT = 5
PRICES_SHOWN = 3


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
    report = await risk_report(core, StressQuery(marks=rows), 1)
    effects = "; ".join(text for total in report.totals for text in _effects(total))
    impact = f"{'; '.join(far)}. It would mean {effects or 'no liquidation and no margin call'}."
    raise ClientFault(
        "FAR_PRICE",
        f"{impact} To confirm it, send it again without `manual`",
        metadata={"impact": impact, "edition": core.directory.edition},
    )


def _far_prices(row: SuppliedMark, view: InstrumentRiskView, listed: Instrument) -> Iterator[str]:
    shown, source = PriceScale.of(listed).text, PriceSource(view.source or PriceSource.REFERENCE)
    mark = view.mark or listed.reference_price
    compared = [("mark", row.mark_price, mark, source)]
    if index := view.supplied.mark.index_price:
        compared.append(("index", row.index_price, index, PriceSource.INDEX))
    elif not listed.option.underlying_id:  # an option's index need not be its own price
        compared.append(("index", row.index_price, mark, source))
    for name, new, last, origin in compared:
        if new and last and abs(new - last) * 100 > abs(last - listed.price_offset) * FAR_PERCENT:
            side = "above" if new > last else "below"
            yield (
                f"the {name} {shown(new)} of {listed.symbol} is more than {FAR_PERCENT} % "
                f"{side} the {origin.name.lower()} price {shown(last)}"
            )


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
