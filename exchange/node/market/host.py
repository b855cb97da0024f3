"""Open, close and reopen a node's market and API, for single and cluster nodes.

    open:  engine = newest verified snapshot + the log after it, up to what is committed -> core
           (committer thread) -> gRPC server; who is served, health says
    close: the reverse; what was admitted is answered first

A node of a cluster that takes over a snapshot of another node closes, and opens again from there.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import math
import os
import time
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from exchange import __version__
from exchange.cancellation import cancel_until_done
from exchange.config.address import join_address
from exchange.config.node_config import BACKDATE_VARIABLE, NodeConfig, RetentionConfig
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.capture import SnapshotBytes
from exchange.engine.port import NATIVE, Engine, digest_of
from exchange.errors import InvariantViolation, NotServing
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.refdata.records import alarm_text
from exchange.files.disk_forecast import DiskForecast
from exchange.files.hosts import this_host
from exchange.model.layout import CodecError
from exchange.model.store.namespaces import BACKUPS, POLICIES
from exchange.model.venue.editions import edition_notice
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_8, RULES_13
from exchange.model.wire.codec import decode_entry_head
from exchange.native.loop import LOOP, new_loop
from exchange.node.archive_replay import ArchiveReplays
from exchange.node.backup.places import backup_places
from exchange.node.data.forking import ForkDecision, halt_below
from exchange.node.data.open_data import note_own_rules
from exchange.node.market.active_rules import ActiveRules
from exchange.node.market.alarms import DISK, Alarms
from exchange.node.market.capacity import CapacityWatch
from exchange.node.market.core import MarketComponents, MarketCore, NodeIdentity
from exchange.node.market.engine_recovery import known_committed, recover_engine
from exchange.node.market.entry_traces import EntryTraces
from exchange.node.market.fence_watch import watch_fences
from exchange.node.market.path_choice import why_python_only
from exchange.node.market.perpetual_watch import PerpetualWatch
from exchange.node.market.pruner import Pruner
from exchange.node.market.snapshot_pace import SnapshotPace, usual_commands
from exchange.node.market.telemetry import CoreCollector, serve_node_metrics
from exchange.node.market.valuation_watch import watch_valuations
from exchange.node.process.clock_health import ClockHealth
from exchange.node.repair.event_fill import EventFiller
from exchange.node.repair.scrub import Scrubber
from exchange.node.snapshot_follower import SnapshotFollower
from exchange.node_api.cluster_ports import ClusterControl
from exchange.node_api.forwarding.ports import Peers
from exchange.node_api.ouch.checkpoints import first_needed_seq
from exchange.node_api.ouch.connection import commands_per_turn
from exchange.node_api.server import NodeApiServer
from exchange.node_api.servicers.runtime.runtime_servicer import consumer_positions
from exchange.rpc.access.access_gaps import CarriedEvents, GapMarker, LastRunFile
from exchange.rpc.access.access_log import RequestOrigin
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.access.principal import Principal
from exchange.rpc.ports import Deposition, HostFacts, NodeStatus, SnapshotResult, no_deposition
from exchange.sequencer.clock import FOLLOW_NS, BackdatedClock, BentClock, SystemClock
from exchange.sequencer.ports import PRIMARY, Clock, ReplicatedLog
from exchange.sequencer.recovery import RecoveryReport
from exchange.sequencer.sequencer import QueueLimits
from exchange.suspension import SuspendWatch
from storage.data_directory import DataDirectory
from storage.errors import DiskFaultError, StorageError
from storage.event_layout import EventBatchRecord
from storage.marker import ENCRYPTED_VERSION, MARKER_FILE

if TYPE_CHECKING:
    from exchange.rpc.order_traces import OrderTraces

log = logging.getLogger("lockstep.node")

SNAPSHOT_PACE_BYTES_PER_S = 128 << 20
"""Most of a snapshot that is written in a second: the log needs the disk too."""

ROOM_MARGIN_BYTES = 64 << 20
"""Free space above the reserve that makes a node worth handing over to; disks fill together."""

DISK_CHECK_PERIOD_S = 1.0
LEASE_AWAITED_S = 0.05
"""How often a leader without a lease looks for it, to show that it serves."""

LEASE_HELD_S = 0.2
"""How late, at most, health learns that a lease was given up before its time."""


class NodeEnvironment(NamedTuple):
    """What a node's market needs from the rest of the node: cluster control, peers, status.

    Attributes:
        cluster: what operators steer; None for a node that runs alone.
        endpoint_of: HOST:PORT of a node's API by its name.
        describe: the status list of all nodes, from this node's own row.
        snapshot_stored: called after a snapshot is durable; any thread.
        on_fault: the node must stop; any thread.
        announce_rules, peer_rules: as `ActiveRules` takes them.
    """

    cluster: ClusterControl | None
    endpoint_of: Callable[[str], str]
    describe: Callable[[NodeStatus], list[NodeStatus]]
    snapshot_stored: Callable[[], None]
    on_fault: Callable[[BaseException], None]
    announce_rules: Callable[[int], None] = lambda _: None
    peer_rules: Callable[[], Mapping[str, int]] = dict


class MarketHost:
    """Opens, closes and reopens a node's market and its API. Event loop thread.

    Args:
        config: of the node, checked.
        data: its open data directory.
        replicated: its log.
        around: see there.
        peers: for forwarding calls to the primary; None for a node that runs alone.
        last_deposition: gives the last change of primary, for the status.
        filler: copies older events from the peers; None for a single node or a read replica.
    """

    def __init__(
        self,
        config: NodeConfig,
        data: DataDirectory,
        replicated: ReplicatedLog,
        around: NodeEnvironment,
        peers: Peers | None = None,
        *,
        last_deposition: Callable[[], Awaitable[Deposition | None]] = no_deposition,
        filler: EventFiller | None = None,
    ) -> None:
        self.config = config
        self.recovery: RecoveryReport | None = None
        self.alarms = Alarms()
        self.has_room = False
        self.scrub = Scrubber(config.scrub, data, self.alarms.set, self._renew_snapshot)
        self._data = data
        self._log = replicated
        self._around = around
        self._peers = peers
        self._last_deposition = last_deposition
        self._filler = filler
        self._disk = DiskForecast()
        self._started_at_ns = time.time_ns()
        self._suspension = SuspendWatch()
        self._logged_edition = ""
        self.clock = clock_of(config)
        self._clock_health = ClockHealth(config.clock)
        self._core: MarketCore | None = None
        self._capacity: CapacityWatch | None = None
        self._traces: OrderTraces | None = None
        self._pruner: Pruner | None = None
        self._since_s = 0.0
        self._run_markers: list[GapMarker | LastRunFile] = []
        self._credentials: NodeCredentials | None = None
        self._server: NodeApiServer | None = None
        self._metrics: asyncio.Server | None = None
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def core(self) -> MarketCore:
        """The running market. Raises InvariantViolation while it is closed."""
        if self._core is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._core

    @property
    def is_open(self) -> bool:
        """Whether there is a running market."""
        return self._core is not None

    def new_loop(self) -> LOOP.Loop:
        """The driver of a follower's next grant. Any thread. Raises OSError."""
        core = self._core
        if core is None or core.native is None:
            return new_loop(self.config.cpu.busy_poll_us)
        return core.native.new_loop()

    @property
    def port(self) -> int:
        """Port of the API; 0 while it is not served."""
        return self._server.port if self._server else 0

    @property
    def gateway_heartbeats(self) -> int:
        """How many heartbeats gateways have sent since the market opened."""
        return self._server.gateway_heartbeats if self._server else 0

    async def open(self, *, until_leading: bool) -> None:
        """Recover, then serve.

        Args:
            until_leading: the API is served only once this node leads.
        """
        data, name = self._data, self.config.node_name
        if self.recovery is not None:
            make_room()
        why_python = why_python_only(self.config)
        log.info("order path: %s", f"python, because {why_python}" if why_python else "native")
        history = EventIndex(data.events, EventBatchRecord, self._around.on_fault)
        committed = max(self._log.committed_index, known_committed(data))
        engine, report = await asyncio.to_thread(
            recover_engine, self.config.engine, data, history, committed
        )
        self.recovery, self._since_s = report, _oldest_time_s(data)
        limits, cluster = self.config.limits, self.config.cluster
        bounds = QueueLimits(
            entry_commands=limits.entry_commands,
            entry_bytes=limits.entry_bytes,
            pending_commands=limits.pending_commands,
            pending_bytes=limits.pending_bytes,
        )
        pace = SnapshotPace(
            self.config.snapshots.every_commands or usual_commands(engine.name),
            report,
            each_day=self.config.retention != RetentionConfig(),
        )
        self._core = core = MarketCore(
            NodeIdentity(data.marker.cluster_id, name, self._around.endpoint_of),
            MarketComponents(
                engine,
                self._log,
                _stamping(self.clock),
                history,
                bounds,
                self.alarms,
                self.config.member_rate(),
                self._active_rules(engine),
                self.config.cpu.busy_poll_us,
                ForkDecision(
                    partial(halt_below, data.meta), cluster.given_up if cluster else 0
                ).first_commands,
                why_python_only=why_python,
                commands_per_turn=commands_per_turn(self.config),
            ),
            store_snapshot=self._store_snapshot,
            on_fault=self._around.on_fault,
            describe=self._describe,
            pace=pace,
        )
        if self.config.tracing.endpoint:
            from exchange.rpc.order_traces import OrderTraces  # noqa: PLC0415 - an extra

            self._traces = OrderTraces(self.config.tracing, "lockstep-node", name)
            core.traces = EntryTraces(self._traces)
        self._capacity = CapacityWatch(core, pace, limits.memory_bytes)
        core.snapshots.follower = self._snapshot_follower(core, self._capacity)
        core.snapshots.newest_index = report.snapshot_index
        core.scrubbed_s = lambda: self.scrub.finished_s
        core.on_failed_child = data.note_failed_child
        core.host_facts = partial(self._host_facts, core)
        core.resumed_ns = self._suspension.resumed_ns
        core.last_deposition = self._last_deposition
        core.start()
        self._start_retention(history)
        if until_leading:
            await core.leadership.until_open()
        # Only now: a node whose disk is nearly full must still start, to be looked at.
        self._check_disk()
        await self._capacity.check()
        self._take_in_ballast()
        self._check_edition()
        await self._serve(core, self._capacity)

    async def _serve(self, core: MarketCore, capacity: CapacityWatch) -> None:
        # Once: what somebody spoiled in the files since would end the node, and is only an alarm.
        self._credentials = self._credentials or NodeCredentials(self.config)
        access_log, owner = self._credentials.access_log, f"node {self.config.node_name}"
        box = self._credentials.secret_box
        carried = CarriedEvents(self._data.path / "access.carried", access_log, box)
        for marker in (
            GapMarker(self._data.path / "access.unread", access_log, owner, carried),
            LastRunFile(self._data.path / "access.last", access_log),
        ):
            await asyncio.to_thread(marker.open)
            self._run_markers.append(marker)
        self._server = NodeApiServer(
            core,
            self.config,
            cluster=self._around.cluster,
            credentials=self._credentials,
            replay=ArchiveReplays(self._data.path, self.config.retention, self.config.engine).pages,
            peers=self._peers,
        )
        await self._show()
        self._server.look_at_files(self.alarms.set)
        await self._server.start()
        perpetuals = PerpetualWatch(core)
        self._metrics = await serve_node_metrics(
            self.config,
            CoreCollector(
                core,
                self._server.absent_services,
                lambda: [*perpetuals.metrics(), *self.scrub.metrics()],
                self._since_s,
            ),
            self.alarms,
            self._is_ready,
            self._credentials,
        )
        loop = asyncio.get_running_loop()
        self._tasks = [
            loop.create_task(capacity.run(), name="capacity"),
            loop.create_task(perpetuals.run(), name="perpetuals"),
            loop.create_task(watch_valuations(core), name="valuations"),
            loop.create_task(watch_fences(core, self.clock.now_ns), name="fences"),
            loop.create_task(self._watch_disk(), name="disk"),
            loop.create_task(self._suspension.run(), name="suspension"),
            loop.create_task(self._watch_clock(self._credentials), name="clock"),
            loop.create_task(self._watch_leadership(), name="leadership"),
            loop.create_task(self.scrub.run(self._around.on_fault), name="scrub"),
        ]

    async def close(self) -> None:
        """Stop serving, answer what was admitted. Safe after a failed `open`."""
        if self._server is not None:
            await self._server.announce_stop()
        for task in self._tasks:
            cancel_until_done(task)
        if self._tasks:
            await asyncio.wait(self._tasks)
        self._tasks = []
        if self._metrics is not None:
            self._metrics.close()
            self._metrics = None
        if self._server is not None:
            await self._server.stop()
            self._server = None
        if self._pruner is not None:
            await self._pruner.stop()  # before the history ends, and the log's writer waits for us
            self._pruner = None
        if self._filler:
            await self._filler.detach()
        if self._core is not None:
            await self._core.stop()
            self._core = self._capacity = None
        while self._run_markers:
            await asyncio.to_thread(self._run_markers.pop().close)
        if self._traces is not None:
            await asyncio.to_thread(self._traces.close)
            self._traces = None

    def _active_rules(self, engine: Engine) -> ActiveRules:
        data, around = self._data, self._around
        version = engine.rules_version if engine.applied_index else RULES_8
        # Entries that are not applied yet may hold an activation.
        if version == NEWEST_RULES or engine.applied_index == data.journal.last_index:
            self._note_rules(version)
        around.announce_rules(version)
        edition = self.config.first_edition()
        return ActiveRules(
            version, self._note_rules, around.announce_rules, around.peer_rules, edition
        )

    def _note_rules(self, version: int) -> None:
        note_own_rules(self._data, version)
        if version >= RULES_13:  # no release that needs a small write-ahead log runs these
            self._data.journal.allow_wal_growth(self.config.limits.disk_reserve_bytes)

    def _snapshot_follower(
        self, core: MarketCore, capacity: CapacityWatch
    ) -> SnapshotFollower | None:
        if core.engine_name != NATIVE:
            return None
        cluster = self.config.cluster
        is_dr = cluster is not None and cluster.kind == "dr"

        def is_suitable() -> bool:
            is_awaited = not is_dr or core.role == PRIMARY
            if not (is_awaited and capacity.is_state_large):
                return False
            if not capacity.has_room_for_follower:
                log.warning("no memory for a snapshot follower; orders will wait for a fork")
            return capacity.has_room_for_follower

        def applied() -> tuple[int, int, bytes]:
            next_event_seq = core.last_seq + 1
            return core.applied_index, next_event_seq, core.events_digest

        return SnapshotFollower(
            self._data, applied, is_suitable, partial(self.alarms.set, "replay")
        )

    # Snapshot thread.
    def _store_snapshot(
        self, log_index: int, next_seq: int, payload: SnapshotBytes
    ) -> SnapshotResult:
        info = self._data.snapshots.write(
            log_index=log_index,
            chain_digest=self._data.journal.chain_digest(log_index),
            state_digest=digest_of(payload),
            next_event_seq=next_seq,
            payload=payload,
            engine=self.core.engine_name,
            pace_bytes_per_s=SNAPSHOT_PACE_BYTES_PER_S,
        )
        self._data.snapshots.delete_older_than_newest(self.config.snapshots.keep)
        self._around.snapshot_stored()
        return SnapshotResult(info.log_index, len(payload), info.state_digest)

    async def _renew_snapshot(self) -> bool:
        try:
            await self.core.create_snapshot()
        except NotServing:  # the log is empty, or the node is stopping
            return False
        return True

    def _start_retention(self, history: EventIndex[EventBatchRecord]) -> None:
        """Copy the events that the history lacks, and prune those beyond its limits."""
        filler = self._filler
        if filler:
            filler.attach(history, self.core.directory)
        self._pruner = Pruner(
            self.config.retention,
            self._data,
            self._log,
            history,
            alarm=partial(self.alarms.set, "retention"),
            node_name=self.config.node_name,
            consumers=lambda: consumer_positions(self.core.directory.records),
            hold_events=partial(first_needed_seq, self.core) if self.config.ouch.listen else None,
            on_fault=self._around.on_fault,
            floor=filler.floor if filler else None,
            peers_snapshot=filler.peers_snapshot if filler else None,
        )
        self._pruner.start()

    def _host_facts(self, core: MarketCore) -> HostFacts:
        return HostFacts(
            host=this_host(),
            serves_metrics=bool(self.config.metrics_listen),
            lacks_native_engine=NATIVE not in BUILT_ENGINES,
            backup_places=backup_places(core.directory.records),
        )

    def _describe(self, core: MarketCore) -> list[NodeStatus]:
        host = self.config.listen_address()[0]
        statistics, why_python = core.statistics, core.why_python_path
        backup_s = core.directory.records.decoded(BACKUPS, "complete", int) or 0
        own = NodeStatus(
            name=self.config.node_name,
            role=core.role,
            endpoint=join_address(host, self.port),
            pid=os.getpid(),
            healthy=not self.alarms.texts,
            epoch=core.epoch,
            durable_seq=self._log.last_index,
            applied_seq=core.applied_index,
            digest=core.events_digest.hex(),
            lag_ms=core.age_ns / 1e6,
            started_at_ns=self._started_at_ns,
            trading_day=statistics.trading_day,
            open_orders=statistics.open_orders,
            pending_commands=core.pending_commands,
            subscribers=core.feeds.subscriber_count,
            disk_free_bytes=self._data.free_bytes(),
            backup_s=backup_s if 0 < backup_s < 2 * time.time() else 0,
            disk_days_left=self._disk.days_left,
            alarms=self.alarms.texts,
            memory_needed_bytes=self._capacity.needed_bytes if self._capacity else 0,
            memory_limit_bytes=self._capacity.limit_bytes if self._capacity else 0,
            version=__version__,
            rules_version=core.rules.version,
            newest_rules_version=NEWEST_RULES,
            engine=core.engine_name,
            codec=self._server.codec_name if self._server else "",
            durability="sync",
            clock_error_ns=self._clock_health.error_ns,
            committed_seq=self._log.committed_index,
            may_serve=core.leadership.may_trade,
            tls=bool(self.config.tls.certificate_file),
            encrypted=self._data.marker.format_version == ENCRYPTED_VERSION,
            overrides=tuple(self.config.ouch.overrides().items()),
            order_path="python" if why_python else "native",
            order_path_reason=why_python,
        )
        return self._around.describe(own)

    def _is_ready(self) -> bool:
        """A data node of a cluster is ready only in sync, when another may safely stop."""
        cluster = self.config.cluster
        if cluster is not None and cluster.kind == "data":
            return self.core.status()[0].in_sync
        return self.core.leadership.may_read

    async def _watch_clock(self, credentials: NodeCredentials) -> None:
        origin = RequestOrigin(
            credentials.access_log, Principal(), "", f"clock of {self.config.node_name}"
        )
        await self._clock_health.watch(self.alarms.set, partial(origin.record, "clock"))

    async def _watch_leadership(self) -> None:
        leadership, shown, told = self.core.leadership, None, None
        while True:
            changed = leadership.changed
            if leadership.view != told:
                told = leadership.view
                who = told.primary or "none"
                log.info("role %s, epoch %d, leader: %s", told.role, told.epoch, who)
            found = leadership.answers_commands, leadership.may_read, leadership.may_tell
            if found != shown:
                await self._show()
                shown = found
            again_s = None
            if leadership.view.role == PRIMARY and leadership.lease_s < math.inf:
                again_s = min(leadership.lease_s, LEASE_HELD_S) or LEASE_AWAITED_S
            try:
                async with asyncio.timeout(again_s):
                    await changed.wait()
            except TimeoutError:
                pass  # nobody tells of a lease that ran out

    async def _show(self) -> None:
        if self._server is not None:
            leadership = self.core.leadership
            await self._server.show(
                trading=leadership.answers_commands, reading=leadership.may_read
            )
            if not leadership.may_tell:
                self._server.end_streams()

    async def _watch_disk(self) -> None:
        while True:
            await asyncio.sleep(DISK_CHECK_PERIOD_S)
            try:
                self._data.clear_dead_readers()
                self._check_disk()
                self._check_clock()
                self._check_edition()
                self.core.claims.review()
                self.alarms.set("risk", self.core.feeds.risk_notices.alarm(time.time_ns()))
                unreadable = self.core.directory.records.unreadable
                self.alarms.set("unreadable", alarm_text(unreadable))
                self.alarms.set("shards", self.core.directory.shards.alarm())
                self.alarms.set("mirror", self.core.mirror_alarm())
                if self._server is not None:
                    self._server.look_at_files(self.alarms.set)
            except OSError as error:  # writes still succeed, into files that nobody finds again
                self._around.on_fault(DiskFaultError(self._data.path, f"it is gone ({error})"))
                raise

    def _check_edition(self) -> None:
        """Log it at the start and after each change."""
        directory, alarm = self.core.directory, ""
        line = edition_notice(directory.edition, is_named=bool(directory.named_edition))
        if directory.records.version(POLICIES, EDITION) and not directory.named_edition:
            alarm = (
                f"this release cannot read the venue's edition, and uses {directory.edition}; "
                "run the release that set it, or `exctl edition set`"
            )
        elif self.core.applied_index and line != self._logged_edition:
            self._logged_edition = line
            log.info("%s", line)
        self.alarms.set("edition", alarm)

    def _check_clock(self) -> None:
        until_ns = self.core.stands_still_until_ns
        text = ""
        if step_s := int(self.clock.step_ns / 1e9):
            text = (
                f"this node's clock was set by {step_s:+} s: market time ignores the step, and "
                f"follows after {FOLLOW_NS // 60 // 10**9} minutes. Set the clock right if it "
                "is wrong; if the new time is right, a restart of the node takes it at once"
            )
        elif until_ns:
            until = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(until_ns // 1_000_000_000))
            text = (
                f"the market's time stands still at {until}, until this node's clock, which is "
                "behind, gets there: calls, halts and schedules end or begin by hand only, no "
                "order expires, and members with order rates are refused once their burst is used "
                "(`exctl limits set-member NAME --order-rate 0 --session-rate 0` lets one go on). "
                "See which of the two is right, and set the clock if it is wrong"
            )
        self.alarms.set("clock", text)

    def _take_in_ballast(self) -> None:
        try:
            self._data.take_in_ballast(self.config.limits.disk_reserve_bytes)
        except OSError as error:  # a quota, say: it is missed only where the disk gets full
            log.warning("no space is reserved for a start on a full disk: %s", error)

    def _check_disk(self) -> None:
        reserve = self.config.limits.disk_reserve_bytes
        text = ""
        self._disk.note(time.monotonic(), free := self._data.free_bytes())
        self.has_room = free >= reserve + min(reserve, ROOM_MARGIN_BYTES)
        if free < reserve:
            text = (
                f"{self._data.path}: free disk is below the reserve of {reserve >> 20} MiB "
                "(limits.disk_reserve_bytes). While this node leads, only risk-reducing "
                "commands are accepted. `exctl journal prune` frees space, and "
                "[retention] does so automatically; log_map_bytes and index_map_bytes bound it "
                "too, if given"
            )
        self.alarms.set(DISK, text)


def make_room() -> None:
    """See a market that was closed out of memory, frozen or not: there may be no room for two."""
    gc.unfreeze()
    gc.collect()
    gc.freeze()


def _oldest_time_s(data: DataDirectory) -> float:
    """When a directory was created or its oldest entry written. Call it before pruning starts."""
    journal, created_s = data.journal, (data.path / MARKER_FILE).stat().st_mtime
    if journal.first_index > journal.last_index:
        return created_s
    try:
        return min(created_s, decode_entry_head(journal.read(journal.first_index)).ts_ns / 1e9)
    except (StorageError, CodecError) as error:  # the node may start from a later snapshot
        log.warning("cannot read the oldest log entry; run `exctl journal verify`: %s", error)
        return created_s


def _stamping(clock: Clock) -> Clock:
    path = os.environ.get(BACKDATE_VARIABLE)
    return BackdatedClock(clock.now_ns, Path(path)) if path else clock


def clock_of(config: NodeConfig) -> SystemClock:
    """The clock that stamps this node's entries; bent only where a test asks for it."""
    path = config.chaos.clock_offset_file
    return BentClock(Path(path)) if path else SystemClock()
