"""Find the trades of an incident by period, instruments, member and price distance."""

from __future__ import annotations

from fractions import Fraction
from typing import NamedTuple

from exchange.api.v1.incident_service_pb2 import IncidentSelection
from exchange.errors import invalid
from exchange.model.units import DAY_NS, TIMESTAMP_MAX_NS
from exchange.model.venue.findings import some_of
from exchange.schedule.moments import show_moment
from exchange.services.clearing import fields
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import TradeRow
from exchange.services.clearing.calendars import date_at
from exchange.services.clearing.incidents.finality import adjustments

TRADES_MAX = 20_000
SCANNED_MAX = 1_000_000
INSTRUMENTS_MAX = 400
DAYS_MAX = 7


class SelectedTrades(NamedTuple):
    """The unbusted trades that match an incident's criteria, oldest first.

    `references` has each instrument's price from which distances count.
    """

    trades: list[TradeRow]
    references: dict[int, int]


def select(books: ClearingBooks, selection: IncidentSelection) -> SelectedTrades:
    """Raises ClientFault."""
    period = _period(selection)
    stated = _stated_prices(books, selection)
    distance = _PriceDistanceFilter(books, _min_distance(selection), stated)
    market = books.market
    accounts = set(market.accounts_of[market.member(selection.member)] if selection.member else ())
    first_day = date_at(max(period[0] - DAY_NS, 0), "UTC")  # in any time zone of the books
    found = []
    for count, trade in enumerate(books.history.trades_during(period, first_day, stated), 1):
        if count > SCANNED_MAX:
            problem = f"the period has over {SCANNED_MAX:,} trades in these instruments"
            raise invalid("selection", f"{problem}; shorten it, or name fewer instruments")
        distance.first_trades.setdefault(trade.instrument, trade.number)
        is_party = not accounts or trade.buyer in accounts or trade.seller in accounts
        if is_party and trade.status != "busted" and distance.is_reached(trade):
            found.append(trade)
        if len(found) > TRADES_MAX:
            problem = f"it has over {TRADES_MAX:,} trades"
            raise invalid("selection", f"{problem}; split it by period or instrument")
    distance.require_references()
    return SelectedTrades(found, distance.references)


class _PriceDistanceFilter:
    """An incident's filter on how far a trade's price is from the reference price.

    `first_trades` has each instrument's first trade in the period.
    """

    def __init__(self, books: ClearingBooks, least: Fraction, stated: dict[int, int]) -> None:
        self._books, self._least, self._stated = books, least, stated
        self._adjustments = adjustments(books)
        self.first_trades: dict[int, int] = {}
        self.references: dict[int, int] = {}

    def is_reached(self, trade: TradeRow) -> bool:
        if not self._least:
            return True
        key, instrument = trade.instrument, self._books.market.traded(trade)
        first, adjusted = self.first_trades[key], self._adjustments[key]
        if any(first <= number < trade.number for number in adjusted):
            problem = f"{instrument.symbol} had a corporate action during the period"
            raise invalid("selection", f"{problem}; select the trades before and after separately")
        if key not in self.references:
            after = max((number for number in adjusted if number < first), default=0)
            last_price = self._books.history.last_price
            self.references[key] = self._stated.get(key) or last_price(key, after, first - 1)
        reference = self.references[key]
        threshold = self._least * abs(reference - instrument.price_offset)
        return bool(reference) and abs(trade.price - reference) >= max(threshold, Fraction(1))

    def require_references(self) -> None:
        instruments = self._books.market.instruments
        if missing := [instruments[key].symbol for key, at in self.references.items() if not at]:
            raise invalid(
                "reference_price",
                f"no comparable trade precedes the period in {some_of(missing)}; state a price "
                f"for each, as in `--symbol {missing[0]}=PRICE`",
            )


def _period(selection: IncidentSelection) -> tuple[int, int]:
    start, end = _time(selection, "start_time"), _time(selection, "end_time")
    if not 0 <= end - start <= DAYS_MAX * DAY_NS:
        problem = f"must be 0 to {DAYS_MAX} days after the start, {show_moment(start)}"
        raise invalid("end_time", f"{show_moment(end)} {problem}")
    return start, end


def _time(selection: IncidentSelection, field: str) -> int:
    given = getattr(selection, field)
    ns: int = given.seconds * 10**9 + given.nanos
    if not (0 < ns <= TIMESTAMP_MAX_NS and 0 <= given.nanos < 10**9):
        raise invalid(field, "is required, and must lie between 1970 and 2262")
    return ns


def _min_distance(selection: IncidentSelection) -> Fraction:
    given = selection.min_distance_percent
    least = fields.percent(given, "min_distance_percent") if given else Fraction(0)
    if not least and any(one.reference_price for one in selection.instruments):
        raise invalid("min_distance_percent", "must be above 0 if a reference price is stated")
    return least


def _stated_prices(books: ClearingBooks, selection: IncidentSelection) -> dict[int, int]:
    """The reference price of each named instrument; 0 = none."""
    if (count := len(selection.instruments)) > INSTRUMENTS_MAX:
        raise invalid("instruments", f"{count} exceed {INSTRUMENTS_MAX}; split the incident")
    stated = {}
    for one in selection.instruments:
        instrument = books.market.instrument(one.symbol)
        if instrument.instrument_id in stated:
            raise invalid("instruments", f"{instrument.symbol} appears twice; name it once")
        price = fields.price(one.reference_price, instrument) if one.reference_price else 0
        stated[instrument.instrument_id] = price
    return stated
