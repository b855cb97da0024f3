"""An instrument's price by the trades that still stand."""

from __future__ import annotations

from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import StatedPrice


def stated_price(books: ClearingBooks, key: int, day: str) -> StatedPrice:
    """Release 0.2.0 stored none: then it is the reference price, as of the start of `day`."""
    market = books.market
    if key not in market.stated:
        after = books.history.last_outdated_trade(key, day)
        market.stated.put(key, StatedPrice(market.instruments[key].reference_price, after))
    return market.stated[key]


def standing_price(books: ClearingBooks, key: int, stated: StatedPrice, last_trade: int) -> int:
    """The mark as of a trade's number, had the busts and corrections been known; 0 = none."""
    if price := books.history.last_price(key, stated.after_trade, last_trade):
        return price
    opening = books.market.opening_trades.get(key)
    if opening is None or opening.stated != stated:
        return stated.price
    return opening.prices[0][1] if opening.prices else opening.reference_price
