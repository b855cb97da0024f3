"""The accounts of the general ledger. The prefix of a name gives its section."""

from __future__ import annotations

from exchange.services.clearing.books.records import HouseAccount

ASSETS, LIABILITIES, EQUITY = "assets", "liabilities", "equity"
CUSTODY, INSURANCE, OWN = "custody:", "insurance:", "own:"
_SECTIONS = {
    "custody": ASSETS,
    "due": ASSETS,
    "owed": LIABILITIES,
    "house": EQUITY,
    "insurance": EQUITY,
    "own": EQUITY,
}

UNASSIGNED = "custody:unassigned"
LOANS, VARIATION, UNEXPLAINED = "due:customers", "due:variation", "due:unexplained"
ISSUERS, DEPOSITORY, AWAY = "due:issuers", "due:depository", "due:away-venues"
CUSTOMERS, UNPAID, UNCREDITED = "owed:balances", "owed:withdrawals", "owed:deposits"
TAX = "owed:tax"
FEES, PAYMENT_FEES, NETWORK_FEES = "house:fees", "house:payment-fees", "house:network-fees"
BAD_DEBT, WRITE_OFFS, OTHER = "house:bad-debt", "house:write-offs", "house:other"

OF_HOUSE = {
    house.value: f"house:{house.name.lower().replace('_', '-')}" for house in HouseAccount
} | {
    HouseAccount.ISSUERS.value: ISSUERS,
    HouseAccount.DEPOSITORY.value: DEPOSITORY,
    HouseAccount.TAX.value: TAX,
    HouseAccount.MARGIN.value: "owed:collateral",
    HouseAccount.DEFAULT_FUND.value: "owed:default-fund",
}


def section(name: str) -> str:
    """ASSETS, LIABILITIES or EQUITY."""
    return _SECTIONS[name.partition(":")[0]]


def place(name: str) -> tuple[int, str]:
    """The sort key of a balance sheet's lines."""
    return list(_SECTIONS).index(name.partition(":")[0]), name


def shown(name: str, credit: int) -> int:
    """A balance that is positive on the usual side of its section."""
    return -credit if section(name) == ASSETS else credit


def is_valued(name: str) -> bool:
    """Whether the balance follows from a valuation of the members' accounts."""
    return name in {CUSTOMERS, LOANS, BAD_DEBT} or name.startswith((INSURANCE, OWN))
