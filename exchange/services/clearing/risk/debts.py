"""Alarms for debts that nothing secures."""

from __future__ import annotations

from exchange.model.money.risk import AccountType
from exchange.model.venue.findings import some_of
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.views import owner

_ALARMS = {
    "overdraft": "cash accounts are overdrawn: {}; see `exctl clearing journal`, and get a deposit",
    "default-loss": (
        "a default left an uncovered loss: {}; get a deposit, or let the venue bear it with "
        "`exctl ledger move house:write-offs MEMBER/ACCOUNT ASSET AMOUNT --reason TEXT`"
    ),
}


def debt_alarms(books: ClearingBooks) -> dict[str, str]:
    """The text of each alarm; "" clears it."""
    market = books.market
    closed = (member for member, (step, _) in books.defaulted.items() if step == "done")
    closed = (member for member in closed if ("default", member) not in books.price_waits)
    defaulted = {account for member in closed for account in market.accounts_of[member]}
    found: dict[str, list[str]] = {name: [] for name in _ALARMS}
    tables = books.settled, books.pending
    owing = {key for table in tables for key, amount in table.items() if amount < 0}
    for account, unit in sorted(owing.union(books.in_perpetuals)):
        is_unsecured = account in defaulted or market.account_types.get(account) == AccountType.CASH
        debt = -books.free_total(account, unit)
        if is_unsecured and debt > 0 and not market.security(unit):
            line = f"{'/'.join(owner(market, account).values())} owes {text(debt)} {unit}"
            found["default-loss" if account in defaulted else "overdraft"].append(line)
    return {name: _ALARMS[name].format(some_of(x)) if x else "" for name, x in found.items()}
