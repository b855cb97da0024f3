"""Carry a bust or correction back into the values of the days since the trade."""

from __future__ import annotations

from collections import Counter
from fractions import Fraction

from exchange.model.enums import AssetClass
from exchange.services.clearing.accounts import hedges
from exchange.services.clearing.amounts import unit_of, unit_size
from exchange.services.clearing.assets.bonds import accrued_amount
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import TradeRow
from exchange.services.clearing.books.views import sides
from exchange.services.clearing.calendars import add_days


def replace_trade(books: ClearingBooks, old: TradeRow, new: TradeRow) -> None:
    """Store a changed trade. Past balances and lots are replayed from it, so values must follow."""
    books.history.replace_trade(new)
    market, instrument = books.market, books.market.traded(old)
    moved: Counter[tuple[int, str]] = Counter()
    costs: Counter[int] = Counter()
    is_perpetual = old.instrument in market.perpetuals
    for trade, direction in ((old, -1), (new, 1)):
        if is_perpetual and trade.status != "busted" and old.date < books.head.date:
            hedges.restate(books, trade, direction)
        for account, sign, _, _, cash in sides(market, trade) if trade.status != "busted" else ():
            moved[account, instrument.currency] += direction * cash
            costs[account] += direction * sign * trade.value
            if is_perpetual or instrument.asset_class != AssetClass.FUTURE:
                qty = direction * sign * trade.qty * unit_size(instrument)
                moved[account, unit_of(instrument)] += qty
    day = old.date
    while day < books.head.date:
        prices = books.history.prices(day)
        rate = Fraction(*prices.get(instrument.currency, (1, 1)))
        for (account, unit), amount in sorted(moved.items()) if prices else ():
            value = amount * Fraction(*prices.get(unit, (1, 1)))
            if instrument.bond.coupon_ppm and unit != instrument.currency:
                value += accrued_amount(instrument, amount, day) * rate
            if is_perpetual and unit != instrument.currency:
                value -= costs[account] * rate
                books.history.add_value(account, day, unit, round(value))
            books.history.add_value(account, day, market.rate(unit)[0], round(value))
        day = add_days(day, 1)
