"""Turns the engine's margin calls and liquidations into notices."""

from __future__ import annotations

import time
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

from exchange.errors import ClientFault
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.risk import MarginCallStatus
from exchange.model.money.risk_event import MarginCall
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.rpc.translate.money import cash_text
from exchange.services.identity.notices.liquidations import liquidation_notices
from exchange.services.identity.notices.outbox import MARGIN, Notice, Outbox
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.lookups import account_names

SUBJECTS = {
    MarginCallStatus.CALLED: "Margin call",
    MarginCallStatus.MET: "Margin call met",
    MarginCallStatus.LIQUIDATED: "Positions liquidated",
}
_CALLS = kinds_of(MarginCall)


async def report_margin_calls(
    ctx: Context[Any], shard: Shard, outbox: Outbox, batch: EventBatch
) -> None:
    """Queue a batch's notices, unless they are older than a day, as in a rebuild."""
    if batch.head.ts_ns < time.time_ns() - DAY_NS:
        return
    for account_id, notice in (*_calls(ctx, batch), *liquidation_notices(batch, shard.directory)):
        try:
            await outbox.to_account(*account_names(ctx.directory, account_id), notice)
        except ClientFault as fault:  # such as an unreadable record; sign-in must go on
            await ctx.notice(f"the margin call of account {account_id} was not sent: {fault}")


def _calls(ctx: Context[Any], batch: EventBatch) -> Iterator[tuple[int, Notice]]:
    for seq, _, event in batch.of_kinds(_CALLS):
        if not isinstance(event, MarginCall):
            continue
        _, account = account_names(ctx.directory, event.account_id)
        equity, needed = cash_text(event.equity), cash_text(event.requirement)
        text = f"Account {account} has equity of {equity} {event.currency} and must keep {needed}."
        if event.deadline_ts_ns and event.status == MarginCallStatus.CALLED:
            deadline = datetime.fromtimestamp(event.deadline_ts_ns // NS_PER_S, UTC)
            text += f" Liquidation begins at {deadline:%Y-%m-%d %H:%M:%S} UTC."
        data = {"equity": equity, "requirement": needed, "currency": event.currency}
        subject, key = SUBJECTS[MarginCallStatus(event.status)], f"margin/{batch.head.ts_ns}/{seq}"
        yield event.account_id, Notice(MARGIN, subject, text, data, key)
