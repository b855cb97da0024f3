"""Takes a service's checkpoint file back before the service runs."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Any

import msgspec

from exchange.client.feeds.events import Position
from exchange.model.versions.stored_format import Unreadable
from exchange.services.runtime.context import Context
from exchange.services.runtime.definition import Service
from exchange.services.runtime.state.checkpoint import read_checkpoint, write_checkpoint
from exchange.services.runtime.state.rewinding import known_forks
from storage.durable import write_durably
from storage.presence import exists


async def rewind_checkpoint(ctx: Context[Any], service: Service) -> None:
    """Keep a copy of a lost checkpoint, and replace it with an earlier or an empty one."""
    path, noted = ctx.data_dir / "checkpoint", ctx.data_dir / "forks.json"
    known: dict[int, int] = {}
    with suppress(FileNotFoundError, msgspec.DecodeError):
        known = msgspec.json.decode(noted.read_bytes(), type=dict[int, int])
    try:
        position, state = read_checkpoint(path)
    except Unreadable:
        return  # `load_checkpoint` sets it aside
    held = {shard.number: Position() for shard in ctx.shards} | {0: position}
    if exists(path) and (rewind := await ctx.rewinds.due(held, {0: known})):
        aside = path.with_name(f"checkpoint.before-{rewind.tag}")
        await asyncio.to_thread(write_checkpoint, aside, position, state)
        seq = rewind.kept[0] if service.rewind else 0
        state = service.rewind(state, seq) if service.rewind and seq else b""
        await asyncio.to_thread(write_checkpoint, path, Position(seq), state)
        await ctx.rewinds.done(rewind, f"going on after event {seq}; the checkpoint was {aside}")
    if known != (present := known_forks(ctx.home.forks)):
        await asyncio.to_thread(write_durably, noted, msgspec.json.encode(present))
