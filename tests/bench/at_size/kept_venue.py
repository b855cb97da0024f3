"""An exchange whose data directory outlives it."""

from __future__ import annotations

import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress

import psutil

from cli.local.local_auth import SERVICES, local_token, token_path
from cli.local.local_exchange import read_endpoint
from exchange.client import Client
from tests.bench.whole.venue import Venue
from tests.released_build import ROOT

READERS = (
    "identity",
    "itch",
    "marketdata",
    "clearing",
    "audit",
    "history",
    "surveillance",
    "orders",
)
"""The default services that read the log's events."""

PATIENCE_S = 3600
CALL_S = 600
EXCHANGE = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-P", "-m", "cli.exchange")


class KeptVenue(Venue):
    def __init__(self, data, client, start_s, setup, cleanup):
        super().__init__(data, client, start_s)
        self.setup, self._cleanup, self._clients = setup, cleanup, {}

    def client_of(self, member):
        if member not in self._clients:
            key = self.client.create_api_key(member=member)
            client = _client(self.data, f"{key.key}:{key.secret}")
            self._clients[member] = self._cleanup.enter_context(client)
        return self._clients[member]

    def settle(self):
        """Wait until all services run, and they and all nodes have what the log has now."""
        goal, deadline = self.client.status(), time.monotonic() + PATIENCE_S
        while late := self._late(goal):
            if time.monotonic() > deadline:
                raise TimeoutError(f"still behind event {goal.last_seq}: {', '.join(late)}")
            time.sleep(0.25)

    def _late(self, goal):
        applied = max(node.applied_seq for node in goal.nodes)
        nodes = [x for x in self.client.status().nodes if x.name != "arbiter"]
        services = self.client.services() if self.setup.services else ()
        expected = {*READERS, "fix", "web"} if self.setup.services else set()
        return [
            *expected - {x.name for x in services},
            *(x.name for x in nodes if x.applied_seq < applied),
            *(x.name for x in services if not _has(x, goal.last_seq)),
        ]

    def run_alone(self, service):
        """Run one service until it has what the log has now. Returns its CPU seconds."""
        command = [*EXCHANGE, "service", "run", service, "--data", self.data / "services"]
        command += ["--endpoints", read_endpoint(self.data).endpoint, "--set", "free_ports=true"]
        command += ["--token-file", token_path(self.data, SERVICES)]
        goal = self.client.status().last_seq
        with (
            (self.data / "services.log").open("ab") as log,
            psutil.Popen(command, stdout=log, stderr=log, start_new_session=True) as child,
        ):
            try:
                while not any(x.pid == child.pid and _has(x, goal) for x in self.client.services()):
                    if child.poll() is not None:
                        raise RuntimeError(f"{service} has ended; see {log.name}")
                    time.sleep(0.5)
                return sum(child.cpu_times()[:2])
            finally:
                if child.poll() is None:
                    child.terminate()

    def total_cpu_s(self):
        """Of all its processes, also those that have ended. This makes no call."""
        total = 0
        for process in (self._supervisor, *self._supervisor.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):  # a snapshot's child
                total += sum(process.cpu_times()[:4])
        return total


def _client(data, token):
    return Client(read_endpoint(data).endpoint, token=token, timeout=CALL_S)


def _has(service, seq):
    is_reader = service.name in READERS or service.HasField("seq")
    return service.state == "running" and (service.seq >= seq or not is_reader)


@contextmanager
def started(data, setup):
    """`exchange up` with authentication."""
    flags = ["--detach", "--port=0", "--auth", "--edition=0.4", "--no-demo-setup"]
    flags += ["--single"] * setup.single + ["--no-services"] * (not setup.services)
    began = time.monotonic()
    try:
        subprocess.check_output([*EXCHANGE, "up", "--data", data, *flags])
        start_s = time.monotonic() - began
        with _client(data, local_token(data)) as client, ExitStack() as cleanup:
            yield KeptVenue(data, client, start_s, setup, cleanup)
    finally:
        subprocess.check_output([*EXCHANGE, "down", "--data", data])
