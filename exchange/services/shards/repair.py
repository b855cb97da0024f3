"""Find and repair the transfers and moves that lost one side in a fork of a shard's history."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from exchange.api.v1.cluster_service_pb2 import GetStatusRequest
from exchange.client import AsyncClient
from exchange.client.errors import NotFoundError, RefusedError
from exchange.model.store.namespaces import HISTORIES, PROBLEMS
from exchange.model.store.shard_moves import LostTransfer, alarm_text
from exchange.services.shards.findings import Action, Discrepancy, Shards, read_all
from exchange.services.shards.funds_check import check_funds
from exchange.services.shards.move_history import MoveHistory
from exchange.services.shards.symbol_check import check_symbols

PASSES_MAX = 6
"""One repair can reveal or enable the next: a symbol, its place, its cash, a further transfer."""

LOOK_S, QUIET_S = 1.0, 60.0
"""Everything is checked at each look for QUIET_S after a fork, and otherwise once in that time
and when a shard has restarted."""

Choice = Callable[[Discrepancy], Action | None]


class AutoRepair:
    """Looks for discrepancies between shards, and repairs those that need no operator."""

    def __init__(self, client: AsyncClient, alarm: Callable[[str, str], None]) -> None:
        self._client, self._alarm, self._history = client, alarm, MoveHistory()
        self._forks: dict[str, int] = {}
        self._starts: list[tuple[int, int]] = []
        self._due = self._busy_until = 0.0

    async def look(self) -> None:
        """Check if that is due. Raises ClientError and UnreadableRecord."""
        await asyncio.sleep(LOOK_S)
        shards, now = await _shards(self._client), asyncio.get_running_loop().time()
        forks = await _forks(shards)
        if forks != self._forks:
            self._forks, self._busy_until = forks, now + QUIET_S
        if (starts := await _starts(shards)) != self._starts:  # perhaps from a snapshot
            self._starts, self._due = starts, now
        if shards and (now >= self._due or now < self._busy_until):
            left = await _repair(shards, self._history, lambda finding: finding.automatic)
            self._alarm("unsettled", alarm_text(next(iter(left.values()), None), len(left)))
            self._due = now if left else now + QUIET_S


async def survey(client: AsyncClient) -> list[LostTransfer]:
    """What the shards disagree on now."""
    shards = await _shards(client)
    return [one.problem for one in await _check(shards, MoveHistory())] if shards else []


async def settle(
    client: AsyncClient, accepted: Collection[str] = (), *, only_safe: bool = False
) -> list[LostTransfer]:
    """Repair everything, or with `only_safe` what the service would; returns what is left.

    The differences of the accounts in `accepted`, as MEMBER/ACCOUNT, are recorded as settled.
    """

    def choose(finding: Discrepancy) -> Action | None:
        if finding.problem.account in accepted:
            return finding.accept
        return finding.automatic if only_safe else finding.settle

    shards = await _shards(client)
    return list((await _repair(shards, MoveHistory(), choose)).values()) if shards else []


async def stored_problems(client: AsyncClient) -> dict[str, LostTransfer]:
    """What the last check left."""
    home = next(iter((await _shards(client)).values()), None)
    found = await read_all(home, PROBLEMS, LostTransfer) if home else {}
    return {key: one.value for key, one in found.items()}


async def _shards(client: AsyncClient) -> Shards:
    return {row.name: client.pinned(row.name) for row in await client.shards()}


async def _forks(shards: Shards) -> dict[str, int]:
    """The newest fork of each shard that has one."""
    found = {name: await shard.list_records(HISTORIES) for name, shard in shards.items()}
    return {name: rows[-1].version for name, rows in found.items() if rows}


async def _starts(shards: Shards) -> list[tuple[int, int]]:
    """When the node that answers for each shard last started, and last resumed."""
    nodes = [(await shard.call(GetStatusRequest())).nodes[0] for shard in shards.values()]
    return [(x.start_time.ToNanoseconds(), x.resume_time.ToNanoseconds()) for x in nodes]


async def _check(shards: Shards, history: MoveHistory) -> list[Discrepancy]:
    """Symbols first, since they store the drift that the funds include."""
    while True:
        forks = await _forks(shards)
        findings = await check_symbols(shards, history, has_forked=bool(forks))
        findings += await check_funds(shards, forks)
        if forks == await _forks(shards):
            return findings


async def _repair(shards: Shards, history: MoveHistory, choose: Choice) -> dict[str, LostTransfer]:
    findings, refusals = await _check(shards, history), dict[str, str]()
    for _ in range(PASSES_MAX):
        for finding in findings:
            try:
                if action := choose(finding):
                    await action()
            except (RefusedError, NotFoundError) as error:  # tried again, and then reported
                refusals[finding.key] = f" (its repair was refused: {error.message[:300]})"
        before = [one.problem for one in findings]
        findings = await _check(shards, history) if findings else []
        if [one.problem for one in findings] == before:
            break
    left = {
        one.key: replace(one.problem, text=one.problem.text + refusals.get(one.key, ""))
        for one in findings
    }
    home = next(iter(shards.values()))
    stored = await read_all(home, PROBLEMS, LostTransfer)
    for key, problem in left.items():
        if key not in stored or stored[key].value != problem:
            await home.put_record(PROBLEMS, key, msgspec.json.encode(problem))
    for key in stored.keys() - left.keys():
        with suppress(NotFoundError):  # another check was faster
            await home.delete_record(PROBLEMS, key)
    return left
