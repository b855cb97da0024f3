"""Finds money that exists twice, because one shard went back and another kept what it had sent.

The shard that received it is the witness, so this needs no fork, no restart and no other service.
"""

from __future__ import annotations

from collections import Counter
from typing import Any, NamedTuple

from exchange.feeds.refdata.shard_map import debited
from exchange.model.enums import InstrumentStatus
from exchange.model.store.namespaces import DRIFT, RECEIVED
from exchange.model.store.shard_moves import Drift, Total, units_of
from exchange.services.funding.accounts import PayoutsWait
from exchange.services.runtime import Context


class _Flow(NamedTuple):
    """`key` is that of `shard.received`: SOURCE/MEMBER/ACCOUNT/ASSET."""

    target: str
    key: str


class ShardSurplus:
    """Reads the service's copies of all shards' records."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._loads: list[int] = []
        self._covered: dict[_Flow, int] = {}  # the version of each total that its source has paid

    async def require_none(self) -> None:
        """Refuse to pay any asset, since the surplus can be traded. Call it after `ctx.sync`."""
        ctx = self._ctx
        if not ctx.is_sharded:
            return
        for shard in ctx.shards[1:]:  # after a rollback, the copy is stale for a moment
            if await shard.if_up(shard.has_lost(shard.directory_position)) is not False:
                raise shard.outage()
        if (loads := [shard.loads for shard in ctx.shards]) != self._loads:
            self._loads, self._covered = loads, {}
        (credited, versions), doubled = self._credited(), self._doubled()
        if credited or doubled:
            await ctx.sync()  # a source's copy may have been older than its target's
        short = [flow for flow, units in credited.items() if units > self._debited(flow)]
        if short or (doubled and doubled & self._doubled()):
            raise PayoutsWait(
                "payouts wait until the venue settles a difference between its shards"
            )
        self._covered |= versions

    def _credited(self) -> tuple[Counter[_Flow], dict[_Flow, int]]:
        """What has arrived by the flows that are not known to be covered, and their versions."""
        credited, versions, home = Counter[_Flow](), {}, self._ctx.records
        for key, _ in home.items(DRIFT):
            if drift := home.decoded(DRIFT, key, Drift):
                owner = key.split("/")[-3:]
                flow = _Flow(drift.to_shard, "/".join([drift.from_shard, *owner]))
                credited[flow] += units_of(drift.amount)
        for shard in self._ctx.shards:
            records = shard.directory.records
            for key, record in records.items(RECEIVED):
                flow = _Flow(shard.name, key)
                if flow in credited or self._covered.get(flow) != record.version:
                    total = records.decoded(RECEIVED, key, Total) or Total()
                    credited[flow] += units_of(total.amount)
                    versions[flow] = record.version
        return credited, versions

    def _debited(self, flow: _Flow) -> int:
        name, member, account, asset = flow.key.split("/")
        source = next((shard for shard in self._ctx.shards if shard.name == name), None)
        if source is None:  # the service restarts when a shard is added
            raise PayoutsWait(f"payouts wait until the funding service has reached shard {name}")
        return debited(source.directory.records, flow.target, f"{member}/{account}", asset)

    def _doubled(self) -> set[str]:
        """The symbols that are on two shards, each with its positions and their funds."""
        copies = Counter(
            one.symbol
            for shard in self._ctx.shards
            for one in shard.directory.instruments()
            if one.status != InstrumentStatus.MOVED
        )
        return {symbol for symbol, count in copies.items() if count > 1}
