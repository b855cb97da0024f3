"""Start, monitor, restart and stop the node processes of a local cluster.

A node killed by a signal restarts after RESTART_S. One that exits by itself stays down until an
operator starts it, because it failed to start or found a broken invariant. So does one that
another process started, if it dies before it serves.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from cli.local.cluster_files import LocalNode, read_nodes
from cli.local.local_exchange import POLL_S, RunningExchange, is_alive, read_endpoint, running, stop
from cli.local.up.detached import environment
from exchange.config.cluster_config import VOTER_KINDS
from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from storage.platform import lower_priority_of

RESTART_S = 2.0
STOP_S = 30.0
SERVE = (sys.executable, "-P", "-m", "cli.exchange", "serve", "--ouch", "--config")
LOG_TAIL = 2000
DR_NICE = 5
"""No order waits for the DR node, so it yields to the others."""


class SupervisedNode:
    """The supervised process of one local node: started here, or adopted if it was running.

    Attributes:
        pid: the id of the present or last process.
        ended: its exit status, negative for a signal; None while it runs.
        restart_at: the monotonic time of the restart that is due, if any.
    """

    def __init__(self, node: LocalNode, serve: Sequence[str] = SERVE) -> None:
        self.node = node
        self.pid = 0
        self.ended: int | None = None
        self.restart_at: float | None = None
        self._serve = serve
        self._process: subprocess.Popen[bytes] | None = None
        self._log_offset = 0
        self._terminated_pids: set[int] = set()

    def start(self) -> None:
        """Start the process, or adopt the one that already runs the node."""
        lock_holder = running(self.node.data)
        self.ended = None
        self.restart_at = None
        if lock_holder is not None:
            self.pid = lock_holder.pid
            self._process = None
            return
        with self.node.log.open("ab") as log:
            self._log_offset = log.tell()
            self._process = subprocess.Popen(
                [*self._serve, str(self.node.config)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # Ctrl-C reaches only the supervisor, which stops the node.
                env=environment(),
            )
        self.pid = self._process.pid
        if self.node.kind == "dr":
            lower_priority_of(self.pid, DR_NICE)

    def poll(self, now: float) -> str:
        """Restart the node if that is due. Returns what happened since the last poll, or ""."""
        name = self.node.name
        if self.restart_at is not None and now >= self.restart_at:
            self.start()
            return f"{name}: started again (pid {self.pid})"
        if self.ended is not None:
            return self._adopt_successor()
        if self._process is None:
            return self._poll_adopted(now)
        exit_status = self._process.poll()
        if exit_status is None:
            return ""
        self.ended = exit_status
        if exit_status < 0:
            self.restart_at = now + RESTART_S
            cause = signal.Signals(-exit_status).name
            return f"{name}: pid {self.pid} was ended by {cause}; starts again in {RESTART_S:g} s"
        return f"{name}: pid {self.pid} ended with status {exit_status}:\n{self.log_tail()}"

    def _poll_adopted(self, now: float) -> str:
        if lock_holder := running(self.node.data):
            self.pid = lock_holder.pid
            return ""
        # Only a node that died leaves its endpoint file behind. An offline tool holds the same
        # lock as a node, and its end must not start one.
        leftover = read_endpoint(self.node.data)
        if leftover is None or leftover.pid != self.pid:
            self.ended = 0
            return f"{self.node.name}: pid {self.pid} has ended"
        self.ended = -signal.SIGKILL
        self.restart_at = now + RESTART_S
        return f"{self.node.name}: pid {self.pid} has ended; starts again in {RESTART_S:g} s"

    def _adopt_successor(self) -> str:
        """Adopt the process that somebody else has started for this stopped node, if any."""
        if self.restart_at is not None:
            return ""
        lock_holder = running(self.node.data)
        # A child that the ended process had forked may hold its lock a moment longer.
        if lock_holder is None or lock_holder.pid == self.pid or not is_alive(lock_holder.pid):
            return ""
        self.pid = lock_holder.pid
        self.ended = None
        self._process = None
        return f"{self.node.name}: runs again (pid {self.pid})"

    def log_tail(self) -> str:
        """The end of what the process wrote to its log, which may have been rotated meanwhile."""
        try:
            with self.node.log.open("rb") as log:
                end = log.seek(0, os.SEEK_END)
                begin = self._log_offset if self._log_offset <= end else 0
                log.seek(max(begin, end - LOG_TAIL))
                return log.read().decode("utf-8", "replace").rstrip()
        except FileNotFoundError:
            return f"{self.node.log} is not there"

    def terminate(self) -> None:
        """Send SIGTERM to the node, which first answers the requests that it has admitted.

        This includes a process that somebody else has started since the last poll. Each process
        gets the signal once.
        """
        self.restart_at = None
        lock_holder = running(self.node.data)
        pids = {lock_holder.pid} if lock_holder is not None else set()
        if self._is_own_child_running():
            pids.add(self.pid)
        for pid in pids - self._terminated_pids:
            _ask_to_stop(pid)
        self._terminated_pids |= pids

    @property
    def has_given_up(self) -> bool:
        """Whether the process exited with an error, after which it is not restarted."""
        return bool(self.ended) and self.restart_at is None

    def is_running(self) -> bool:
        """Whether the node runs, whoever has started it."""
        return self._is_own_child_running() or running(self.node.data) is not None

    def _is_own_child_running(self) -> bool:
        return self._process is not None and self._process.poll() is None


class Supervisor:
    """Starts, restarts and stops the node processes of a local cluster, or a venue's shards.

    Args:
        nodes: the nodes, as `read_nodes` gives them.
        tell: prints a line for the operator, when a process ends or starts again.
        serve: the command that takes the path of `node.toml` as its last argument.
    """

    def __init__(
        self, nodes: Sequence[LocalNode], tell: Callable[[str], None], serve: Sequence[str] = SERVE
    ) -> None:
        self.watched = [SupervisedNode(node, serve) for node in nodes]
        self._report = tell
        self._serve = serve
        self._config_files = WatchedFiles(*(node.config for node in nodes))

    def follow(self, data: Path) -> bool:
        """Pick up nodes that `exctl cluster` added or removed. Returns whether the list changed."""
        if not self._config_files.changed():
            return False
        try:
            nodes = read_nodes(data)
        except (OperatorFault, OSError) as error:
            self._report(f"keeping the known nodes: {error}")
            return False
        processes = {process.node.name: process for process in self.watched}
        nodes_before = [process.node for process in self.watched]
        for node in nodes:
            if node.name not in processes:
                processes[node.name] = SupervisedNode(node, self._serve)
                # A new node counts as stopped, so that it is adopted once it runs.
                processes[node.name].ended = 0
            processes[node.name].node = node
        self.watched = [
            process
            for process in processes.values()
            if process.node in nodes or process.is_running()
        ]
        return nodes_before != [process.node for process in self.watched]

    def start(self) -> None:
        """Start every node that does not run."""
        for process in self.watched:
            process.start()

    def poll(self) -> None:
        """Report the processes that have ended, and restart those that are due. Call it often."""
        now = time.monotonic()
        for process in self.watched:
            line = process.poll(now)
            if line:
                self._report(line)

    def refused(self) -> list[str]:
        """The names of the nodes that exited with an error."""
        return [process.node.name for process in self.watched if process.has_given_up]

    def is_settled(self) -> bool:
        """Whether every node has locked its data directory, or has ended."""
        return all(
            process.ended is not None or running(process.node.data) for process in self.watched
        )

    def can_lead(self) -> bool:
        """Whether enough nodes are left for a primary: most voters, and one with the log."""
        voters = [process for process in self.watched if process.node.kind in VOTER_KINDS]
        remaining_kinds = [voter.node.kind for voter in voters if not voter.has_given_up]
        return 2 * len(remaining_kinds) > len(voters) and "data" in remaining_kinds

    def stop(self, timeout_s: float = STOP_S) -> list[str]:
        """Stop all nodes at once and wait. Returns the names of those that still run."""
        for process in self.watched:
            process.terminate()
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            if not any(process.is_running() for process in self.watched):
                break
            time.sleep(POLL_S)
            # A lock that was just taken still names its former holder, so look again.
            for process in self.watched:
                process.terminate()
        return [process.node.name for process in self.watched if process.is_running()]


def stop_orphans(nodes: Sequence[LocalNode], timeout_s: float) -> list[str]:
    """Stop nodes that outlived their supervisor. Returns the names of those that still run.

    Raises PermissionError if one is another user's.
    """
    orphans: list[tuple[LocalNode, RunningExchange]] = []
    for node in nodes:
        process = running(node.data)
        if process is not None:
            orphans.append((node, process))
    for _, process in orphans:
        _ask_to_stop(process.pid)
    still_running = []
    for node, process in orphans:
        has_ended = stop(node.data, process, timeout_s)
        if not has_ended:
            still_running.append(node.name)
    return still_running


def _ask_to_stop(pid: int) -> None:
    # A process that has just ended must not keep the others from getting their signal.
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGTERM)
