"""Ask a shard whether its copy of the venue's shared state is stale."""

from __future__ import annotations

from typing import TYPE_CHECKING

from exchange.model.store.namespaces import STALE
from exchange.model.store.shards import STALE_KEY

if TYPE_CHECKING:
    from exchange.client import AsyncClient


async def awaits_mirror(shard: AsyncClient) -> bool:
    """Whether a returning shard takes no orders until the mirror has copied what it missed."""
    return await shard.get_record(STALE, STALE_KEY) is not None
