"""Takes a node's automatic snapshots in a low-priority process that replays its log.

    python -m exchange.node.snapshot_follower DIRECTORY LOG_INDEX MEMORY_FILE VERSION

A fork stops all threads of a node for tens of milliseconds, to copy page tables. This child is
started by vfork, which copies none. It reads the data directory as recovery does, up to an entry
that the node has applied, and writes the state to a memory file of the node.

The node prunes only what its oldest snapshot covers, and deletes snapshots only after storing one,
so the child's input stays. Whatever else stops it, such as a damaged entry or a snapshot of another
history, would stop a restart too. The node then forks, which gives it a snapshot past that point.
"""

from __future__ import annotations

import asyncio
import logging
import mmap
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from exchange import __version__
from exchange.engine.build import build_engine
from exchange.engine.capture import Captured, CaptureLost
from exchange.engine.port import NATIVE, Engine
from exchange.sequencer.recovery import recover
from storage.child import child_environment
from storage.data_directory import INDEX_DATABASES, LOG_DATABASES, DataDirectory, environment_paths
from storage.env import open_environment
from storage.errors import StorageError
from storage.journal import LmdbJournal
from storage.log_table import LogTable
from storage.platform import lower_priority_of, memory_file
from storage.snapshots import LmdbSnapshotStore

log = logging.getLogger("lockstep.node")

NICE: Final = 5
"""Added to the node's. The child has a session of its own, or it would use up the node's share of
the CPU under autogroup scheduling."""

TIMEOUT_S: Final = 600.0
"""Ample for gigabytes of state on a busy host. A late snapshot only makes a restart longer."""

DIFFERS: Final = (
    "a replay of this node's log up to entry {index} differs from its running engine in {fields}. "
    "Compare the nodes with `exctl digest`, and check this host's memory"
)


class Position(NamedTuple):
    """Where an engine stands after an entry. The digests cover all events and entries so far."""

    log_index: int
    next_event_seq: int
    events_digest: bytes
    chain_digest: bytes


class SnapshotFollower:
    """The node's side: it runs one child at a time, and checks its result. Event loop thread.

    Args:
        applied: gives the node's newest applied entry, next event number and events digest.
        is_suitable: whether the next snapshot should be taken this way.
        alarm: raises the alarm for a replay that differs from the node's engine. It is never
            cleared, because later replays start from the node's own state and prove nothing.
    """

    def __init__(
        self,
        data: DataDirectory,
        applied: Callable[[], tuple[int, int, bytes]],
        is_suitable: Callable[[], bool],
        alarm: Callable[[str], None],
    ) -> None:
        self._data = data
        self._applied = applied
        self._is_suitable = is_suitable
        self._alarm = alarm
        self._child: _Child | None = None

    async def capture(self) -> Captured | None:
        """The state after the entry that is the newest now; None if the node has to fork."""
        if not self._is_suitable():
            return None
        began = time.perf_counter()
        index, next_event_seq, events_digest = self._applied()
        self._child = child = _Child(self._data.path, index)
        try:
            chain_digest = await asyncio.to_thread(self._data.journal.chain_digest, index)
            replayed, payload = await asyncio.to_thread(child.run)
        except (CaptureLost, StorageError, OSError, msgspec.DecodeError) as error:
            level = logging.INFO if child.why_killed else logging.WARNING
            log.log(level, "the snapshot follower gave no snapshot: %s", child.why_killed or error)
            self._data.note_failed_child(str(error))  # no status: the engine can crash it too
            return None
        finally:
            child.kill("it was canceled")
            self._child = None
        found = Captured(index, next_event_seq, payload, events_digest)
        own = Position(index, next_event_seq, events_digest, chain_digest)
        if replayed != own:
            pairs = zip(Position._fields, replayed, own, strict=True)
            fields = ", ".join(name for name, theirs, ours in pairs if theirs != ours)
            log.error("the snapshot follower reached %s, this node %s", replayed, own)
            self._alarm(DIFFERS.format(index=index, fields=fields))
            await asyncio.to_thread(found.release)
            return None
        log.info(
            "the snapshot follower replayed the state after entry %d: %d bytes in %.3f s",
            index,
            len(payload),
            time.perf_counter() - began,
        )
        return found

    def abandon(self, why: str) -> None:
        """Kill the child, if one is at work."""
        if self._child is not None:
            self._child.kill(why)


class _Child:
    """One run of the child process. `run` blocks, and any other thread may `kill` it."""

    def __init__(self, directory: Path, index: int) -> None:
        self._command = [sys.executable, "-P", "-m", __name__, str(directory), str(index)]
        self._process: subprocess.Popen[bytes] | None = None
        self.why_killed = ""

    def run(self) -> tuple[Position, memoryview]:
        """The position that the child reached, and its snapshot. Raises CaptureLost, OSError."""
        with os.fdopen(memory_file("lockstep-snapshot"), "rb") as file:
            output = self._output(file.fileno())
            position = msgspec.msgpack.decode(output, type=Position)
            return position, memoryview(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ))

    def kill(self, why: str) -> None:
        """End the process, also one that is only about to start."""
        self.why_killed = why
        if self._process is not None:
            self._process.kill()

    # A preexec_fn, user or group would make Popen fork. The child lives while `lifeline` is open.
    def _output(self, output_fd: int) -> bytes:
        reader, writer = os.pipe()
        with (
            os.fdopen(reader, "rb") as stdin,
            os.fdopen(writer, "wb") as _lifeline,
            subprocess.Popen(  # noqa: S603 - our own interpreter and module
                [*self._command, str(output_fd), __version__],
                env=child_environment(),
                stdin=stdin,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                pass_fds=[output_fd],
                start_new_session=True,
            ) as process,
        ):
            lower_priority_of(process.pid, NICE)
            self._process = process
            if self.why_killed:
                process.kill()
            try:
                output, errors = process.communicate(timeout=TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()
                raise CaptureLost(f"it did not finish in {TIMEOUT_S:g} s") from None
        if process.returncode:
            lines = errors.decode(errors="replace").strip().splitlines()
            raise CaptureLost(lines[-1] if lines else f"exit status {process.returncode}")
        return output


def _replay(directory: Path, index: int) -> tuple[Engine, Position]:
    log_path, index_path, _ = environment_paths(directory)
    with closing(open_environment(index_path, INDEX_DATABASES, readonly=True)) as env:
        snapshot, _ = LmdbSnapshotStore(env, sweep=False).newest_verified(at_most=index)
        cipher = env.cipher
    engine = build_engine(NATIVE)
    with closing(open_environment(log_path, LOG_DATABASES, readonly=True, cipher=cipher)) as env:
        # A busy node's write-ahead log changes while it is read, but is soon checkpointed.
        journal = LogTable(env)
        if journal.last_index < index:
            journal = LmdbJournal(env)
        recover(engine, journal, snapshot, journal.chain_digest, lambda _: None, last_index=index)
        chain_digest = journal.chain_digest(engine.applied_index)
    position = Position(
        engine.applied_index, engine.next_event_seq, engine.events_digest(), chain_digest
    )
    return engine, position


def _exit_with_node() -> None:
    os.read(sys.stdin.fileno(), 1)
    os._exit(1)


# A failure ends in a traceback, whose last line the node logs.
def _main(arguments: Sequence[str]) -> None:
    directory, index, memory_file, version = arguments
    if version != __version__:
        sys.exit(f"release {__version__} is installed, but the node still runs {version}")
    with suppress(OSError):  # /proc may be read-only; the node has checked that there is room
        Path("/proc/self/oom_score_adj").write_text("1000")
    threading.Thread(target=_exit_with_node, daemon=True).start()
    engine, position = _replay(Path(directory), int(index))
    with os.fdopen(int(memory_file), "wb") as file:
        file.write(engine.snapshot())
    sys.stdout.buffer.write(msgspec.msgpack.encode(position))


if __name__ == "__main__":
    _main(sys.argv[1:])
