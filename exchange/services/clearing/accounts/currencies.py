"""Reporting currencies. Amounts are stored in their own, and converted when they are shown."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.market.instrument import Instrument
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import DailyValuation

Prices = Mapping[str, tuple[int, int]]


def set_reporting_currency(books: ClearingBooks, request: pb.SetReportingCurrencyRequest) -> Plan:
    """Check an account's choice."""
    market, currency = books.market, request.currency.strip().upper()
    account = market.account(request.member, request.account)
    known = {*market.pairs, *(one.currency for one in market.instruments.values())}
    if currency == "NONE" and currency not in known:
        currency = ""
    if currency and currency not in known:
        some = ", ".join(sorted(known)[:20])
        raise invalid("currency", f"{currency[:50]!r} is not traded here; choose from {some}")

    def apply() -> str:
        books.reporting_currencies.put(account, currency)
        return f"reporting currency: {currency or 'none'}"

    return apply


def before_listing(books: ClearingBooks, new: Instrument) -> None:
    """Keep a currency in which amounts are booked from becoming a coin by its first pair."""
    market, base = books.market, new.base_asset
    if not base or base in market.pairs:
        return
    quoted = [one for one in market.instruments.values() if market.rate(one.currency)[0] == base]
    if quoted and (
        any(unit == base and account > 0 for account, unit in books.settled)
        or books.history.has_booked([one.instrument_id for one in quoted], map(unit_of, quoted))
    ):
        market.money.put(base, 1)


class ExchangeRates:
    """Exchange rates at the end of each day, along the shortest chain of pairs."""

    def __init__(self, prices_on: Callable[[str], Prices]) -> None:
        self._prices_on = prices_on
        self._known: dict[tuple[str, str], dict[str, Fraction]] = {}

    def convert(self, amount: int, currency: str, target: str, day: str) -> int | None:
        """An amount in `target`; None if the venue had no rate on that day."""
        if currency == target:
            return amount
        if (day, target) not in self._known:
            self._known[day, target] = _rates_into(target, self._prices_on(day))
        rate = self._known[day, target].get(currency)
        return None if rate is None else round(amount * rate)

    def valuations(self, rows: Iterable[DailyValuation], target: str) -> list[DailyValuation]:
        """One account's rows in `target`, where there is a rate.

        On the day of a currency's first rate, what it held counts as moved out of it.
        """
        sums: defaultdict[tuple[str, str], list[int]] = defaultdict(lambda: [0, 0, 0])
        unconverted: dict[str, int] = {}
        account = 0
        for account, day, currency, *amounts in sorted(rows):  # noqa: B007 - used below
            shown = currency
            if self.convert(0, currency, target, day) is None:
                unconverted[currency] = amounts[0]
            else:
                if held := unconverted.pop(currency, 0):
                    sums[day, currency][2] += held
                    amounts[1] += held
                shown = target
                amounts[:] = [self.convert(one, currency, target, day) or 0 for one in amounts]
            sums[day, shown] = [a + b for a, b in zip(sums[day, shown], amounts, strict=True)]
        return [DailyValuation(account, *key, *amounts) for key, amounts in sorted(sums.items())]


def _rates_into(target: str, prices: Prices) -> dict[str, Fraction]:
    quotes: defaultdict[str, dict[str, Fraction]] = defaultdict(dict)
    for name, ratio in prices.items():
        base, _, quote = name.partition("/")
        if quote and (rate := Fraction(*ratio)) > 0:
            quotes[quote][base] = rate
            quotes[base].setdefault(quote, 1 / rate)
    rates, reached = {target: Fraction(1)}, [target]
    for currency in reached:  # it grows
        for other, rate in quotes[currency].items():
            if other not in rates:
                rates[other] = rate * rates[currency]
                reached.append(other)
    return rates
