"""The transcripts of the handbook's chapter on shards, on the local venue that it names."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest

from tests.manual.shell import Shell
from tests.manual.transcripts import agrees, shown
from tests.tidy_source import ROOT

PAGE = (ROOT / "docs/handbook/shards.md").read_text("utf-8")


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_the_commands_print_what_the_chapter_shows(tmp_path: Path) -> None:
    shell = Shell(tmp_path / "desk", Path(sys.executable).parent)

    def run(command: str) -> None:
        status, printed = shell.run(command)
        assert status == 0, (command, printed)

    def follow(heading: str) -> None:
        section = PAGE.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        steps = list(shown(section))
        assert steps, heading
        for step in steps:
            status, printed = shell.run(step.command)
            assert (status, agrees(step.output, printed)) == (step.status, True), printed

    run(f"export PYTHONPATH={ROOT}")
    (up,) = re.findall(r"`(exchange up [^`]+)`", PAGE)
    run(f"{up} --port 0")
    try:
        follow("Daily checks")
        run("exctl cash adjust alice alice USD 10000 --reason deposit")
        follow("Moving funds or a symbol")
        run("exchange down --data var/data/shards/s2")
        run("export EXCTL_TIMEOUT=10")
        follow("A shard is down")
        run("export EXCTL_TIMEOUT=120; exchange up --detach")
        follow("Upgrade, backup and restore")
    finally:
        shell.run("exchange down")
