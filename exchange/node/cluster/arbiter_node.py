"""The arbiter: a register voter with no order log or engine."""

from __future__ import annotations

import asyncio
import logging
import os
import time
from collections.abc import Callable
from pathlib import Path

from exchange import __version__
from exchange.cancellation import cancel_until_done
from exchange.config.address import join_address
from exchange.config.cluster_config import REGISTER_FILE
from exchange.config.node_config import NodeConfig, check_config
from exchange.errors import OperatorFault
from exchange.files.disk_forecast import DiskForecast
from exchange.files.hosts import this_host
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.node.cluster.arbiter_core import ArbiterCore
from exchange.node.cluster.clock_watch import ClockWatch
from exchange.node.cluster.depositions import registered_deposition
from exchange.node.cluster.forwarding_peers import ForwardingPeers
from exchange.node.cluster.link_certificates import LinkCertificates
from exchange.node.cluster.links import cluster_of, link_settings, raft_register
from exchange.node.cluster.members import NodeList
from exchange.node.market.alarms import Alarms
from exchange.node.market.host import clock_of
from exchange.node.market.telemetry import VoterCollector, serve_node_metrics
from exchange.node.process.fail_stop import fail_stop
from exchange.node_api.server import NodeApiServer
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.ports import HostFacts, NodeStatus
from replication.links.port import LinkError
from replication.links.tls import TlsEndpoint
from replication.raft.register import RaftRegister
from replication.register import RegisterError
from storage.disk_room import free_bytes
from storage.durable import make_directory
from storage.errors import DiskFaultError
from storage.lock import DirectoryLock
from storage.platform import resident_bytes
from storage.presence import exists

log = logging.getLogger("lockstep.node")

DISK_CHECK_PERIOD_S = 1.0


class ArbiterNode:
    """A node that votes on leadership and stores no order log.

    Call `await start()`, then `await stop()`.

    Args:
        config: with a `[cluster]` section of kind arbiter.
        on_fault: what to do instead of leaving the process at once; for tests in one process.
    """

    def __init__(
        self, config: NodeConfig, *, on_fault: Callable[[BaseException], None] | None = None
    ) -> None:
        check_config(config)
        self.config = config
        self._cluster = cluster_of(config)
        self._path = Path(config.data_dir)
        self._on_fault = on_fault or fail_stop(config.node_name, self._path, lambda: "")
        self._disk = DiskForecast()
        self._started_at_ns = 0
        self._lock: DirectoryLock | None = None
        self._endpoint: TlsEndpoint | None = None
        self._register: RaftRegister | None = None
        self._server: NodeApiServer | None = None
        self._metrics: asyncio.Server | None = None
        self._problem = ""
        self._alarms = Alarms()
        self._watch: asyncio.Task[None] | None = None
        self._clocks: asyncio.Task[None] | None = None
        self._certificates: LinkCertificates | None = None

    @property
    def endpoint(self) -> str:
        """HOST:PORT where the API is served."""
        host, port = self.config.listen_address()
        return join_address(host, self._server.port if self._server else port)

    async def start(self) -> None:
        """Take part; returns once the API answers. Raises OperatorFault, StorageError."""
        self._started_at_ns = time.time_ns()
        try:
            make_directory(self._path, 0o750)
            self._lock = DirectoryLock.acquire(self._path)
            certificates = LinkCertificates(self._cluster.tls, self.config.node_name)
            self._certificates = certificates
            self._endpoint = TlsEndpoint(link_settings(self.config, certificates.identity))
            register, _ = raft_register(
                self.config, self._endpoint, self._path, self._on_register_halt
            )
            self._register = register
            peers = ForwardingPeers(
                self._cluster,
                self.config.node_name,
                self._endpoint,
                lambda: (register.read().primary, register.read().epoch),
            )
            self.members = NodeList(
                self.config, self._endpoint, register.read, self._alarms.set, peers.follow
            )
            core = ArbiterCore(
                self.config.cluster_id,
                self.config.node_name,
                self._rows,
                self._on_fault,
                lambda: self._alarms.names,
                deposition=lambda: registered_deposition(register),
            )
            core.host_facts = lambda: HostFacts(this_host(), bool(self.config.metrics_listen))
            core.primary_endpoint = lambda: peers.leader().endpoint
            credentials = NodeCredentials(self.config)
            self._server = NodeApiServer(
                core, self.config, only_status=True, credentials=credentials, peers=peers
            )
            clocks = ClockWatch(
                self.config, self._endpoint, clock_of(self.config), self._alarms.set
            )
            peers.start()
            self._endpoint.start()
            self._clocks = asyncio.create_task(clocks.run(), name="clocks")
            register.start()
            await self._server.start()
            self._metrics = await serve_node_metrics(
                self.config,
                VoterCollector(self._figures, self._disk),
                self._alarms,
                lambda: register.status().healthy,
                credentials,
            )
            self._watch = asyncio.create_task(self._watch_disk(), name="disk")
        except (LinkError, RegisterError, OSError) as error:
            await self.stop()
            raise OperatorFault(str(error)) from error
        except BaseException:
            await self.stop()
            raise
        log.info("arbiter %s answers at %s", self.config.node_name, self.endpoint)

    async def stop(self) -> None:
        """Leave. Safe after a failed start."""
        for task in filter(None, (self._watch, self._clocks)):
            cancel_until_done(task)
        if self._metrics is not None:
            self._metrics.close()
            self._metrics = None
        if self._server is not None:
            await self._server.stop()
        if self._register is not None:
            await asyncio.to_thread(self._register.close)
        if self._endpoint is not None:
            await asyncio.to_thread(self._endpoint.stop)
        if self._lock is not None:
            self._lock.release()
        self._server = self._register = self._endpoint = self._lock = None

    # Its votes still reach the file, which nobody finds again: the next start would vote again.
    async def _watch_disk(self) -> None:
        while True:
            await asyncio.sleep(DISK_CHECK_PERIOD_S)
            if not exists(self._path / REGISTER_FILE):
                self._on_fault(DiskFaultError(self._path, f"{REGISTER_FILE} in it is gone"))
                return
            self._disk.note(time.monotonic(), free_bytes(self._path))
            self._look()

    def _look(self) -> None:
        if self._register is None or self._server is None:
            return
        status = self._register.status()
        quorum = "" if status.healthy else "the register has no quorum here"
        self._alarms.set("REGISTER_VOTER", self._problem or status.problem)
        self._alarms.set("REGISTER", quorum)
        if self._certificates is not None:
            self._alarms.set("certificates", self._certificates.alarm(time.time()))
        self._server.look_at_files(self._alarms.set)

    # Register's thread.
    def _on_register_halt(self, why: str) -> None:
        self._problem = why
        self._on_fault(RegisterError(why))

    def _figures(self) -> tuple[int, int, int]:
        epoch = self._register.read().epoch if self._register is not None else 0
        return epoch, free_bytes(self._path), len(self._alarms.texts)

    def _rows(self) -> list[NodeStatus]:
        if self._register is None:
            return []
        value = self._register.read()
        self._look()
        alarms = self._alarms.texts
        own = NodeStatus(
            name=self.config.node_name,
            role="arbiter",
            endpoint=self._cluster.api_of(self.config.node_name),
            pid=os.getpid(),
            healthy=not alarms,
            epoch=value.epoch,
            durable_seq=0,
            applied_seq=0,
            digest="",
            lag_ms=0.0,
            started_at_ns=self._started_at_ns,
            trading_day=0,
            open_orders=0,
            pending_commands=0,
            subscribers=0,
            disk_free_bytes=free_bytes(self._path),
            disk_days_left=self._disk.days_left,
            alarms=alarms,
            version=__version__,
            newest_rules_version=NEWEST_RULES,
            engine="",
            codec="",
            durability="sync",
            kind="arbiter",
            generation=value.generation,
            memory_bytes=resident_bytes(),
        )
        return [own]
