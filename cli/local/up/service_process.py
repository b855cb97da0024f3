"""The parent process of the default services of `exchange up`. It is restarted if it dies."""

from __future__ import annotations

import asyncio
import json
import logging
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import click

from cli.local.demo.service_settings import write_demo_settings
from cli.local.local_auth import SERVICES, has_auth, token_path
from cli.local.local_exchange import CONFIG_FILE, POLL_S
from exchange.cancellation import cancel_until_done
from storage.durable import PRIVATE, write_durably
from storage.presence import exists

SERVICES_FILE = "services.json"
LOG_FILE = "services.log"
DATA_DIR = "services"
NOTICE_FILE = "services.txt"
"""What was printed at the start. It holds the console's sign-in link, so it is private."""
ERROR_FILE = "services.error"
"""Why services could not start. It exists only while there is such an error."""
RETRY_FILE = "services.retry"
"""A second `exchange up` asks for an attempt now. It is deleted when that has a result."""
AT_START = "(at the start) "
"""Marks the notices that can become outdated, which a second `exchange up` leaves out."""

START_S = 60.0
STOP_S = 15.0
BACKOFF_S_FIRST = 0.5
BACKOFF_S_MAX = 30.0
LOG_TAIL_BYTES = 1 << 16


class ServiceProcess:
    """The `exchange service run` child process of `exchange up`, with its start-up notices.

    The child stops when its stdin closes, so it cannot outlive this process.
    With `demo`, services that have neither run nor been configured get the demo's settings.
    """

    def __init__(
        self,
        data: Path,
        environment: dict[str, str],
        *,
        enabled: bool,
        per_shard: bool = False,
        demo: bool = False,
        config: Path | None = None,
        free_ports: bool = False,
    ) -> None:
        self._free_ports = free_ports
        self._config = config or data / CONFIG_FILE
        self._per_shard = per_shard
        self._is_demo = demo
        self._data = data
        self._environment = environment
        self.is_enabled = enabled
        self._child: subprocess.Popen[bytes] | None = None
        self._task: asyncio.Task[None] | None = None
        self._started = asyncio.Event()
        self._notices: list[str] = []
        self._announced: list[str] = []

    async def start(self, endpoints: str, *, wait: bool = True) -> None:
        """Start the services, and wait until they run or have failed. The market stays up."""
        self._remove_files()
        if not self.is_enabled:
            return
        if self._is_demo and not self._per_shard:
            click.echo("demo: starting the services", err=True)
        self._task = asyncio.create_task(self._supervise(endpoints), name="services")
        try:
            async with asyncio.timeout(START_S if wait else 0):
                await self._started.wait()
        except TimeoutError:
            self._set_state([_still_starting(self._data)])

    def announce(self, lines: list[str], *, once: bool = False) -> None:
        """Add to what is printed at this start and, unless `once`, by a second `exchange up`."""
        if once:
            lines = [line for text in lines for line in _at_start(text)]
        if lines:
            self._announced += lines
            self._write_notices()

    async def stop(self) -> None:
        """Stop the services. Call this while the nodes still run."""
        if self._task is not None:
            cancel_until_done(self._task)
        if self._child is not None:
            self._child.terminate()
            try:
                await asyncio.to_thread(self._child.wait, STOP_S)
            except subprocess.TimeoutExpired:
                self._child.kill()
            self._remove_files()

    async def _supervise(self, endpoints: str) -> None:
        from exchange.client.transport.backoff import Backoff  # loads gRPC

        backoff = Backoff(BACKOFF_S_FIRST, BACKOFF_S_MAX)
        log, retry = self._data / LOG_FILE, self._data / RETRY_FILE
        while True:
            is_requested = exists(retry)
            log_offset = log.stat().st_size if exists(log) else 0
            child = self._launch(endpoints, log)
            self._child = child
            # Once its services have started, the child prints its notices as one line of JSON.
            notices_json = b""
            if child.stdout:
                notices_json = await asyncio.to_thread(child.stdout.readline)
            if notices_json:
                backoff.reset()
                self._set_started(json.loads(notices_json))
                retry.unlink(missing_ok=True)
            while child.poll() is None:  # noqa: ASYNC110 - Popen has no event
                await asyncio.sleep(BACKOFF_S_FIRST)
            child.communicate()
            cause = _exit_cause(child.returncode, log, log_offset)
            self._set_state([], [f"THE SERVICES ARE NOT RUNNING (see {log}): {cause}"])
            if is_requested:
                retry.unlink(missing_ok=True)
            due_s = time.monotonic() + backoff.next_s()
            while time.monotonic() < due_s and not exists(retry):  # noqa: ASYNC110 - a file
                await asyncio.sleep(POLL_S)

    def _launch(self, endpoints: str, log: Path) -> subprocess.Popen[bytes]:
        data = self._data
        command = [sys.executable, "-P", "-m", "cli.exchange", "service", "run"]
        command += ["--endpoints", endpoints, "--data", str(data / DATA_DIR)]
        command += ["--supervised", str(data / SERVICES_FILE)]
        if self._free_ports:
            command += ["--set", "free_ports=true"]
        if has_auth(data):
            command += ["--token-file", str(token_path(data, SERVICES))]
        if self._per_shard:
            command += ["--per-shard"]
        if self._is_demo and not any(exists(data / name) for name in (CONFIG_FILE, DATA_DIR)):
            write_demo_settings(data, sign_up=has_auth(data) and not self._per_shard)
        if exists(self._config):
            command += ["--config", str(self._config)]
        with log.open("ab") as errors:
            return subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env=self._environment,
                start_new_session=True,
            )

    def _set_started(self, lines: list[str]) -> None:
        """Publish the child's start-up lines. Its alarms and errors may end without notice."""
        from exchange.config.start_faults import ALARM, MISCONFIGURED  # loads the configuration

        notices, errors = [], []
        for line in lines:
            if line.startswith(MISCONFIGURED):
                errors += _at_start(line)
            else:
                notices += _at_start(line) if line.startswith(ALARM) else [line]
        if errors:
            errors += _at_start(
                f"the rest runs; correct {self._config}, then `exchange down` and `exchange up`"
            )
        self._set_state(notices, errors)

    def _set_state(self, notices: list[str], errors: Sequence[str] = ()) -> None:
        """Publish the result of an attempt, and end the wait of `start`."""
        self._notices = notices
        self._write_notices()
        if errors:
            _write_lines(self._data / ERROR_FILE, errors)
        else:
            (self._data / ERROR_FILE).unlink(missing_ok=True)
        self._started.set()

    def _write_notices(self) -> None:
        _write_lines(self._data / NOTICE_FILE, [*self._notices, *self._announced])

    def _remove_files(self) -> None:
        for name in (SERVICES_FILE, NOTICE_FILE, ERROR_FILE, RETRY_FILE):
            (self._data / name).unlink(missing_ok=True)


def services_notice(data: Path, *, is_starting: bool = True) -> str:
    """The endpoints and links of the running services, as lines; "" if there are none."""
    return _read_lines(data / NOTICE_FILE, is_starting=is_starting)


def services_error(data: Path, *, is_starting: bool = True) -> str:
    """Why services could not start, as lines; "" if they could."""
    return _read_lines(data / ERROR_FILE, is_starting=is_starting)


def retry_services(data: Path) -> str:
    """Have a running exchange start its failed services now. Returns the new `services_error`."""
    if not services_error(data, is_starting=False):
        return ""
    retry, deadline = data / RETRY_FILE, time.monotonic() + START_S
    retry.touch()
    while exists(retry) and services_error(data, is_starting=False):
        if time.monotonic() > deadline:
            return f"{_still_starting(data)}\n"
        time.sleep(POLL_S)
    retry.unlink(missing_ok=True)
    return services_error(data)


def _still_starting(data: Path) -> str:
    return f"the services are still starting; see {data / LOG_FILE}"


def _exit_cause(status: int, log: Path, log_offset: int) -> str:
    """Why the child has exited. The log before `log_offset` is of earlier children."""
    if status < 0:
        return f"their process was killed by signal {-status}"
    with log.open("rb") as file:
        file.seek(max(log_offset, log.stat().st_size - LOG_TAIL_BYTES))
        tail = "\n" + file.read().decode("utf-8", "replace").strip()
    _, has_error, error = tail.rpartition("\nexchange: ")
    if has_error:
        return error
    last_line = tail.rpartition("\n")[2] if status else ""
    return last_line or f"their process exited with status {status}"


def _at_start(text: str) -> list[str]:
    return [AT_START + line for line in text.splitlines()]


def _write_lines(path: Path, lines: Sequence[str]) -> None:
    """A full disk must not end the supervision of the services."""
    try:
        write_durably(path, "".join(f"{line}\n" for line in lines).encode(), PRIVATE)
    except OSError as error:
        logging.getLogger("lockstep.up").warning("%s is out of date: %s", path, error.strerror)


def _read_lines(path: Path, *, is_starting: bool) -> str:
    try:
        lines = path.read_text("utf-8").splitlines()
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return ""
    if not is_starting:
        lines = [line for line in lines if not line.startswith(AT_START)]
    return "".join(f"{line.removeprefix(AT_START)}\n" for line in lines)
