"""Ledger accounts of members and of the house.

Names of ledger accounts and amounts on them. One unit each: a currency in cash units (1e-18), or an
instrument in base units; signed, from the owner's point of view.
"""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple


class LedgerAccountKind(IntEnum):
    """The type of a ledger account: a member's, or one of the house's, such as fees."""

    MEMBER = 1
    FEES = 2
    """What the venue earned; rebates take from it."""
    CLEARING = 3
    """The other side of variation: what futures have paid out before their losers paid in."""
    BANK = 4
    """Where deposits come from and withdrawals go; negative by what the accounts were given."""
    DEPOSITORY = 5
    """The same for securities."""

    __hash__ = int.__hash__  # that of an enum hashes its name, in Python: balances are kept by it


class Unit(NamedTuple):
    """The asset of a ledger account: a currency, or an instrument if `instrument_id` is not 0."""

    instrument_id: int
    currency: str


class LedgerAccount(NamedTuple):
    """An account of the double-entry ledger, in one asset. The house has `account_id` 0."""

    kind: LedgerAccountKind
    account_id: int
    unit: Unit


Place = tuple[int, int, tuple[int, str]]
"""Where a list of ledger accounts stands: one of them, or what is left of it."""

FIRST: Place = (0, 0, (0, ""))
"""Before all of them."""


class Posting(NamedTuple):
    """One leg of a double-entry transaction: a ledger account and a signed amount."""

    account: LedgerAccount
    amount: int


def money(kind: LedgerAccountKind, currency: str, amount: int, account_id: int = 0) -> Posting:
    return Posting(LedgerAccount(kind, account_id, Unit(0, currency)), amount)


def security(kind: LedgerAccountKind, instrument_id: int, qty: int, account_id: int = 0) -> Posting:
    return Posting(LedgerAccount(kind, account_id, Unit(instrument_id, "")), qty)
