"""Start a test venue in a process of its own, or connect to a running one."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from http.client import HTTPException
from pathlib import Path
from typing import Any

from .control import PROTOCOL, Control, as_sent, encode
from .program import PROGRAM_VARIABLE, ProgramError, find_program, install_advice
from .venue import Venue

EDITION = "0.5"
START_S, STOP_S = 600, 30
_LINE_MAX = 1 << 24
_EXIT_POLLS, _EXIT_POLL_S = 40, 0.05


class StartedVenue(Venue):
    """The client of a test venue that runs as a child of this process, which can restart it."""

    def __init__(
        self, stack: ExitStack, start: Callable[[], tuple[subprocess.Popen[bytes], str]]
    ) -> None:
        self._stack, self._start = stack, start
        self.start_again()

    def start_again(self) -> None:
        """Replace the process by a new one, which has other addresses and keys."""
        self._stack.close()
        self._process, url = self._start()
        super().__init__(url)
        self._control = Control(url, self.ending)

    def ending(self) -> str:
        """How the process has ended, or "". Its sockets close a moment before it does."""
        for _ in range(_EXIT_POLLS):  # `wait` would never time out under freezegun
            if (status := self._process.poll()) is not None:
                how = f"by signal {-status}" if status < 0 else f"with status {status}"
                return f"the process of the test venue ended {how}; its output is on stderr"
            time.sleep(_EXIT_POLL_S)
        return ""


@contextmanager
def lockstep_venue(*, program: str | os.PathLike[str] = "", **setup: Any) -> Iterator[Venue]:
    """A venue on free ports of this machine, by default of edition 0.5.

    Args:
        program: the `exchange` program or its environment's folder. The default is the variable
            LOCKSTEP_PROGRAM, or else the program beside this interpreter or on PATH.
        **setup: as for `Venue.set_up`.
    """
    found = find_program(program or os.environ.get(PROGRAM_VARIABLE, ""))
    environment = {k: v for k, v in os.environ.items() if not k.startswith("PYTHON")}
    with tempfile.TemporaryDirectory(prefix="lockstep-client-") as folder, ExitStack() as stack:
        setup = as_sent(setup | {"edition": setup.get("edition") or EDITION})
        Path(folder, "setup.json").write_text(encode(setup), encoding="utf-8")
        command = [found, "test-venue", "setup.json", "--until-input-ends", "--json-errors"]

        def start() -> tuple[subprocess.Popen[bytes], str]:
            process, described = stack.enter_context(_running(command, environment, folder))
            if not _is_recent(described):
                problem = f"{found} did not start a venue that this package can use"
                raise ProgramError(f"{problem}; see its output on stderr. {install_advice()}")
            return process, described["control"]

        yield StartedVenue(stack, start)


@contextmanager
def venue_of_this_environment(**setup: Any) -> Iterator[Venue]:
    """A venue from the lockstep-exchange distribution that these files are part of."""
    given, environment = encode(as_sent(setup)), dict(os.environ)
    if paths := environment.get("PYTHONPATH"):  # they may have a bot's own `exchange` or `storage`
        environment["PYTHONPATH"] = f"{Path(__file__).parents[1]}{os.pathsep}{paths}"
    command = [sys.executable, "-P", "-m", "exchange.testing.process", given]

    def start() -> tuple[subprocess.Popen[bytes], str]:
        process, described = stack.enter_context(_running(command, environment, None))
        if "control" not in described:
            raise RuntimeError("the test venue did not start; its error is on stderr")
        return process, described["control"]

    with ExitStack() as stack:
        yield StartedVenue(stack, start)


def connect(control_url: str, edition: str = EDITION) -> Venue:
    """A running `exchange test-venue`. `edition` is the default of `Venue.set_up`."""
    try:
        described = Control(control_url).call("describe", {}, STOP_S)
    except (OSError, HTTPException, RuntimeError) as error:
        raise ProgramError(
            f"no test venue answers at {control_url}: {error!r:.200}. Start `exchange test-venue`, "
            "and use the `control` URL that it prints, which is new each time"
        ) from None
    if not _is_recent(described):
        raise ProgramError(f"the venue at {control_url} is too old. {install_advice()}")
    return Venue(control_url, edition=edition)


def _is_recent(described: dict[str, Any]) -> bool:
    return bool(described.get("protocol", 0) >= PROTOCOL)


@contextmanager
def _running(
    command: list[str], environment: dict[str, str], folder: str | None
) -> Iterator[tuple[subprocess.Popen[bytes], dict[str, Any]]]:
    """Gives the process, and the JSON object that it prints first, or an empty one."""
    try:
        process = subprocess.Popen(  # noqa: S603
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, cwd=folder
        )
    except OSError as error:
        raise ProgramError(f"{command[0]} cannot run: {error}. {install_advice()}") from None
    with process:
        try:
            if "error" in (described := _first_line(process)):
                raise ValueError(described["error"])
            yield process, described
        finally:
            try:
                process.communicate(timeout=STOP_S)  # it stops when its input ends
            finally:
                process.kill()


def _first_line(process: subprocess.Popen[bytes]) -> dict[str, Any]:
    deadline = threading.Timer(START_S, process.kill)
    deadline.start()
    try:
        found = json.loads(process.stdout.readline(_LINE_MAX) if process.stdout else b"")
    except ValueError:
        return {}
    finally:
        deadline.cancel()
    return found if isinstance(found, dict) else {}
