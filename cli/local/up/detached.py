"""`exchange up --detach`: start in the background, log to DATA/exchange.log, wait until ready."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import click

import cli
from cli.framework import exit_codes
from cli.local.local_exchange import LOG_FILE, POLL_S, read_endpoint
from storage.durable import make_directory
from storage.errors import DataDirectoryAccessError
from storage.presence import exists

PATIENCE_S = 10.0
"""How often a start reports that it is still waiting, since recovery of a long log takes time."""


def detach(data: Path, options: Sequence[str], *, is_new: bool) -> int:
    """Run `exchange up` with `options` on `data` in the background. Returns the exit status.

    Args:
        data: the data directory.
        options: the command's options, without --data and --detach.
        is_new: there is nothing in `data` yet. A directory with a file in it is not taken for a new
            one, so the log of the very first start begins beside it, and the child moves it in.
    """
    log_path = data.parent / f".{data.name}.{os.getpid()}.log" if is_new else data / LOG_FILE
    command = [sys.executable, "-P", "-m", "cli.exchange", "up", "--data", str(data)]
    command += [*options, "--detached-log", str(log_path)]
    try:
        make_directory(data.parent)
        log_path.touch()
    except OSError as error:
        click.echo(f"exchange: {DataDirectoryAccessError(data, str(error))}", err=True)
        return exit_codes.REFUSED
    with log_path.open("ab") as log:
        log_offset = log.tell()
        child = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
            env=environment(),
        )
    return _wait_until_ready(child, data, log_path, log_offset)


def move_log_in(log: Path | None, data: Path) -> None:
    """Move the log of a first detached start into the data directory."""
    if log is not None and log != data / LOG_FILE:
        log.replace(data / LOG_FILE)


def environment() -> dict[str, str]:
    """The environment for a child process, so that it imports the same packages as this one."""
    root = Path(cli.__file__).resolve().parents[1]
    search_path = [str(root)]
    if inherited := os.environ.get("PYTHONPATH"):
        search_path.append(inherited)
    return {**os.environ, "PYTHONPATH": os.pathsep.join(search_path)}


def _wait_until_ready(
    child: subprocess.Popen[bytes], data: Path, log_path: Path, log_offset: int
) -> int:
    """Wait for the child's endpoint file. If the child exits first, print what it has logged."""
    next_notice_at = time.monotonic() + PATIENCE_S
    while child.poll() is None:
        announced = read_endpoint(data)
        if announced is not None and announced.pid == child.pid:
            click.echo(
                f"the exchange serves gRPC at {announced.endpoint} (data {data}, pid {child.pid})"
            )
            return exit_codes.OK
        if time.monotonic() > next_notice_at:
            click.echo(f"still starting (pid {child.pid}, log {log_path})", err=True)
            next_notice_at += PATIENCE_S
        time.sleep(POLL_S)
    if not exists(log_path):  # The child has moved it in.
        log_path = data / LOG_FILE
    output = log_path.read_bytes()[log_offset:]
    click.echo(output.decode("utf-8", "replace").rstrip(), err=True)
    if log_path != data / LOG_FILE:
        log_path.unlink()
    return child.returncode or exit_codes.REFUSED
