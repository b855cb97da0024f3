"""A node of a cluster that keeps the order log: data node or DR.

Part of the composition root: builds links, register, replica, replicator and market, in this order,
and stops them in the reverse one. Who leads is not decided here.

A snapshot of another node is installed between two markets: the old one closes, log and state are
replaced, a new one opens from there.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import msgspec

from exchange import __version__
from exchange.cancellation import cancel_until_done
from exchange.config.address import join_address
from exchange.config.cluster_config import ClusterConfig
from exchange.config.node_config import NodeConfig, check_config
from exchange.errors import InvariantViolation, OperatorFault
from exchange.model.versions.engine_version import ENGINE_VERSION
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.model.wire.codec import decode_entry_head
from exchange.native.loop import LOOP, WireFactory
from exchange.node.cluster.clock_guard import ClockGuard
from exchange.node.cluster.clock_watch import ClockWatch
from exchange.node.cluster.depositions import DepositionFinder, deposition_logger
from exchange.node.cluster.forwarding_peers import ForwardingPeers
from exchange.node.cluster.link_certificates import LinkCertificates
from exchange.node.cluster.links import link_settings, plan_of, raft_register
from exchange.node.cluster.members import NodeList
from exchange.node.cluster.membership_recorder import MembershipRecorder
from exchange.node.cluster.operator_actions import OperatorActions
from exchange.node.cluster.snapshot_exchange import SnapshotExchange
from exchange.node.cluster.status import ClusterStatus
from exchange.node.cluster.uncompared_log import watch_kept_log
from exchange.node.cluster.vitals import report_vitals
from exchange.node.data.node_identity import DurableIdentity
from exchange.node.data.open_data import open_data
from exchange.node.data.superseded import refuse_given_up, refuse_superseded, supersede
from exchange.node.market.core import MarketCore
from exchange.node.market.engine_recovery import known_committed
from exchange.node.market.host import MarketHost, NodeEnvironment
from exchange.node.market.path_choice import why_python_only
from exchange.node.process.fail_stop import fail_stop
from exchange.node.repair.archive_fill import ArchiveFiller
from exchange.node.repair.event_fill import EventFiller
from exchange.node.repair.restart import restart_if_damaged
from exchange.node.repair.while_running import PeerRepair
from exchange.rpc.ports import Deposition
from exchange.sequencer.clock import monotonic_ns
from replication.absent_register import AbsentRegister
from replication.hooks import ReplicationHalt, ReplicationHooks
from replication.identity import DATA, ReplicaIdentity, with_newest_rules
from replication.links.port import LinkError, Links
from replication.links.tls import TlsEndpoint
from replication.protocol.handshake import GENERATION_OLD, GIVEN_UP
from replication.protocol.log_stream import SNAPSHOT_GAP_ENTRIES
from replication.protocol.node_state import StoredReplicaState
from replication.protocol.replica import Replica
from replication.protocol.timing import MS, ReplicationTiming
from replication.raft.register import RaftRegister
from replication.register import (
    REGISTER_KEY,
    ConsensusRegister,
    RegisterError,
    RegisterValue,
    SingleRegister,
)
from replication.repair.link import REPAIR_PURPOSE
from replication.replicator import GrantResources, Replicator
from storage.data_directory import DataDirectory
from storage.salvage.meta_copy import keep_meta_copy
from storage.tail_doubt import read_doubt

log = logging.getLogger("lockstep.node")

LOG_PURPOSE = "log"
CERTIFICATES_CHECK_S = 2.0
OVER = {GENERATION_OLD, GIVEN_UP}


class ClusterNode:
    """A data or DR node of a replicated cluster: `await start()`, then `await stop()`.

    Args:
        config: with a `[cluster]` section; checked again here.
        on_fault: what to do instead of leaving the process at once; for tests in one process.
    """

    def __init__(
        self, config: NodeConfig, *, on_fault: Callable[[BaseException], None] | None = None
    ) -> None:
        check_config(config)
        if config.cluster is None:
            raise OperatorFault("the configuration has no [cluster] section")
        self.config = config
        self._cluster: ClusterConfig = config.cluster
        self._on_fault = on_fault or fail_stop(
            config.node_name, Path(config.data_dir), self._standing, restart_if_damaged
        )
        self._is_native = not why_python_only(config)
        self._data: DataDirectory | None = None
        self._facts: DurableIdentity | None = None
        self._endpoint: TlsEndpoint | None = None
        self._register: ConsensusRegister | None = None
        self._register_links: Links | None = None
        self._replicator: Replicator | None = None
        self._snapshots: SnapshotExchange | None = None
        self._kept_log_watch: asyncio.Task[None] | None = None
        self._host: MarketHost | None = None
        self._depositions: DepositionFinder | None = None
        self._turning = asyncio.Lock()
        self._stopped = False
        self.restart: Callable[[], None] | None = None  # asks for an orderly one, for a repair
        self._repair: PeerRepair | None = None
        self._repairing: asyncio.Task[None] | None = None
        self._filler: ArchiveFiller | None = None
        self._filling: asyncio.Task[None] | None = None
        self._events: EventFiller | None = None
        self._copying: asyncio.Task[None] | None = None
        self._watch: asyncio.Task[None] | None = None
        self._vitals: asyncio.Task[None] | None = None
        self._clocks: asyncio.Task[None] | None = None

    @property
    def core(self) -> MarketCore:
        """The running market. Raises InvariantViolation while there is none."""
        if self._host is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._host.core

    @property
    def replicator(self) -> Replicator:
        """This node's copy of the log. Raises InvariantViolation before `start`."""
        if self._replicator is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._replicator

    @property
    def links_endpoint(self) -> TlsEndpoint:
        """Where the other nodes meet this one. Raises InvariantViolation before `start`."""
        if self._endpoint is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._endpoint

    @property
    def is_open(self) -> bool:
        """Whether there is a running market; not while a snapshot is taken over."""
        return self._host is not None and self._host.is_open

    @property
    def endpoint(self) -> str:
        """HOST:PORT where the API is served."""
        host, port = self.config.listen_address()
        return join_address(host, self._host.port if self._host else port)

    async def start(self) -> None:
        """Bring the node up; returns once its API answers, whatever its role.

        Raises:
            OperatorFault: a setting, port, file or identity is wrong.
            StorageError: the data directory is foreign, busy, damaged or out of reach.
            InvariantViolation: log, snapshot and events do not fit each other.
        """
        self._loop = asyncio.get_running_loop()
        self._recorder = MembershipRecorder(lambda: self.core)
        refuse_superseded(Path(self.config.data_dir))
        self._data = data = open_data(self.config)
        try:
            is_dr = self._cluster.kind == "dr"
            self._facts = facts = DurableIdentity(data.meta, self._cluster.generation, is_dr=is_dr)
            if facts.is_promoted:
                refuse_given_up(facts.generation, self._cluster.given_up)
            keep_meta_copy(data.path, data.meta.items())
            wires_of = WireFactory if self._is_native else None
            certificates = LinkCertificates(self._cluster.tls, self.config.node_name, wires_of)
            self._endpoint = TlsEndpoint(link_settings(self.config, certificates.identity))
            self._register = register = self._make_register(data, facts)
            self._replicator = replicator = self._make_replicator(data, facts, register)
            self._depositions = DepositionFinder(data.journal, register)
            self.steering = OperatorActions(self.config, replicator, lambda: self.core, data.meta)
            links = [one for one in (self._register_links, self._endpoint_links) if one]
            self._status = ClusterStatus(self._cluster, replicator, links)
            self.members = NodeList(
                self.config,
                self._endpoint,
                lambda: replicator.status().register,
                self._show_alarm,
                self._members_changed,
            )
            self._host = self._make_host(data, replicator)
            await self._host.open(until_leading=False)
            clocks = self._clock_watch(self._host, replicator)
            self._start_repair(data, replicator, self._host)
            self._peers.start()
            self._endpoint.start()
            replicator.start()
            if isinstance(register, RaftRegister):  # the others have nothing of their own to run
                register.start()
        except (LinkError, RegisterError, OSError) as error:
            await self.stop()
            raise OperatorFault(str(error)) from error
        except BaseException:
            await self.stop()
            raise
        watch = self._watch_certificates(certificates)
        self._watch = self._loop.create_task(watch, name="certificates")
        if clocks is not None:
            self._clocks = self._loop.create_task(clocks.run(), name="clocks")
        if self._cluster.kind == DATA:
            vitals = report_vitals(self._host, data.path / "log", replicator.set_vitals)
            self._vitals = self._loop.create_task(vitals, name="vitals")
        log.info("node %s answers at %s", self.config.node_name, self.endpoint)

    async def stop(self) -> None:
        """Stop serving, answer what was admitted, close everything. Safe after a failed start."""
        self._stopped = True
        self._recorder.stop()
        if self._snapshots is not None:
            self._snapshots.close()
        tasks = self._watch, self._clocks, self._vitals, self._repairing, self._filling
        for task in filter(None, (*tasks, self._copying, self._kept_log_watch)):
            cancel_until_done(task)
        async with self._turning:
            if self._host is not None:
                await self._host.close()
        if self._depositions is not None:
            await self._depositions.close()
        if self._replicator is not None:
            await asyncio.to_thread(self._replicator.stop)
        if self._register is not None:
            await asyncio.to_thread(self._register.close)
        if self._endpoint is not None:
            await asyncio.to_thread(self._endpoint.stop)
        if self._repair is not None:
            await asyncio.to_thread(self._repair.close)
        if self._data is not None:
            self._data.close()
        self._host = self._replicator = self._register = self._endpoint = self._data = None

    def _new_loop(self) -> LOOP.Loop:
        if self._host is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._host.new_loop()

    def _make_host(self, data: DataDirectory, replicator: Replicator) -> MarketHost:
        self._peers = ForwardingPeers(
            self._cluster,
            self.config.node_name,
            self.links_endpoint,
            lambda: (replicator.view.primary, replicator.view.epoch),
        )
        if self._cluster.kind != "replica":
            self._events = EventFiller(
                data,
                replicator,
                reserve_bytes=self.config.limits.disk_reserve_bytes,
                peers=self._event_peers,
                alarm=partial(self._show_alarm, "events"),
            )
        return MarketHost(
            self.config,
            data,
            replicator,
            NodeEnvironment(
                cluster=self.steering,
                endpoint_of=self._api_of,
                describe=self._status.rows,
                snapshot_stored=replicator.snapshot_stored,
                on_fault=self._on_fault,
                announce_rules=replicator.announce_rules,
                peer_rules=replicator.peer_rules,
            ),
            self._peers,
            last_deposition=self._last_deposition,
            filler=self._events,
        )

    def _start_repair(self, data: DataDirectory, replicator: Replicator, host: MarketHost) -> None:
        self._repair_links = links = self.links_endpoint.links(REPAIR_PURPOSE, self._log_peers())
        self._repair = PeerRepair(
            data, replicator, links, host.scrub, self.restart, voters=self._register_links
        )
        replicator.clear_doubt = self._repair.clear_doubt
        links.start(self._repair.link)
        self._repairing = self._loop.create_task(self._repair.run(self._on_fault), name="repair")
        kept_log_watch = watch_kept_log(data, partial(self._show_alarm, "uncompared"))
        self._kept_log_watch = self._loop.create_task(kept_log_watch, name="uncompared")
        if self._cluster.kind != "replica":
            alarm = partial(self._show_alarm, "archive")
            self._filler = ArchiveFiller(
                self.config, data, self._log_peers, self._repair.ask, alarm
            )
            self._filling = self._loop.create_task(self._filler.run(self._on_fault), name="archive")
        if self._events:
            copying = self._events.run(self._repair, self._on_fault)
            self._copying = self._loop.create_task(copying, name="events")

    async def _watch_certificates(self, certificates: LinkCertificates) -> None:
        while True:
            self._show_alarm("certificates", certificates.alarm(time.time()))
            await asyncio.sleep(CERTIFICATES_CHECK_S)

    def _clock_watch(self, host: MarketHost, replicator: Replicator) -> ClockWatch | None:
        if not isinstance(self._register, RaftRegister):  # only voters compare clocks
            return None
        report = ClockGuard(replicator).report
        return ClockWatch(self.config, self.links_endpoint, host.clock, self._show_alarm, report)

    def _members_changed(self, cluster: ClusterConfig) -> None:
        self._cluster = self.steering.cluster = self._status.cluster = cluster
        self.replicator.set_plan(plan_of(cluster))
        self._endpoint_links.add(self._log_peers())
        self._repair_links.add(self._log_peers())
        self._peers.follow(cluster)

    def _log_peers(self) -> list[str]:
        peers = self._cluster.peers_of(self.config.node_name)
        return [node.name for node in peers if node.kind != "arbiter"]

    def _event_peers(self) -> list[str]:
        peers = self._cluster.peers_of(self.config.node_name)
        return [node.name for node in peers if node.kind in {"data", "dr"}]

    async def _last_deposition(self) -> Deposition | None:
        if self._depositions is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        core = self.core
        return await self._depositions.last(core.epoch, core.applied_index)

    def _api_of(self, name: str) -> str:
        return self._cluster.api_of(name)

    def _make_register(self, data: DataDirectory, facts: DurableIdentity) -> ConsensusRegister:
        name = self.config.node_name
        if facts.is_promoted:
            return SingleRegister(data.meta, name, data.marker.cluster_id)
        if name not in self._cluster.voters:
            return AbsentRegister(RegisterValue(data.marker.cluster_id, facts.generation))
        register, self._register_links = raft_register(
            self.config, self.links_endpoint, data.path, self._on_register_halt
        )
        register.watch(deposition_logger(register, name))
        return register

    def _make_replicator(
        self, data: DataDirectory, facts: DurableIdentity, register: ConsensusRegister
    ) -> Replicator:
        cluster, name = self._cluster, self.config.node_name
        identity = ReplicaIdentity(
            cluster_id=data.marker.cluster_id,
            generation=facts.generation,
            name=name,
            kind=DATA if facts.is_promoted else cluster.kind,
            incarnation=facts.incarnation,
            boot_id=secrets.randbits(62) | 1,
            software=with_newest_rules(__version__, NEWEST_RULES),
            engine_version=ENGINE_VERSION,
            began_generation=facts.began_generation,
        )
        plan = plan_of(cluster)
        promised = max(facts.promised, _last_epoch(data))
        stored = StoredReplicaState(promised, known_committed(data))
        replica = Replica(
            identity,
            plan,
            data.journal,
            stored,
            monotonic_ns(),
            timing=_timing(cluster),
            snapshot_gap=SNAPSHOT_GAP_ENTRIES,
            doubt=read_doubt(data.meta),
        )
        self._endpoint_links = self.links_endpoint.links(LOG_PURPOSE, self._log_peers())
        self._snapshots = SnapshotExchange(data, self.config.retention)
        lendable = GrantResources(data.journal, self._endpoint_links.wire, self._new_loop)
        return Replicator(
            replica,
            data.journal,
            self._endpoint_links,
            register,
            self._snapshots,
            hooks=ReplicationHooks(
                promise=partial(self._promise, facts),
                cut=self._cut,
                install=self._install,
                new_generation=self._new_generation,
                membership=self._membership,
                alarm=self._alarm,
                fault=self._on_replication_fault,
            ),
            clock_ns=monotonic_ns,
            lendable=lendable if self._is_native else None,
            is_greeting=self._endpoint_links.is_greeting,
        )

    # Any thread.
    def _on_replication_fault(self, error: BaseException) -> None:
        try:
            if isinstance(error, ReplicationHalt) and error.code in OVER:
                supersede(Path(self.config.data_dir), str(error))
        finally:
            self._on_fault(error)

    # Log writer's thread.
    def _cut(self, first_removed: int, reason: str) -> None:
        data = self._opened()
        path = data.journal.truncate_suffix(first_removed, data.quarantine_path, reason)
        log.warning("entries from %d on are in %s: %s", first_removed, path, reason)

    # Log writer's thread: waits until the market is closed; the new one opens by itself.
    def _install(self, work: Callable[[], str]) -> str:
        return asyncio.run_coroutine_threadsafe(self._reinstall(work), self._loop).result()

    async def _reinstall(self, work: Callable[[], str]) -> str:
        async with self._turning:
            if self._host is None or self._stopped:
                return "the node is stopping"
            await self._host.close()
            why = await asyncio.to_thread(work)
        if self._filler and not why:
            self._filler.snapshot_installed()
        if self._events and not why:
            self._events.snapshot_installed()
        self._reopening = self._loop.create_task(self._reopen(), name="reopen")
        return why

    async def _reopen(self) -> None:
        try:
            async with self._turning:
                if self._host is not None and not self._stopped:
                    await self._host.open(until_leading=False)
        except BaseException as error:  # outermost: a node without a market is of no use
            self._on_fault(error)
            raise

    # Under the replica's lock. Without any promise, a damaged node would pass for an unused one.
    def _promise(self, facts: DurableIdentity, epoch: int) -> None:
        data, is_first = self._opened(), not facts.promised
        facts.promise(epoch)
        if is_first:
            keep_meta_copy(data.path, data.meta.items())

    # Under the replica's lock.
    def _new_generation(self, value: RegisterValue) -> ConsensusRegister:
        data = self._opened()
        if self._facts is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        self._facts.begin_generation(value.generation, msgspec.json.encode(value), REGISTER_KEY)
        keep_meta_copy(data.path, data.meta.items())
        return SingleRegister(data.meta, self.config.node_name, data.marker.cluster_id)

    # Under the replica's lock.
    def _membership(self, value: RegisterValue, what: str) -> None:
        log.warning("register version %d, epoch %d: %s", value.version, value.epoch, what)
        if self._facts is not None:
            self._facts.lead_with_others()
        self._loop.call_soon_threadsafe(self._recorder.put, value, what)

    # Under the replica's lock.
    def _alarm(self, name: str, text: str) -> None:
        self._loop.call_soon_threadsafe(self._show_alarm, name, text)

    def _show_alarm(self, name: str, text: str) -> None:
        if self._host is not None:
            self._host.alarms.set(name, text)

    # Register's thread.
    def _on_register_halt(self, why: str) -> None:
        self._alarm("REGISTER_VOTER", why)

    def _opened(self) -> DataDirectory:
        if self._data is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._data

    def _standing(self) -> str:
        if self._replicator is None:
            return ""
        view = self._replicator.view
        committed = self._replicator.committed_index
        return f"{view.role} in epoch {view.epoch}, committed {committed}\n"


# A log that was written by a node alone goes on in a cluster, in epochs above its own.
def _last_epoch(data: DataDirectory) -> int:
    journal = data.journal
    if journal.last_index < journal.first_index:
        return 0
    return decode_entry_head(journal.read(journal.last_index)).epoch


def _timing(cluster: ClusterConfig) -> ReplicationTiming:
    told = cluster.timings
    return ReplicationTiming(
        heartbeat=told.heartbeat_ms * MS,
        suspect=told.suspect_ms * MS,
        link_down=told.link_down_ms * MS,
        lease=told.lease_ms * MS,
        grace=told.grace_ms * MS,
        shrink=told.shrink_ms * MS,
        dr_lag_alarm=told.dr_lag_alarm_ms * MS,
    )
