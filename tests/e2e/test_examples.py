"""`examples/` do what they say: run as a newcomer runs them."""

from __future__ import annotations

import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from exchange.engine.build import BUILT_ENGINES
from tests.cli.conftest import Exctl, Up, forked
from tests.tidy_source import ROOT

EXAMPLES = ROOT / "examples"


def example(*words: str) -> str:
    """Run a Python example; what it printed."""
    command = [sys.executable, *words]
    return subprocess.run(
        command, cwd=EXAMPLES, capture_output=True, text=True, timeout=60, check=True
    ).stdout


def test_a_simulation_gives_the_same_on_every_engine() -> None:
    told = {example("simulation.py", "--orders=500", f"--engine={name}") for name in BUILT_ENGINES}

    assert len(told) == 1
    assert told != {example("simulation.py", "--orders=500", "--seed=2")}


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Up]:
    """A fresh exchange with the members and instruments of `make run`."""
    with forked(tmp_path / "data") as found:
        yield found


def test_the_market_maker_says_in_a_line_why_it_cannot_trade(node: Up) -> None:
    command = [sys.executable, "market_maker.py", "NOPE", "--endpoints", node.endpoint]
    done = subprocess.run(
        command, cwd=EXAMPLES, capture_output=True, text=True, timeout=60, check=False
    )

    assert (done.returncode, done.stderr) == (1, "there is no instrument 'NOPE'\n")


def test_the_market_maker_quotes_and_leans_against_its_position(node: Up) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background shell has it ignored
    quoting = subprocess.Popen(
        [sys.executable, "market_maker.py", "ABC", "--endpoints", node.endpoint, "--pause-s=0.3"],
        cwd=EXAMPLES, stdout=subprocess.PIPE, text=True,
    )  # fmt: skip
    assert quoting.stdout is not None
    try:
        assert quoting.stdout.readline() == "99.95 / 100.05, position 0\n"
        for member, side in (("mm1", "buy"), ("bob", "sell")):  # another instrument must not count
            Exctl(node.endpoint)("order", "submit", "--member", member, "XYZ", side, "900", "25")
        Exctl(node.endpoint)("order", "submit", "--member", "bob", "ABC", "sell", "10", "market")
        quotes = [quoting.stdout.readline() for _ in range(4)]
        assert "99.89 / 99.99, position 10\n" in quotes
        quoting.send_signal(signal.SIGINT)
        assert quoting.wait(timeout=30) == 0
        left = Exctl(node.endpoint).json("order", "list", "--live", "--member", "mm1")
        assert left["orders"] == []
    finally:
        quoting.kill()
        quoting.wait()
        quoting.stdout.close()
