"""What a schedule needs from a venue, whether that is virtual or made of real processes."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from exchange.model.versions.rules_version import NEWEST_RULES

STORE = "store.sqlite"


class Options(NamedTuple):
    """How the outage search runs its schedules: rules, engine, processes and tracing.

    `trace` gets every step, and every command of a service.
    """

    rules: int = NEWEST_RULES
    engine: str = "auto"
    on_processes: bool = False
    trace: Callable[[str], None] = lambda _: None


class Stuck(Exception):
    """The venue cannot go on with the outage search's schedule."""


class Failure(NamedTuple):
    """A planned failure: a service ends after this many further commands; with 0, at once."""

    commands: int
    is_kill: bool


class ServiceProcess(ABC):
    """A service that the outage search can start, fail, back up and restore.

    It has a data directory of its own. `down` is set while it does not run.
    """

    def __init__(self, name: str, folder: Path, endpoint: str, options: Options) -> None:
        self.name = name
        self.folder = folder
        self.endpoint = endpoint
        self.options = options
        self.down = asyncio.Event()
        self.down.set()
        self._store = folder / name / STORE
        self._backup = folder / "backup.sqlite"

    @abstractmethod
    async def start(self, failure: Failure | None = None) -> None:
        """Start the service, and wait until it runs or the failure has ended it."""

    @abstractmethod
    async def plan(self, failure: Failure | None) -> None:
        """Set or withdraw the failure of a running service."""

    @abstractmethod
    async def close(self) -> None:
        """End the service if it still runs, and wait until its files are closed."""

    def back_up(self) -> None:
        """Copy the store, if the service has one."""
        if not self._store.exists():
            return
        with (
            closing(sqlite3.connect(self._store)) as store,
            closing(sqlite3.connect(self._backup)) as backup,
        ):
            store.backup(backup)

    def restore(self) -> None:
        """Take the closed store back to its backup. Without a backup, the store is lost."""
        for path in self._store.parent.glob(f"{STORE}*"):
            path.unlink()
        if self._backup.exists():
            shutil.copy(self._backup, self._store)


class Venue(ABC):
    """The outage search's interface for starting nodes and services, virtual or as processes."""

    def __init__(self, folder: Path, options: Options) -> None:
        self.folder = folder
        self.options = options

    @abstractmethod
    async def start_node(self, name: str) -> str:
        """Start a single-node cluster, and return its endpoint."""

    @abstractmethod
    def service(self, name: str, endpoint: str) -> ServiceProcess:
        """A service that is not started yet."""

    @abstractmethod
    def set_time(self, at: datetime) -> None:
        """Move the wall clock of all nodes and services forward."""

    @abstractmethod
    async def close(self) -> None:
        """Stop the nodes."""
