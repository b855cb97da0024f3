"""Keep a hosted maker's P&L in a replicated record, so that `max_loss` outlasts a restart."""

from __future__ import annotations

import asyncio
from functools import partial

import msgspec

from exchange.model.store.namespaces import MAKER_PNL
from exchange.services.algos.config import Config, MakerConfig
from exchange.services.algos.making.quoter import Pnl, Quoter
from exchange.services.algos.units import CASH
from exchange.services.algos.venues.retries import persist
from exchange.services.runtime import Context

SAVE_S = 1.0
STEPS = 100
"""With an unchanged position, the P&L is saved when it has moved by `max_loss` / STEPS."""


class _SavedPnl(msgspec.Struct, frozen=True):
    """A hosted market maker's P&L as stored, with the settings that it belongs to."""

    settings: MakerConfig
    pnl: Pnl


def keep_pnl(ctx: Context[Config], key: str, quoter: Quoter) -> None:
    """Resume the P&L of the same settings, and save it from now on. Load the position first."""
    unreadable, last = _SavedPnl(quoter.config, Pnl(0)), None
    saved = ctx.records.decoded_or(MAKER_PNL, key, _SavedPnl, unreadable)
    if saved is unreadable:
        quoter.breach = quoter.breach or "its saved P&L cannot be read"
    elif saved and saved.settings == quoter.config:
        quoter.resume(last := saved.pnl)
    ctx.spawn(_save(ctx, key, quoter, last))


async def _save(ctx: Context[Config], key: str, quoter: Quoter, last: Pnl | None) -> None:
    step = quoter.config.max_loss.scaleb(CASH.decimals) / STEPS
    while True:
        await asyncio.sleep(SAVE_S)
        if quoter.breach and f"maker {key}" not in ctx.alarms:
            continue  # record the breach before an unreadable P&L is replaced
        pnl = quoter.pnl
        is_alike = last and (last.inventory, bool(last.fair)) == (pnl.inventory, bool(pnl.fair))
        if last and is_alike and abs(pnl.profit - last.profit) < step:
            continue
        value = msgspec.json.encode(_SavedPnl(quoter.config, pnl))
        await persist(ctx, f"maker {key} P&L", partial(ctx.put_record, MAKER_PNL, key, value))
        last = pnl
