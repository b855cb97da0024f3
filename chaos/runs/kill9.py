"""Repeatedly kill -9 a loaded node and check its recovery.

Hypothesis: whatever was acknowledged is durable and replays to the same state; whatever was not has
one outcome once it is sent again (I1 to I3, I5, I7 to I9). Blast radius: one node process
and its directory. A round kills in one of three moments, in an order drawn from the seed:

    serving    after 0 to 0.4 s of load
    snapshot   right after a snapshot was asked for
    starting   before or while the node recovers and begins to serve

After the restart the clients' acknowledged commands so far are looked up in a replay of the journal
(the checker's own engine takes the new entries), and the node's digest must equal the replay's.
Every FULL_REPLAY_ROUNDS rounds and at the end a fresh checker replays everything from genesis, out
of archive and log: the node prunes its log on the way, and is killed at that too.
kill -9 leaves the page cache alone: it proves order and atomicity, not that fsync reaches the disk
(`tests/storage/test_disk_faults.py` looks at the flushes).
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from chaos.checks.checker import HistoryChecker, Violation
from chaos.checks.history import ClientHistory, CommandState
from chaos.checks.journal_reader import entries, first_index, last_index
from chaos.clients.follower import ExecutionFollower
from chaos.clients.load import SYMBOLS, LoadTrader, open_market
from chaos.rig.process import SERVE, NodeDied, NodeProcess
from exchange.client import AsyncClient, ClientError
from exchange.model.store.namespaces import CONSUMERS

MOMENTS = ("serving", "serving", "serving", "snapshot", "starting")
FULL_REPLAY_ROUNDS = 20
SERVING_S_MAX = 0.4
SNAPSHOT_S_MAX = 0.02
STARTING_S_MAX = 0.6
SETTINGS = {
    "snapshots": {"every_commands": 700, "keep": 2},
    "retention": {"bytes": 100_000},  # some hundred commands: there is always something to prune
}
SESSION_TRADERS, SINGLE_TRADERS = ("s1", "s2"), ("u1", "u2")
SESSION_RATE, SINGLE_RATE = 500.0, 80.0
FOLLOWED = ("s1", "u1")
"""Members whose executions a subscriber follows through all kills."""


CLIENT_S = 60.0
EXECUTIONS_S = 10.0
MORE_EXECUTIONS_S = 0.2
LOOK_S = 0.1


@dataclass(slots=True)
class Kill9Summary:
    """The result of a chaos run that kills one node repeatedly.

    Attributes:
        seed: repeats what was drawn; timing differs.
        kills: by moment.
        violations: nothing else counts.
        commands: in the log, repeats among them.
        acknowledged: commands with an answer.
        repeated: answers that were those of a command known already (poss_dup).
        resent: commands that went out again because their outcome was not known.
        entries: of the log at the end.
        full_replays: from genesis.
        archived: entries that left the log.
        recoveries_s: from the start of a process to a served port, a kill each.
        seconds: of the whole run.
    """

    seed: int
    kills: Counter[str] = field(default_factory=Counter)
    violations: list[Violation] = field(default_factory=list)
    commands: int = 0
    acknowledged: int = 0
    repeated: int = 0
    resent: int = 0
    entries: int = 0
    full_replays: int = 0
    archived: int = 0
    recoveries_s: list[float] = field(default_factory=list)
    seconds: float = 0.0


class Kill9:
    """A chaos run that repeatedly kills a loaded node with SIGKILL, and checks its recovery.

    Args:
        directory: of the node; kept for a post-mortem.
        seed: of everything drawn.
        tell: called with one line a round.
        serve: as NodeProcess takes it.
    """

    def __init__(
        self,
        directory: Path,
        seed: int,
        tell: Callable[[str], None],
        serve: Sequence[str] = SERVE,
    ) -> None:
        self.history = ClientHistory()
        self.summary = Kill9Summary(seed)
        self._chance = random.Random(seed)
        self._tell = tell
        self._node = NodeProcess(directory, SETTINGS, serve=serve)
        self._checker = HistoryChecker()
        self._checked = 0
        self._moments: list[str] = []
        self._traders = self._make_traders()
        self._followers = [
            ExecutionFollower(self._node.endpoint, name, CLIENT_S) for name in FOLLOWED
        ]
        self._operator: AsyncClient

    async def run(self, kills: int) -> Kill9Summary:
        """Kill so often, check each time and at the end."""
        began = time.monotonic()
        try:
            await self._start()
            async with AsyncClient(
                self._node.endpoint, operator="chaos", timeout=CLIENT_S
            ) as self._operator:
                await open_market(self._operator, self._traders)
                followers = [asyncio.create_task(one.run()) for one in self._followers]
                async with asyncio.TaskGroup() as traders:
                    trading = [
                        traders.create_task(self._trade(name), name=name) for name in self._traders
                    ]
                    for number in range(1, kills + 1):
                        try:
                            await self._round(number)
                        except NodeDied as died:
                            self._checker.found("I8", f"the node does not stay: {died}")
                        if self._checker.violations:
                            break  # the directory shows the rest
                    for trader in self._traders.values():
                        trader.stop()
                    if self._checker.violations:  # perhaps nobody is there to answer them
                        for task in trading:
                            task.cancel()
                if not self._checker.violations:
                    await self._finish()
                await self._end(followers)
        finally:
            self._node.kill()
            self.summary.seconds = time.monotonic() - began
            self._collect(self._checker)
        return self.summary

    def _make_traders(self) -> dict[str, LoadTrader]:
        rates = dict.fromkeys(SESSION_TRADERS, SESSION_RATE) | dict.fromkeys(
            SINGLE_TRADERS, SINGLE_RATE
        )
        return {
            name: LoadTrader(
                self._node.endpoint,
                name,
                self.history,
                seed=self._chance.getrandbits(64),
                commands_per_s=rate,
            )
            for name, rate in rates.items()
        }

    # No trader sends anything that a sound node would refuse as a request.
    async def _trade(self, name: str) -> None:
        trader = self._traders[name]
        try:
            if name in SESSION_TRADERS:
                await trader.run_session()
            else:
                await trader.run_singles()
        except ClientError as error:
            self._checker.found("I1", f"{name} met {error.reason}: {error.message}")

    # A subscription that ended by itself was refused what it must be told.
    async def _end(self, followers: list[asyncio.Task[None]]) -> None:
        for task in followers:
            task.cancel()
        for result in await asyncio.gather(*followers, return_exceptions=True):
            if isinstance(result, ClientError):
                self._checker.found("I8", f"a subscriber met {result.reason}: {result.message}")
            elif isinstance(result, Exception):
                raise result

    async def _start(self) -> None:
        self._node.start()
        await asyncio.to_thread(self._node.wait_serving)

    async def _round(self, number: int) -> None:
        await self._while_it_runs(self._hold_events())
        if not self._moments:
            self._moments = self._chance.sample(MOMENTS, len(MOMENTS))
        moment = self._moments.pop()
        if moment == "starting":
            self._node.kill()
            self._node.start()
            await asyncio.sleep(self._chance.uniform(0, STARTING_S_MAX))
        elif moment == "snapshot":
            task = asyncio.create_task(self._operator.create_snapshot())
            await asyncio.sleep(self._chance.uniform(0, SNAPSHOT_S_MAX))
            task.cancel()
        else:
            await asyncio.sleep(self._chance.uniform(0, SERVING_S_MAX))
        self._refuse_dead()
        self._node.kill()
        acknowledged = self.history.acknowledged_count
        self.summary.kills[moment] += 1
        began = time.monotonic()
        await self._start()
        self.summary.recoveries_s.append(time.monotonic() - began)
        await self._while_it_runs(self._compare(acknowledged))
        if number % FULL_REPLAY_ROUNDS == 0:
            await self._replay_from_genesis()
        self._tell(
            f"{number}: killed {moment}; {acknowledged} acknowledged, "
            f"{self._checker.log_index} entries, {self._checker.commands} commands, "
            f"{len(self._checker.violations)} violations"
        )

    # Each start prunes, and a subscriber's reconnect delay can outlast several rounds. Retention
    # waits only for registered consumers.
    async def _hold_events(self) -> None:
        for one in self._followers:
            await one.reached(1, EXECUTIONS_S)  # before that, nothing at all could be pruned
        seq = min(one.facts[-1].exec_id - 1 if one.facts else 0 for one in self._followers)
        await self._operator.put_record(CONSUMERS, "subscribers", b"%d" % seq)

    # A node that stops itself would be waited for by every client, each for a minute.
    async def _while_it_runs(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        try:
            while not (await asyncio.wait([task], timeout=LOOK_S))[0]:
                self._refuse_dead()
            await task
        finally:
            task.cancel()

    def _refuse_dead(self) -> None:
        if not self._node.is_running:
            status, output = self._node.exit_status, self._node.last_output()
            raise NodeDied(f"it ended by itself, exit status {status}:\n{output}")

    # What was acknowledged before the kill must be in the log now, and the digests equal.
    async def _compare(self, acknowledged: int) -> None:
        digest = await self._operator.digest()
        index, known = digest.log_index, self._checker.log_index
        durable = await asyncio.to_thread(last_index, self._node.data_dir)
        if index > durable:
            self._checker.found("I8", f"the node shows entry {index}, its log ends at {durable}")
            return
        if index < known:
            self._checker.found("I7", f"the log had {known} entries, the node shows {index}")
            return
        await self._take_entries(self._checker, index)
        self._checker.check_digest(index, digest.state_digest, digest.events_digest)
        commands = self.history.since(self._checked)[: acknowledged - self._checked]
        self._checker.check_acknowledged(commands)
        self._checked = acknowledged

    # Orders sent meanwhile would meet no kill, and lengthen each next replay on a busy machine.
    async def _take_entries(self, checker: HistoryChecker, last: int) -> None:
        path, first = self._node.data_dir, checker.log_index + 1
        with ExitStack() as pauses:
            for trader in self._traders.values():
                pauses.enter_context(trader.paused())
            await asyncio.to_thread(lambda: checker.replay(entries(path, first, last)))

    async def _replay_from_genesis(self) -> HistoryChecker:
        fresh = HistoryChecker()
        await self._take_entries(fresh, self._checker.log_index)
        own = self._checker.engine
        fresh.check_digest(own.applied_index, own.digest().hex(), own.events_digest().hex())
        self.summary.full_replays += 1
        self._collect(fresh)
        return fresh

    # All traders are done: nothing moves any more.
    async def _finish(self) -> None:
        await self._compare(self.history.acknowledged_count)
        fresh = await self._replay_from_genesis()
        digest = await self._operator.digest()
        fresh.check_digest(digest.log_index, digest.state_digest, digest.events_digest)
        fresh.check_acknowledged(self.history.since(0))
        fresh.check_unresolved(
            self.history.in_state(CommandState.SENT, CommandState.UNKNOWN, CommandState.REFUSED)
        )
        fresh.compare_positions()
        oldest = (await self._operator.status()).first_seq
        late = [
            ExecutionFollower(self._node.endpoint, name, CLIENT_S, start_seq=oldest)
            for name in self._traders
        ]
        tasks = [asyncio.create_task(one.run()) for one in late]
        for follower in [*self._followers, *late]:
            expected = fresh.executions(follower.member, follower.start_seq)
            await follower.reached(len(expected), EXECUTIONS_S)
        await asyncio.sleep(MORE_EXECUTIONS_S)  # for what should not come
        for follower in [*self._followers, *late]:
            fresh.check_executions(follower.member, follower.facts, follower.start_seq)
        await self._end(tasks)
        for number, symbol in enumerate(SYMBOLS, 1):
            book = await self._operator.order_book(symbol)
            fresh.check_book(
                number,
                [(level.price, level.qty) for level in book.bids],
                [(level.price, level.qty) for level in book.asks],
            )
        self.summary.commands = fresh.commands
        self.summary.entries = fresh.log_index
        self.summary.archived = await asyncio.to_thread(first_index, self._node.data_dir) - 1
        self.summary.acknowledged = self.history.acknowledged_count
        self.summary.resent = sum(command.attempts > 1 for command in self.history)
        answers = [facts for command in self.history for facts in command.answers]
        self.summary.repeated = sum(facts[0].poss_dup for facts in answers)
        self._collect(fresh)

    def _collect(self, checker: HistoryChecker) -> None:
        known = set(self.summary.violations)
        self.summary.violations += [one for one in checker.violations if one not in known]


def run(
    directory: Path,
    *,
    seed: int,
    kills: int,
    tell: Callable[[str], None],
    serve: Sequence[str] = SERVE,
) -> Kill9Summary:
    """Run to the end, or to the first violation; see Kill9."""
    return asyncio.run(Kill9(directory, seed, tell, serve).run(kills))
