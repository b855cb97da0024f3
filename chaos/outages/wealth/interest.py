"""Interest on settled cash: accrued at each midnight, and booked at the end of the month.

Interest on a loan is payable as it accrues, and interest on cash counts only once it is booked.

An account's cash has a bound in three cases, and is exact otherwise:

- A delivery may have failed, because a seller lacked the securities or a cash account the money.
  The judge does not work out who is served first. Interest then lies between that with all of the
  account's doubtful payments settled, and that with all of its doubtful receipts settled.
- With shards, each rounds its own part, which can make a cent for each month.
- The venue keeps each day's interest in cash units, so a sum that ends in exactly half a cent can
  be rounded either way.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from fractions import Fraction

from chaos.outages.wealth.ledger import CENT, Ledger, Unsettled, member_of, to_cents

YEAR_DAYS = 360
ZERO = Fraction()
CASH_UNIT = Fraction(1, 10**18)


class Interest:
    """The rates, and by account the least and the most that has accrued on each day."""

    def __init__(self, ledger: Ledger) -> None:
        self.rates_bp = {"credit_bp": Fraction(), "debit_bp": Fraction()}
        self._ledger = ledger
        self._days: defaultdict[str, list[tuple[Fraction, Fraction]]] = defaultdict(list)

    def end_day(self) -> None:
        ledger = self._ledger
        _settle(ledger)
        if any(self.rates_bp.values()):
            for account in ledger.kinds:
                least, most = _settled_cash(ledger, account)
                accrued = self._daily(least) - CASH_UNIT, self._daily(most) + CASH_UNIT
                self._days[account].append(accrued)
        if (ledger.today + timedelta(days=1)).day == 1:
            for account, days in self._days.items():
                self._book(account, sum(x for x, _ in days), sum(x for _, x in days))
            self._days.clear()

    def end_week(self) -> None:
        """Count what is payable. On another shard, interest on cash does not lessen that."""
        for account, days in self._days.items():
            least = sum(min(x, ZERO) if self._ledger.shards else x for x, _ in days)
            self._book(account, min(least, 0), min(sum(x for _, x in days), 0))

    def _daily(self, balance: Fraction) -> Fraction:
        rate_bp = self.rates_bp["credit_bp" if balance > 0 else "debit_bp"]
        return balance * rate_bp / 10_000 / YEAR_DAYS

    def _book(self, account: str, least: Fraction | int, most: Fraction | int) -> None:
        low = to_cents(Fraction(least))
        high = to_cents(Fraction(most))
        self._ledger.credit(account, (low + high) / 2)
        self._ledger.bounds[account] += (high - low) / 2
        if self._ledger.shards and least < -CENT / 2:
            self._ledger.bounds[account] += CENT


def _settle(ledger: Ledger) -> None:
    """Drop what has surely settled. What is due and stays may have settled, in part or in full."""
    due: defaultdict[str, list[Unsettled]] = defaultdict(list)
    for one in ledger.unsettled:
        if one.qty and one.due <= ledger.today:
            due[one.symbol].append(one)
    doubtful = [one for symbol in due for one in _doubtful(ledger, symbol, due[symbol])]
    ledger.unsettled = doubtful + [one for one in ledger.unsettled if one.due > ledger.today]


def _doubtful(ledger: Ledger, symbol: str, due: list[Unsettled]) -> Iterator[Unsettled]:
    """The obligations of a member's accounts are netted, so they settle or wait together."""
    net: defaultdict[str, Fraction] = defaultdict(Fraction)
    for one in due:
        net[one.account] += one.qty
    buyers = [who for who in net if net[who] > 0]
    failing = [who for who in net if net[who] < 0 and not _can_deliver(ledger, who, symbol)]
    lacking_cash = [who for who in buyers if not _can_pay(ledger, who)]
    at_fault = {member_of(who) for who in failing + lacking_cash}
    waiting = {member_of(who) for who in buyers if failing}
    shortage = -sum(net[who] for who in failing)
    obligations = Counter(member_of(one.account) for one in due)
    for one in due:
        member = member_of(one.account)
        if member in at_fault or (member in waiting and obligations[member] > 1):
            yield one
        elif member in waiting:  # a purchase lacks no more than all sellers together
            part = min(shortage / one.qty, Fraction(1))
            yield replace(one, qty=one.qty * part, amount=one.amount * part)


def _can_deliver(ledger: Ledger, account: str, symbol: str) -> bool:
    later = sum(
        one.qty
        for one in ledger.unsettled
        if (one.account, one.symbol) == (account, symbol) and one.due > ledger.today
    )
    is_known = account not in ledger.left_out and symbol not in ledger.merged
    return is_known and ledger.holdings[account][symbol] >= later


def _can_pay(ledger: Ledger, account: str) -> bool:
    receipts = sum(max(one.amount, ZERO) for one in ledger.unsettled if one.account == account)
    return not ledger.is_cash_account(account) or ledger.cash(account) >= receipts


def _settled_cash(ledger: Ledger, account: str) -> tuple[Fraction, Fraction]:
    """The least and the most that it can be."""
    own = [one for one in ledger.unsettled if one.account == account]
    sure = ledger.cash(account) - sum(one.amount for one in own)
    doubtful = [one.amount for one in own if one.due <= ledger.today]
    least = sure + sum(min(amount, ZERO) for amount in doubtful) - ledger.bounds[account]
    most = sure + sum(max(amount, ZERO) for amount in doubtful) + ledger.bounds[account]
    return least, most
