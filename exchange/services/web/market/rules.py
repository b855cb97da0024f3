"""Which rules version each shard runs."""

from __future__ import annotations

import time

from exchange.model.versions.rules_version import RULES_10
from exchange.services.runtime import Shard

RECHECK_S = 1.0


class RulesVersions:
    """The web service's cache of the rules version that each shard runs.

    A version never falls, except at a restore, after which the directory is loaded again.
    """

    def __init__(self) -> None:
        self._current_at: dict[tuple[Shard, int], int] = {}
        self._older_until: dict[tuple[Shard, int], float] = {}

    async def has_identity(self, shard: Shard) -> bool:
        """Whether its orders can have tags and reuse ids."""
        return await self.reaches(shard, RULES_10)

    async def reaches(self, shard: Shard, least: int) -> bool:
        """Whether it runs this version or a later one."""
        is_known = self._current_at.get((shard, least)) == shard.loads
        if is_known or time.monotonic() < self._older_until.get((shard, least), 0):
            return is_known
        loads, version = shard.loads, await shard.if_up(shard.client.rules_version())
        if version is None:
            return True  # whatever is sent there now is refused for the outage
        if version >= least:
            self._current_at[shard, least] = loads
        else:
            self._older_until[shard, least] = time.monotonic() + RECHECK_S
        return version >= least
