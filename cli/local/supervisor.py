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
from cli.local.detached import environment
from cli.local.local_exchange import POLL_S, Running, is_alive, read_endpoint, running, stop
from exchange.config.cluster_config import VOTER_KINDS
from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault

RESTART_S = 2.0
STOP_S = 30.0
SERVE = (sys.executable, "-P", "-m", "cli.exchange", "serve", "--ouch", "--config")
LOG_TAIL = 2000


class Watched:
    """One node: its process, or one that ran already when we came (`pid` then)."""

    def __init__(self, node: LocalNode, serve: Sequence[str] = SERVE) -> None:
        self.node = node
        self.pid = 0
        self.ended: int | None = None
        self.restart_at: float | None = None
        self._serve = serve
        self._process: subprocess.Popen[bytes] | None = None
        self._log_begin = 0
        self._asked: set[int] = set()

    def start(self) -> None:
        """Start the process, unless the node runs already."""
        already = running(self.node.data)
        self.ended = self.restart_at = None
        if already is not None:
            self.pid, self._process = already.pid, None
            return
        with self.node.log.open("ab") as log:
            self._log_begin = log.tell()
            self._process = subprocess.Popen(
                [*self._serve, str(self.node.config)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # Ctrl-C is for us; we stop the nodes in order
                env=environment(),
            )
        self.pid = self._process.pid

    def poll(self, now: float) -> str:
        """What happened to it since the last time, one line; "" = nothing."""
        name = self.node.name
        if self.restart_at is not None and now >= self.restart_at:
            self.start()
            return f"{name}: started again (pid {self.pid})"
        if self.ended is not None:
            return self._taken_over()
        if self._process is None:
            return self._poll_adopted(now)
        code = self._process.poll()
        if code is None:
            return ""
        self.ended = code
        if code < 0:
            self.restart_at = now + RESTART_S
            why = signal.Signals(-code).name
            return f"{name}: pid {self.pid} was ended by {why}; starts again in {RESTART_S:g} s"
        return f"{name}: pid {self.pid} ended with status {code}:\n{self.last_words()}"

    # Only a node that died leaves its endpoint behind. An offline tool holds the same lock.
    def _poll_adopted(self, now: float) -> str:
        if found := running(self.node.data):
            self.pid = found.pid
            return ""
        left = read_endpoint(self.node.data)
        if left is None or left.pid != self.pid:
            self.ended = 0
            return f"{self.node.name}: pid {self.pid} has ended"
        self.ended, self.restart_at = -signal.SIGKILL, now + RESTART_S
        return f"{self.node.name}: pid {self.pid} has ended; starts again in {RESTART_S:g} s"

    # The lock of a process that ended may be held a moment longer, by a child that it had forked.
    def _taken_over(self) -> str:
        found = running(self.node.data) if self.restart_at is None else None
        if found is None or found.pid == self.pid or not is_alive(found.pid):
            return ""
        self.pid, self.ended, self._process = found.pid, None, None
        return f"{self.node.name}: runs again (pid {self.pid})"

    def last_words(self) -> str:
        """The end of what the process wrote; its log may have been rotated meanwhile."""
        try:
            with self.node.log.open("rb") as log:
                end = log.seek(0, os.SEEK_END)
                begin = self._log_begin if self._log_begin <= end else 0
                log.seek(max(begin, end - LOG_TAIL))
                return log.read().decode("utf-8", "replace").rstrip()
        except FileNotFoundError:
            return f"{self.node.log} is not there"

    def terminate(self) -> None:
        """Ask the process to stop (SIGTERM); it answers first what it has admitted.

        Also one that somebody else has started since we looked. Each is asked once.
        """
        self.restart_at = None
        found = running(self.node.data)
        pids = {found.pid} if found is not None else set()
        if self._is_ours():
            pids.add(self.pid)
        for pid in pids - self._asked:
            _ask_to_stop(pid)
        self._asked |= pids

    @property
    def has_given_up(self) -> bool:
        """Whether it ended by itself with an error; it is not started again then."""
        return bool(self.ended) and self.restart_at is None

    def is_running(self) -> bool:
        """Whether the node runs, whoever has started it."""
        return self._is_ours() or running(self.node.data) is not None

    def _is_ours(self) -> bool:
        return self._process is not None and self._process.poll() is None


class Supervisor:
    """All nodes of one cluster.

    Args:
        nodes: as `read_nodes` gives them.
        tell: called with a line for a person.
        serve: the command that takes the path of `node.toml` as its last argument.
    """

    def __init__(
        self, nodes: Sequence[LocalNode], tell: Callable[[str], None], serve: Sequence[str] = SERVE
    ) -> None:
        self.watched = [Watched(node, serve) for node in nodes]
        self._tell = tell
        self._serve = serve
        self._files = WatchedFiles(*(node.config for node in nodes))

    def follow(self, data: Path) -> bool:
        """Pick up nodes that `exctl cluster` added or removed; whether the list changed."""
        if not self._files.changed():
            return False
        try:
            nodes = read_nodes(data)
        except (OperatorFault, OSError) as error:
            self._tell(f"keeping the known nodes: {error}")
            return False
        known = {one.node.name: one for one in self.watched}
        before = [one.node for one in self.watched]
        for node in nodes:
            if node.name not in known:
                known[node.name] = Watched(node, self._serve)
                known[node.name].ended = 0  # taken over once it runs
            known[node.name].node = node
        self.watched = [one for one in known.values() if one.node in nodes or one.is_running()]
        return before != [one.node for one in self.watched]

    def start(self) -> None:
        """Start every node that does not run."""
        for one in self.watched:
            one.start()

    def poll(self) -> None:
        """Look after the nodes; call it every now and then."""
        now = time.monotonic()
        for one in self.watched:
            line = one.poll(now)
            if line:
                self._tell(line)

    def refused(self) -> list[str]:
        """Names of the nodes that ended by themselves because something is wrong."""
        return [one.node.name for one in self.watched if one.has_given_up]

    def is_settled(self) -> bool:
        """Whether every node has its data directory, or has ended."""
        return all(one.ended is not None or running(one.node.data) for one in self.watched)

    def can_lead(self) -> bool:
        """Whether enough nodes are left for a primary: most voters, and one with the log."""
        voters = [one for one in self.watched if one.node.kind in VOTER_KINDS]
        left = [one.node.kind for one in voters if not one.has_given_up]
        return 2 * len(left) > len(voters) and "data" in left

    def stop(self, timeout_s: float = STOP_S) -> list[str]:
        """Stop all nodes at once and wait; names of those that have not ended in time."""
        for one in self.watched:
            one.terminate()
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            if not any(one.is_running() for one in self.watched):
                break
            time.sleep(POLL_S)
            for one in self.watched:  # a lock that was just taken still names its former holder
                one.terminate()
        return [one.node.name for one in self.watched if one.is_running()]


def stop_orphans(nodes: Sequence[LocalNode], timeout_s: float) -> list[str]:
    """Stop nodes that outlived their supervisor; names of those that have not ended in time.

    Raises PermissionError if one is another user's.
    """
    found: list[tuple[LocalNode, Running]] = []
    for node in nodes:
        alive = running(node.data)
        if alive is not None:
            found.append((node, alive))
    for _, alive in found:
        _ask_to_stop(alive.pid)
    return [node.name for node, alive in found if not stop(node.data, alive, timeout_s)]


def _ask_to_stop(pid: int) -> None:
    with suppress(ProcessLookupError):  # it has just ended, and the others are still to be asked
        os.kill(pid, signal.SIGTERM)
