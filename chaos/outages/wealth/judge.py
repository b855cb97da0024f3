"""Compare what a venue reports with what each account must own."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from typing import NamedTuple

from chaos.outages.wealth.facts import Published, Request
from chaos.outages.wealth.ledger import Ledger, member_of
from chaos.outages.wealth.week import UnknownTerms, final_ledger

EXACT = "exact"
BOUNDED = "within a bound for interest"
LEFT_OUT = "left out for "
NO_RULE = "left out, because the judge does not know "
CASH_SIGNS = {"USD": 1, "USD receivable": 1, "USD payable": -1, "USD in perpetuals": 1}


class Judgement(NamedTuple):
    """What the wealth judge found, and how many accounts it compared in what way."""

    differences: list[str]
    coverage: Counter[str]


def judge_wealth(
    requests: Iterable[Request],
    published: Iterable[Published],
    end: datetime,
    reported: Mapping[str, Mapping[str, Decimal]],
) -> Judgement:
    """`reported` has the final balances of each account, by symbol or a name of `CASH_SIGNS`."""
    try:
        ledger = final_ledger(requests, published, end)
    except UnknownTerms as unknown:
        return Judgement([], Counter({f"{NO_RULE}{unknown}": len(reported)}))
    differences: list[str] = []
    coverage = Counter[str]()
    for account in sorted({*ledger.kinds, *reported}):
        # A default opens accounts for its customers at the successor.
        reason = ledger.left_out.get(account if account in ledger.kinds else member_of(account))
        if reason:
            coverage[LEFT_OUT + reason] += 1
        else:
            coverage[BOUNDED if ledger.bounds[account] else EXACT] += 1
            differences += _differences(ledger, account, reported.get(account, {}))
    return Judgement(differences, coverage)


def _differences(ledger: Ledger, account: str, reported: Mapping[str, Decimal]) -> Iterator[str]:
    amounts = (sign * Fraction(reported.get(name, 0)) for name, sign in CASH_SIGNS.items())
    cash = sum(amounts, Fraction())
    bound = ledger.bounds[account]
    if abs(cash - ledger.cash(account)) > bound:
        expected = _text(ledger.cash(account)) + (f" ± {_text(bound)}" if bound else "")
        yield f"{account} has {_text(cash)} USD, but must have {expected}"
    held = ledger.holdings[account]
    for symbol in sorted({*held, *reported} - CASH_SIGNS.keys()):
        if reported.get(symbol, 0) != held[symbol]:
            yield f"{account} has {reported.get(symbol, 0)} {symbol}, but must have {held[symbol]}"


def _text(amount: Fraction) -> str:
    return f"{Decimal(amount.numerator) / amount.denominator:f}"
