"""When a manual price needs confirmation, and how its distance is described."""

from __future__ import annotations

from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_DECIMALS

FAR_PERCENT = 5
PRICES_SHOWN = 3


def is_far(new: int, last: int, offset: int) -> bool:
    """Whether a price needs confirmation. 0 means no price."""
    return bool(new and last) and abs(new - last) * 100 > abs(last - offset) * FAR_PERCENT


def distance_text(
    listed: Instrument, name: str, new: int, last: int, origin: str = "valuation"
) -> str:
    """Both prices if they are far apart, else ""."""
    if not is_far(new, last, listed.price_offset):
        return ""
    shown, side = PriceScale.of(listed).text, "above" if new > last else "below"
    return (
        f"the {name} {shown(new)} of {listed.symbol} is more than {FAR_PERCENT} % "
        f"{side} the {origin} price {shown(last)}"
    )


def settlement_text(future: Instrument, open_interest: int, move: int) -> str:
    """What settling a future `move` above its valuation price transfers."""
    amount = decimal_text(abs(move) * open_interest * future.cash_scale, CASH_DECIMALS)
    sides = "short to long" if move > 0 else "long to short"
    return f"the difference moves {amount} {future.currency} from {sides} positions"
