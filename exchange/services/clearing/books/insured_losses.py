"""What insurance funds have paid for a member's margin pools, which it owes if it defaults."""

from __future__ import annotations

from exchange.model.money.risk_event import VariationSettled
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import WaterfallClaim

INSURANCE = "insurance fund"


def note(books: ClearingBooks, account: int, debit: VariationSettled) -> None:
    """Apply a fund's `debit` for the deficit of an account's pool."""
    perpetual = books.market.instruments[debit.instrument_id]
    if books.has_fences(perpetual) and account != debit.account_id:
        books.general.insured.add((account, debit.account_id, debit.currency), -debit.amount)


def end_day(books: ClearingBooks) -> None:
    """The day's losses become the funds' own, except those of members in default."""
    liable = {key for case in books.default_cases.values() for key in case.accounts}
    insured = books.general.insured
    insured.drop(*[key for key in insured if key[0] not in liable])


def take_claims(books: ClearingBooks, accounts: list[int]) -> list[WaterfallClaim]:
    """Turn the losses of a defaulter's own accounts into claims of the funds."""
    insured, claims = books.general.insured, []
    for key, amount in sorted(insured.items()):
        account, fund, currency = key
        if account in accounts:
            owner = books.market.accounts[fund].member_id
            claims.append(WaterfallClaim(INSURANCE, currency, {owner: amount}, fund))
            insured.drop(key)
    return claims
