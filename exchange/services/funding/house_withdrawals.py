"""Limits withdrawals from the venue's own accounts, so that they never use customers' money."""

from __future__ import annotations

import time
from collections.abc import Sequence

from exchange.api.v1.accounting_service_pb2 import AssetSheet, GetBalanceSheetRequest
from exchange.client import UnavailableError
from exchange.feeds.refdata.records import Records
from exchange.model.money.payments import WITHDRAWAL
from exchange.model.store.namespaces import CLEARING_REQUESTS, CLEARING_RULES
from exchange.rpc.access.accounts.own_accounts import guarded_accounts
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.services.funding.account_checks import refused, venue_accounts
from exchange.services.funding.payment import APPROVED, COMPLETED, SENDING, UNKNOWN, Payment
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.schema import PAYMENTS

PAUSE_S = 60.0
"""How long clearing is not asked after it gave no answer, since all payments wait for the call."""


def has_ledger(records: Records) -> bool:
    """Whether clearing has ever run. Otherwise there is no balance sheet."""
    return bool(records.count(CLEARING_RULES) or records.count(CLEARING_REQUESTS))


async def leaving_equity(books: PaymentBooks, asset: str, states: Sequence[str]) -> int:
    """The sum of the venue's own withdrawals that the balance sheet still counts as equity.

    These are the withdrawals in `states`, and the completed ones that are not in the log yet.
    """
    is_house = PAYMENTS.c.account_id.in_(venue_accounts(books.ctx))
    is_paid_but_unposted = (PAYMENTS.c.state == COMPLETED) & PAYMENTS.c.is_unposted
    is_leaving = PAYMENTS.c.state.in_(states) | is_paid_but_unposted
    withdrawals = await books.where(is_house, is_leaving, kind=WITHDRAWAL, asset=asset)
    return sum(withdrawal.net for withdrawal in withdrawals)


class HouseWithdrawalGuard:
    """Limits the venue's withdrawals to its spare equity."""

    def __init__(self, books: PaymentBooks) -> None:
        self._books = books
        self._ctx = books.ctx
        self._retry_clearing_at = 0.0

    def is_guarded(self, account_id: int) -> bool:
        """Whether an account's withdrawals need a review and equity."""
        return account_id in guarded_accounts(*(shard.directory for shard in self._ctx.shards))

    async def require_equity(self, one: Payment) -> None:
        """Refuse to approve or pay a withdrawal of the venue that exceeds its spare equity.

        Runs inside `PaymentBooks.exclusively`.
        """
        withdrawal = one  # The parameter keeps its released name.
        ctx = self._ctx
        is_house = withdrawal.account_id in venue_accounts(ctx)
        if not is_house or not self.is_guarded(withdrawal.account_id):
            return
        if not has_ledger(ctx.records):
            return
        sheets = await self._balance_sheets(withdrawal)
        spare = sum(cash_amount(sheet.spare, "spare") for sheet in sheets)
        # Only the withdrawals that are further along than this one count against the equity.
        if withdrawal.state == APPROVED:
            later_states = [SENDING, UNKNOWN]
        else:
            later_states = [APPROVED, SENDING, UNKNOWN]
        committed = await leaving_equity(self._books, withdrawal.asset, later_states)
        if withdrawal.net > spare - committed:
            raise refused(
                f"{withdrawal.id} would pay out customers' money: the venue cannot spare "
                f"{cash_text(withdrawal.net)} {withdrawal.asset}; see `exctl ledger balance-sheet`"
            )

    async def _balance_sheets(self, withdrawal: Payment) -> Sequence[AssetSheet]:
        cause = "the clearing service gave none; see `exctl status`, and try again in a minute"
        refusal = refused(f"{withdrawal.id} needs the balance sheet, and {cause}")
        if time.monotonic() < self._retry_clearing_at:
            raise refusal
        try:
            response = await self._ctx.client.call(GetBalanceSheetRequest(asset=withdrawal.asset))
        except UnavailableError as error:
            self._retry_clearing_at = time.monotonic() + PAUSE_S
            raise refusal from error
        return list(response.sheets)
