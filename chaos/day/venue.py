"""The processes of the day: one cluster per shard, and the services around them.

The files are laid out as `exchange up` does it. The day runs the processes itself, behind a relay,
until the fail-back hands them to `exchange up`.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import sys
from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress
from pathlib import Path

from chaos.day.waiting import PATIENCE_S, until
from chaos.faults.fault import ExpectationFailed
from chaos.rig.access import OPERATOR
from chaos.rig.cluster import Cluster
from chaos.rig.network import CLIENTS, RelayNetwork
from chaos.rig.process import NodeProcess, Settings, to_toml
from chaos.rig.site import loopback
from cli.local.cluster_files import PKI_DIR, LocalNode, Tables, is_cluster, read_nodes
from cli.local.config_edits import edited
from cli.local.local_exchange import CONFIG_FILE, is_alive, running, stop
from cli.local.ports import LOOPBACK, free_ports
from cli.local.shard_files import SHARDS_DIR, lay_out_shards, services_root
from cli.local.up.service_process import DATA_DIR
from exchange.client import AsyncClient
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import NodeStatus
from exchange.config.node_config import SECRETS_KEY_FILE
from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.itch.config import Config as ItchConfig
from exchange.services.itch.receiver import Line

DR_DELAY_MS = 50
HISTORY_FLUSH_S = 2
FEEDS = "itch", "history", "audit"


class ServiceProcess(NodeProcess):
    """A child process `exchange service run NAMES` that a chaos run restarts on one directory."""

    def __init__(self, directory: Path, names: Sequence[str], settings: Settings) -> None:
        command = (sys.executable, "-P", "-m", "cli.exchange", "service", "run", *names, "--config")
        super().__init__(directory, settings, serve=command)
        self.names = names

    def _config_text(self) -> str:
        return to_toml({"data_dir": str(self.data_dir), **self._settings})


class Shard:
    """One shard of the simulated trading day: a cluster with a remote DR node, and services.

    Those services follow its log alone.

    Services reach the nodes through the relay, so they can be partitioned. So does any client
    that follows a redirect or the shard directory.

    Attributes:
        directory, nodes: where it is now, and the addresses at which its nodes listen.
        cluster, feeds: the processes until the fail-back.
        tables: the settings of its services.
    """

    def __init__(self, logs: Path, directory: Path, number: int, cleanup: AsyncExitStack) -> None:
        self.name, self.directory = f"s{number}", directory
        self.first_symbols = (f"A{number}", f"B{number}")
        site = loopback(directory, relayed=True)
        cleanup.callback(site.leave)
        if not isinstance(site.network, RelayNetwork):
            raise TypeError("the day needs the relay")
        self.relay, self.nodes = site.network, list(site.nodes)
        self.relay.lag("dr", DR_DELAY_MS)
        serving = [node for node in site.nodes if node.kind != "arbiter"]
        fronts = {node.name: self.relay.front(node.name, node.api) for node in serving}
        replay, snapshot, *ouch = (f"{LOOPBACK}:{port}" for port in free_ports(2 + len(fronts)))
        self.ouch = dict(zip(fronts, ouch, strict=True))
        self.itch = Line(f"{ItchConfig().group}:{replay.split(':')[1]}", replay, replay, snapshot)

        def tables_of(node: LocalNode) -> Tables:
            return {"ouch": {"listen": self.ouch.get(node.name, "")}}

        site = site._replace(tables_of=tables_of, fronts=fronts)
        self.cluster = cleanup.enter_context(Cluster(directory, site=site))
        cleanup.push_async_callback(self.cluster.close)
        self.service_endpoints = ",".join(fronts.values())
        self.tables: Settings = {
            "itch": {"replay_listen": replay, "snapshot_listen": snapshot},
            "history": {"flush_s": HISTORY_FLUSH_S},
        }
        self.feeds = ServiceProcess(
            logs / f"{self.name}-feeds", FEEDS, {"endpoints": self.service_endpoints, **self.tables}
        )
        self._clients: dict[str, AsyncClient] = {}
        cleanup.push_async_callback(self.close_clients)

    @property
    def log_nodes(self) -> list[LocalNode]:
        """The nodes that keep the log."""
        return [node for node in self.nodes if node.kind != "arbiter"]

    @property
    def endpoints(self) -> str:
        """Of those nodes."""
        return ",".join(node.api for node in self.log_nodes)

    @property
    def operator(self) -> AsyncClient:
        """The operator's client of this shard alone."""
        return self.client("", routed=False)

    def client(self, member: str, *, routed: bool = True) -> AsyncClient:
        """A member's client, or the operator's for "". A restore closes it, and makes another."""
        if (key := f"{member} {routed}") not in self._clients:
            self._clients[key] = AsyncClient(
                self.endpoints,
                member=member or None,
                operator=None if member else OPERATOR,
                timeout=PATIENCE_S,
                routed=routed,
            )
        return self._clients[key]

    async def wait_whole(self) -> NodeStatus:
        """Wait as `exctl cluster wait` does; returns the primary."""

        async def lacking() -> list[str]:
            return ClusterView([await self.operator.status()], {}, [self.endpoints]).lacking

        await until(f"{self.name} is whole", lacking)
        return (await self.operator.status()).nodes[0]

    async def cut_off_dr(self) -> None:
        """Let the DR node get what is committed now, and nothing more."""
        view = await self.cluster.wait_whole(PATIENCE_S)

        async def behind() -> list[str]:
            dr = (await self.cluster.look()).nodes.get("dr")
            return [] if dr and dr.applied_seq >= view.nodes[view.primary].applied_seq else ["dr"]

        await until(f"the DR node of {self.name} catches up", behind)
        self.relay.isolate("dr")

    def lose_site(self) -> None:
        """Kill every node but the DR node."""
        for process in self.cluster.processes.values():
            if process.node.kind != "dr":
                process.kill()

    def leave_relay(self) -> None:
        """Let every node.toml name the addresses at which the nodes listen."""
        for node in self.nodes:
            with edited(node.config) as document:
                for row, other in zip(document["cluster"]["nodes"], self.nodes, strict=True):
                    row["api"], row["peer"] = other.api, other.peer

    def move_to(self, directory: Path) -> None:
        """Go on with a restored cluster. No backup has node.toml, so OUCH is configured again."""
        self.directory, self.nodes = directory, read_nodes(directory)
        for node in self.nodes:
            with edited(node.config) as document:
                document["ouch"] = {"listen": self.ouch.get(node.name, "")}

    async def close_clients(self) -> None:
        """Their users go on with new ones, at the present addresses."""
        clients, self._clients = self._clients, {}
        await asyncio.gather(*(client.close() for client in clients.values()))

    def isolate_services(self) -> None:
        """Let nothing pass between the services and this shard, until its network is healed."""
        self.relay.part([CLIENTS], self.cluster.log_names)


class Venue:
    """All node and service processes of the simulated trading day. `cleanup` kills them.

    Attributes:
        data: its directory, as `exchange up --data` takes it.
        symbols: the shard on which each trades now.
        services: the processes until the fail-back.
    """

    def __init__(self, directory: Path, shards: int, cleanup: AsyncExitStack) -> None:
        self._directory, self.data, self._count = directory, directory / "venue", shards
        if shards > 1:
            lay_out_shards(self.data, shards, 0, single=False)
        places = enumerate(self._places(), start=1)
        self.shards = [Shard(directory, place, number, cleanup) for number, place in places]
        self.home = self.shards[0]
        self.symbols = {symbol: shard for shard in self.shards for symbol in shard.first_symbols}
        self.fix, self.web, self.metrics = (f"{LOOPBACK}:{port}" for port in free_ports(3))
        home = {"endpoints": self.home.service_endpoints}
        self._tables: Settings = {
            "fix": {"listen": self.fix, "overlap_commit": True},
            "web": {"listen": self.web},
        }
        self.gateways = ServiceProcess(
            directory / "gateways",
            ("fix", "web", "orders", *(("mirror", "shards") if shards > 1 else ())),
            {**home, "metrics_listen": self.metrics, **self._tables},
        )
        self.clearing = ServiceProcess(directory / "clearing", ("clearing",), home)
        self.services = [self.gateways, self.clearing, *(shard.feeds for shard in self.shards)]
        for process in self.services:
            cleanup.callback(process.kill)
        cleanup.callback(self._shut_down)

    @property
    def operator(self) -> AsyncClient:
        """The operator's client that routes to all shards."""
        return self.home.client("")

    @property
    def endpoints(self) -> str:
        """Of all shards, for `exctl`."""
        return ",".join(shard.endpoints for shard in self.shards)

    async def start(self) -> None:
        """Start the nodes, join the shards once they are whole, and start the services."""
        key = self.home.cluster.directory / PKI_DIR / SECRETS_KEY_FILE
        create_key_file(key)
        for shard in self.shards[1:]:
            shutil.copy(key, shard.cluster.directory / PKI_DIR)
        for shard in self.shards:
            shard.cluster.start()
        for shard in self.shards:
            await shard.cluster.wait_whole(PATIENCE_S)
        for shard in self.shards[1:]:
            await self.operator.add_shard(
                shard.name, shard.service_endpoints, home_endpoints=self.home.service_endpoints
            )
        self.start_services()

    def start_services(self) -> None:
        """Start every service process that does not run."""
        for process in self.services:
            if not process.is_running:
                process.start()

    async def missing_services(self) -> list[str]:
        """The services that no live process has registered as running."""
        found = []
        for shard in self.shards:
            listed = await shard.operator.services()
            live = {one.name for one in listed if one.state == "running" and is_alive(one.pid)}
            due = {*FEEDS, *(("fix", "web", "orders", "clearing") if shard is self.home else ())}
            if shard is self.home and self.services:
                due.update(self.gateways.names)
            found += [f"{name} on {shard.name}" for name in sorted(due - live)]
        return found

    async def transfer(
        self, member: str, source: Shard, target: Shard, currency: str, amount: int
    ) -> None:
        """Move funds, and wait until they have arrived."""
        ends = {"from_shard": source.name, "to_shard": target.name}
        if not await self.operator.transfer_to_shard(
            currency, str(amount), member=member, reason="drill", **ends
        ):
            raise ExpectationFailed(f"{member}'s funds did not arrive on {target.name}")

    async def hand_over(self) -> None:
        """Stop the services, and put their stores and all settings where `exchange up` looks."""
        await asyncio.gather(*(asyncio.to_thread(process.stop) for process in self.services))
        self.services = []
        for shard in self.shards:
            shard.leave_relay()
            root, is_home = services_root(shard.directory), shard is self.home
            tables = {**shard.tables, **(self._tables if is_home else {})}
            (root / CONFIG_FILE).write_text(to_toml(tables), "utf-8")
            (root / DATA_DIR).mkdir(mode=0o700)
            for process in shard.feeds, *((self.gateways, self.clearing) if is_home else ()):
                for store in process.data_dir.glob("*/"):
                    shutil.move(store, root / DATA_DIR / store.name)

    async def kill_services(self, shard: Shard) -> None:
        """Kill every process of a shard's services; `exchange up` starts them again."""
        await until("the services run", self.missing_services)
        _kill(await self._service_pids(shard))

    async def kill_primary(self, shard: Shard) -> None:
        """Kill it; `exchange up` starts it again."""
        _kill([(await shard.wait_whole()).pid])

    async def destroy(self) -> None:
        """Kill every process, supervisors first, and delete every file but the logs of output."""
        services = [pid for shard in self.shards for pid in await self._service_pids(shard)]
        _kill(pids := [*self._holders(), *services])

        async def alive() -> list[str]:
            return [f"pid {pid}" for pid in pids if is_alive(pid)]

        await until("the venue is gone", alive)
        for log in list(self.data.rglob("*.log")):
            log.rename(self._directory / "-".join(log.relative_to(self._directory).parts))
        shutil.rmtree(self.data)

    def move_to(self, data: Path) -> None:
        """Go on with a restored venue, which has other gRPC ports."""
        self.data = data
        for shard, place in zip(self.shards, self._places(), strict=True):
            shard.move_to(place)

    def _places(self) -> list[Path]:
        names = (f"s{number + 1}" for number in range(self._count))
        return [self.data / SHARDS_DIR / name for name in names] if self._count > 1 else [self.data]

    async def _service_pids(self, shard: Shard) -> list[int]:
        listed = await shard.operator.services()
        return list({one.pid for one in listed if one.state != "lost" and is_alive(one.pid)})

    def _holders(self) -> list[int]:
        clusters = [place for place in self._places() if is_cluster(place)]
        nodes = [node.data for place in clusters for node in read_nodes(place)]
        return [one.pid for one in map(running, (self.data, *clusters, *nodes)) if one]

    def _shut_down(self) -> None:
        if supervisor := running(self.data):
            stop(self.data, supervisor, PATIENCE_S)
        _kill(self._holders())


def _kill(pids: Sequence[int]) -> None:
    for pid in filter(None, pids):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
