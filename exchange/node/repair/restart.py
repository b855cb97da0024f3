"""Restart a node's process so that it repairs its data directory before it opens it."""

from __future__ import annotations

import faulthandler
import fcntl
import logging
import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from exchange.errors import InvariantViolation
from replication.loop_thread import run_at_full_priority
from storage.errors import CorruptionError
from storage.events import REPLAY_ACTION
from storage.marker import MARKER_FILE
from storage.presence import exists

log = logging.getLogger("lockstep.node")

REQUEST_FILE: Final = "repair-needed"
"""Unless it is empty, the next start checks the whole directory. It says why."""

RESTARTS_MAX: Final = 3
RESTARTS_WITHIN_S: Final = 3600
_RESTARTS_VARIABLE: Final = "_LOCKSTEP_RESTARTED_AT"
_DAMAGE_CODES: Final = ("EVENT_INDEX_IS_AHEAD_OF_THE_LOG", "LOG_DOES_NOT_REACH_THE_SNAPSHOT")
_is_allowed = threading.Event()


def is_damage(error: BaseException) -> bool:
    """Whether a repair may help. A replay that gives other events is a bug, and needs a person."""
    if isinstance(error, InvariantViolation):
        return error.code in _DAMAGE_CODES
    return isinstance(error, CorruptionError) and error.action != REPLAY_ACTION


def describe_damage(error: BaseException) -> str:
    """The error without its advice for a repair by hand."""
    if isinstance(error, CorruptionError):
        return str(error).removesuffix(f". {error.action}")
    return error.code if isinstance(error, InvariantViolation) else str(error)


def request_repair(directory: Path, why: str) -> None:
    """Have the next start check the directory; "" withdraws the request."""
    try:
        with (directory / REQUEST_FILE).open("w") as file:
            file.write(why)
    except OSError as error:
        log.warning("cannot record that %s needs a repair: %s", directory, error)


def requested_repair(directory: Path) -> str:
    """Why the directory is to be checked; "" if it is not."""
    try:
        return (directory / REQUEST_FILE).read_text(errors="replace")
    except OSError:  # absent, or opening the directory will say what is wrong
        return ""


@contextmanager
def crash_requests_repair(directory: Path) -> Iterator[None]:
    """A damaged page can crash LMDB. The traceback of a crash then becomes the request."""
    with ExitStack() as stack:
        with suppress(OSError):  # opening the directory says what is wrong
            if exists(directory / MARKER_FILE) and not faulthandler.is_enabled():
                file = stack.enter_context((directory / REQUEST_FILE).open("a"))
                faulthandler.enable(file, all_threads=False)
                stack.callback(faulthandler.disable)
        yield


def allow_restarts() -> None:
    """Declare that this process runs one node and nothing else."""
    _is_allowed.set()


def may_restart() -> bool:
    """False too if damage keeps coming back, which means that the disk must be replaced."""
    return _is_allowed.is_set() and len(_recent_restarts()) < RESTARTS_MAX


def restart_if_damaged(directory: Path, error: BaseException) -> None:
    """After a fault that a repair may help with, request one, and restart if that is allowed."""
    if is_damage(error):
        request_repair(directory, describe_damage(error))
        if may_restart():
            restart_process()


def restart_process() -> None:
    """Run this program again under the same process id. Any thread. Raises OSError."""
    times = " ".join([*_recent_restarts(), str(time.monotonic())])
    for descriptor in (int(path.name) for path in Path("/dev/fd").iterdir()):
        if descriptor > sys.stderr.fileno():
            with suppress(OSError):  # closed meanwhile
                fcntl.fcntl(descriptor, fcntl.F_SETFD, fcntl.FD_CLOEXEC)
    environment = os.environ | {_RESTARTS_VARIABLE: times}
    # The new program starts with the priority of the thread that calls exec.
    run_at_full_priority(partial(os.execve, sys.executable, sys.orig_argv, environment))


def _recent_restarts() -> list[str]:
    times = os.environ.get(_RESTARTS_VARIABLE, "").split()
    return [at for at in times if time.monotonic() - float(at) < RESTARTS_WITHIN_S]
