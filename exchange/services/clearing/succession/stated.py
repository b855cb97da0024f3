"""Compare the stated prices and rates of a default with the market, for those who confirm it."""

from __future__ import annotations

from decimal import Context
from fractions import Fraction
from math import inf

from exchange.model.notation.price_scale import PriceScale
from exchange.services.clearing.amounts import ONE, text
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.defaults.prices import CloseOutPrices

RATE_DIGITS = 8


def compare_stated(books: ClearingBooks, case: DefaultCase) -> str:
    """All of them: first those that cannot be checked, then the farthest."""
    usual, found = CloseOutPrices(books, DefaultCase()), []
    for key, price in case.prices.items():
        listed = books.market.instruments[key]
        shown, last, zero = PriceScale.of(listed).text, usual.of(listed), listed.price_offset
        what = f"the price {shown(price)} of {listed.symbol}"
        found.append(_compare(what, price - zero, last - zero, "valuation price", shown(last)))
    for name, rate in case.rates.items():
        base, quote = name.split("/")
        known, what = usual.rate(base, quote, ONE), f"the rate {text(rate)} of {name}"
        rounded = Context(RATE_DIGITS).divide(known.numerator, known.denominator)
        found.append(_compare(what, rate, known * ONE, "market rate", f"{rounded:f}"))
    return "; ".join(line for _, line in sorted(found, reverse=True))


def _compare(
    what: str, stated: int, usual: Fraction | int, origin: str, shown: str
) -> tuple[float, str]:
    if not usual:
        return inf, f"{what} cannot be checked, as there is no {origin}"
    if stated == usual:
        return 0, f"{what} is the {origin}"
    percent = float(abs(Fraction(stated, usual) - 1) * 100)
    side = "above" if stated > usual else "below"
    number = f"{percent:.2f}".rstrip("0").rstrip(".")
    return percent, f"{what} is {number} % {side} the {origin} {shown}"
