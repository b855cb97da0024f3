"""The venue's double-entry books, per currency and coin. Credits are positive.

Balances are running totals, so no report reads past trades. A payment or move is a journal entry
of its own. Everything else is summed into one entry per day, kind and asset.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import NamedTuple

import msgspec
import sqlalchemy as sa

from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.records import BooksHeader, Leg, WarnedPool
from exchange.services.clearing.books.stored import TrackedTable, save_all
from exchange.services.clearing.books.tables import LEDGER, insert

MOVE, OPENING, TRANSFER, VALUATION = "move", "opening balance", "transfer", "valuation"
_NO_INCOME = frozenset(
    {"deposit", "withdrawal", "refund", "reversal", "collateral", MOVE, OPENING, TRANSFER}
)
"""Kinds that move the venue's own money without a gain or loss."""

Amounts = Counter[tuple[str, str]]
"""Credits by account and asset."""


class JournalLine(NamedTuple):
    """One line of the general ledger's journal: an amount credited to an account."""

    id: int
    entry: int
    date: str
    kind: str
    reference: str
    name: str
    asset: str
    credit: str


class LedgerHead(msgspec.Struct):
    """The general ledger's counters, and whether it has its opening balances (`is_open`)."""

    is_open: bool
    last_line: int = 0
    last_entry: int = 0


class GeneralLedger:
    """The venue's double-entry general ledger, as part of clearing's books.

    Attributes:
        earned: the part of each balance of the equity that is income.
        today: the day's totals by kind, account and asset.
        unrealised: the P&L of perpetuals in the last valuation, by asset.
        unpaid: withdrawals that are debited and not paid, by account id and asset.
        reversed: the accounts that have had a deposit reversed, until a day ends without debt.
        losses: what staff have moved to `house:other`, by custody account and asset.
        funds: the insurance account of each perpetual.
        insured: the deficits that a default would reclaim, by account, fund and asset.
        declared: the accounts that staff have declared the venue's own.
        isolated: the accounts and perpetuals with isolated margin, as seen under rules version 12.
        warned: pools by account and currency, then by isolated instrument or 0 for the wallet.
    """

    def __init__(self, db: sa.Connection, market: ClearingMarket, books_head: BooksHeader) -> None:
        self._market, self._books_head = market, books_head
        self._heads = TrackedTable(db, "ledger_head", int, LedgerHead)
        self.head = self._heads.get(0, LedgerHead(is_open=not books_head.date))
        self.balances = TrackedTable(db, "ledger_balance", tuple[str, str], int)
        self.earned = TrackedTable(db, "ledger_earned", tuple[str, str], int)
        self.today = TrackedTable(db, "ledger_today", tuple[str, str, str], int)
        self.unrealised = TrackedTable(db, "ledger_unrealised", str, int)
        self.unpaid = TrackedTable(db, "ledger_unpaid", tuple[int, str], int)
        self.reversed = TrackedTable(db, "ledger_reversed", int, int)
        self.losses = TrackedTable(db, "ledger_loss", tuple[str, str], int)
        self.funds = TrackedTable(db, "ledger_fund", int, int)
        self.insured = TrackedTable(db, "ledger_insured", tuple[int, int, str], int)
        self.declared = TrackedTable(db, "ledger_declared", int, int)
        self.isolated = TrackedTable(db, "ledger_isolated", tuple[int, int], int)
        self.warned = TrackedTable(db, "ledger_warned", tuple[int, str], dict[int, WarnedPool])
        self._insuring = set(self.funds.values())
        self._entry: Amounts | None = None
        self._lines: list[JournalLine] = []

    def name_of(self, account: int) -> str:
        """Where the money of a member's or house account is booked."""
        if account < 0:
            return chart_of_accounts.OF_HOUSE[account]
        if account not in self._insuring and account not in self.declared:
            return chart_of_accounts.CUSTOMERS
        found = self._market.accounts[account]
        if found.independent:
            return chart_of_accounts.CUSTOMERS
        prefix = chart_of_accounts.INSURANCE if account in self._insuring else chart_of_accounts.OWN
        return f"{prefix}{self._market.members[found.member_id]}/{found.name}"

    def set_fund(self, perpetual: int, account: int) -> None:
        """Follow the terms of a perpetual."""
        self.funds.put(perpetual, account)
        self._insuring = set(self.funds.values())

    def post(self, kind: str, asset: str, amount: int, *, debit: str, credit: str) -> None:
        """Book an amount of either sign."""
        for name, change in ((debit, -amount), (credit, amount)):
            self.balances.add((name, asset), change)
            if (
                kind not in _NO_INCOME
                and chart_of_accounts.section(name) == chart_of_accounts.EQUITY
            ):
                self.earned.add((name, asset), change)
            if self._entry is None:
                self.today.add((kind, name, asset), change)
            else:
                self._entry[name, asset] += change

    def follow(self, kind: str, leg: Leg, against: str) -> None:
        """Book a change of a settled balance. Where legs balance, `against` cancels out."""
        if leg.amount and not leg.unit.startswith("#"):
            self.post(kind, leg.unit, leg.amount, debit=against, credit=self.name_of(leg.account))

    @contextmanager
    def entry(self, kind: str, reference: str) -> Iterator[None]:
        """Make one journal entry of all that is booked inside."""
        self._entry = amounts = Amounts()
        try:
            yield
        finally:
            self._entry = None
        totals = {(kind, *key): amount for key, amount in amounts.items()}
        self._write(self.lines_of(totals, reference))

    def lines_of(
        self, totals: Mapping[tuple[str, str, str], int], reference: str
    ) -> list[JournalLine]:
        """The next lines of the journal: an entry per kind and asset, with its debits first."""
        entries = defaultdict(list)
        for (kind, name, asset), amount in totals.items():
            if amount:
                entries[kind, asset].append((amount > 0, name, str(amount)))
        lines: list[JournalLine] = []
        for number, (kind, asset) in enumerate(sorted(entries), self.head.last_entry + 1):
            for _, name, credit in sorted(entries[kind, asset]):
                place = self.head.last_line + len(lines) + 1, number, self._books_head.date
                lines.append(JournalLine(*place, kind, reference, name, asset, credit))
        return lines

    def end_day(self) -> None:
        """Write the day's totals to the journal."""
        self._write(self.lines_of(self.today, ""))
        self.today.drop(*self.today)

    def save(self, db: sa.Connection) -> None:
        """Write all changes."""
        if self._lines or not self._heads:
            self._heads.put(0, self.head)
        insert(db, LEDGER, self._lines)
        self._lines = []
        save_all(db, vars(self).values())

    def set_open(self, *, is_open: bool) -> None:
        """Note whether the opening balances are booked."""
        self._heads.put(0, self.head).is_open = is_open

    def _write(self, lines: list[JournalLine]) -> None:
        if lines:
            self.head.last_line, self.head.last_entry = lines[-1][:2]
            self._lines += lines
