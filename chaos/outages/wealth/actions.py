"""Dividends, splits, spin-offs and mergers, at the start of their ex-date.

Options follow a special dividend and a whole split. Any other adjustment leaves out their holders.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date
from fractions import Fraction
from typing import NamedTuple

from chaos.outages.schedule import moment
from chaos.outages.wealth.ledger import Ledger, to_cents
from chaos.outages.wealth.options import Option
from chaos.outages.wealth.prices import Prices

KINDS = frozenset({"cash_dividend", "special_dividend", "split", "spin_off", "merger"})
TERMS = frozenset({"amount", "ratio", "new_symbol", "record_date", "pay_date"})


class Action(NamedTuple):
    """A corporate action. Each share gets `amount` in cash and `ratio` of `new_symbol`."""

    symbol: str
    kind: str
    ex_date: date
    pay_date: date
    amount: Fraction
    ratio: Fraction
    new_symbol: str


def announced(symbol: str, kind: str, day: str, terms: Mapping[str, str]) -> Action:
    new, _, old = terms.get("ratio", "0").partition(":")
    return Action(
        symbol,
        kind,
        moment(day).date(),
        moment(terms.get("pay_date", day)).date(),
        Fraction(terms.get("amount", 0)),
        Fraction(new) / Fraction(old or 1),
        terms.get("new_symbol", ""),
    )


def go_ex(
    action: Action, ledger: Ledger, prices: Mapping[str, Prices], options: Iterable[Option]
) -> None:
    """Shorts pay what longs receive."""
    symbol = action.symbol
    price = prices[symbol].valuation
    holders = ledger.holders(symbol)
    for account, qty in holders.items():
        ledger.book(account, symbol, 0, to_cents(qty * action.amount), action.pay_date)
    if action.kind == "merger":
        ledger.merged.add(symbol)
    if action.kind in {"split", "merger"}:
        for account, qty in holders.items():
            ledger.book(account, symbol, -qty, Fraction())
        for one in ledger.unsettled:
            if one.symbol == symbol and one.qty and action.ratio:
                one.symbol = action.new_symbol or symbol
                one.qty *= action.ratio
    if action.kind == "split":
        _distribute(ledger, holders, symbol, action.ratio, price / action.ratio)
        price /= action.ratio
    elif action.new_symbol:
        new_price = prices[action.new_symbol].valuation
        _distribute(ledger, holders, action.new_symbol, action.ratio, new_price)
        price -= action.ratio * new_price
    prices[symbol].restate(price - action.amount)
    for option in options:
        if option.underlying == symbol:
            _adjust(option, action, ledger)


def _distribute(
    ledger: Ledger, holders: Mapping[str, int], symbol: str, ratio: Fraction, price: Fraction
) -> None:
    """Whole shares, rounded towards zero, and cash in lieu of the rest at the price of one."""
    for account, qty in holders.items():
        whole = int(qty * ratio)
        ledger.book(account, symbol, whole, to_cents((qty * ratio - whole) * price))


def _adjust(option: Option, action: Action, ledger: Ledger) -> None:
    if action.kind == "special_dividend":
        option.strike -= action.amount
    elif action.kind == "split" and action.ratio.denominator == 1:
        option.split(ledger, int(action.ratio))
    elif action.kind != "cash_dividend":
        ledger.leave_out(ledger.holders(option.symbol), "an option with a new deliverable")
