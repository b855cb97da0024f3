"""Daily account values, and the time-weighted return that they give."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from functools import cache

from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.services.clearing.accounts import hedges
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.assets.bonds import accrued_amount, unpaid_coupons
from exchange.services.clearing.assets.corporate_actions import net_amounts
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DailyValuation
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.books.tables import PRICES, VALUATIONS


def prices(books: ClearingBooks) -> dict[str, tuple[int, int]]:
    """The value of each security and coin in its currency, and of each BASE/QUOTE, as ratios."""
    market, listed = books.market, books.market.instruments.ordered()
    found = {unit: market.rate(unit)[1].as_integer_ratio() for unit in map(unit_of, listed)}
    for pair in listed:
        if pair.base_asset and (value := market.unit_value(pair)):
            name = f"{pair.base_asset}/{pair.currency}"
            if pair.status != InstrumentStatus.RETIRED or name not in found:
                found[name] = Fraction(value, pair.base_scale).as_integer_ratio()
    return found


def open_results(books: ClearingBooks, only: int = 0) -> list[DailyValuation]:
    """The unrealised P&L of each position in a perpetual. Its unit stands in for the currency."""
    market, found = books.market, []
    for account, key in sorted(x for x in books.perpetual_costs if only in {0, x[0]}):
        instrument, unit = market.instruments[key], f"#{key}"
        gain = books.total(account, unit) * market.unit_value(instrument)
        gain -= books.perpetual_costs[account, key]
        value = round(gain * market.rate(instrument.currency)[1])
        found.append(DailyValuation(account, books.head.date, unit, value, 0, 0))
    return found


def valuations(books: ClearingBooks, only: int = 0) -> list[DailyValuation]:
    """The present value of one account or all. Futures count through their variation margin."""
    market, today, rate_of = books.market, books.head.date, cache(books.market.rate)
    values = Counter({key[:2]: 0 for key in books.flows})

    def add(account: int, unit: str, amount: Fraction | int) -> None:
        currency, rate = rate_of(unit)
        values[account, currency] += amount * rate.numerator // rate.denominator

    for (account, unit), amount in books.totals([only] if only else None).items():
        security = market.security(unit)
        if not security or security.asset_class != AssetClass.FUTURE:
            add(account, unit, amount)
        if security and security.bond.coupon_ppm:
            add(account, security.currency, accrued_amount(security, amount, today))
    for row in open_results(books, only):
        values[row.account, rate_of(row.currency)[0]] += row.value
    for (_, account, currency), amount in books.accruals.items():
        add(account, currency, amount)
    for action in books.actions.values():
        instrument = market.instruments[action.instrument]
        for account, owed in net_amounts(books, action).items():
            add(account, instrument.currency, owed)
        for account, amount in action.deferred.items():
            add(account, instrument.currency, amount)
    for coupon in unpaid_coupons(books):
        add(*coupon)
    return [
        DailyValuation(
            account,
            today,
            currency,
            value,
            *(books.flows.get((account, currency, inward), 0) for inward in (True, False)),
        )
        for (account, currency), value in sorted(values.items())
        if only in {0, account}
    ]


def end_day(books: ClearingBooks) -> None:
    """Store today's values and prices."""
    for row in valuations(books) + open_results(books) + hedges.as_valuations(books):
        books.history.add(VALUATIONS, *row[:3], *map(str, row[3:]))
    books.history.add(PRICES, books.head.date, json_text(prices(books)))
    books.flows.drop(*books.flows)


def time_weighted_return(days: Iterable[DailyValuation], start: str) -> Fraction | None:
    """Link daily returns from `start` on; None if no day had capital.

    Deposits count from the start of their day, withdrawals from its end.
    """
    growth, previous = None, 0
    for day in days:
        if day.date >= start and (capital := previous + day.inflow) > 0:
            growth = (1 if growth is None else growth) * Fraction(day.value + day.outflow, capital)
        previous = day.value
    return None if growth is None else growth - 1
