"""Which accounts of a defaulter are its own, and which are its customers'."""

from __future__ import annotations

from collections.abc import Collection

from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.books.views import owner


def name_of(market: ClearingMarket, account: int) -> str:
    """MEMBER/ACCOUNT."""
    return "/".join(owner(market, account).values())


def reason_of(books: ClearingBooks, member: int) -> str:
    """The reason of a default's commands."""
    return f"default of {books.market.members[member]}"


def reasons_of(books: ClearingBooks, member: int) -> tuple[str, str]:
    """That reason, and the one of its sales to the successor."""
    return reason_of(books, member), f"close-out {books.market.members[member]}"


def stop_reason(name: str) -> str:
    """Marks a kill switch that clearing has engaged before a declaration."""
    return f"clearing declares the default of {name}"


def house_accounts(books: ClearingBooks, member: int) -> list[int]:
    """The member's own."""
    return [key for key in _accounts(books, member) if not _is_customers(books, key)]


def families(books: ClearingBooks, member: int) -> list[list[int]]:
    """Each customer's main account, followed by its sub-accounts."""
    found: dict[int, list[int]] = {}
    for key in _accounts(books, member):
        if _is_customers(books, key):
            main = books.market.accounts[key].parent_id or key
            found.setdefault(main, [main]).extend({key} - {main})
    return list(found.values())


def unported(books: ClearingBooks, member: int) -> list[int]:
    """The customers' accounts that have yet to move."""
    return [key for family in families(books, member) for key in family if key not in books.ported]


def holdings(books: ClearingBooks, accounts: Collection[int]) -> dict[tuple[int, str], int]:
    """The trade-date balances other than 0, without the margin of perpetuals.

    A hedge is among them even if its long and short add up to 0.
    """
    keys = books.totals(list(accounts)) if accounts else {}
    hedges = {(x, f"#{key}"): 0 for x, key, _ in sorted(books.position_sides) if x in accounts}
    return hedges | {key: amount for key in keys if (amount := books.free_total(*key))}


def note_investors(books: ClearingBooks, member: int, accounts: Collection[int]) -> None:
    """An account that has an investor at the declaration is a customer's."""
    keep_investors(books, books.default_cases.put(member, books.default_cases[member]), accounts)


def keep_investors(books: ClearingBooks, case: DefaultCase, accounts: Collection[int]) -> None:
    """Mark accounts as customers' in a case that may not be stored yet."""
    case.with_investor = set(accounts) - {case.accounts[0]}  # the waterfall needs one account
    case.accounts = [
        key
        for key in case.accounts
        if case.with_investor.isdisjoint((key, books.market.accounts[key].parent_id))
    ]


def _accounts(books: ClearingBooks, member: int) -> list[int]:
    """Without those that hold the venue's money."""
    return [
        key
        for key in books.market.accounts_of[member]
        if books.general.name_of(key) == chart_of_accounts.CUSTOMERS or _is_liable(books, key)
    ]


def _is_liable(books: ClearingBooks, key: int) -> bool:
    case = books.default_cases.get(books.market.accounts[key].member_id)
    return bool(case and key in case.accounts)


def _is_customers(books: ClearingBooks, key: int) -> bool:
    """A member's first account posts its collateral, so it is always its own."""
    market = books.market
    main = market.accounts[market.accounts[key].parent_id or key]
    if _is_liable(books, key) or _is_liable(books, main.account_id):
        return False
    is_first = main.account_id == market.accounts_of[main.member_id][0]
    case = books.default_cases.get(main.member_id)
    has_investor = case and main.account_id in case.with_investor
    return key in books.ported or bool((main.independent or has_investor) and not is_first)
