"""Keeps the venue from withdrawing money that its customers' balances need."""

from __future__ import annotations

from exchange.api.v1.accounting_service_pb2 import GetBalanceSheetRequest
from exchange.client import UnavailableError
from exchange.model.money.payments import WITHDRAWAL
from exchange.model.store.namespaces import CLEARING_REQUESTS, CLEARING_RULES
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.services.funding.accounts import is_the_venues, refused
from exchange.services.funding.books import Books
from exchange.services.funding.payment import APPROVED, SENDING, UNKNOWN, Payment
from exchange.services.funding.schema import PAYMENTS


async def require_equity(books: Books, one: Payment) -> None:
    """Refuse to approve or pay more of the venue's own withdrawals than it can spare."""
    ctx = books.ctx
    account = ctx.directory.account(one.account_id)
    if (account and account.independent) or not is_the_venues(ctx, one.account_id):
        return
    if not ctx.records.count(CLEARING_RULES) and not ctx.records.count(CLEARING_REQUESTS):
        return  # clearing has never run, so there is no balance sheet
    try:
        sheets = (await ctx.client.call(GetBalanceSheetRequest(asset=one.asset))).sheets
    except UnavailableError as error:
        why = "the clearing service gave none; see `exctl status`, and try again"
        raise refused(f"{one.id} needs the balance sheet, and {why}") from error
    earlier = [SENDING, UNKNOWN] if one.state == APPROVED else [APPROVED, SENDING, UNKNOWN]
    is_leaving = PAYMENTS.c.state.in_(earlier)
    leaving = await books.where(is_leaving, kind=WITHDRAWAL, asset=one.asset)
    free = sum(cash_amount(sheet.equity, "equity") for sheet in sheets)
    free -= sum(cash_amount(sheet.shortfall, "shortfall") for sheet in sheets)
    free -= sum(x.net for x in leaving if is_the_venues(ctx, x.account_id))
    if one.net > free:
        raise refused(
            f"{one.id} would pay out customers' money: the venue cannot spare "
            f"{cash_text(one.net)} {one.asset}; see `exctl ledger balance-sheet`"
        )
