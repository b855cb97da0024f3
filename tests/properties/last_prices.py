"""The last price of each instrument, and what an auction refers to, told from events alone.

R1.2, R6.6 and R9.4 read aloud, for the property tests. It shares no code with the engine.
"""

from __future__ import annotations

from collections import defaultdict

from exchange.model import event as e
from exchange.model.enums import ClosingPriceSource
from exchange.model.market import auction_event as ae
from exchange.model.market.corporate_action import InstrumentSplit, LastPriceAdjusted
from exchange.model.market.dark import is_dark
from exchange.model.money import risk_event as re


class LastPrices:
    """Follows the events of a run. Prices are in 1e-9 quote units, 0 = none."""

    def __init__(self) -> None:
        self._last: dict[int, int] = {}
        self._last_qty: dict[int, int] = {}
        # Instruments whose last price depends on which trades outlived their day.
        self.unknown: set[int] = set()
        self._indexed: set[int] = set()
        self._reference: dict[int, int] = {}
        self._traded: set[int] = set()
        # By instrument, then by trade_id, oldest first: price and quantity of what stands of today.
        self._prints: defaultdict[int, dict[int, tuple[int, int]]] = defaultdict(dict)

    def last(self, instrument_id: int) -> int:
        """The last price, of whichever day."""
        return self._last.get(instrument_id, 0)

    def for_auction(self, instrument_id: int) -> int:
        """R6.2: the last price; until the first trade of a day the reference price."""
        last = self.last(instrument_id)
        return last if instrument_id in self._traded else self._reference[instrument_id] or last

    def fold(self, event: e.Event) -> None:
        """Take note of an event."""
        match event:
            case e.Trade(instrument_id=number) if not is_dark(event.buy.flags):
                self._prints[number][event.trade_id] = event.price, event.qty
                self._take_newest(number)
                self._traded.add(number)
            case re.TradeBusted() | re.TradeCorrected() if not is_dark(event.buy.flags):
                self._revise(event)
            case ae.IndexChanged(instrument_id=number):
                self._last[number] = event.price
                self._indexed.add(number)
                self._traded.add(number)
            case ae.ClosingPrice(source=ClosingPriceSource.REFERENCE):
                self._traded.discard(event.instrument_id)  # also the one that an operator named
            case InstrumentSplit(instrument_id=number):
                self._last[number] = event.last_price
                self._prints[number].clear()
            case LastPriceAdjusted(instrument_id=number):
                self._last[number] = event.last_price
                self._indexed.add(number)
            case e.InstrumentChanged(instrument=instrument):
                self._reference[instrument.instrument_id] = instrument.reference_price
            case e.TradingDayChanged():
                self._traded.clear()
                self._prints.clear()
            case _:
                pass

    def _revise(self, event: re.TradeBusted | re.TradeCorrected) -> None:
        number = event.instrument_id
        prints = self._prints[number]
        if event.trade_id not in prints:  # of an earlier day
            if not prints or number in self._indexed:
                self.unknown.add(number)
            return
        former = prints[event.trade_id]
        if isinstance(event, re.TradeBusted):
            del prints[event.trade_id]
        else:
            prints[event.trade_id] = event.price, event.qty
        # A value of an index that came later stands, unless it cannot be told from that trade.
        if number not in self._indexed or former == (self._last[number], self._last_qty[number]):
            self._take_newest(number)

    def _take_newest(self, number: int) -> None:
        prints = self._prints[number]
        self._last[number], self._last_qty[number] = next(reversed(prints.values()), (0, 0))
        self._indexed.discard(number)
        self.unknown.discard(number)
        if not prints:
            self._traded.discard(number)
