"""Stops payouts while money exists on two shards, because only one of them was rolled back.

The receiving shard's records are the evidence. So this needs no fork, no restart and no other
service.
"""

from __future__ import annotations

from collections import Counter
from typing import Any, NamedTuple

from exchange.feeds.refdata.shard_map import debited
from exchange.model.enums import InstrumentStatus
from exchange.model.store.namespaces import DRIFT, RECEIVED
from exchange.model.store.shard_moves import MoveDrift, TransferTotal, units_of
from exchange.services.funding.account_checks import PayoutsWait
from exchange.services.runtime import Context


class _ShardFlow(NamedTuple):
    """The transfers of one account's asset from one shard to another.

    Attributes:
        target: the receiving shard.
        key: its key in `shard.received`, which is SOURCE/MEMBER/ACCOUNT/ASSET.
    """

    target: str
    key: str


class ShardSurplusCheck:
    """The payout check that no shard has received more money than another has sent it.

    It also finds a symbol that is on two shards. It reads the service's copies of their records.
    """

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._load_counts: list[int] = []  # How often each shard's copy has been loaded.
        # The version of each received total that its source is known to have sent.
        self._verified: dict[_ShardFlow, int] = {}

    async def require_none(self) -> None:
        """Refuse to pay any asset, since the surplus can be traded. Call it after `ctx.sync`."""
        ctx = self._ctx
        if not ctx.is_sharded:
            return
        for shard in ctx.shards[1:]:
            # After a rollback the copy is stale for a moment. None means that the shard is down.
            is_copy_stale = await shard.if_up(shard.has_lost(shard.directory_position))
            if is_copy_stale is not False:
                raise shard.outage()
        load_counts = [shard.loads for shard in ctx.shards]
        if load_counts != self._load_counts:
            self._load_counts = load_counts
            self._verified = {}
        credited, versions = self._unverified_credits()
        doubled_symbols = self._doubled_symbols()
        if credited or doubled_symbols:
            await ctx.sync()  # A source's copy may have been older than its target's.
        overcredited = [flow for flow, units in credited.items() if units > self._debited(flow)]
        if overcredited or (doubled_symbols and doubled_symbols & self._doubled_symbols()):
            raise PayoutsWait(
                "payouts wait until the venue settles a difference between its shards"
            )
        self._verified |= versions

    def _unverified_credits(self) -> tuple[Counter[_ShardFlow], dict[_ShardFlow, int]]:
        """What has arrived by each flow that is not verified yet, and its record's version."""
        credited = Counter[_ShardFlow]()
        versions = {}
        home_records = self._ctx.records
        for key, _ in home_records.items(DRIFT):
            if drift := home_records.decoded(DRIFT, key, MoveDrift):
                member_account_asset = key.split("/")[-3:]
                received_key = "/".join([drift.from_shard, *member_account_asset])
                credited[_ShardFlow(drift.to_shard, received_key)] += units_of(drift.amount)
        for shard in self._ctx.shards:
            records = shard.directory.records
            for key, record in records.items(RECEIVED):
                flow = _ShardFlow(shard.name, key)
                if flow in credited or self._verified.get(flow) != record.version:
                    total = records.decoded(RECEIVED, key, TransferTotal) or TransferTotal()
                    credited[flow] += units_of(total.amount)
                    versions[flow] = record.version
        return credited, versions

    def _debited(self, flow: _ShardFlow) -> int:
        name, member, account, asset = flow.key.split("/")
        source = next((shard for shard in self._ctx.shards if shard.name == name), None)
        if source is None:  # The shard is new, and the service has yet to restart for it.
            raise PayoutsWait(f"payouts wait until the funding service has reached shard {name}")
        return debited(source.directory.records, flow.target, f"{member}/{account}", asset)

    def _doubled_symbols(self) -> set[str]:
        """The symbols that are on two shards, so that their positions and funds exist twice."""
        copies = Counter(
            instrument.symbol
            for shard in self._ctx.shards
            for instrument in shard.directory.instruments()
            if instrument.status != InstrumentStatus.MOVED
        )
        return {symbol for symbol, count in copies.items() if count > 1}
