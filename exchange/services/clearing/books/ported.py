"""Whose terms apply to a defaulter's customer while the engine has yet to move its balances."""

from __future__ import annotations

from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.views import owner


def current(books: ClearingBooks, account: int) -> int:
    """The account that has replaced a customer's, or else the same one."""
    while account in books.ported and books.has_rules_12():
        account = books.ported[account]
    return account


def tax_names(books: ClearingBooks, account: int) -> tuple[str, str]:
    """The account and member whose withholding rates apply: after a close-out, the successor."""
    market, account = books.market, current(books, account)
    member, (firm, name) = market.accounts[account].member_id, owner(market, account).values()
    step, successor = books.defaulted.get(member, ("", 0))
    is_leaving = step in {"pools", "port"} and account not in books.default_cases[member].accounts
    if is_leaving and books.general.name_of(account) == chart_of_accounts.CUSTOMERS:
        return f"{firm}/{name}", owner(market, successor)["member"]
    return f"{firm}/{name}", firm
