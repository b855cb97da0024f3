"""examples/bot_tests from wheels, in a project whose names and pins clash with the venue's."""

from __future__ import annotations

import os
import shutil
import subprocess
import venv
from xml.etree import ElementTree as ET

import pytest

from tests.e2e.test_tutorials import OFFLINE, PIP, install_wheel
from tests.tidy_source import ROOT

pytestmark = [pytest.mark.bots, pytest.mark.timeout(900)]

PINS = "protobuf==5.29.5", "python-binance==1.0.37", "pytest==9.2.0"
REASONS = {
    "test_it_buys_once_after_a_time_out": "assert ['0.01', '0.01', '0.01'] == ['0.01', '0.01']",
    "test_it_sells_what_it_received": "(code=-2010): Account has insufficient balance",
    "test_it_skips_an_order_below_the_filters": "(code=-1013): Filter failure: NOTIONAL",
    "test_it_writes_a_small_quantity_in_full": "(code=-1100): Illegal characters",
    "test_it_keeps_to_the_weight_limit": "(code=-1003): Too much request weight used",
}
OWN_MODULES = ("exchange.py", "storage/trades.py", "cli/main.py")
CONFTEST = """
import cli.main, exchange, google.protobuf, storage.trades

assert cli.main.OWNER == exchange.OWNER == storage.trades.OWNER == "bot"
assert google.protobuf.__version__.startswith("5.")
"""


def bot_environment(folder):
    """Its Python. The installer resolves the small wheel together with the bot's pins."""
    source = shutil.copytree(ROOT / "packages/lockstep-testing", folder / "source")
    subprocess.check_call([*PIP, "wheel", *OFFLINE, "--no-build-isolation", source], cwd=folder)
    venv.create(folder / "env", symlinks=True)
    python = folder / "env/bin/python"
    install = *PIP, "--python", python, "install", "--no-compile"
    subprocess.check_call(
        [*install, *PINS, *folder.glob("lockstep_testing-*.whl")], cwd=folder, env=without_paths()
    )
    return python


def without_paths():
    return {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}


def test_each_test_fails_for_its_bug_and_passes_the_corrected_bot(tmp_path):
    programs, python = install_wheel(tmp_path), bot_environment(tmp_path / "bot")
    project = shutil.copytree(ROOT / "examples/bot_tests", tmp_path / "project")
    for name in OWN_MODULES:
        (project / name).parent.mkdir(exist_ok=True)
        (project / name).write_text('OWNER = "bot"\n')
    (project / "conftest.py").write_text(CONFTEST)

    done = subprocess.run(
        [python, "-m", "pytest", "--junitxml=report.xml"],
        cwd=project,
        env={"PATH": str(programs)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert "5 failed, 5 passed" in done.stdout, done.stdout + done.stderr
    cases = ET.parse(project / "report.xml").iterfind(".//testcase[failure]")  # noqa: S314 - our own
    failures = {case.get("name"): case.find("failure").get("message") for case in cases}
    for name, reason in REASONS.items():
        assert reason in failures[f"{name}[faulty_bot]"]
    assert done.stdout.count("- Lockstep venue -") == 5
