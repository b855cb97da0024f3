"""Keep a stale price stale over an ex-date (R19.4).

The engine trusts a new reference price, and a mark becomes stale only by lapsing in continuous
trading. So the adjusted price waits for that phase, and is then supplied as a mark that lapses.
"""

from __future__ import annotations

from fractions import Fraction

from exchange.model.enums import Phase
from exchange.model.market.instrument import Instrument
from exchange.model.money.valuation import ValuationChanged
from exchange.services.clearing.assets.ex_date_holds import being_changed
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.ledger import Books


def carry(books: Books, instrument: Instrument, factor: Fraction) -> bool:
    """Adjust an instrument's price if that is stale. Returns whether it is."""
    key, tick = instrument.instrument_id, instrument.tick_size
    valuation = valuation_price.valuation_of(books, key)
    if valuation.is_stale:
        price = max(valuation.price * factor // tick, 1) * tick
        books.market.stale_prices.put(key, (price, False))
    return bool(valuation.is_stale)


def send(books: Books) -> None:
    """Give the engine the adjusted prices of the instruments that trade again."""
    market = books.market
    for key, (price, is_sent) in sorted(market.stale_prices.items()):
        is_open = market.phases.get(key) == Phase.CONTINUOUS
        if is_open and not is_sent and key not in being_changed(books):
            reason = f"stale price of {market.instruments[key].symbol}"
            books.command("reprice", reason, instrument=key, price=price)
            books.command("lapse_mark", reason, instrument=key, price=price)
            market.stale_prices.put(key, (price, True))


def follow(books: Books, event: ValuationChanged) -> None:
    """Forget a price once it has lapsed, or the market or an operator has given a better one."""
    price, _ = books.market.stale_prices.get(event.instrument_id, (0, False))
    if price and (price == event.price or not event.is_stale):
        books.market.stale_prices.drop(event.instrument_id)
