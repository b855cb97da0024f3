"""Inject faults into a loaded cluster, one per round, and check the history.

Each round injects a fault, measures failover, undoes it, waits for recovery and replays the log.

Hypothesis: whatever was acknowledged is in every later log, once, with its result; at most one node
acknowledges in an epoch; all nodes have the same events and state at the same index (I1 to I5,
I7). Blast radius: four processes of ours on the loopback and their directory.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from chaos.checks.checker import HistoryChecker, Violation
from chaos.checks.history import ClientHistory, CommandState
from chaos.checks.journal_reader import chain_digest, entries_of, quarantined
from chaos.checks.ouch_stream import check_stream
from chaos.clients.follower import ExecutionFollower
from chaos.clients.load import SYMBOLS, LoadTrader, open_market
from chaos.clients.ouch_load import OuchLoad
from chaos.clients.probe import Probe
from chaos.faults.catalog import FAULTS
from chaos.faults.fault import (
    LOOK_S,
    NETWORK,
    RETENTION,
    SHIM,
    ExpectationFailed,
    Fault,
    FaultContext,
    Step,
    nothing,
)
from chaos.rig.cluster import Cluster, View
from chaos.rig.namespace_site import in_namespaces
from chaos.rig.order_paths import commands_by_path, wait_native
from chaos.rig.process import SERVE, NodeDied
from chaos.rig.pruned_node import PRUNED_NODE
from chaos.rig.site import Site
from cli.local.cluster_files import Tables
from exchange.client import AsyncClient, ClientError
from exchange.client.messages import GetDigestResponse
from exchange.config.address import is_loopback
from exchange.engine.port import Engine
from storage.errors import StorageError

TABLES = {"snapshots": {"every_commands": 2000, "keep": 2}}
PRUNING = {"snapshots": {"every_commands": 300, "keep": 1}, "retention": {"bytes": 400_000}}
"""Some seconds of log and events: a subscriber whose node died finds on the next what it lacks."""

SESSIONS, SINGLES, PROBE = ("s1", "s2"), ("u1",), "p1"
MEMBERS = (*SESSIONS, *SINGLES, PROBE)
SESSION_RATE, SINGLE_RATE = 150.0, 25.0
OUCH_SYMBOLS = dict(zip(("o1", "o2"), SYMBOLS, strict=True))
OUCH_RATE = 100.0
FOLLOWED = ("s1", "u1")
CLIENT_S = 60.0
SWITCH_S = 20.0
SLOW = 0.1
"""Share of the load while the cluster gets whole: nodes start on the same two cores."""

STEADY_S = 0.3
"""Of load before each fault, so that there is a last answer to measure from."""

EXECUTIONS_S = 15.0
LEVEL_S = 15.0
"""How long the nodes get, once the clients have stopped, to reach the same entry."""


class NodeDigest(NamedTuple):
    """A node's digests of its state and of all events, after an entry."""

    log_index: int
    state: str
    events: str


@dataclass(slots=True)
class ClusterSummary:
    """The result of a chaos run on a cluster: its faults, failover times and violations.

    Attributes:
        seed: repeats what was drawn; timing differs.
        faults: how often each.
        switches_s: fault -> seconds from the last answer of the old leadership to the first of the
            new one, of each time it switched.
        whole_s: seconds from the undoing of each fault until the cluster was whole.
        violations: nothing else counts.
        acknowledged: commands with an answer.
        lost, duplicated: violations of I1 and I2 among them.
        resent: commands that went out again because their outcome was not known.
        cut_entries: that a deposed primary had alone, found in quarantine.
        entries: of the log at the end.
        epoch: of the log at the end.
        seconds: of the whole run.
        ouch_messages: that were held against the log.
        ouch_resumed, ouch_gaps: logins that went on at their sequence number, and that could not.
        commands_by_path: by the nodes' metrics, read before and after each fault.
        faults_by_path: what served on the primary just before each, with the reason for Python.
        checked: acknowledged commands that were looked up in the log; all, unless it broke off.
        digests: of each node with a log, at the end; none if the run broke off.
        digests_replayed: by node, how many of its digests were compared with the replay's.
        stalls_s: in an availability run, the seconds that a client lost to each fault.
    """

    seed: int
    faults: Counter[str] = field(default_factory=Counter)
    switches_s: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    whole_s: list[float] = field(default_factory=list)
    violations: list[Violation] = field(default_factory=list)
    acknowledged: int = 0
    lost: int = 0
    duplicated: int = 0
    resent: int = 0
    cut_entries: int = 0
    entries: int = 0
    epoch: int = 0
    seconds: float = 0.0
    ouch_messages: int = 0
    ouch_resumed: int = 0
    ouch_gaps: int = 0
    commands_by_path: Counter[str] = field(default_factory=Counter)
    faults_by_path: Counter[str] = field(default_factory=Counter)
    checked: int = 0
    digests: dict[str, NodeDigest] = field(default_factory=dict)
    digests_replayed: Counter[str] = field(default_factory=Counter)
    stalls_s: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))


class ClusterRun:
    """A chaos run that injects one fault a round into a loaded cluster, and checks the log.

    Args:
        directory: of the cluster; kept for a post-mortem.
        seed: of everything drawn.
        tell: called with one line a round.
        needs: what the faults need besides processes, of `chaos.faults.fault`.
        serve: as NodeProcess takes it.
        site: where the cluster lives, instead of the loopback.
        grpc_only: no OUCH and no metrics, for nodes of release 0.1.0.
        on_single_copy: as ClusterConfig has it.
        settle: runs in each round once the cluster is whole, before its files are read.
        engine: replays the log, as Checker takes it.
        load_share: scales the rate of every client.
        tables: of each node's configuration, unless the faults need retention.

    Attributes:
        summary: what was done so far.
        history: what the clients have sent, and the answers.
        probe: whose answers tell who leads.
    """

    def __init__(
        self,
        directory: Path,
        seed: int,
        tell: Callable[[str], None],
        *,
        needs: Collection[str] = (),
        serve: Sequence[str] = SERVE,
        site: Site | None = None,
        grpc_only: bool = False,
        on_single_copy: str = "continue",
        settle: Step = nothing,
        engine: Engine | None = None,
        load_share: float = 1.0,
        tables: Tables = TABLES,
    ) -> None:
        self.summary = ClusterSummary(seed)
        self._chance = random.Random(seed)
        self._tell, self._settle = tell, settle
        self._load_share = load_share
        self.history = ClientHistory()
        self._checker = HistoryChecker(engine)
        self._checked = 0
        self._replayed: list[bytes] = []
        self._is_pruned = RETENTION in needs
        self._cluster = Cluster(
            directory,
            PRUNING if self._is_pruned else tables,
            relayed=NETWORK in needs,
            site=site,
            shimmed=SHIM in needs,
            on_single_copy=on_single_copy,
            serve=PRUNED_NODE if self._is_pruned else serve,
        )
        endpoints, access = self._cluster.endpoints, self._cluster.access
        self.probe = Probe(endpoints, PROBE, SYMBOLS[0], self.history, access=access)
        rates = dict.fromkeys(SESSIONS, SESSION_RATE) | dict.fromkeys(SINGLES, SINGLE_RATE)
        self._traders = {
            name: LoadTrader(
                endpoints,
                name,
                self.history,
                seed=self._chance.getrandbits(64),
                commands_per_s=rate,
                access=access,
            )
            for name, rate in rates.items()
        }
        self._followers = [
            ExecutionFollower(endpoints, name, CLIENT_S, access=access) for name in FOLLOWED
        ]
        self._operator: AsyncClient
        self._ouch: dict[str, OuchLoad] = {}
        self._ouch_ports = {} if grpc_only else self._cluster.listen_on("ouch.listen")
        has_metrics = not grpc_only and is_loopback(endpoints.partition(":")[0])
        self._metrics = self._cluster.listen_on("metrics_listen") if has_metrics else {}
        self._sequenced: dict[tuple[str, int], Counter[str]] = {}

    async def run(self, faults: Sequence[Fault]) -> ClusterSummary:
        """Inject these, in this order, check after each and at the end."""
        began = time.monotonic()
        with self._cluster:
            try:
                await self._run(faults)
            finally:
                await self._cluster.close()
        self.summary.seconds = time.monotonic() - began
        self.summary.acknowledged = self.history.acknowledged_count
        self.summary.checked = self._checked
        self.summary.violations += self._checker.violations
        kinds = Counter(violation.invariant for violation in self.summary.violations)
        self.summary.lost, self.summary.duplicated = kinds["I1"], kinds["I2"]
        return self.summary

    async def _run(self, faults: Sequence[Fault]) -> None:
        self._cluster.start()
        await self._cluster.wait_whole()
        async with self._cluster.operator(CLIENT_S) as self._operator:
            await open_market(self._operator, (*self._traders, PROBE, *OUCH_SYMBOLS))
            if self._ouch_ports:
                self._ouch = {name: await self._ouch_trader(name) for name in OUCH_SYMBOLS}
            followers = [asyncio.create_task(one.run()) for one in self._followers]
            async with asyncio.TaskGroup() as clients:
                trading = [clients.create_task(self._trade(name)) for name in self._traders]
                trading.append(clients.create_task(self._run_probe()))
                trading += [clients.create_task(self._trade_ouch(name)) for name in self._ouch]
                try:
                    for number, fault in enumerate(faults, 1):
                        await self._round(number, fault)
                        if self._checker.violations:
                            break  # the directory shows the rest
                except NodeDied as died:
                    self._checker.found("I12", f"the cluster does not get whole: {died}")
                except (ExpectationFailed, ClientError) as broken:
                    self._checker.found("I12", f"a fault met {broken!r}")
                for load in self._loads():
                    load.stop()
                if self._checker.violations:
                    for client in trading:
                        client.cancel()  # what they wait for may never come
            if self._checker.violations:
                await self._count_losses()
            else:
                await self._finish()
            for task in followers:
                task.cancel()
            for result in await asyncio.gather(*followers, return_exceptions=True):
                if isinstance(result, ClientError):
                    self._checker.found("I8", f"a subscriber met {result.reason}: {result.message}")

    async def _trade(self, name: str) -> None:
        trader = self._traders[name]
        try:
            await (trader.run_session() if name in SESSIONS else trader.run_singles())
        except ClientError as error:
            self._checker.found("I12", f"{name} met {error.reason}: {error.message}")

    async def _ouch_trader(self, name: str) -> OuchLoad:
        key = await self._operator.create_api_key(member=name)
        return OuchLoad(
            list(self._ouch_ports.values()),
            (key.ouch_username, key.ouch_password),
            seed=self._chance.getrandbits(64),
            commands_per_s=OUCH_RATE,
            symbol=OUCH_SYMBOLS[name],
            tls=self._cluster.access.ouch_tls(),
        )

    async def _trade_ouch(self, name: str) -> None:
        try:
            await self._ouch[name].run()
        except TimeoutError as error:
            self._checker.found("I12", f"{name}: {error}")

    async def _run_probe(self) -> None:
        try:
            await self.probe.run()
        except* ClientError as group:
            self._checker.found("I12", f"the probe met {group.exceptions}")

    async def _round(self, number: int, fault: Fault) -> None:
        view = await self._steady()
        bent = FaultContext(
            self._cluster,
            view,
            self._chance,
            self.probe.answer_count,
            lambda: self.history.newest_index,
        )
        acknowledged = self.history.acknowledged_count
        begun = time.monotonic()
        await fault.inject(bent)
        switched = await self._switch(begun) if fault.switches else None
        self._pace(SLOW)
        await fault.undo(bent)
        undone = time.monotonic()
        self.summary.faults[fault.name] += 1
        after = await self._cluster.wait_whole()
        self.summary.whole_s.append(time.monotonic() - undone)
        await self._settle(bent)
        if switched is not None:
            self.summary.switches_s[fault.name].append(switched)
        self.summary.epoch = after.epoch
        self.check_leaders()
        await self._count_commands()
        await self._compare(after, acknowledged)
        took = "" if switched is None else f", switched in {switched * 1000:.0f} ms"
        self._tell(
            f"{number}: {fault.name} ({view.primary} led, now {after.primary}, epoch {after.epoch})"
            f"{took}, whole {self.summary.whole_s[-1]:.2f} s later; {acknowledged} acknowledged, "
            f"{self._checker.log_index} entries, {len(self._checker.violations)} violations"
        )

    def _pace(self, share: float) -> None:
        for load in self._loads():
            load.pace(share * self._load_share)

    def _loads(self) -> list[LoadTrader | OuchLoad | Probe]:
        return [*self._traders.values(), *self._ouch.values(), self.probe]

    async def _steady(self) -> View:
        """Wait until a fault would meet OUCH sessions that trade, and the native path."""
        await self._cluster.wait_whole()
        self._pace(1.0)
        before = {trader: trader.rounds for trader in self._ouch.values()}
        await asyncio.sleep(STEADY_S)
        for trader, rounds in before.items():
            while trader.rounds < rounds + 2 and not self.violations:  # noqa: ASYNC110 - a counter
                await asyncio.sleep(LOOK_S)
        await self._count_commands()
        view = await wait_native(self._cluster)
        primary = view.nodes[view.primary]
        path, why = primary.order_path or "an older release", primary.order_path_reason
        self.summary.faults_by_path[f"{path} ({why})" if why else path] += 1
        return view

    async def _count_commands(self) -> None:
        for name, address in self._metrics.items():
            life = name, self._cluster.processes[name].starts
            with suppress(ConnectionError):  # it is starting or has died; `wait_whole` judges that
                self._sequenced[life] = await asyncio.to_thread(commands_by_path, address)
        self.summary.commands_by_path = sum(self._sequenced.values(), Counter())

    async def _switch(self, begun: float) -> float | None:
        deadline = time.monotonic() + SWITCH_S
        while (took := self.probe.switch_s(begun)) is None:
            if time.monotonic() > deadline:
                view = await self._cluster.look()
                self._checker.found(
                    "I12", f"no answer of a new primary after {SWITCH_S} s: {view.nodes.keys()}"
                )
                return None
            await asyncio.sleep(0.01)
        return took

    @property
    def violations(self) -> list[Violation]:
        """What the judge has found so far."""
        return self._checker.violations

    def check_leaders(self) -> None:
        """I4: in one epoch all answers come from one node."""
        leaders: defaultdict[int, set[str]] = defaultdict(set)
        for answer in self.probe.answers:
            leaders[answer.epoch].add(answer.node)
        for epoch, nodes in leaders.items():
            if len(nodes) > 1:
                self._checker.found("I4", f"{sorted(nodes)} acknowledged in epoch {epoch}")

    # Every node's digests at its own index against the replay of the primary's log, oldest first.
    async def _compare(self, view: View, acknowledged: int) -> None:
        told = await asyncio.gather(*map(self._digest, self._cluster.log_names))
        data_dirs = self._data_dirs(view)
        for _, name, digest in sorted(
            ((one.log_index, name, one) for name, one in told), key=lambda row: row[:2]
        ):
            index = digest.log_index
            if index < self._checker.log_index:
                continue  # a node that is a little behind; the next round sees it further
            await asyncio.to_thread(self._take_entries, data_dirs, index)
            known = len(self._checker.violations)
            self.summary.digests_replayed[name] += 1
            self._checker.check_digest(index, digest.state_digest, digest.events_digest)
            if len(self._checker.violations) > known:
                self._checker.found("I3", f"that was {name}")
        commands = self.history.since(self._checked)[: acknowledged - self._checked]
        self._checker.check_acknowledged(commands)
        self._checked = acknowledged

    async def _digest(self, name: str) -> tuple[str, GetDigestResponse]:
        endpoint = self._cluster.processes[name].endpoint
        access = self._cluster.access
        async with access.operator(endpoint, CLIENT_S, serving_only=False) as client:
            return name, await client.digest()

    def _data_dirs(self, view: View) -> list[Path]:
        names = sorted(self._cluster.log_names, key=lambda name: name != view.primary)
        return [self._cluster.processes[name].data_dir for name in names]

    def _take_entries(self, data_dirs: Sequence[Path], last: int) -> None:
        found = entries_of(data_dirs, self._checker.log_index + 1, last)
        self._replayed += found
        self._checker.replay(found)

    async def _count_losses(self) -> None:
        """After a violation, look the unchecked answers up in the log of the newest primary."""
        view = await self._cluster.look()
        leading = [node for node in view.nodes.values() if node.may_serve]
        if not leading:
            return
        primary = max(leading, key=lambda node: node.epoch)
        data_dirs = self._data_dirs(view._replace(primary=primary.name))
        try:
            await asyncio.to_thread(self._take_entries, data_dirs, primary.durable_seq)
        except (LookupError, StorageError) as error:
            self._checker.found("I12", f"the log of {primary.name} cannot be replayed: {error}")
            return
        self._checker.check_acknowledged(self.history.since(self._checked))
        self._checked = self.history.acknowledged_count

    async def _compare_final_digests(self) -> None:
        """I3: once all nodes are at one entry, their digests are equal."""
        deadline = time.monotonic() + LEVEL_S
        while True:
            answers = await asyncio.gather(*map(self._digest, self._cluster.log_names))
            digests = {
                name: NodeDigest(one.log_index, one.state_digest, one.events_digest)
                for name, one in answers
            }
            self.summary.digests = digests
            if len({one.log_index for one in digests.values()}) == 1:
                break
            if time.monotonic() > deadline:
                self._checker.found("I12", f"the nodes do not reach one entry: {digests}")
                return
            await asyncio.sleep(LOOK_S)
        if len(set(digests.values())) > 1:
            self._checker.found("I3", f"the nodes' digests differ: {digests}")

    # All clients are done: nothing moves any more but timers.
    async def _finish(self) -> None:
        view = await self._cluster.wait_whole()
        await self._compare_final_digests()
        await self._compare(view, self.history.acknowledged_count)
        await self._compare_logs()
        checker, log = self._checker, self._replayed
        await asyncio.to_thread(self._compare_with_replayed, self._data_dirs(view))
        for name in self._cluster.log_names:
            cut = await asyncio.to_thread(quarantined, self._cluster.processes[name].data_dir)
            checker.check_cut(name, cut, log)
            self.summary.cut_entries += len(cut)
        checker.check_acknowledged(self.history.since(0))
        open_states = (CommandState.SENT, CommandState.UNKNOWN, CommandState.REFUSED)
        checker.check_unresolved(self.history.in_state(*open_states))
        checker.compare_positions()
        for follower in self._followers:
            expected = checker.executions(follower.member, follower.start_seq)
            await follower.reached(len(expected), EXECUTIONS_S)
            checker.check_executions(follower.member, follower.facts)
        self._check_ouch(checker)
        self.summary.entries = checker.log_index
        self.summary.resent = sum(command.attempts > 1 for command in self.history)

    def _check_ouch(self, checker: HistoryChecker) -> None:
        for name, trader in self._ouch.items():
            received, logged = trader.received, checker.executions(name, 1)
            for invariant, text in check_stream(received, logged, is_pruned=self._is_pruned):
                checker.found(invariant, f"{name}: {text}")
            self.summary.ouch_messages += sum(map(len, received.runs))
            self.summary.ouch_resumed += trader.logins - len(received.runs)
            self.summary.ouch_gaps += len(received.runs) - 1

    # I7: the logs themselves, byte for byte, up to where all have applied.
    async def _compare_logs(self) -> None:
        view = await self._cluster.look()
        names = self._cluster.log_names
        common = min(view.nodes[name].applied_seq for name in names)
        found = {
            name: await asyncio.to_thread(
                chain_digest, self._cluster.processes[name].data_dir, common
            )
            for name in names
        }
        if len(set(found.values())) > 1:
            self._checker.found("I7", f"the logs differ at or below entry {common}: {found}")

    # The rounds' replay stands for the final log only if no entry has changed since.
    def _compare_with_replayed(self, data_dirs: Sequence[Path]) -> None:
        replayed = self._replayed
        log = entries_of(data_dirs, 1, len(replayed), replayed if self._is_pruned else ())
        for index, (now, before) in enumerate(zip(log, replayed, strict=True), 1):
            if now != before:
                self._checker.found("I7", f"entry {index} has changed since it was committed")


def draw(seed: int, count: int, names: Sequence[str]) -> list[Fault]:
    """So many faults of these names, by their weights; each name at least once if there is room."""
    chance = random.Random(seed)
    weights = [FAULTS[name].weight for name in names]
    first = list(names) if count >= len(names) else []
    drawn = first + chance.choices(list(names), weights, k=count - len(first))
    chance.shuffle(drawn)
    return [FAULTS[name] for name in drawn]


def run(
    directory: Path,
    *,
    seed: int,
    faults: Sequence[Fault],
    tell: Callable[[str], None],
    serve: Sequence[str] = SERVE,
    namespaces: bool = False,
    grpc_only: bool = False,
) -> ClusterSummary:
    """Run to the end, or to the first violation; see ClusterRun.

    namespaces: each node in a network namespace and on a disk of its own, instead of the loopback.
    """
    needs = {fault.needs for fault in faults}
    site = in_namespaces(directory, MEMBERS) if namespaces else None
    try:
        made = ClusterRun(
            directory, seed, tell, needs=needs, serve=serve, site=site, grpc_only=grpc_only
        )
        return asyncio.run(made.run(faults))
    finally:
        if site is not None:
            site.leave()
