"""A new exchange, started with `exchange up`, and what its processes use."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import time
import tomllib
from collections import defaultdict
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import NamedTuple

import grpc
import psutil

from cli.bench.lag import SAMPLE_S, LagWatch
from cli.local.cluster_files import lay_out
from cli.local.config_edits import edited
from cli.local.demo.starter_market import MEMBERS
from cli.local.local_auth import SERVICES, local_token, token_path
from cli.local.local_exchange import read_endpoint
from cli.local.ports import free_ports
from exchange.api.v1.latency_service_pb2 import GetLatencyRequest
from exchange.api.v1.latency_service_pb2_grpc import LatencyServiceStub
from exchange.api.v1.runtime_service_pb2 import HeartbeatRequest
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import Client
from exchange.model.venue.editions import NEWEST_EDITION
from tests.bench.whole.programs import result_of, started
from tests.released_build import ROOT

CATCH_UP_S = 300
FUNDED = tuple(f"firm{number}" for number in range(8))
"""Enough members that the default `limits.member_rate` admits 80,000 commands a second."""


class Setup(NamedTuple):
    """`funded`: authentication, the build's newest edition and cash accounts.

    `settings`, `service_settings`: lines of node.toml and of services.toml.
    `gateway`: a service that runs alone, where `services` is off.
    """

    single: bool = False
    services: bool = True
    funded: bool = False
    settings: tuple[str, ...] = ()
    gateway: str = ""
    service_settings: tuple[str, ...] = ()
    shards: int = 0

    def __str__(self):
        nodes = "one node" if self.single else "cluster"
        nodes += " of the newest edition" * self.funded
        if self.gateway:
            return f"{nodes}, only {self.gateway}"
        return f"{nodes}, {'default' if self.services else 'no'} services"


SETUPS = {
    "cluster": Setup(),
    "single": Setup(single=True),
    "bare-cluster": Setup(services=False),
    "bare-single": Setup(single=True, services=False),
}
RECOMMENDED = Setup(funded=True)
"""The venue that the manual describes."""

RELEASED_EDITION = "0.5"


class WatchWithDr(LagWatch):
    """The DR node must keep up as the services do."""

    def __init__(self):
        super().__init__()
        self.dr_lags_s = []

    def lags_s(self):
        return super().lags_s() | ({"DR node": min(self.dr_lags_s[-2:])} if self.dr_lags_s else {})


class Venue:
    def __init__(self, data, client, start_s):
        self.client, self.start_s = client, start_s
        self.data, self._members, self._keys = data, MEMBERS, defaultdict(list)
        self._supervisor = psutil.Process(read_endpoint(data).pid)
        self._gateways, self._ports = [], {}
        status = client.status()
        self._primary = next(x.endpoint for x in status.nodes if x.name == status.header.node)

    def fund(self):
        """Trade as new members, whose orders are checked against their cash and shares."""
        self._members = FUNDED
        for name in FUNDED:
            self.client.create_member(name)
            self.client.adjust_cash(name, name, "USD", "1000000000000", reason="bench")
            self.client.adjust_position(name, name, "ABC", 10**9, price="100", reason="bench")

    @contextmanager
    def gateway(self, exchange, name):
        """Run one service without its companions."""
        (self._ports[name],) = free_ports(1)
        command = [*exchange, "service", "run", name, "--data", self.data.parent / name]
        command += ["--endpoints", read_endpoint(self.data).endpoint, "--set=companions=false"]
        command += [f"--set={name}.listen=127.0.0.1:{self._ports[name]}"]
        if local_token(self.data):
            command += ["--token-file", token_path(self.data, SERVICES)]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                self._gateways.append(psutil.Process(process.pid))
                deadline = time.monotonic() + CATCH_UP_S
                while not any(row.state == "running" for row in self.client.services()):
                    if process.poll() is not None or time.monotonic() > deadline:
                        raise ConnectionError(f"the {name} service did not start")
                    time.sleep(0.1)
                yield
            finally:
                process.terminate()

    def run_unwatched(self, load):
        """Run a load with no query beside it."""
        with started(load, self._port(load.protocol), self._logins(load)) as client:
            return result_of(client)

    def run(self, *loads):
        """Run loads side by side. Returns their results, and the services' lag meanwhile."""
        targets = [(one, self._port(one.protocol), self._logins(one)) for one in loads]
        watch = WatchWithDr()
        with ExitStack() as stack:
            clients = [stack.enter_context(started(*target)) for target in targets]
            while clients[0].poll() is None:
                status = self.client.status()
                watch.add(time.monotonic(), status.last_seq, self.client.services())
                watch.dr_lags_s += [x.lag_ms / 1000 for x in status.nodes if x.role == "dr"]
                with suppress(subprocess.TimeoutExpired):
                    clients[0].wait(SAMPLE_S)
            return *map(result_of, clients), watch

    def catch_up(self):
        """Wait until every service has read what the log has now."""
        deadline, last_seq = time.monotonic() + CATCH_UP_S, self.client.status().last_seq
        while late := [x for x in self.client.services() if x.HasField("seq") and x.seq < last_seq]:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{late[0].name} is at event {late[0].seq} of {last_seq}")
            time.sleep(0.2)

    def latency(self):
        with grpc.insecure_channel(self._primary) as channel:
            ask = LatencyServiceStub(channel).GetLatency
            return ask(GetLatencyRequest(), metadata=_metadata(self.data))

    def endpoints(self):
        return json.loads((self.data / "services.json").read_text())

    def pids(self):
        return {_name(process): process.pid for process in self._supervisor.children()}

    def cpu_s(self):
        return self._by_process(lambda process: sum(process.cpu_times()[:4]))

    def memory_mb(self):
        """Proportional set sizes: a shared page is divided among those who map it."""
        return self._by_process(lambda process: process.memory_full_info().pss / 1e6)

    def _by_process(self, measure):
        services, found = defaultdict(list), defaultdict(float)
        for row in self.client.services():
            services[row.pid].append(row.name)
        for process in (
            self._supervisor,
            *self._supervisor.children(recursive=True),
            *self._gateways,
        ):
            with suppress(psutil.NoSuchProcess):  # a snapshot's child
                found["+".join(services[process.pid]) or _name(process)] += measure(process)
        return found

    def _port(self, protocol):
        if protocol in self._ports:
            return self._ports[protocol]
        if protocol == "grpc":
            endpoint = self._primary
        elif protocol == "ouch":
            endpoint = ouch_endpoint(self._primary, self.data)
        else:
            endpoint = self.endpoints()["http" if protocol == "rest" else protocol]
        return int(endpoint.rstrip("/").rpartition(":")[2])

    def _logins(self, load):
        keys = self._keys[load.protocol]
        for number in range(len(keys), load.sessions):
            member = self._members[number % len(self._members)]
            keys.append(self.client.create_api_key(member=member))
        if load.protocol == "ouch":
            return [f"{key.ouch_username}:{key.ouch_password}" for key in keys[: load.sessions]]
        return [f"{key.key}:{key.secret}" for key in keys[: load.sessions]]


def _metadata(data):
    if token := local_token(data):
        return [("authorization", f"Bearer {token}")]
    return [("lockstep-operator", "b")]


def ouch_endpoint(primary, data):
    with grpc.insecure_channel(primary) as channel:
        ask = RuntimeServiceStub(channel).Heartbeat
        return ask(HeartbeatRequest(instance="bench"), metadata=_metadata(data)).ouch_endpoint


def _name(process):
    command = process.cmdline()
    if "serve" in command:
        return f"node {Path(command[-1]).parent.name}"
    return "up" if "up" in command else "services' parent"


def _merge(table, changes):
    for key, value in changes.items():
        if isinstance(value, dict) and key in table:
            _merge(table[key], value)
        else:
            table[key] = value


def credentials(data):
    return {"token": token} if (token := local_token(data)) else {"operator": "bench"}


@contextmanager
def running(tree, setup, directory):
    """`exchange up` of the source tree `tree`, or of this one for None."""
    exchange = ["env", f"PYTHONPATH={tree or ROOT}", sys.executable, "-P", "-m", "cli.exchange"]
    flags = ["--single"] * setup.single + ["--no-services"] * (not setup.services)
    flags += ["--auth", f"--edition={RELEASED_EDITION if tree else NEWEST_EDITION}"] * setup.funded
    flags += [f"--shards={setup.shards}"] * bool(setup.shards)
    with tempfile.TemporaryDirectory(dir=directory) as folder:
        data, began = Path(folder, "data"), time.monotonic()
        for node in lay_out(data, 0) if setup.settings else ():
            with edited(node.config) as document:
                _merge(document, tomllib.loads("\n".join(setup.settings)))
        if setup.service_settings:
            data.mkdir(exist_ok=True)
            (data / "services.toml").write_text("\n".join(setup.service_settings))
        try:
            subprocess.check_output(
                [*exchange, "up", "--detach", "--port=0", "--data", data, *flags]
            )
            start_s = time.monotonic() - began
            with Client(read_endpoint(data).endpoint, timeout=60, **credentials(data)) as client:
                venue = Venue(data, client, start_s)
                if setup.funded and not setup.shards:
                    venue.fund()
                with venue.gateway(exchange, setup.gateway) if setup.gateway else nullcontext():
                    yield venue
        finally:
            subprocess.check_output([*exchange, "down", "--data", data])
