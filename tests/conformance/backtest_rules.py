"""Long-only trading rules for Lockstep and for outside backtesters.

Order prices end in half a cent, and bars in whole cents. So it does not matter that the others fill
a limit order when a bar touches its price, and Lockstep only when the bar passes it.
"""

from __future__ import annotations

CAPITAL, QTY, PERIOD = 1_000_000, 100, 10


def half_cent(price):
    return round(int(price * 100 + 1e-6) / 100 + 0.005, 3)


def trailing(highs, lows, closes, held):
    if held:
        return "sell", "stop", half_cent(closes[-1] * 0.98)
    return closes[-1] > sum(closes) / PERIOD and ("buy", "market", None)


def breakout(highs, lows, closes, held):
    if held:
        return "sell", "stop", half_cent(min(lows[-3:]) - 0.01)
    return "buy", "stop", half_cent(max(highs))


def dip(highs, lows, closes, held):
    if held:
        return "sell", "stop", half_cent(lows[-1] - 0.01)
    return "buy", "limit", half_cent(closes[-1] * 0.99)


def exits(close):
    """The stop and the target of a bracket."""
    return half_cent(close * 0.95), half_cent(close * 1.08)


RULES = {"trailing": trailing, "breakout": breakout, "dip": dip}
