"""Read commands from the manual's `sh` blocks, and run them as an operator would."""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

from chaos.day.waiting import PATIENCE_S, step
from chaos.faults.fault import ExpectationFailed
from chaos.rig.access import OPERATOR
from cli.local.up.detached import environment

DOCS = Path(__file__).resolve().parents[2] / "docs"
BACK_UP = "reference/backup.md", "Backing up"
RESTORE = "reference/backup.md", "Restoring"
PROMOTE = "reference/disaster-recovery.md", "Losing a site"
FAIL_BACK = "reference/disaster-recovery.md", "Failing back"


def commands(runbook: tuple[str, str], **places: Path) -> list[list[str]]:
    """The first `sh` block of a section, with a path for each placeholder. Raises Broken."""
    page, heading = DOCS / runbook[0], runbook[1]
    if not page.is_file():
        raise ExpectationFailed(
            f"{page} is missing; run the day from a checkout, which has the runbooks"
        )
    section = page.read_text("utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    block = re.search(r"^```sh\n(.+?)^```", section, re.MULTILINE | re.DOTALL)
    if block is None:
        raise ExpectationFailed(f"{page} has no sh block under the heading {heading!r}")
    lines = [words for line in block[1].splitlines() if (words := shlex.split(line, comments=True))]
    for words in lines:
        unknown = [word for word in words if word.isupper() and word not in places]
        if unknown or words[0] not in {"exctl", "exchange"}:
            raise ExpectationFailed(f"the day cannot run `{shlex.join(words)}` of {page}")
    return [[str(places.get(word, word)) for word in words] for words in lines]


async def execute(words: Sequence[str], endpoints: str, directory: Path) -> None:
    """Run one command, with its output in `directory`/runbooks.log. Raises Broken if it fails."""
    own = {name: value for name, value in environment().items() if not name.startswith("EXCTL_")}
    own |= {
        "EXCTL_CONFIG": os.fspath(directory / "exctl.toml"),
        "EXCTL_ENDPOINTS": endpoints,
        "EXCTL_OPERATOR": OPERATOR,
        "EXCTL_TIMEOUT": f"{PATIENCE_S:g}",
    }
    with (directory / "runbooks.log").open("a+") as log:
        print("$", shlex.join(words), file=log, flush=True)
        start = log.tell()
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", f"cli.{words[0]}", *words[1:]),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            env=own,
            cwd=directory,
        )
        try:
            async with step(f"`{shlex.join(words)}` ends"):
                status = await process.wait()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        if status:
            log.seek(start)
            raise ExpectationFailed(f"`{shlex.join(words)}` exited with {status}:\n{log.read()}")
