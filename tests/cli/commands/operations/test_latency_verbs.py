"""`exctl latency`, `exctl fairness` and `exchange bench`."""

from __future__ import annotations

import json

from click.testing import CliRunner
from lxml import etree

from cli.exchange import main


def bench(up, plot, *more):
    words = f"bench abc --member alice --duration 200ms --timeout 60 --endpoints {up.endpoint}"
    return CliRunner().invoke(main, [*words.split(), "--plot", str(plot), *more])


def test_a_load_shows_in_the_plot_and_the_reports(up, exctl, tmp_path):
    exctl("fairness", "set", "--speed-bump")
    assert "350 us" in exctl("fairness", "set", "--exempt-cancels").stdout
    done = bench(up, tmp_path / "a.svg", "--rates", "1000", "--yes", "-o", "json")
    (step,) = json.loads(done.stdout)["steps"]
    assert (step["rate"], step["refused"]) == (1000, 0)
    assert 350 <= step["p50_us"] <= step["p99_us"]
    assert len(etree.parse(tmp_path / "a.svg").findall("{*}circle")) == 3
    assert "alice,210," in exctl("fairness", "report", "-o", "csv").stdout
    assert exctl.json("latency")["stages"][-1]["name"] == "total"
    assert len(exctl("latency", "-o", "csv").stdout.splitlines()) == 7  # a heading and the stages
    assert "#" in exctl("latency", "--histogram").stdout
    exctl("fairness", "set", "--no-speed-bump")
    assert "speed bump: off" in exctl("fairness", "report").stdout


def test_refusals_name_the_fix(up, exctl, tmp_path):
    exctl("fairness", "set", code=2)
    exctl("fairness", "set", "--no-speed-bump", "--speed-bump-us", "5", code=2)
    exctl("order", "submit", "--member", "bob", "ABC", "sell", "1", "100")
    for words, code, text in (
        ("", 6, "--yes"),
        ("--rates 1,x", 2, "'x' must be a whole number"),
        ("--yes --price 100", 1, "would trade"),
        ("--yes --price 99.001", 1, "is rejected"),
    ):
        done = bench(up, tmp_path / "a.svg", *words.split())
        assert (done.exit_code, text in done.stderr) == (code, True), done.stderr
