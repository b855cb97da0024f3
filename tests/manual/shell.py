"""A shell for the commands that the manual shows."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from cli.local.ports import RANGE_VARIABLE


class Shell:
    """Runs commands in a new folder, and keeps the variables that they export."""

    def __init__(self, folder: Path, programs: Path) -> None:
        folder.mkdir()
        self.folder = folder
        self._variables = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "HOME": str(folder),
            "EXCTL_TIMEOUT": "120",
            RANGE_VARIABLE: os.environ.get(RANGE_VARIABLE, ""),
        }

    def run(self, command: str) -> tuple[int, str]:
        """Return the exit status, and stdout merged with stderr."""
        done = subprocess.run(
            ["/bin/sh", "-c", f"{{ {command}\n}} 2>&1; status=$?; env -0 >&2; exit $status"],
            cwd=self.folder,
            env=self._variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        self._variables |= dict(pair.split("=", 1) for pair in done.stderr.split("\0")[:-1])
        return done.returncode, done.stdout
