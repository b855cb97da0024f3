"""Quote stuffing: a burst of cancels far above the owner's usual rate, with hardly a trade."""

from __future__ import annotations

from exchange.model.units import NS_PER_S
from exchange.services.surveillance.detection.state import Act, Finding, Trader, since
from exchange.services.surveillance.thresholds import Thresholds

SAMPLE = 20
FILL_SHARE_MAX = 0.02
SMOOTHING = 0.1


def on_cancel(limits: Thresholds, trader: Trader, cancel: Act) -> Finding | None:
    """Count the cancel or replace of an order that lived for under a second."""
    burst = trader.burst
    if burst and cancel.ts_ns - burst[0].ts_ns >= NS_PER_S:
        weight = SMOOTHING if trader.usual_cancels else 1
        trader.usual_cancels += weight * (trader.burst_count - trader.usual_cancels)
        trader.burst_count = 0
        burst.clear()
    count = trader.burst_count = trader.burst_count + 1
    if count <= SAMPLE:
        burst.append(cancel)
    if count % limits.stuffing_cancels or count < limits.stuffing_ratio * trader.usual_cancels:
        return None
    if (fills := len(since(trader.fills, burst[0].ts_ns))) > FILL_SHARE_MAX * count:
        return None
    seconds = max((cancel.ts_ns - burst[0].ts_ns) / NS_PER_S, 0.001)
    return Finding(
        "quote_stuffing",
        count / seconds / limits.stuffing_cancels,
        f"Canceled or replaced {count} short-lived orders in {seconds:.3f} s with {fills} fills; "
        f"the usual rate is {trader.usual_cancels:.0f} a second.",
        [*burst[: count - 1], cancel],
    )
