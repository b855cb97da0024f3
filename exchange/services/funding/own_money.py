"""Keeps the venue from withdrawing money that its customers' balances need."""

from __future__ import annotations

import time
from collections.abc import Sequence

from exchange.api.v1.accounting_service_pb2 import AssetSheet, GetBalanceSheetRequest
from exchange.client import UnavailableError
from exchange.feeds.refdata.records import Records
from exchange.model.money.payments import WITHDRAWAL
from exchange.model.store.namespaces import CLEARING_REQUESTS, CLEARING_RULES
from exchange.rpc.access.own_accounts import guarded_accounts
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.services.funding.accounts import refused, venue_accounts
from exchange.services.funding.books import Books
from exchange.services.funding.payment import APPROVED, COMPLETED, SENDING, UNKNOWN, Payment
from exchange.services.funding.schema import PAYMENTS

PAUSE_S = 60.0
"""After clearing gave no answer. All payments wait while it is asked."""


def has_ledger(records: Records) -> bool:
    """Whether clearing has ever run. Otherwise there is no balance sheet."""
    return bool(records.count(CLEARING_RULES) or records.count(CLEARING_REQUESTS))


async def leaving_equity(books: Books, asset: str, states: Sequence[str]) -> int:
    """The venue's own withdrawals in some states, which the balance sheet still has as equity."""
    is_own = PAYMENTS.c.account_id.in_(venue_accounts(books.ctx))
    is_off_sheet = (PAYMENTS.c.state == COMPLETED) & PAYMENTS.c.is_unposted
    is_leaving = PAYMENTS.c.state.in_(states) | is_off_sheet
    leaving = await books.where(is_own, is_leaving, kind=WITHDRAWAL, asset=asset)
    return sum(one.net for one in leaving)


class OwnMoney:
    """`require_equity` runs inside `Books.exclusively`."""

    def __init__(self, books: Books) -> None:
        self._books, self._ctx = books, books.ctx
        self._ask_at = 0.0

    def is_guarded(self, account_id: int) -> bool:
        """Whether an account's withdrawals need a review and equity."""
        return account_id in guarded_accounts(*(shard.directory for shard in self._ctx.shards))

    async def require_equity(self, one: Payment) -> None:
        """Refuse to approve or pay more of the venue's own withdrawals than it can spare."""
        ctx = self._ctx
        own = venue_accounts(ctx)
        if one.account_id not in own or not self.is_guarded(one.account_id):
            return
        if not has_ledger(ctx.records):
            return
        free = sum(cash_amount(sheet.spare, "spare") for sheet in await self._sheets(one))
        earlier = [SENDING, UNKNOWN] if one.state == APPROVED else [APPROVED, SENDING, UNKNOWN]
        if one.net > free - await leaving_equity(self._books, one.asset, earlier):
            raise refused(
                f"{one.id} would pay out customers' money: the venue cannot spare "
                f"{cash_text(one.net)} {one.asset}; see `exctl ledger balance-sheet`"
            )

    async def _sheets(self, one: Payment) -> Sequence[AssetSheet]:
        why = "the clearing service gave none; see `exctl status`, and try again in a minute"
        refusal = refused(f"{one.id} needs the balance sheet, and {why}")
        if time.monotonic() < self._ask_at:
            raise refusal
        try:
            answer = await self._ctx.client.call(GetBalanceSheetRequest(asset=one.asset))
        except UnavailableError as error:
            self._ask_at = time.monotonic() + PAUSE_S
            raise refusal from error
        return list(answer.sheets)
