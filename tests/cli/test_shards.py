"""`exchange up --shards` and `exctl` on it, as real processes."""

from __future__ import annotations

import json
import os
import signal
import socket
import tomllib

import pytest

from cli.local.local_exchange import running
from cli.local.ports import free_ports
from cli.local.shard_files import SHARDS_FILE, lay_out_shards, read_layout
from tests.cli.conftest import Exctl, Up, exchange, run
from tests.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def up(data, *options):
    return exchange("up", "--detach", "--no-services", "--data", str(data), *options, timeout=240)


@pytest.fixture(scope="module")
def venue(tmp_path_factory):
    yield from two_shards(tmp_path_factory.mktemp("shards") / "data")


@pytest.fixture
def own_venue(tmp_path):
    yield from two_shards(tmp_path / "data")


def two_shards(data):
    try:
        done = up(data, "--shards", "2", "--single", "--port", "0")
        assert done.returncode == 0, done.stderr
        yield Up(data)
    finally:
        pid = running(data).pid
        os.kill(pid, signal.SIGKILL)  # `down` must then find the shards by itself
        until(lambda: running(data) is None)
        exchange("down", "--data", str(data))
    assert not any(running(path) for path in data.glob("shards/*/"))


def test_symbols_are_placed_as_asked_and_exported_with_their_shard(venue, tmp_path):
    exctl = Exctl(venue.endpoint)
    (tmp_path / "new.csv").write_text("symbol,tick_size,shard\nAAA,0.01,s1\nBBB,0.01,\n")
    exctl("instrument", "import", str(tmp_path / "new.csv"), "--shard", "s2")
    exctl("instrument", "add", "CCC", "--tick", "0.01", "--shard", "s1")
    assert "there are s1, s2" in exctl("--shard", "s9", "book", "ABC", code=1).stderr

    listed = {row["name"]: row["symbols"] for row in exctl.json("shard", "list")["shards"]}
    assert listed == {"s1": ["AAA", "ABC", "BTC-USD", "CCC"], "s2": ["BBB", "XYZ"]}
    exported = exctl("export").stdout
    rows = tomllib.loads(exported)["instruments"]
    assert [row["symbol"] for row in rows if row["shard"] == "s2"] == listed["s2"]
    assert "no changes" in exctl("apply", "-f", "-", stdin=exported).stderr
    assert list(exctl.json("status")["shards"]) == ["s1", "s2"]
    assert "shards" not in exctl.json("--shard", "s2", "status")


def test_a_shard_that_is_down_is_named_and_loses_nothing(venue):
    exctl, home = Exctl(venue.endpoint), venue.data / "shards" / "s1"
    exctl("order", "submit", "--member", "bob", "--cl-ord-id", "b", "ABC", "buy", "1", "90")
    killed = running(home).pid
    os.kill(killed, signal.SIGKILL)
    until(lambda: (again := running(home)) and again.pid != killed and again.endpoint)
    assert exchange("down", "--data", str(home)).returncode == 0

    exctl("order", "submit", "--member", "alice", "XYZ", "buy", "1", "20")
    assert "shard s1 IS DOWN" in exctl("status", code=5).stderr
    halted = exctl("--timeout", "3", "halt", "--market", "--reason", "test", "--yes", code=3)
    assert "XYZ" in halted.stdout
    assert "not confirmed by shard s1" in halted.stderr

    assert "shard s1 had stopped and runs again" in up(venue.data).stdout
    until(lambda: "halted" in exctl("instrument", "show", "ABC").stdout)
    assert "new" in exctl("order", "show", "--member", "bob", "b").stdout


def test_a_further_shard_starts_alone_while_the_home_shard_is_down(own_venue):
    home, s2 = (own_venue.data / "shards" / name for name in ("s1", "s2"))
    endpoint = running(s2).endpoint
    for shard in (s2, home):
        assert exchange("down", "--data", str(shard)).returncode == 0
    started = up(s2, "--single", "--port", endpoint.rpartition(":")[2])
    assert started.returncode == 0, started.stderr
    assert running(s2).endpoint == endpoint


def test_a_shard_whose_directory_is_gone_is_restored_and_not_made_again(own_venue, tmp_path):
    venue = own_venue
    exctl, home = Exctl(venue.endpoint), venue.data / "shards" / "s1"
    exctl("backup", "create", str(tmp_path / "backup"), "--data", str(home))
    assert exchange("down", "--data", str(home)).returncode == 0
    home.rename(tmp_path / "gone")

    refused = exchange("up", "--detach", "--data", str(venue.data))
    assert (refused.returncode, home.exists()) == (1, False)
    assert "the data of shard s1 is gone" in refused.stderr

    exctl("backup", "restore", str(tmp_path / "backup"), "--data", str(home))
    assert "shard s1 had stopped and runs again" in up(venue.data).stdout
    exctl("instrument", "show", "ABC")

    exctl("service", "list")
    assert exchange("down", "--data", str(home.with_name("s2"))).returncode == 0
    assert "shard s2 does not answer" in exctl("--timeout", "3", "service", "list", code=5).stdout


def test_a_shared_setting_is_refused_by_another_shard_and_outlasts_its_restart(venue):
    exctl = Exctl(venue.endpoint)
    for command in ("kyc require on", "fairness set --speed-bump"):
        assert "WRONG_SHARD" in exctl("--shard", "s2", *command.split(), code=1).stderr

    exctl("fairness", "set", "--speed-bump")
    assert exchange("down", "--data", str(venue.data / "shards" / "s2")).returncode == 0
    assert "shard s2 had stopped and runs again" in up(venue.data).stdout
    change = "--endpoints", venue.endpoint, "fairness", "set", "--exempt-cancels"
    until(lambda: run(*change).exit_code == 0)  # unconfirmed until the mirror has reached s2 again

    assert exctl.json("--shard", "s2", "fairness", "report")["settings"]["speed_bump_us"] == 350
    exctl("fairness", "set", "--no-speed-bump")


def test_a_backup_has_the_services_and_runs_on_other_ports_beside_the_original(venue, tmp_path):
    original, copy = Exctl(venue.endpoint), tmp_path / "copy"
    directory = original.json("shard", "list")["shards"]
    (venue.data / "services/books").mkdir(parents=True)
    (venue.data / "services/books/state").write_text("kept")
    create = ("backup", "create", str(tmp_path / "all"), "--data", str(venue.data))
    assert "holds several shards" in run(*create).stderr

    copy.mkdir()
    rows = [{"name": f"s{at}", "port": port} for at, port in enumerate(free_ports(2), 1)]
    (copy / "shards.json").write_text(json.dumps({"single": True, "shards": rows}))
    for name in ("s1", "s2"):
        backup = str(tmp_path / name)
        for verb, data in (("create", venue.data), ("restore", copy)):
            done = run("backup", verb, backup, "--data", str(data / "shards" / name))
            assert done.exit_code == 0, done.stderr
    assert (copy / "services/books/state").read_text() == "kept"
    assert not (copy / "shards/s2/services/books").exists()

    try:
        done = up(copy)
        assert done.returncode == 0, done.stderr
        endpoints = [[f"127.0.0.1:{row['port']}"] for row in rows]
        for (endpoint,) in endpoints:
            listed = Exctl(endpoint).json("shard", "list")["shards"]
            assert [row["endpoints"] for row in listed] == endpoints
    finally:
        exchange("down", "--data", str(copy))
    after = original.json("shard", "list")["shards"]
    assert [row["endpoints"] for row in after] == [row["endpoints"] for row in directory]


def test_a_shard_is_left_out_while_an_account_is_above_its_new_share(tmp_path):
    def start(count):
        exchange("down", "--data", str(tmp_path))
        done = up(tmp_path, "--shards", count, "--single", "--port", "0", "--edition", "0.6")
        assert done.returncode == 0, done.stderr
        return Exctl(Up(tmp_path).endpoint), done.stdout + done.stderr

    try:
        exctl, _ = start("2")
        exctl("limits", "set", "alice", "alice", "--credit-limit", "1000")
        exctl("order", "submit", "--member", "alice", "XYZ", "buy", "20", "25")
        exctl, said = start("3")
        assert "shard s3 is not added: alice/alice uses 500 USD" in said
        assert len(exctl.json("shard", "list")["shards"]) == 2
        exctl("limits", "set", "alice", "alice", "--credit-limit", "1500")
        assert len(start("3")[0].json("shard", "list")["shards"]) == 3
    finally:
        exchange("down", "--data", str(tmp_path))


def test_a_directory_keeps_its_form(tmp_path):
    (tmp_path / "shards.json").write_text(
        '{"single": false, "shards": [{"name": "s1", "port": 0}, {"name": "s2", "port": 0}]}'
    )
    assert "none can be removed" in up(tmp_path, "--shards", "1").stderr
    assert "without --single" in up(tmp_path, "--single").stderr


def test_a_shard_whose_port_is_taken_names_the_file_that_moves_it(tmp_path):
    data = tmp_path / "data"
    lay_out_shards(data, 2, 0, single=True)
    taken_port = read_layout(data).shards[1].port
    with socket.create_server(("127.0.0.1", taken_port)):
        try:
            refused = up(data, "--single", "--port", "0")
        finally:
            exchange("down", "--data", str(data))

    assert refused.returncode == 1
    output = refused.stdout + refused.stderr
    assert (
        f"shard s2 did not start; if its port is taken, change it in {data / SHARDS_FILE}" in output
    )
