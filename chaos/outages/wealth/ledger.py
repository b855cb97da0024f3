"""The wealth judge's record of cash, holdings and unsettled amounts."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date, timedelta
from fractions import Fraction

HOME = "s1"
CENT = Fraction(1, 100)
SATURDAY = 5


def to_cents(amount: Fraction) -> Fraction:
    """Round a computed payment, half to even."""
    return round(amount, 2)


def member_of(account: str) -> str:
    return account.partition("/")[0]


def business_days_after(day: date, count: int) -> date:
    for _ in range(count):
        day += timedelta(days=1)
        while day.weekday() >= SATURDAY:
            day += timedelta(days=1)
    return day


@dataclass
class Unsettled:
    """A part of an account's cash and holding that changes hands on the day `due`, or later."""

    account: str
    symbol: str
    due: date
    qty: Fraction
    amount: Fraction


class Ledger:
    """What each account owns, counted from the trade date or ex-date.

    Attributes:
        kinds: by account: cash, customer, margin or unlimited.
        shards: where each symbol is listed, unless that is the home shard.
        merged: the shares that a merger has ended.
        cycle_days: business days until shares and bonds settle.
        bounds: by account, how far its cash may be from the sum.
        left_out: by account, why the judge cannot follow it.
    """

    def __init__(self, today: date) -> None:
        self.today = today
        self.kinds: dict[str, str] = {}
        self.shards: dict[str, str] = {}
        self.merged: set[str] = set()
        self.cycle_days = 2
        self.unsettled: list[Unsettled] = []
        self.bounds: defaultdict[str, Fraction] = defaultdict(Fraction)
        self.left_out: dict[str, str] = {}
        self.holdings: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._cash: defaultdict[str, defaultdict[str, Fraction]] = defaultdict(
            lambda: defaultdict(Fraction)
        )

    @property
    def settlement_day(self) -> date:
        """When today's trades in shares and bonds are due."""
        return business_days_after(self.today, self.cycle_days)

    def cash(self, account: str) -> Fraction:
        """On all shards, with receivables and payables."""
        return sum(self._cash[account].values(), Fraction())

    def spendable(self, account: str, symbol: str) -> Fraction:
        """The cash on a symbol's shard, without the dividends that are yet to be paid."""
        shard = self.shard_of(symbol)
        receivable = sum(
            one.amount
            for one in self.unsettled
            if one.account == account and not one.qty and one.amount > 0
            if one.due > self.today and self.shard_of(one.symbol) == shard
        )
        return self._cash[account][shard] - receivable

    def shard_of(self, symbol: str) -> str:
        return self.shards.get(symbol, HOME)

    def is_cash_account(self, account: str) -> bool:
        return self.kinds[account] in {"cash", "customer"}

    def holders(self, symbol: str) -> dict[str, int]:
        """The long and short positions."""
        return {account: held[symbol] for account, held in self.holdings.items() if held[symbol]}

    def credit(self, account: str, amount: Fraction, shard: str = HOME) -> None:
        self._cash[account][shard] += amount

    def book(
        self, account: str, symbol: str, qty: int, amount: Fraction, due: date | None = None
    ) -> None:
        """Add to a holding, and to the cash on its shard. Without `due`, both settle at once."""
        self.holdings[account][symbol] += qty
        self.credit(account, amount, self.shard_of(symbol))
        if due:
            self.unsettled.append(Unsettled(account, symbol, due, Fraction(qty), amount))

    def leave_out(self, accounts: Iterable[str], reason: str) -> None:
        for account in accounts:
            self.left_out.setdefault(account, reason)
