"""Average cost: an execution against a position takes out cost in proportion, rounded down."""

from __future__ import annotations

from exchange.engine.reference.risk.risk_state import PositionCost


def close_out(held: PositionCost, position: int, qty: int, value: int) -> int:
    """Move the cost of a holding by a signed quantity and notional; returns what was realised.

    `position` is the quantity before. Keeps `cost_after == cost_before + value + realised`.
    """
    if not position or (position > 0) == (qty > 0):
        held.cost += value
        return 0
    closing = min(abs(qty), abs(position))
    cost_out = held.cost if closing == abs(position) else held.cost * closing // abs(position)
    # price * scale divides value, so the part that closes is a whole number.
    realised = -(value // abs(qty) * closing) - cost_out
    held.cost += value + realised
    held.realised += realised
    return realised
