"""`exctl status`, `cluster` and `dr` against a gateway with a cluster behind it."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from click.testing import Result

from cli.commands.operations import dr
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import NodeStatus as ToldStatus
from exchange.node.market.core import MarketCore
from exchange.node_api.cluster_ports import DrStatus, RegisterView
from exchange.rpc.ports import NodeStatus
from tests.cli.conftest import run
from tests.exchange.node_api.servicers.cluster.test_cluster_servicer import TwinCluster
from tests.exchange.node_api.venue import Venue
from tests.waiting import TIMEOUT_S

GONE = "127.0.0.1:1"


UNKNOWN: dict[str, Any] = {
    "version": "",
    "digest": "",
    "durable_seq": 0,
    "applied_seq": 0,
    "memory_bytes": 0,
    "disk_free_bytes": 0,
}
"""What a node that was never reached is said to have (`exchange/node/cluster/status.py`)."""


class Told(Venue):
    """A primary that knows a standby, which is gone, and a dr node without a link."""

    def _describe(self, core: MarketCore) -> list[NodeStatus]:
        own = super()._describe(core)[0]._replace(kind="data", in_sync=True, memory_bytes=50 << 20)
        standby = own._replace(name="n2", role="standby", endpoint=GONE, **UNKNOWN)
        dr = own._replace(
            name="dr",
            role="dr",
            kind="dr",
            endpoint=own.endpoint,
            in_sync=False,
            connected=False,
            **UNKNOWN,
        )
        return [own, standby, dr]


class Running:
    """The gateway in a thread with an event loop of its own; `exctl` blocks."""

    def __init__(self) -> None:
        self.twin = TwinCluster()
        self.endpoint = ""
        self._ready = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()))
        self._thread.start()
        assert self._ready.wait(TIMEOUT_S)

    async def _serve(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._stop = asyncio.Event()
        async with Told(cluster=self.twin, stock=False) as venue:
            self.endpoint = f"127.0.0.1:{venue.server.port}"
            self._ready.set()
            await self._stop.wait()

    def stop(self) -> None:
        self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join(TIMEOUT_S)


@pytest.fixture
def running() -> Iterator[Running]:
    made = Running()
    yield made
    made.stop()


def exctl(running: Running, *arguments: str, code: int = 0) -> Result:
    result = run("--endpoints", f"{running.endpoint},{GONE}", *arguments)
    assert result.exit_code == code, (result.stdout, result.stderr, result.exception)
    return result


def as_json(running: Running, *arguments: str, code: int = 0) -> Any:
    return json.loads(exctl(running, "-o", "json", *arguments, code=code).stdout)


def test_status_tells_of_every_node_once_and_who_is_down(running: Running) -> None:
    told = as_json(running, "status", code=5)
    nodes = {node["name"]: node for node in told["nodes"]}
    assert {name: node["role"] for name, node in nodes.items()} == {
        "n1": "primary",
        "n2": "down",
        "dr": "dr",
    }
    wanted = [
        "name",
        "role",
        "endpoint",
        "pid",
        "healthy",
        "epoch",
        "durable_seq",
        "applied_seq",
        "digest",
        "lag_ms",
    ]
    assert set(wanted) <= set(nodes["n1"])
    assert [nodes[name]["healthy"] for name in ("n1", "n2", "dr")] == [True, False, False]
    assert told["unreachable"] == [GONE]
    assert told["register"]["primary"] == "n1"
    table = exctl(running, "status", code=5).stdout
    assert "primary n1, epoch 3, generation 1, in sync n1, n2, fenced by operator (none)" in table
    assert f"alarm on n2: does not answer at {GONE}" in table
    assert "alarm on dr: n1 has no link to it" in table


def test_a_register_that_nobody_knows_is_not_told_as_empty(running: Running) -> None:
    """As a dr node that was cut off from the voters sees it."""
    running.twin.view = RegisterView(0, 0, 1, "", {}, {}, "continue", False, 3, "")

    assert (
        "primary (not known), epoch (not known), generation 1, in sync (not known), "
        "fenced by operator (not known), on single copy (not known), Raft quorum NO MAJORITY"
    ) in exctl(running, "status", code=5).stdout


def test_status_is_short_and_has_nothing_that_nobody_knows(running: Running) -> None:
    def row(*arguments: str) -> tuple[list[str], list[str]]:
        lines = exctl(running, "status", *arguments, code=5).stdout.splitlines()
        (down,) = (line for line in lines if line.startswith("n2 "))
        return lines[0].split("  "), down.split()

    headings, down = row()
    assert [name.strip() for name in headings if name] == [
        *("node", "role", "endpoint", "pid", "healthy", "epoch", "durable", "lag ms")
    ]
    assert down == ["n2", "down", GONE, "NO"]
    headings, down = row("--wide")
    assert {"memory", "disk free", "digest", "version"} <= {name.strip() for name in headings}
    assert not {"MiB", "GiB", "0"} & {*down}


@pytest.mark.slow
def test_operators_steer_from_the_command_line(running: Running) -> None:
    why = ("--reason", "drill")
    assert as_json(running, "cluster", "fence", "n2", "--yes", *why)["fenced"] == {"n2": "drill"}
    assert as_json(running, "cluster", "unfence", "n2", *why)["fenced"] == {}
    assert "pause" in exctl(running, "cluster", "mode", "pause", *why).stdout
    exctl(running, "cluster", "degrade", "--yes", *why, code=2)
    exctl(running, "cluster", "degrade", "--accept-single-copy", "--yes", *why)
    assert as_json(running, "cluster", "transfer", "--dry-run", *why)["primary"] == "n1"
    assert as_json(running, "cluster", "transfer", "n2", *why)["primary"] == "n2"
    assert "n2" in exctl(running, "cluster", "status", code=5).stdout
    unknown = exctl(running, "cluster", "unfence", "n9", *why, code=1)
    assert "NOT_FENCED" in unknown.stderr
    assert running.twin.reasons == ["drill"] * 5


def test_fencing_asks_first(running: Running) -> None:
    result = exctl(running, "cluster", "fence", "n2", "--reason", "x", code=6)
    assert "cannot take over" in result.stderr
    assert running.twin.reasons == []


def test_the_loss_is_told_before_the_dr_node_is_promoted(running: Running) -> None:
    shown = as_json(running, "dr", "status")
    assert (shown["durable_seq"], shown["loss_bound"]) == ("90", "5 entries")
    refused = exctl(running, "dr", "promote", "--reason", "fire", code=6)
    assert "lost by promoting it: 5 entries" in refused.stderr
    assert running.twin.reasons == []
    result = exctl(running, "-o", "json", "dr", "promote", "--reason", "fire", "--yes")
    assert "Repeat the revocations" in result.stderr
    assert "fail back" in result.stderr
    assert "generation = 2" in result.stderr
    done = json.loads(result.stdout)
    assert (done["log_index"], done["register"]["generation"]) == ("90", "2")


def test_no_second_market_is_begun_while_a_primary_takes_orders(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The dr node may be cut off from it, and cannot know."""
    leads = [ToldStatus(name="n1", endpoint="h:1", may_serve=True)]
    monkeypatch.setattr(ClusterView, "leading", leads)
    refused = exctl(running, "dr", "promote", "--reason", "fire", "--yes", code=1)
    assert "PRIMARY_IS_ALIVE: n1 takes orders at h:1" in refused.stderr
    assert "n1 takes orders at h:1" in exctl(running, "dr", "test", code=5).stdout
    assert running.twin.reasons == []


def test_a_dr_node_that_does_not_answer_is_not_promoted(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dr, "_dr_endpoint", lambda *_: GONE)
    assert "NOT_REACHED" in exctl(running, "dr", "promote", "--reason", "fire", code=3).stderr


def test_what_nobody_knows_of_a_silent_dr_node_is_left_empty(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def silent() -> DrStatus:
        return DrStatus("dr", GONE, False, 0, 0, 95, 0, 0, 0.0, 4921, "not known", 1)

    monkeypatch.setattr(running.twin, "dr_status", silent)
    lines = {" ".join(line.split()) for line in exctl(running, "dr", "status").stdout.splitlines()}
    assert {"durable", "applied", "behind", "committed 95", "heard by n1 4921 ms ago"} <= lines


def test_a_spare_is_ready_although_it_is_not_promoted_while_the_primary_lives(
    running: Running,
) -> None:
    assert "5 behind" in exctl(running, "dr", "test", code=5).stdout
    running.twin.dr_is_level = True
    last = exctl(running, "dr", "test").stdout.splitlines()[-1]
    assert " ".join(last.split()) == "promotable now NO n1 is alive"


def test_a_node_that_runs_alone_has_no_dr(up: Any) -> None:
    result = run("--endpoints", up.endpoint, "dr", "status")
    assert (result.exit_code, "no node reports a dr node" in result.stderr) == (1, True)
    fence = run("--endpoints", up.endpoint, "cluster", "fence", "n2", "--yes", "--reason", "x")
    assert (fence.exit_code, "NOT_A_CLUSTER" in fence.stderr) == (1, True)
