"""The composition root: builds one node, starts and stops it in the right order.

Start: data directory (lock, checks) -> register (a new epoch, durable) -> market
(`node/market/host.py`): engine, committer, first entry EpochStarted -> gRPC server -> health
SERVING.
Stop: the reverse; what was admitted is answered first. A node of a cluster is in
`node/cluster/node.py`.

Fail-stop: after a disk fault or a broken invariant the process writes what it knows to
`DATA/fault-*.txt` and exits at once with status 70; it never limps on. Damage to stored data is
repaired at the next start (`node/repair`).
"""

from __future__ import annotations

import asyncio
import errno
import gc
import logging
import os
import signal
import socket
import sys
import traceback
from collections.abc import Awaitable, Callable
from pathlib import Path

import uvloop

from exchange.allocator import keep_memory
from exchange.cancellation import TaskGroup, cancel_until_done, leaving_no_tasks
from exchange.config.address import join_address
from exchange.config.node_config import NodeConfig, check_config
from exchange.config.start_faults import EXIT_REFUSED, exit_status
from exchange.errors import InvariantViolation, OperatorFault
from exchange.native.loop import lengthen_time_slice
from exchange.node.cluster.arbiter_node import ArbiterNode
from exchange.node.cluster.node import ClusterNode
from exchange.node.data.node_identity import is_of_cluster
from exchange.node.data.open_data import open_data
from exchange.node.market.core import MarketCore
from exchange.node.market.host import MarketHost, NodeEnvironment
from exchange.node.market.path_choice import why_python_only
from exchange.node.process.affinity import pin
from exchange.node.process.fail_stop import EXIT_FAULT, fail_stop
from exchange.node.process.timed_waits import guard_timed_waits
from exchange.node.repair.accept_loss import settle_doubt_alone
from exchange.node.repair.at_start import repair_directory
from exchange.node.repair.history import record_repair
from exchange.node.repair.restart import (
    allow_restarts,
    crash_requests_repair,
    describe_damage,
    is_damage,
    requested_repair,
    restart_if_damaged,
    restart_process,
)
from exchange.redaction import redact
from exchange.rpc.access.call_limits.open_files import raise_open_files
from exchange.sequencer.recovery import RecoveryReport
from replication.local_log import LocalLog
from replication.loop_thread import reserve_full_priority
from replication.register import RegisterError, RegisterValue, SingleRegister
from storage.data_directory import DataDirectory
from storage.errors import StorageError
from storage.salvage.index import discard_damaged_index

log = logging.getLogger("lockstep.node")

EXIT_OK = 0

SWITCH_INTERVAL_S = 0.0005
"""How long a thread may hold the interpreter while another waits; Python's own 5 ms would stand
between an fsync that is done and the answer to it."""

COLLECT_AFTER = (50_000, 20, 100)
"""Thresholds of the cyclic collector. What an order leaves behind is freed by reference counts when
its events are stored, a second later: at Python's own 700 objects the collector walked it in vain
every hundred orders, for 0.1 ms, and now and then for 3 ms."""


class Node:
    """A node that runs alone: `await start()`, then `await stop()`.

    Args:
        config: checked again here.
        on_fault: what to do instead of leaving the process at once; for tests in one process.
    """

    def __init__(
        self, config: NodeConfig, *, on_fault: Callable[[BaseException], None] | None = None
    ) -> None:
        check_config(config)
        self.config = config
        self._on_fault = on_fault or fail_stop(
            config.node_name, Path(config.data_dir), self._standing, restart_if_damaged
        )
        self._data: DataDirectory | None = None
        self._host: MarketHost | None = None

    @property
    def core(self) -> MarketCore:
        """The running market. Raises InvariantViolation before `start`."""
        if self._host is None:
            raise InvariantViolation("NODE_NOT_STARTED")
        return self._host.core

    @property
    def recovery(self) -> RecoveryReport | None:
        """What the start had to replay; None before."""
        return self._host.recovery if self._host else None

    @property
    def endpoint(self) -> str:
        """HOST:PORT where the API is served; the real port where the configuration says 0."""
        host, port = self.config.listen_address()
        return join_address(host, self._host.port if self._host else port)

    async def start(self) -> None:
        """Bring the node up; returns once it serves.

        Raises:
            OperatorFault: a setting, port or file is wrong.
            StorageError: the data directory is foreign, busy, damaged or out of reach.
            InvariantViolation: log, snapshot and events do not fit each other.
        """
        refuse_busy_port(*self.config.listen_address())
        name = self.config.node_name
        self._data = data = open_data(self.config)
        try:
            epoch = self._take_epoch(data)
            settle_doubt_alone(data)
            self._host = MarketHost(
                self.config,
                data,
                LocalLog(data.journal, epoch=epoch, node_name=name),
                NodeEnvironment(
                    cluster=None,
                    endpoint_of=lambda _: self.endpoint,
                    describe=lambda own: [own],
                    snapshot_stored=_nobody,
                    on_fault=self._on_fault,
                ),
            )
            await self._host.open(until_leading=True)
        except BaseException:
            await self.stop()
            raise
        log.info("node %s serves %s in epoch %d", name, self.endpoint, epoch)

    async def stop(self) -> None:
        """Stop serving, answer what was admitted, close everything. Safe after a failed start."""
        if self._host is not None:
            await self._host.close()
            self._host = None
        if self._data is not None:
            self._data.close()
            self._data = None

    # A new leadership: durable in the register before anything is written under it.
    def _take_epoch(self, data: DataDirectory) -> int:
        name = self.config.node_name
        if is_of_cluster(data.meta):
            raise OperatorFault(
                f"{data.path} belongs to a node of cluster {data.marker.cluster_id!r}: the end of "
                "its log may not be committed, and other nodes may go on. Start it with its "
                "[cluster] section, or give this node a directory of its own"
            )
        try:
            register = SingleRegister(data.meta, name, data.marker.cluster_id)
        except RegisterError as error:
            raise OperatorFault(str(error)) from error
        old = register.read()
        new = RegisterValue(
            cluster_id=old.cluster_id,
            generation=old.generation,
            version=old.version + 1,
            epoch=old.epoch + 1,
            primary=name,
            in_sync={name: 1},
        )
        if old.primary not in {"", name}:
            raise OperatorFault(
                f"this data directory belongs to node {old.primary!r}, the configuration says "
                f"node_name = {name!r}; use the node's own directory"
            )
        if not register.compare_and_set(old.version, new):
            raise InvariantViolation("REGISTER_OF_ONE_REFUSED", version=old.version)
        return new.epoch

    def _standing(self) -> str:
        if self._host is None or not self._host.is_open:
            return ""
        return f"epoch {self.core.epoch}, applied {self.core.applied_index}\n"


def _nobody() -> None:
    """A node that runs alone has nobody to tell."""


def refuse_busy_port(host: str, port: int) -> None:
    """Raise OperatorFault if something listens there already, or the address is not ours."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError as error:
            is_taken = error.errno in {errno.EADDRINUSE, errno.EACCES}
            todo = (
                "stop what uses the port, or choose another (--port, or `listen` in the "
                "configuration; 0 = any free one)"
                if is_taken
                else "name an address of this machine (`listen` in the configuration)"
            )
            where = join_address(host, port)
            raise OperatorFault(f"cannot listen on {where}: {error.strerror}; {todo}") from error


AnyNode = Node | ClusterNode | ArbiterNode


def build_node(
    config: NodeConfig, *, on_fault: Callable[[BaseException], None] | None = None
) -> AnyNode:
    """The node that the configuration describes: alone, of a cluster, or its arbiter."""
    if config.cluster is None:
        return Node(config, on_fault=on_fault)
    if config.cluster.kind == "arbiter":
        return ArbiterNode(config, on_fault=on_fault)
    return ClusterNode(config, on_fault=on_fault)


async def _start_repaired(
    config: NodeConfig, stop: asyncio.Event, restart: Callable[[], None]
) -> AnyNode | None:
    """Start the node, after a repair if its data needs one; None if it was stopped meanwhile."""
    path = Path(config.data_dir)
    why = requested_repair(path)
    while True:
        if why:
            log.error("checking and repairing %s, because of: %s", path, why)
            await asyncio.to_thread(repair_directory, config, stop.is_set)
            if stop.is_set():
                return None
        node = build_node(config)
        if isinstance(node, ClusterNode):
            node.restart = restart
        try:
            with crash_requests_repair(path):
                await node.start()
        except (StorageError, InvariantViolation) as error:
            if why or not is_damage(error) or isinstance(node, ArbiterNode):
                raise
            why = describe_damage(error)
        else:
            if why:
                record_repair(path, f"checked at the start, and repaired where possible: {why}")
            if why and not isinstance(node, ArbiterNode) and node.core.first_seq <= 1:
                discard_damaged_index(path)  # all its events were rebuilt
            return node


# Returns whether the process is to start again.
async def _serve(
    config: NodeConfig,
    on_started: Callable[[AnyNode], None],
    source: Path | None,
    before_stop: Callable[[], Awaitable[None]] | None,
) -> bool:
    refuse_busy_port(*config.listen_address())
    stop, again = asyncio.Event(), asyncio.Event()
    loop = asyncio.get_running_loop()

    def told_to_stop(number: signal.Signals) -> None:
        log.info("node %s was stopped by %s", config.node_name, number.name)
        again.clear()
        stop.set()

    def restart() -> None:
        if not stop.is_set():
            log.warning("node %s restarts to repair its data", config.node_name)
            again.set()
            stop.set()

    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, told_to_stop, number)
    guard_timed_waits()
    node = await _start_repaired(config, stop, restart)
    if node is None:
        return False
    gc.freeze()  # what recovery built lives long; the collector need not walk it
    try:
        on_started(node)
        async with TaskGroup() as group:
            following = None
            if source is not None and not isinstance(node, Node):
                following = group.create_task(node.members.follow(source), name="members")
            with crash_requests_repair(Path(config.data_dir)):
                await stop.wait()
            if following is not None:
                cancel_until_done(following)
        if before_stop is not None:
            await before_stop()
    finally:
        await node.stop()
    log.info("node %s has stopped in good order", config.node_name)
    return again.is_set()


def serve(
    config: NodeConfig,
    on_started: Callable[[AnyNode], None] | None = None,
    *,
    source: Path | None = None,
    before_stop: Callable[[], Awaitable[None]] | None = None,
    restarts: bool = False,
) -> int:
    """Run a node until SIGINT or SIGTERM; the exit status of the process.

    Args:
        on_started: called once on the event loop thread when the node serves.
        before_stop: awaited after the signal, while the node still serves.
        source: the configuration file; a cluster node follows changes of the node list in it.
        restarts: the process runs nothing else, so it may restart itself to repair its data.
    """
    if restarts:
        allow_restarts()
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    gc.set_threshold(*COLLECT_AFTER)
    keep_memory()
    raise_open_files()
    has_started = False

    def note_start(node: AnyNode) -> None:
        nonlocal has_started
        has_started = True
        if on_started is not None:
            on_started(node)

    try:
        pin(config.cpu)
        _let_loop_run_first(config, is_own_process=restarts)
        if uvloop.run(leaving_no_tasks(_serve(config, note_start, source, before_stop))):
            restart_process()
    except (OperatorFault, StorageError) as error:
        sys.stderr.write(f"exchange: {error}\n")
        return EXIT_REFUSED if has_started else exit_status(error)
    except InvariantViolation as error:
        sys.stderr.write(f"exchange: refuses to start: {error}\n")
        return EXIT_FAULT
    except Exception:  # outermost: told whole, and as a fault, not as a refusal
        sys.stderr.write(redact(traceback.format_exc()))
        return EXIT_FAULT
    return EXIT_OK


def _let_loop_run_first(config: NodeConfig, *, is_own_process: bool) -> None:
    """Have the node's other threads yield to its native loop."""
    if not config.cluster or why_python_only(config):  # `up --single` would pass it to services
        return
    lengthen_time_slice()
    # In another program's session, a lower priority would also make the node yield to that.
    is_own_session = os.getsid(0) == os.getpid()
    if is_own_process and is_own_session and config.cluster.kind != "arbiter":
        reserve_full_priority()
