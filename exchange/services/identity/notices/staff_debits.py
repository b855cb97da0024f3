"""Mails a customer when staff take money out of the account without a withdrawal request."""

from __future__ import annotations

import time

from exchange.client.away_fill import AwayFill, bookings
from exchange.errors import ClientFault
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.payments import FUNDING_OPERATOR
from exchange.model.money.risk import FEE_OPERATOR
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.model.units import DAY_NS
from exchange.rpc.access.credential_rule import is_in_force
from exchange.rpc.translate.money import cash_text
from exchange.services.identity.config import Config
from exchange.services.identity.notices.outbox import FUNDING, Notice, Outbox
from exchange.services.runtime import Context
from exchange.services.runtime.lookups import account_names

_CASH = kinds_of(CashAdjusted)


async def report_debits(
    ctx: Context[Config], outbox: Outbox, batch: EventBatch, own_name: str
) -> None:
    """Queue a batch's notices, unless they are older than a day, as in a rebuild."""
    services = {
        own_name,
        FUNDING_OPERATOR,
        SHARD_OPERATOR,
        FEE_OPERATOR,
        *ctx.config.aml.ignore_operators,
    }
    if batch.head.ts_ns < time.time_ns() - DAY_NS or not is_in_force(ctx.directory):
        return
    for seq, _, event in batch.of_kinds(_CASH):
        if not isinstance(event, CashAdjusted) or event.amount >= 0 or event.operator in services:
            continue
        account = ctx.directory.account(event.account_id)
        is_fill = AwayFill.of(event.reason) and any(seq in seqs for seqs, _ in bookings(batch))
        if account and account.independent and not is_fill:
            amount = f"{cash_text(-event.amount)} {event.currency}"
            text = f"The venue has debited {amount} from account {account.name}."
            notice = Notice(
                FUNDING, f"Debit of {amount}", text, id=f"debit/{batch.head.ts_ns}/{seq}"
            )
            try:
                await outbox.to_account(
                    *account_names(ctx.directory, event.account_id), notice, always_mail=True
                )
            except ClientFault as fault:  # such as an unreadable record; sign-in must go on
                await ctx.notice(f"the debit of account {event.account_id} was not mailed: {fault}")
