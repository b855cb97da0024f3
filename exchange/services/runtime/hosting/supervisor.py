"""Runs services in one process per role, and restarts a process that ends.

This parent imports what the roles have in common and then forks them, so they share that memory.
It must never start a thread, an event loop or a gRPC channel: none of those survives a fork.
"""

from __future__ import annotations

import gc
import importlib
import os
import selectors
import signal
import socket
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

import msgspec

from exchange.client.transport.backoff import Backoff
from exchange.config.start_faults import PassingFault
from exchange.errors import OperatorFault
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.hosting.process import (
    STOP_S,
    WATCH_S,
    EndpointsFile,
    StartupReport,
    describe,
)
from exchange.services.runtime.hosting.readiness import Readiness
from exchange.services.runtime.hosting.roles import ProcessRole, assign_roles
from exchange.services.runtime.hosting.runner import BACKOFF_S_FIRST, BACKOFF_S_MAX
from exchange.services.runtime.hosting.worker import STOP_SIGNALS, WorkerStatus, run_worker
from exchange.services.runtime.ipc.copies import SharedListener
from exchange.services.runtime.ipc.directory_lock import DirectoryLock
from exchange.services.runtime.ipc.shared_memory import SharedMemory
from exchange.services.runtime.settings import ProcessPlacement, ProcessPlan
from storage.platform import usable_cores

KILL_S = STOP_S + 2
BOARD_BYTES = 16 << 20
PRELOADED = {
    "": ("exchange.services.runtime.access.grpc_host",),
    "sqlalchemy": ("exchange.services.runtime.state.store_rewind", "sqlalchemy.dialects.sqlite"),
    "aiohttp": ("aiohttp.web",),
}
"""Modules that several roles load, by the dependency that says so."""


class RoleProcess:
    """A supervised child process that runs the services of one role.

    `pid` is 0 while it waits for `start_at`.
    """

    def __init__(self, role: ProcessRole, copy: int) -> None:
        self.role, self.copy = role, copy
        self.pid = 0
        self.start_at = 0.0
        self.channel: socket.socket | None = None
        self.unread = b""
        self.started: StartupReport | None = None
        self.fault, self.is_fault_lasting = "", False
        self.backoff = Backoff(BACKOFF_S_FIRST, BACKOFF_S_MAX)


class RoleSupervisor:
    """The parent process that forks one process per role of services, and restarts them.

    `run` has the arguments and errors of `process.serve`.
    """

    def __init__(self, plan: ProcessPlan, stack: ExitStack) -> None:
        settings = plan.settings
        web_processes = plan.web_processes
        roles = assign_roles(
            plan.services,
            usable_cores(),
            web_processes=web_processes,
            consumer_processes=settings.consumer_processes,
        )
        self._plan, self._readiness = plan, Readiness(plan)
        self._states: dict[str, str] = {}
        self._lock = DirectoryLock(Path(settings.data_dir))
        stack.callback(self._lock.close)
        webs = [role for role in roles if "web" in role.services]
        self._children = [
            RoleProcess(role, webs.index(role) if role in webs else -1) for role in roles
        ]
        self._copies = SharedListener(web_processes) if web_processes > 1 else None
        self._boards = {
            one.name: SharedMemory(BOARD_BYTES) for one in roles if settings.metrics_listen
        }
        if self._copies:
            stack.callback(self._copies.close)
        for board in self._boards.values():
            stack.callback(board.close)
        self._selector = stack.enter_context(selectors.PollSelector())
        self._signals, self._wakeup = map(stack.enter_context, socket.socketpair())
        self._endpoints: dict[str, str] = {}
        self._is_ready = self._is_stopping = False

    def run(
        self, file: EndpointsFile, on_ready: Callable[[list[str]], None], *, supervised: bool
    ) -> None:
        """Supervise until SIGINT or SIGTERM."""
        self._wakeup.setblocking(False)  # noqa: FBT003
        signal.set_wakeup_fd(self._wakeup.fileno())
        for number in STOP_SIGNALS:
            signal.signal(number, lambda *_: None)
        for source in (self._signals, *([sys.stdin] if supervised else [])):
            self._selector.register(source, selectors.EVENT_READ)
        self._preload()
        try:
            while not self._is_stopping:
                for child in self._children:
                    if not child.pid and time.monotonic() >= child.start_at:
                        self._fork(child)
                waiting = (x.start_at - time.monotonic() for x in self._children if not x.pid)
                self._wait(min([WATCH_S, *waiting]))
                started = [child.started for child in self._children if child.started]
                if self._is_ready:
                    file.keep_current(self._endpoints)
                elif len(started) == len(self._children):
                    lines = describe(started, self._endpoints, supervised=supervised)
                    on_ready(lines + file.create(self._endpoints))
                    self._is_ready = True
                if self._is_ready:
                    self._readiness.report(self._states)
        finally:
            if self._is_ready:
                file.remove()
            self._stop()
            signal.set_wakeup_fd(-1)

    def _preload(self) -> None:
        needs = {"", *(name for one in self._plan.services.values() for name in one.needs)}
        modules = [name for need in PRELOADED if need in needs for name in PRELOADED[need]]
        modules += ["exchange.services.web.app"] if self._copies else []
        modules += ["exchange.services.runtime.hosting.monitoring"] if self._boards else []
        gc.disable()
        for name in modules:
            importlib.import_module(name)
        gc.freeze()  # a collection in a child would write to every shared page
        gc.enable()

    def _fork(self, child: RoleProcess) -> None:
        ours, theirs = socket.socketpair()
        parent = os.getpid()
        signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)  # until the child has its handlers
        try:
            child.pid = os.fork()
        except OSError as error:
            ours.close()
            self._ended(child, f"cannot start: {error.strerror}", is_fault=True)
        else:
            if not child.pid:
                signal.set_wakeup_fd(-1)
                for other in filter(None, (ours, *(one.channel for one in self._children))):
                    other.close()
                run_worker(self._plan_of(child), child.role, theirs, parent)
            child.channel, child.unread, child.fault = ours, b"", ""
            self._selector.register(ours, selectors.EVENT_READ, child)
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)

    def _plan_of(self, child: RoleProcess) -> ProcessPlan:
        plan, copies = self._plan, self._copies if child.copy >= 0 else None
        if copies:
            copies.counts.column = child.copy
        placement = ProcessPlacement(
            self._lock.instance,
            child.role.name,
            child is self._children[0],
            frozenset(plan.services),
            self._boards,
            copies,
        )
        services = {name: plan.services[name] for name in child.role.services}
        return plan._replace(services=services, placement=placement)

    def _wait(self, timeout_s: float) -> None:
        for key, _ in self._selector.select(timeout_s):
            if key.fileobj is self._signals and set(self._signals.recv(64)) == {signal.SIGHUP}:
                self._signal_all(signal.SIGHUP)
            elif key.data is None:
                self._is_stopping = True
                self._selector.unregister(key.fileobj)
            elif data := os.read(key.fd, 1 << 16):
                self._read(key.data, data)
            else:
                self._reap(key.data)

    def _read(self, child: RoleProcess, data: bytes) -> None:
        *lines, child.unread = (child.unread + data).split(b"\n")
        for line in lines:
            report = msgspec.json.decode(line, type=WorkerStatus)
            child.fault, child.is_fault_lasting = report.fault, report.is_lasting
            self._states |= report.states
            if report.started:
                child.started = report.started
                child.backoff.reset()
            merged = self._endpoints | report.endpoints
            self._endpoints = {key: to for key, to in merged.items() if to}

    def _reap(self, child: RoleProcess) -> None:
        """Its channel closes only when the process exits."""
        if child.channel:
            self._selector.unregister(child.channel)
            child.channel.close()
        code = os.waitstatus_to_exitcode(os.waitpid(child.pid, 0)[1])
        child.pid, child.channel = 0, None
        if self._copies and child.copy >= 0:
            self._copies.forget(child.copy)
        how = f"exited with status {code}" if code >= 0 else f"was killed by signal {-code}"
        self._ended(child, how, is_fault=code > 0)

    def _ended(self, child: RoleProcess, how: str, *, is_fault: bool) -> None:
        if self._is_stopping:
            return
        text = child.fault or f"the process of {', '.join(child.role.services)} {how}"
        if is_fault and not self._is_ready:
            raise OperatorFault(text) if child.is_fault_lasting else PassingFault(text)
        self._states |= dict.fromkeys(child.role.services, f"restarts: {text}")
        pause_s = child.backoff.next_s()
        child.start_at = time.monotonic() + pause_s
        log.warning("%s; process %s restarts in %g s", text, child.role.name, pause_s)

    def _signal_all(self, number: int) -> None:
        for child in self._children:
            if child.pid:
                with suppress(ProcessLookupError):
                    os.kill(child.pid, number)

    def _stop(self) -> None:
        self._is_stopping = True
        for number in (signal.SIGTERM, signal.SIGKILL):
            deadline = time.monotonic() + KILL_S
            self._signal_all(number)
            while any(one.pid for one in self._children) and time.monotonic() < deadline:
                self._wait(deadline - time.monotonic())


def supervise(
    plan: ProcessPlan,
    endpoints_file: Path,
    on_ready: Callable[[list[str]], None],
    *,
    supervised: bool,
) -> None:
    """As `process.serve`, with one process per role."""
    with ExitStack() as stack:
        RoleSupervisor(plan, stack).run(
            EndpointsFile(endpoints_file), on_ready, supervised=supervised
        )
