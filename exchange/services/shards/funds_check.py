"""Compare what each shard has sent with what the other has received.

The totals are part of each shard's log, so they go back with it. Their difference is what the forks
of either or both shards lost, and booking it on the shard that is short conserves the cash.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from functools import partial
from typing import NamedTuple

import msgspec

from exchange.api.v1 import shard_transfer_service_pb2 as pb
from exchange.client.errors import RefusedError
from exchange.client.orders.commands import new_id
from exchange.model.store.namespaces import DRIFT, INBOX, RECEIVED, SENT
from exchange.model.store.shard_moves import (
    LostTransfer,
    MoveDrift,
    TransferTotal,
    text_of,
    units_of,
)
from exchange.services.shards.findings import REASON, Discrepancy, Shards, VersionedValue, read_all

_NOTHING = VersionedValue(TransferTotal(), 0)


class _Flow(NamedTuple):
    """The transfers of one account and asset from one shard to another."""

    source: str
    target: str
    member: str
    account: str
    asset: str

    @property
    def received_key(self) -> str:
        return f"{self.source}/{self.member}/{self.account}/{self.asset}"


async def check_funds(shards: Shards, forked: Collection[str]) -> list[Discrepancy]:
    """The differences. A flow that is credited during the check is left for the next one."""
    before = await _totals(shards, RECEIVED)
    outbox = defaultdict[_Flow, list[pb.FundsInFlight]](list)
    for shard in shards.values():  # before the totals, so that a debit is in at least one
        for row in await shard.outbox():
            flow = _Flow(row.from_shard, row.to_shard, row.member, row.account, row.asset)
            outbox[flow] += [row] if row.is_counted else []
    sent = await _totals(shards, SENT)
    marks = {name: await read_all(shard, INBOX, int) for name, shard in shards.items()}
    received, drift = await _totals(shards, RECEIVED), Counter[_Flow]()
    for key, (one, _) in (await read_all(next(iter(shards.values())), DRIFT, MoveDrift)).items():
        drift[_Flow(one.from_shard, one.to_shard, *key.split("/")[-3:])] += units_of(one.amount)
    findings = []
    for flow in sorted({*sent, *received, *drift}):
        if before.get(flow) == received.get(flow) and {flow.source, flow.target} <= shards.keys():
            mark = (
                marks[flow.target]
                .get(flow.received_key.rpartition("/")[0], VersionedValue(0, 0))
                .value
            )
            totals = sent.get(flow, _NOTHING).value, received.get(flow, _NOTHING)
            books = _FlowTotals(shards, flow, *totals, outbox[flow], drift=drift[flow])
            if books.missing:
                findings.append(books.finding(mark, has_forked=any(x in forked for x in flow[:2])))
    return findings


async def _totals(shards: Shards, namespace: str) -> dict[_Flow, VersionedValue[TransferTotal]]:
    found = {}
    for name, shard in shards.items():
        for key, total in (await read_all(shard, namespace, TransferTotal)).items():
            other, member, account, asset = key.split("/")
            ends = (name, other) if namespace == SENT else (other, name)
            found[_Flow(*ends, member, account, asset)] = total
    return found


class _FlowTotals:
    """What one shard has sent and another has received of one account's asset.

    `missing` is debited and never to be credited; it may be negative.
    """

    def __init__(
        self,
        shards: Shards,
        flow: _Flow,
        sent: TransferTotal,
        received: VersionedValue[TransferTotal],
        outbox: Sequence[pb.FundsInFlight],
        *,
        drift: int,
    ) -> None:
        self._source, self._target = shards[flow.source], shards[flow.target]
        self._flow, self._sent, self._received = flow, sent, received
        rows = [row for row in outbox if row.seq > sent.seq]
        coming = (row for row in rows if row.seq > received.value.seq and not row.is_repair)
        self._debited = units_of(sent.amount) + sum(units_of(row.amount) for row in rows)
        credited = units_of(received.value.amount) + sum(units_of(row.amount) for row in coming)
        self.missing = self._debited - credited - drift

    def finding(self, inbox_mark: int, *, has_forked: bool) -> Discrepancy:
        flow, what = self._flow, f"{text_of(abs(self.missing))} {self._flow.asset}"
        account = f"{flow.member}/{flow.account}"
        text = (
            f"{what} of {account} left {flow.source} and is missing on {flow.target}"
            if self.missing > 0
            else f"{what} of {account} reached {flow.target} without leaving {flow.source}"
        )
        automatic = partial(self._book, self.missing) if has_forked else None
        if 0 < self._sent.first <= inbox_mark:  # the target was upgraded later than the source
            text += f", unless {flow.target} credited it before rules version 10; check its ledger"
            automatic = None if has_forked else partial(self._accept)
        problem = LostTransfer(what, account, flow.source, flow.target, text)
        return Discrepancy("/".join(flow), problem, automatic, self._settle, self._accept)

    async def _book(self, missing: int) -> None:
        flow, is_credit = self._flow, missing > 0
        funds = pb.FundsInFlight(
            seq=self._sent.seq,
            member=flow.member,
            account=flow.account,
            asset=flow.asset,
            amount=text_of(abs(missing)),
            from_shard=flow.source,
            to_shard=flow.target,
            reason=REASON,
        )
        total = self._received.value.amount if is_credit else text_of(self._debited)
        request = pb.RepairFundsRequest(funds=funds, expected_total=total)
        shard = self._target if is_credit else self._source
        await shard.transfer_call("RepairFunds", request, new_id())

    async def _settle(self) -> None:
        """If the source cannot pay a lost debit, the credit is sent back to pay it."""
        try:
            await self._book(self.missing)
        except RefusedError as error:
            if error.reason != "INSUFFICIENT_BALANCE":
                raise
            flow = self._flow
            await self._target.transfer_to_shard(
                flow.asset,
                text_of(-self.missing),
                from_shard=flow.target,
                to_shard=flow.source,
                member=flow.member,
                account=flow.account,
                reason=REASON,
            )
            await self._book(self.missing)

    async def _accept(self) -> None:
        total, version = self._received
        value = msgspec.json.encode(total.plus(self.missing))
        key = self._flow.received_key
        await self._target.put_record(RECEIVED, key, value, expected_version=version)
