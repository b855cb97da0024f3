"""`exchange up` as a person uses it: four processes; the primary is killed, and trading goes on."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.local.local_exchange import is_alive, running
from tests.cli.conftest import Exctl, Up, exchange, run
from tests.waiting import until

pytestmark = pytest.mark.timeout(200)


@pytest.fixture
def data(tmp_path: Path) -> Iterator[Path]:
    data = tmp_path / "data"
    yield data
    if data.is_dir():
        exchange("down", "--data", str(data))


def up(data: Path, *arguments: str) -> Up:
    done = exchange(
        "up",
        "--detach",
        "--no-services",
        "--port",
        "0",
        "--data",
        str(data),
        *arguments,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    return Up(data)


def look(exctl: Exctl) -> dict[str, Any]:
    """What `exctl -o json status` says, whether or not everything is well."""
    told = run("--endpoints", exctl.endpoint, "-o", "json", "status")
    answer: dict[str, Any] = json.loads(told.stdout)
    return answer


def nodes_of(told: dict[str, Any]) -> dict[str, dict[str, Any]]:
    return {node["name"]: node for node in told["nodes"]}


def status_when(exctl: Exctl, is_so: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    return until(lambda: is_so(status := look(exctl)) and status, lambda: look(exctl), every=0.1)


def is_whole(told: dict[str, Any]) -> bool:
    """Whether all is well; the register counts a standby in a moment before its node says so."""
    in_sync = told["register"]["in_sync"]
    roles = {node["role"] for node in told["nodes"] if node["name"] in in_sync}
    is_well = all(node["healthy"] for node in told["nodes"])
    return is_well and set(in_sync) == {"n1", "n2"} and roles == {"primary", "standby"}


def agrees(told: dict[str, Any]) -> bool:
    """Whether all nodes have the same events; a follower may be a moment behind."""
    return len({node["digest"] for node in told["nodes"] if node["kind"] != "arbiter"}) == 1


def primary_of(told: dict[str, Any]) -> dict[str, Any]:
    primary: dict[str, Any]
    (primary,) = (node for node in told["nodes"] if node["role"] == "primary")
    return primary


def test_the_shard_option_does_not_depend_on_an_arbiter_or_a_dead_node(data: Path) -> None:
    nodes = nodes_of(status_when(Exctl(up(data).endpoint), is_whole))
    endpoints = [nodes["arbiter"]["endpoint"], "127.0.0.1:1", nodes["n1"]["endpoint"]]

    refused = Exctl(",".join(endpoints))("--shard", "s2", "book", "ABC", code=1)

    assert "this venue has no shards" in refused.stderr


@pytest.mark.promise("reference/cluster.md", "A retry gets the first order's answer")
def test_the_primary_is_killed_and_trading_goes_on(data: Path) -> None:
    started = up(data)
    exctl = Exctl(started.endpoint)
    submit = ("order", "submit", "--member", "alice", "--cl-ord-id", "a1", "ABC", "buy", "3", "99")
    first = exctl.json(*submit)
    before = status_when(exctl, is_whole)
    assert {node["role"] for node in before["nodes"]} == {"primary", "standby", "arbiter", "dr"}
    old = primary_of(before)

    os.kill(int(old["pid"]), signal.SIGKILL)
    again = exctl.json(*submit)
    after = look(exctl)

    new = primary_of(after)
    assert new["name"] != old["name"]
    assert int(new["epoch"]) > int(old["epoch"])
    assert again["poss_dup"]
    assert again["reports"][0]["order_id"] == first["reports"][0]["order_id"]
    exctl("order", "submit", "--member", "bob", "ABC", "sell", "1", "market")
    whole = status_when(exctl, is_whole)
    assert nodes_of(whole)[old["name"]]["role"] == "standby"
    assert nodes_of(whole)[old["name"]]["pid"] != old["pid"]
    status_when(exctl, agrees)


def test_operators_switch_fence_and_let_in_again(data: Path) -> None:
    exctl = Exctl(up(data).endpoint)
    status_when(exctl, is_whole)
    why = ("--reason", "drill")
    assert exctl.json("cluster", "transfer", "n2", *why)["primary"] == "n2"
    # The register names n2 a moment before n2 itself leads.
    status_when(exctl, lambda told: is_whole(told) and nodes_of(told)["n2"]["role"] == "primary")
    fenced = exctl.json("cluster", "fence", "n1", "--yes", *why)
    assert fenced["fenced"] == {"n1": "drill"}
    status_when(exctl, lambda told: nodes_of(told)["n1"]["role"] == "fenced")
    exctl("order", "submit", "--member", "alice", "ABC", "buy", "1", "99")
    exctl("cluster", "unfence", "n1", *why)
    status_when(exctl, is_whole)
    assert exctl.json("cluster", "mode", "pause", *why)["on_single_copy"] == "ON_SINGLE_COPY_PAUSE"
    assert "dr" in exctl("dr", "status").stdout
    exctl("digest", "--diff", *exctl.endpoint.split(",")[:2])
    exctl("digest", "--diff", "n1", "dr")


@pytest.mark.slow
def test_a_whole_cluster_comes_back_with_everything(data: Path) -> None:
    first = up(data)
    exctl = Exctl(first.endpoint)
    exctl("order", "submit", "--member", "alice", "--cl-ord-id", "a1", "ABC", "buy", "3", "99")
    pids = [int(node["pid"]) for node in status_when(exctl, is_whole)["nodes"]]
    down = exchange("down", "--data", str(data))
    assert down.returncode == 0, down.stderr
    assert not any(is_alive(pid) for pid in pids)
    assert running(data) is None

    second = up(data)
    assert second.endpoint == first.endpoint
    told = status_when(exctl, is_whole)
    assert int(primary_of(told)["epoch"]) > 1
    shown = exctl.json("order", "show", "--member", "alice", "a1")
    assert shown["ord_status"] == "ORD_STATUS_NEW"


@pytest.mark.slow
def test_a_cluster_that_waits_for_an_operator_starts_and_says_so(data: Path) -> None:
    exctl = Exctl(up(data).endpoint)
    status_when(exctl, is_whole)
    why = ("--reason", "drill")
    exctl("cluster", "mode", "pause", *why)
    exctl("cluster", "fence", "n2", "--yes", *why)
    exchange("down", "--data", str(data))
    started = exchange("up", "--detach", "--no-services", "--data", str(data), timeout=120)
    assert started.returncode == 0, started.stderr
    assert "IT TAKES NO ORDERS YET" in started.stderr
    exctl("cluster", "degrade", "--accept-single-copy", "--yes", *why)
    exctl("order", "submit", "--member", "alice", "ABC", "buy", "1", "99")


@pytest.mark.slow
def test_a_node_that_refuses_to_start_does_not_keep_the_others_from_serving(data: Path) -> None:
    status_when(Exctl(up(data).endpoint), is_whole)
    exchange("down", "--data", str(data))
    register = data / "nodes" / "n1" / "data" / "register.log"
    register.write_bytes((data / "nodes" / "n2" / "data" / "register.log").read_bytes())

    started = exchange("up", "--detach", "--no-services", "--data", str(data), timeout=120)
    assert started.returncode == 0, started.stderr
    assert "n1 IS NOT RUNNING" in started.stderr
    exctl = Exctl(Up(data).endpoint)
    exctl("order", "submit", "--member", "alice", "ABC", "buy", "1", "99")
    refused = exchange("up", "--data", str(data))
    assert (refused.returncode, "journal of node 'n2'" in refused.stderr) == (1, True)

    command = next(line for line in refused.stderr.splitlines() if line.startswith("  mv "))
    subprocess.run(command.split(), check=True)
    again = exchange("up", "--data", str(data), timeout=120)
    assert (again.returncode, "n1 had stopped and runs again" in again.stdout) == (0, True)
    status_when(exctl, is_whole)
    status_when(exctl, agrees)
