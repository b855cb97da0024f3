"""Programs of every release, and data of 0.1.0, keep working. `record.py` records a release."""

from __future__ import annotations

import gzip
import json
import subprocess
import sys
from pathlib import Path

import pytest

from chaos.checks.journal_reader import entries
from exchange.client import instrument
from exchange.config.node_config import OuchConfig
from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.venue.editions import default_of
from tests.cli.conftest import Exctl, Up, exchange, own_settings  # noqa: F401
from tests.compatibility.interfaces import breaks, describe
from tests.compatibility.visitor import ONE_PROCESS, extract, relocate
from tests.released_build import RELEASES
from tests.tidy_source import ROOT

HERE = Path(__file__).parent
each_release = pytest.mark.parametrize("release", RELEASES)


def unpack(release, name, folder):
    extract(HERE / release / f"{name}.tar.xz", folder)


@each_release
def test_the_grpc_api_has_no_breaking_change(release):
    buf = Path(sys.executable).with_name("buf")
    command = [buf, "breaking", ROOT / "proto", "--against", HERE / release / "api.binpb"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)

    assert (done.returncode, done.stdout) == (0, ""), done.stderr


@pytest.fixture(scope="module")
def present():
    return describe(imported=True)


@each_release
def test_commands_flags_config_keys_and_python_names_remain(release, present):
    released = json.loads(gzip.decompress((HERE / release / "interfaces.json.gz").read_bytes()))
    if release == "0.1.0":
        python = released["python"]
        del python["exchange.model.command"]["ALL_FIELDS"]  # only imported there
        # This default now depends on new arguments. Without them it must be the released one.
        default = python["exchange.client"]["instrument"]["max_order_qty"].pop("default")
        coin = instrument("A", "crypto", currency="USD", mic="XLCK", tick_size=1)
        assert coin.max_order_qty == default
    if release == "0.3.0":  # these now follow the edition, which must give the released default
        for key in ("strict", "day_events"):
            default = released["config"]["ouch"]["keys"][key].pop("default")
            assert OuchConfig().is_on(f"ouch.{key}", "0.3") == default
        for latency in (
            released["python"]["exchange.backtest"]["Backtest"]["()"]["feed_latency"],
            released["commands"]["exchange"]["backtest"]["--feed-latency"],
        ):
            assert default_of("0.3", "backtest_feed_latency") == latency.pop("default")

    assert list(breaks(released, present)) == []


@pytest.mark.parametrize(
    "new", [{}, {"a": {"position": 1}}, {"a": {"position": 0}, "b": {"required": True}}]
)
def test_a_break_is_caught(new):
    assert len(list(breaks({"a": {"position": 0}}, new))) == 1


@pytest.mark.slow
@each_release
def test_the_released_examples_run(release, tmp_path):
    unpack(release, "examples", tmp_path)
    for words in (["simulation.py", "--orders=300"], ["market_maker.py", "--help"]):
        assert subprocess.check_output([sys.executable, *words], cwd=tmp_path)


@pytest.mark.parametrize("name", BUILT_ENGINES)
def test_a_released_log_replays_to_its_digests(name, tmp_path):
    unpack("0.1.0", "single-killed", tmp_path)
    digest = json.loads((tmp_path / "answers.json").read_text())["digest"]
    engine = build_engine(name)
    for entry in entries(tmp_path / "data", 1, int(digest["log_index"])):
        engine.apply(entry)

    assert engine.events_digest().hex() == digest["events_digest"]
    assert engine.digest().hex() == digest["state_digest"]


def released_fields(answer, released):
    """The answer without fields that were added since, or that a restart advances."""
    if isinstance(released, dict):
        keys = released.keys() - {"header", "seq"}
        return {key: released_fields(answer[key], released[key]) for key in keys}
    if isinstance(released, list):
        return [released_fields(*pair) for pair in zip(answer, released, strict=True)]
    return answer


@pytest.mark.slow
@pytest.mark.parametrize("end", ["stopped", "killed"])
@pytest.mark.parametrize("shape", ["single", "cluster"])
def test_a_released_directory_opens_whole_and_trades(shape, end, tmp_path):
    unpack("0.1.0", f"{shape}-{end}", tmp_path)
    data, answers = tmp_path / "data", json.loads((tmp_path / "answers.json").read_text())
    del answers["digest"]
    del answers["book ABC"]["status"]["transact_time"]  # of the restart, in 0.1.0 too
    relocate(data)
    if (shape, end) != ("single", "killed"):  # that one has the default processes
        (data / "services.toml").write_text(ONE_PROCESS)
    flags = ["--single", "--port", "0"] if shape == "single" else []
    started = exchange("up", "--detach", "--data", str(data), *flags)
    try:
        assert started.returncode == 0, started.stderr
        exctl = Exctl(Up(data).endpoint)
        for words, released in answers.items():
            answer = exctl.json(*words.split())
            assert released_fields(answer, released) == released_fields(released, released), words
        sell = ("order", "submit", "--member", "bob", "ABC", "sell", "1", "99.50", "--cl-ord-id")
        assert exctl.json(*sell, "b2")["poss_dup"]
        assert exctl.json(*sell, "b3")["reports"][-1]["trade_id"] == "3"
        coin = exctl.json("instrument", "add", "C", "--asset-class", "crypto", "--tick", "1")
        assert coin["max_order_qty"] == str(2**40)
        assert "cluster upgrade" in exctl("member", "import", "-", stdin="name\nnew").stderr
        assert exctl.json("edition", "show")["edition"] == "0.2"
        if shape == "single":  # a cluster's nodes may still be joining
            assert exctl.json("cluster", "upgrade", "--yes")["changed"]
            assert exctl.json("edition", "show")["edition"] == "0.2"
    finally:
        exchange("down", "--data", str(data))
