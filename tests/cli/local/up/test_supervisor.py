"""A killed node comes back, one that gave up does not, and all of them stop together."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cli.local.cluster_files import LocalNode, lay_out
from cli.local.local_exchange import RunningExchange, is_alive, running, write_endpoint
from cli.local.ports import free_port
from cli.local.up import cluster
from cli.local.up import supervisor as module
from cli.local.up.cluster import start_stopped, warn_of_stopped_nodes
from cli.local.up.supervisor import Supervisor, stop_orphans
from exchange.client import ClientError
from exchange.node.data.superseded import supersede
from storage.data_directory import DataDirectory
from storage.lock import LOCK_FILE, DirectoryLock
from tests.cli.conftest import exchange
from tests.waiting import TIMEOUT_S, until

STILL = (sys.executable, "-m", "tests.cli.still_node")


@pytest.fixture
def data(tmp_path: Path) -> Path:
    return tmp_path / "data"


@pytest.fixture
def nodes(data: Path) -> list[LocalNode]:
    return lay_out(data, 0)


@pytest.fixture
def lines() -> list[str]:
    return []


@pytest.fixture
def supervisor(
    nodes: list[LocalNode], lines: list[str], monkeypatch: pytest.MonkeyPatch
) -> Iterator[Supervisor]:
    monkeypatch.setattr(module, "RESTART_S", 0.1)
    made = Supervisor(nodes, lines.append, STILL)
    yield made
    assert made.stop() == []


def supervise(supervisor: Supervisor, check: Callable[[], object]) -> None:
    """Let the supervisor look after its nodes until `check` holds."""

    def holds() -> object:
        if not (result := check()):
            supervisor.poll()
        return result

    until(holds)


def all_run(nodes: list[LocalNode]) -> bool:
    return all(running(node.data) is not None for node in nodes)


def test_a_killed_node_is_started_again(
    supervisor: Supervisor, nodes: list[LocalNode], lines: list[str]
) -> None:
    supervisor.start()
    assert not supervisor.is_settled()
    until(lambda: all_run(nodes))
    assert supervisor.is_settled()
    first = supervisor.watched[0]
    killed = first.pid
    os.kill(killed, signal.SIGKILL)
    supervise(supervisor, lambda: first.pid != killed and running(nodes[0].data))
    assert f"n1: pid {killed} was ended by SIGKILL" in lines[0]
    assert f"n1: started again (pid {first.pid})" in lines[1]
    assert supervisor.refused() == []


def test_a_node_that_gave_up_is_left_to_a_person(
    supervisor: Supervisor, nodes: list[LocalNode], lines: list[str]
) -> None:
    (nodes[1].directory / "exit").write_text("70", "utf-8")
    supervisor.start()
    supervise(supervisor, supervisor.refused)
    assert supervisor.refused() == ["n2"]
    assert "n2: pid" in lines[0]
    assert lines[0].endswith("ended with status 70:\nthis node refuses to start")
    time.sleep(0.3)  # longer than a restart would take
    supervisor.poll()
    assert len(lines) == 1


@pytest.mark.parametrize("rotated", ["moved", "truncated"])
def test_a_rotated_log_costs_the_last_words_at_most(
    supervisor: Supervisor, nodes: list[LocalNode], lines: list[str], rotated: str
) -> None:
    """Who looks after the nodes ends them all when it ends: no file may be the reason."""
    log = nodes[0].log
    log.write_text("an earlier run\n" * 50, "utf-8")
    (nodes[0].directory / "exit").write_text("70", "utf-8")
    supervisor.start()
    until(lambda: not supervisor.watched[0].is_running())
    if rotated == "moved":
        log.rename(log.with_suffix(".1"))
    else:
        log.write_text("the end of it", "utf-8")
    supervise(supervisor, lambda: lines)
    told = {"moved": "node.log is not there", "truncated": "the end of it"}[rotated]
    assert lines[0].startswith("n1: pid")
    assert lines[0].endswith(told)


def test_who_has_just_taken_the_lock_is_known_once_it_wrote_its_pid(tmp_path: Path) -> None:
    """It was taken for process 0: the signal to stop it ended the supervisor and its shell."""
    lock = DirectoryLock.acquire(tmp_path)
    path = tmp_path / LOCK_FILE
    path.write_text("")
    assert running(tmp_path) is None
    writer = threading.Timer(0.05, path.write_text, ["4711\n"])
    writer.start()
    found = running(tmp_path)
    writer.join()
    lock.release()
    assert found is not None
    assert found.pid == 4711


def test_a_node_that_a_promotion_left_behind_is_not_told_to_start_on_an_empty_directory(
    data: Path, nodes: list[LocalNode], capfd: pytest.CaptureFixture[str]
) -> None:
    """It would only be refused again: its configuration names the old generation."""
    nodes[0].data.mkdir()
    supersede(nodes[0].data, "GENERATION_OLD")
    warn_of_stopped_nodes(data)
    first, second, *_ = capfd.readouterr().err.split("exchange: ")[1:]
    assert "n1 IS NOT RUNNING: the others went on without it" in first
    assert "mv" not in first
    assert "mv" in second


def test_a_node_that_gave_up_is_looked_after_again_once_it_runs(
    supervisor: Supervisor,
    data: Path,
    nodes: list[LocalNode],
    lines: list[str],
    capfd: pytest.CaptureFixture[str],
) -> None:
    wish = nodes[1].directory / "exit"
    wish.write_text("70", "utf-8")
    supervisor.start()
    supervise(supervisor, supervisor.refused)
    assert start_stopped(data, STILL) == 1
    told = capfd.readouterr().err
    assert "n2 does not start:\nthis node refuses to start" in told
    assert f"mv {nodes[1].data} {nodes[1].data}.damaged\n  exchange up --data {data}" in told

    wish.unlink()
    assert start_stopped(data, STILL) == 0
    assert "n2 had stopped and runs again" in capfd.readouterr().out
    supervise(supervisor, lambda: not supervisor.refused())
    assert lines[-1] == f"n2: runs again (pid {supervisor.watched[1].pid})"


@pytest.mark.parametrize(
    ("broken", "leads"),
    [
        ({"n1"}, True),
        ({"n1", "dr"}, True),
        ({"arbiter"}, True),
        ({"n1", "n2"}, False),
        ({"n2", "arbiter"}, False),
    ],
)
def test_a_primary_needs_two_voters_and_a_log(
    supervisor: Supervisor, nodes: list[LocalNode], broken: set[str], *, leads: bool
) -> None:
    for node in nodes:
        if node.name in broken:
            (node.directory / "exit").write_text("1", "utf-8")
    supervisor.start()
    supervise(supervisor, lambda: set(supervisor.refused()) == broken)
    assert supervisor.can_lead() is leads


def test_nodes_that_run_already_are_taken_over(
    supervisor: Supervisor, nodes: list[LocalNode], lines: list[str]
) -> None:
    before = subprocess.Popen([*STILL, str(nodes[0].config)])
    until(lambda: running(nodes[0].data))
    supervisor.start()
    until(lambda: all_run(nodes))
    assert supervisor.watched[0].pid == before.pid
    before.kill()
    before.wait()
    supervise(supervisor, lambda: supervisor.watched[0].pid != before.pid)
    until(lambda: all_run(nodes))
    assert f"pid {before.pid} has ended" in lines[0]


@pytest.mark.parametrize("is_ours", [True, False])
def test_a_node_that_somebody_has_just_started_again_stops_with_the_others(
    supervisor: Supervisor, nodes: list[LocalNode], *, is_ours: bool
) -> None:
    """Before the supervisor has seen it: all would have run on, as it ended with an error."""
    before = None if is_ours else subprocess.Popen([*STILL, str(nodes[0].config)])
    until(lambda: is_ours or running(nodes[0].data))
    supervisor.start()
    until(lambda: all_run(nodes))
    os.kill(supervisor.watched[0].pid, signal.SIGKILL)
    if before is not None:
        before.wait()
    until(lambda: running(nodes[0].data) is None)
    again = subprocess.Popen([*STILL, str(nodes[0].config)])
    until(lambda: running(nodes[0].data))
    assert supervisor.stop() == []
    assert again.wait(TIMEOUT_S) == 0
    assert not any(running(node.data) for node in nodes)


def test_a_node_stops_although_its_lock_still_named_the_former_process(
    supervisor, nodes, monkeypatch
):
    with subprocess.Popen(["true"]) as former:
        stale = [RunningExchange(former.pid, "")]
    again = subprocess.Popen([*STILL, str(nodes[0].config)])
    until(lambda: running(nodes[0].data))
    monkeypatch.setattr(module, "running", lambda data: stale.pop() if stale else running(data))

    assert supervisor.stop() == []
    assert again.wait(TIMEOUT_S) == 0


def test_nodes_without_a_supervisor_are_stopped_by_down(data: Path, nodes: list[LocalNode]) -> None:
    left = [subprocess.Popen([*STILL, str(node.config)]) for node in nodes[:2]]
    until(lambda: all_run(nodes[:2]))
    down = exchange("down", "--data", str(data))
    assert (down.returncode, down.stderr) == (0, "")
    assert "stopped n1, n2" in down.stdout
    assert [one.wait(10) for one in left] == [0, 0]
    assert stop_orphans(nodes, 1) == []


def test_stopping_waits_for_all(supervisor: Supervisor, nodes: list[LocalNode]) -> None:
    supervisor.start()
    until(lambda: all_run(nodes))
    pids = [one.pid for one in supervisor.watched]
    assert supervisor.stop() == []
    assert not any(is_alive(pid) for pid in pids)


@pytest.mark.parametrize(("form", "told"), [("--single", "holds a cluster")])
def test_the_two_forms_do_not_mix(data: Path, nodes: list[LocalNode], form: str, told: str) -> None:
    up = exchange("up", form, "--data", str(data))
    assert (up.returncode, told in up.stderr) == (1, True)
    assert nodes[0].config.exists()


def test_a_cluster_is_not_started_on_a_single_node(tmp_path: Path) -> None:
    DataDirectory.open(tmp_path / "one", create=True, cluster_id="c").close()
    up = exchange("up", "--data", str(tmp_path / "one"))
    assert (up.returncode, "start it with --single" in up.stderr) == (1, True)


async def test_a_start_waits_for_nodes_that_replay_their_log(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """However long that is: to stop them would make the next start no shorter."""
    monkeypatch.setattr(cluster, "SERVING_S", 1.0)
    monkeypatch.setattr(cluster, "PATIENCE_S", 0.1)
    monkeypatch.setattr(cluster, "ASK_S", 0.1)
    asked = 0

    def starting() -> list[str]:
        nonlocal asked
        asked += 1
        return ["n1", "n2"] if asked < 5 else []

    nobody = f"127.0.0.1:{free_port()}"
    with pytest.raises(ClientError):
        await cluster.wait_for_primary(nobody, 0.1, starting)
    assert asked > 5
    assert "still starting, the log is replayed: n1, n2" in capsys.readouterr().err


@pytest.mark.parametrize("has_served", [False, True])
def test_an_offline_tool_does_not_bring_a_stopped_node_back(nodes, has_served):
    watched, data = module.SupervisedNode(nodes[0], STILL), nodes[0].data
    watched.ended = 0
    with DataDirectory.open(data, create=True):
        watched.poll(0)
        if has_served:
            write_endpoint(data, "127.0.0.1:1")
    watched.poll(0)
    assert (watched.restart_at is not None) == has_served
