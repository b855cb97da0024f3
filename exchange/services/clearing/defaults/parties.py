"""Which accounts of a defaulter are its own, and which are its customers'."""

from __future__ import annotations

from collections.abc import Collection

from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.books.market import Market
from exchange.services.clearing.books.views import owner


def name_of(market: Market, account: int) -> str:
    """MEMBER/ACCOUNT."""
    return "/".join(owner(market, account).values())


def reason_of(books: Books, member: int) -> str:
    """The reason of a default's commands."""
    return f"default of {books.market.members[member]}"


def house_accounts(books: Books, member: int) -> list[int]:
    """The member's own."""
    return [key for key in _accounts(books, member) if not _is_customers(books, key)]


def families(books: Books, member: int) -> list[list[int]]:
    """Each customer's main account, followed by its sub-accounts."""
    found: dict[int, list[int]] = {}
    for key in _accounts(books, member):
        if _is_customers(books, key):
            main = books.market.accounts[key].parent_id or key
            found.setdefault(main, [main]).extend({key} - {main})
    return list(found.values())


def unported(books: Books, member: int) -> list[int]:
    """The customers' accounts that have yet to move."""
    return [key for family in families(books, member) for key in family if key not in books.ported]


def holdings(books: Books, accounts: Collection[int]) -> dict[tuple[int, str], int]:
    """The trade-date balances other than 0, without the margin of perpetuals."""
    keys = books.totals(list(accounts)) if accounts else {}
    return {key: amount for key in keys if (amount := books.free_total(*key))}


def unpaid_withdrawals(books: Books, member: int) -> list[str]:
    """What to do about money that has left a defaulter's accounts, but not the venue."""
    accounts = set(books.market.accounts_of[member])
    return [
        f"{name_of(books.market, key)} has unpaid withdrawals of {text(amount)} {asset}; reject "
        f"them, and the refund {'follows the customer' if is_theirs else 'pays its debts'}"
        for (key, asset), amount in sorted(books.general.unpaid.items())
        if key in accounts
        and ((is_theirs := _is_customers(books, key)) or not books.default_cases[member].is_settled)
    ]


def _accounts(books: Books, member: int) -> list[int]:
    """Without those that hold the venue's money."""
    return [
        key
        for key in books.market.accounts_of[member]
        if books.general.name_of(key) == chart.CUSTOMERS or _is_liable(books, key)
    ]


def _is_liable(books: Books, key: int) -> bool:
    case = books.default_cases.get(books.market.accounts[key].member_id)
    return bool(case and key in case.accounts)


def _is_customers(books: Books, key: int) -> bool:
    """A member's first account posts its collateral, so it is always its own."""
    market = books.market
    main = market.accounts[market.accounts[key].parent_id or key]
    if _is_liable(books, key) or _is_liable(books, main.account_id):
        return False
    is_first = main.account_id == market.accounts_of[main.member_id][0]
    return key in books.ported or bool(main.independent and not is_first)
