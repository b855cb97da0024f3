"""Which rules version each shard runs."""

from __future__ import annotations

import time

from exchange.model.versions.rules_version import RULES_10
from exchange.services.runtime import Shard

RECHECK_S = 1.0


class Rules:
    """A version never falls, except at a restore, after which the directory is loaded again."""

    def __init__(self) -> None:
        self._current_at: dict[Shard, int] = {}
        self._older_until: dict[Shard, float] = {}

    async def has_identity(self, shard: Shard) -> bool:
        """Whether its orders can have tags and reuse ids."""
        is_known = self._current_at.get(shard) == shard.loads
        if is_known or time.monotonic() < self._older_until.get(shard, 0):
            return is_known
        loads, version = shard.loads, await shard.if_up(shard.client.rules_version())
        if version is None:
            return True  # whatever is sent there now is refused for the outage
        if version >= RULES_10:
            self._current_at[shard] = loads
        else:
            self._older_until[shard] = time.monotonic() + RECHECK_S
        return version >= RULES_10
