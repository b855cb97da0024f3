"""Follow which of the engine's accounts hold the venue's own money."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from exchange.model.market.instrument import Account
from exchange.services.clearing.accounting.pools import margin_pools
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.general_ledger import MOVE
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.views import owner


def follow_account(books: ClearingBooks, account: Account) -> None:
    """Apply a change of an account. An independent one is always a customer's."""
    with _reclassifying(books, account.account_id):
        books.market.put_account(account)


def follow_fund(books: ClearingBooks, perpetual: int, account: int) -> None:
    """Apply the terms of a perpetual."""
    with _reclassifying(books, account, books.general.funds.get(perpetual, account)):
        books.general.set_fund(perpetual, account)


def follow_record(books: ClearingBooks, key: str, *, is_own: bool) -> None:
    """Apply a change of OWN_ACCOUNTS."""
    if key.isdecimal() and (account := int(key)) in books.market.accounts:
        with _reclassifying(books, account):
            if is_own:
                books.general.declared.put(account, 1)
            else:
                books.general.declared.drop(account)


@contextmanager
def _reclassifying(books: ClearingBooks, *accounts: int) -> Iterator[None]:
    """Move the balances of accounts whose owner changes inside, so that they are no income."""
    general = books.general
    before = {account: general.name_of(account) for account in accounts}
    yield
    for account, old in before.items():
        if (new := general.name_of(account)) == old:
            continue
        debit, credit = (
            chart_of_accounts.UNPAID if name == chart_of_accounts.CUSTOMERS else name
            for name in (old, new)
        )
        with general.entry("reclassification", "/".join(owner(books.market, account).values())):
            for (_, unit), amount in books.totals([account]).items():
                if not unit.startswith("#"):
                    general.post(MOVE, unit, amount, debit=old, credit=new)
            for pool in margin_pools(books):
                if pool.account_id == account:
                    general.post(MOVE, pool.currency, pool.claim, debit=old, credit=new)
            for (key, asset), amount in general.unpaid.items():
                if key == account:
                    general.post(MOVE, asset, amount, debit=debit, credit=credit)
