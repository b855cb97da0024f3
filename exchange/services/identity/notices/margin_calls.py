"""Turns the engine's margin calls, warnings and liquidations into notices."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

from exchange.errors import ClientFault
from exchange.feeds.members.margin_alerts import margin_alert
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.perpetual import MarginWarning
from exchange.model.money.risk_event import MarginCall
from exchange.model.units import DAY_NS
from exchange.services.identity.notices.liquidations import liquidation_notices
from exchange.services.identity.notices.outbox import MARGIN, Notice, Outbox
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.lookups import account_names

_CALLS = kinds_of(MarginCall, MarginWarning)


async def report_margin_calls(
    ctx: Context[Any], shard: Shard, outbox: Outbox, batch: EventBatch
) -> None:
    """Queue a batch's notices, unless they are older than a day, as in a rebuild."""
    if batch.head.ts_ns < time.time_ns() - DAY_NS:
        return
    for account_id, notice in (*_calls(shard, batch), *liquidation_notices(batch, shard.directory)):
        try:
            await outbox.to_account(*account_names(ctx.directory, account_id), notice)
        except ClientFault as fault:  # such as an unreadable record; sign-in must go on
            await ctx.notice(f"the margin call of account {account_id} was not sent: {fault}")


def _calls(shard: Shard, batch: EventBatch) -> Iterator[tuple[int, Notice]]:
    for seq, _, event in batch.of_kinds(_CALLS):
        if isinstance(event, MarginCall | MarginWarning):
            alert, key = margin_alert(event, shard.directory), f"margin/{batch.head.ts_ns}/{seq}"
            yield event.account_id, Notice(MARGIN, alert.subject, alert.text, alert.data, key)
