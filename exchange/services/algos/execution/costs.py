"""Transaction cost analysis of one parent order."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import accumulate

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import shown_price
from exchange.model.units import NS_PER_S
from exchange.services.algos.execution.parent import ChildOrder, Parent
from exchange.services.algos.units import BP, CASH, qty_text

HORIZONS_S = (1, 10, 60)
POINTS_MAX = 50


def average_price(instrument: Instrument, value: int, qty: int) -> str:
    """As displayed; empty without fills."""
    return shown_price(instrument, (value + qty // 2) // qty) if qty else ""


def analyse(
    instrument: Instrument,
    parent: Parent,
    children: Sequence[ChildOrder],
    midpoints: Mapping[int, int],
    close: int,
) -> pb.ExecutionCost:
    """A parent's costs. `midpoints` is keyed by Unix second; `close` is 0 if unknown."""

    def slippage(value: int, qty: int, benchmark: float) -> float | None:
        size = abs(benchmark - instrument.price_offset)
        if not (qty and benchmark and size):
            return None
        return round(parent.terms.sign * (value / qty - benchmark) / size * BP, 4) + 0.0

    total = parent.value, parent.filled
    cost = pb.ExecutionCost(
        arrival_bp=slippage(*total, parent.arrival),
        vwap_bp=slippage(*total, parent.market_value / max(parent.market_qty, 1)),
        close_bp=slippage(*total, close),
        fees=CASH.text(sum(each.fee for each in parent.venues.values())),
    )
    left = parent.terms.qty - parent.filled
    if (move := slippage(close, 1, parent.arrival)) is not None and (close or not left):
        cost.opportunity_bp = round(move * left / parent.terms.qty, 4) + 0.0
        fees = sum(each.fee for each in parent.venues.values()) / instrument.cash_scale
        whole = parent.value + left * close + round(parent.terms.sign * fees)
        cost.shortfall_bp = slippage(whole, parent.terms.qty, parent.arrival) or 0.0
    for name, each in sorted(parent.venues.items()):
        cost.venues.add(
            venue=name,
            sent_qty=qty_text(instrument, each.sent),
            filled_qty=qty_text(instrument, each.filled),
            avg_price=average_price(instrument, each.value, each.filled),
            fees=CASH.text(each.fee),
            arrival_bp=slippage(each.value, each.filled, parent.arrival),
        )
    fills = sorted((child.filled_ns, child.outcome) for child in children if child.outcome.filled)
    for horizon in HORIZONS_S:
        marked = [
            (fill, mid)
            for at, fill in fills
            if (mid := midpoints.get(round(at / NS_PER_S) + horizon))
        ]
        if qty := sum(fill.filled for fill, _ in marked):
            later = sum(fill.filled * mid for fill, mid in marked)
            paid = sum(fill.value for fill, _ in marked) / qty
            cost.mark_outs.add(seconds=horizon, bp=slippage(later, qty, paid))
    progress = list(zip(fills, accumulate(fill.filled for _, fill in fills), strict=True))
    for (at, fill), done in reversed(progress[:: -(len(fills) // POINTS_MAX + 1)]):
        cost.points.add(
            seconds=(at - parent.start_ns) / NS_PER_S,
            filled_percent=100 * done / parent.terms.qty,
            arrival_bp=slippage(fill.value, fill.filled, parent.arrival),
        )
    return cost
