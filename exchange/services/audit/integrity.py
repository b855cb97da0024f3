"""The alarm `integrity`, which outlasts restarts and failovers until the trail verifies again."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any

from exchange.services.audit.heads import NotAuthentic
from exchange.services.audit.recorder import AuditRecorder
from exchange.services.audit.trail import TrailReader
from exchange.services.runtime import Context
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.state.store_errors import StoreUnavailable

ALARM = "integrity"
DAMAGED = "damaged"
"""The store's mark for that alarm."""

POLL_S = 0.2
RECHECK_S = 600.0


def watch_integrity(ctx: Context[Any], recorder: AuditRecorder) -> None:
    """Raise the alarm if the store has its mark, and keep the two in step from now on."""
    if DAMAGED in recorder.store.marks:
        ctx.alarm(ALARM, "the stored audit trail was found changed, and has not verified since")
    ctx.spawn(_keep_marking(ctx, recorder))


async def _keep_marking(ctx: Context[Any], recorder: AuditRecorder) -> None:
    store = recorder.store
    while True:
        if ALARM not in ctx.alarms:
            await asyncio.sleep(POLL_S)
        elif DAMAGED in store.marks and await _verifies(ctx, recorder):
            await recorder.write(partial(store.save_mark, key=DAMAGED, value=0))
            ctx.alarm(ALARM, "")
        else:
            if DAMAGED not in store.marks:
                await recorder.write(partial(store.save_mark, key=DAMAGED, value=1))
            await asyncio.sleep(RECHECK_S)


async def _verifies(ctx: Context[Any], recorder: AuditRecorder) -> bool:
    trail = TrailReader(recorder.store.engine)
    try:
        head = await asyncio.to_thread(trail.head)
        head.verify(await recorder.public_keys())
        sizes = trail.verified_sizes(head)
        while await asyncio.to_thread(next, sizes, None) is not None:
            pass  # block by block, so that the service can stop meanwhile
        await recorder.write_segments()
    except (NotAuthentic, OSError, ColdUnavailable, StoreUnavailable) as error:
        ctx.log.warning("the audit trail does not verify: %s", error)
        return False
    return "segment" not in ctx.alarms
