"""The parent process of the default services of `exchange up`. It is restarted if it dies."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import click

from cli.local.demo.service_settings import write_demo_settings
from cli.local.local_auth import SERVICES, has_auth, token_path
from cli.local.local_exchange import CONFIG_FILE
from exchange.cancellation import cancel_until_done

SERVICES_FILE = "services.json"
LOG_FILE = "services.log"
DATA_DIR = "services"
NOTICE_FILE = "services.txt"
"""What was printed at the start. It holds the console's sign-in link, so it is private."""
AT_START = "(at the start) "
"""Marks the notices that can become outdated, which a second `exchange up` leaves out."""

START_S = 60.0
STOP_S = 15.0
BACKOFF_S_FIRST = 0.5
BACKOFF_S_MAX = 30.0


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
        self._enabled = enabled
        self._child: subprocess.Popen[bytes] | None = None
        self._task: asyncio.Task[None] | None = None
        self._started = asyncio.Event()

    async def start(self, endpoints: str, *, wait: bool = True) -> None:
        """Start the services, and wait until they run or have failed. The market stays up."""
        self._remove_files()
        if not self._enabled:
            return
        if self._is_demo and not self._per_shard:
            click.echo("demo: starting the services", err=True)
        self._task = asyncio.create_task(self._supervise(endpoints), name="services")
        try:
            async with asyncio.timeout(START_S if wait else 0):
                await self._started.wait()
        except TimeoutError:
            self._set_notices([f"the services are still starting; see {self._data / LOG_FILE}"])

    def announce(self, lines: list[str], *, once: bool = False) -> None:
        """Add to what is printed at this start and, unless `once`, by a second `exchange up`."""
        if once:
            lines = [AT_START + line for text in lines for line in text.splitlines()]
        if lines:
            self._set_notices([*_notice_lines(self._data), *lines])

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
        log = self._data / LOG_FILE
        while True:
            child = self._launch(endpoints, log)
            self._child = child
            # Once its services have started, the child prints its notices as one line of JSON.
            notices_json = b""
            if child.stdout:
                notices_json = await asyncio.to_thread(child.stdout.readline)
            if notices_json:
                backoff.reset()
                self._set_notices(json.loads(notices_json))
            while child.poll() is None:  # noqa: ASYNC110 - Popen has no event
                await asyncio.sleep(BACKOFF_S_FIRST)
            child.communicate()
            log_text = log.read_text("utf-8", "replace")
            _, _, last_line = log_text.strip().rpartition("\n")
            self._set_notices([f"THE SERVICES ARE NOT RUNNING (see {log}): {last_line}"])
            await asyncio.sleep(backoff.next_s())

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
        if self._is_demo and not any((data / name).exists() for name in (CONFIG_FILE, DATA_DIR)):
            write_demo_settings(data, sign_up=has_auth(data) and not self._per_shard)
        if self._config.exists():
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

    def _set_notices(self, lines: list[str]) -> None:
        """Replace the notice file, and end the wait of `start`."""
        path = self._data / NOTICE_FILE
        path.touch(0o600)
        path.write_text("".join(f"{line}\n" for line in lines), "utf-8")
        self._started.set()

    def _remove_files(self) -> None:
        for name in (SERVICES_FILE, NOTICE_FILE):
            (self._data / name).unlink(missing_ok=True)


def services_notice(data: Path, *, is_starting: bool = True) -> str:
    """The endpoints and links of the running services, as lines; "" if there are none."""
    lines = _notice_lines(data)
    if not is_starting:
        lines = [line for line in lines if not line.startswith(AT_START)]
    return "".join(f"{line.removeprefix(AT_START)}\n" for line in lines)


def _notice_lines(data: Path) -> list[str]:
    try:
        return (data / NOTICE_FILE).read_text("utf-8").splitlines()
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        return []
