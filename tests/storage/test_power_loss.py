"""Repeated power loss at random steps never loses or duplicates an acknowledged write."""

from __future__ import annotations

import random
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple

import pytest

from storage.data_directory import LOG_DATABASES, DataDirectory, check_wal
from storage.env import LmdbEnv, open_environment
from storage.errors import DiskFaultError
from storage.format import next_chain_digest
from storage.journal import LmdbJournal
from storage.wal import read_wal
from tests.storage.lossy_disk import HALF, LossyDisk, PowerLossError

CALLS: Final = 150


class State(NamedTuple):
    """What a log holds."""

    first: int
    entries: tuple[bytes, ...]
    committed: int
    digest: bytes

    @property
    def last(self) -> int:
        """Index of the last entry, or of the one that it goes on from."""
        return self.first + len(self.entries) - 1


def state_of(journal: LmdbJournal) -> State:
    entries = [entry for _, entry in journal.scan(journal.first_index)]
    return State(
        journal.first_index, tuple(entries), journal.committed_index, journal.last_chain_digest
    )


class Node:
    """A journal and its model: recovery must give the state before or after the last call."""

    def __init__(self, path: Path, chance: random.Random, sector: int) -> None:
        self.root = path
        self.log = path / "log"
        self.chance = chance
        self.losses = {"before": 0, "after": 0}
        self.disk = LossyDisk(self.log, chance, sector, self._step)
        self.now = self.then = State(1, (), 0, bytes(16))
        self.is_up = False
        self.rate = 0.05
        self.grows = False
        self.long_lap_losses = 0

    def open(self) -> None:
        """Open the journal from the existing files."""
        self.env, self.journal = opened(self.root)
        self.is_up = True
        if self.grows:
            self.journal.allow_wal_growth(0)

    def stop(self) -> None:
        """Close without a checkpoint, as if killed."""
        if self.is_up:
            self.is_up = False
            self.env.close()

    def call(self, then: State, work: Callable[[], object]) -> None:
        """Run `work` and expect state `then`; on an injected fault, restart and check recovery."""
        self.then = then
        try:
            work()
        except (PowerLossError, DiskFaultError) as lost:
            self.stop()
            if isinstance(lost, PowerLossError):
                self.disk.restore(self.files)
                self.long_lap_losses += read_wal(self.log / "wal").end > HALF
            self._restart()
        else:
            assert state_of(self.journal) == then
            self.now = then

    def begin(self) -> None:
        """Create the write-ahead log with fault injection disabled."""
        rate, self.rate = self.rate, 0.0
        env = open_environment(self.log, LOG_DATABASES, map_bytes=1 << 26)
        LmdbJournal(env).close()
        env.close()
        names = ("wal", "data.mdb", "commit-mark")
        self.disk.restore({name: (self.log / name).read_bytes() for name in names})
        self.open()
        self.rate = rate

    def close_and_open(self) -> None:
        """Shut down cleanly and reopen."""
        self.journal.close()
        self.stop()
        self.open()

    def kill(self) -> None:
        """Kill and restart the process; unflushed writes stay in the page cache."""
        self.stop()
        self._restart()

    def _restart(self) -> None:
        while not self.is_up:
            try:
                self.open()
            except PowerLossError:
                self.disk.restore(self.files)
            except DiskFaultError:
                pass  # once: the next start finds what the kernel holds
        found = state_of(self.journal)
        assert found in (self.now, self.then)
        self.losses["before" if found == self.now else "after"] += 1
        self.now = self.then = found

    def _step(self) -> None:
        if self.chance.random() < self.rate:
            self.files = self.disk.power_loss()
            raise PowerLossError


def opened(root: Path) -> tuple[LmdbEnv, LmdbJournal]:
    check_wal(root)
    env = open_environment(root / "log", LOG_DATABASES, map_bytes=1 << 26)
    try:
        return env, LmdbJournal(env)
    except BaseException:
        env.close()
        raise


@pytest.mark.parametrize("sector", [512, 4096])
def test_acknowledged_writes_survive_power_loss(tmp_path: Path, seed: int, sector: int) -> None:
    """I1 for the WAL and LMDB together, across many crashes on one disk."""
    chance = random.Random(seed)
    DataDirectory.open(tmp_path / "node", create=True).close()
    shutil.rmtree(tmp_path / "node" / "index")
    node = Node(tmp_path / "node", chance, sector)
    with node.disk.beneath():
        (node.log / "wal").unlink()
        node.begin()
        for count in range(10 * CALLS):
            if count >= CALLS and all(node.losses.values()):
                break
            one_call(node, chance)
        node.stop()
    assert min(node.losses.values()) > 0


@pytest.mark.parametrize("sector", [512, 4096])
def test_acknowledged_writes_survive_power_loss_while_the_wal_grows_and_shrinks(
    tmp_path: Path, seed: int, sector: int
) -> None:
    chance = random.Random(seed)
    DataDirectory.open(tmp_path / "node", create=True).close()
    node = Node(tmp_path / "node", chance, sector)
    node.grows, node.rate = True, 0.02
    with node.disk.beneath():
        (node.log / "wal").unlink()
        node.begin()
        for count in range(20 * CALLS):
            if count >= CALLS and node.long_lap_losses > 2:
                break
            one_call(node, chance, "m" * 40)
        node.stop()
    assert node.long_lap_losses > 2


def one_call(node: Node, chance: random.Random, more_calls: str = "") -> None:
    now, journal = node.now, node.journal
    match chance.choice("aaaaaaaaaaaaaaaannnnnnlptbsckf" + more_calls):
        case "a" | "m" | "l" as kind:
            size = {"a": 900, "m": HALF // 3, "l": HALF}[kind]
            count = chance.choice((1, 1, 1, 2, 5))
            entries = [chance.randbytes(chance.randrange(size)) for _ in range(count)]
            committed = max(now.committed, chance.randint(0, now.last))
            batch = list(enumerate(entries, now.last + 1))
            then = State(
                now.first, (*now.entries, *entries), committed, chained(now.digest, entries)
            )
            node.call(then, lambda: journal.append(batch, committed=committed))
        case "n":
            node.call(now, journal.note_durable)
        case "p":
            before = chance.randint(now.first, now.last + 1)
            then = now._replace(first=before, entries=now.entries[before - now.first :])
            node.call(then, lambda: journal.delete_prefix(before))
        case "t":
            lowest = max(now.first, now.committed + 1)
            if lowest > now.last:
                return
            first = chance.randint(lowest, now.last)
            kept = now.entries[: first - now.first]
            digest = journal.chain_digest(first - 1)
            then = State(now.first, kept, now.committed, digest)
            node.call(then, lambda: journal.truncate_suffix(first, node.root / "q", "cut"))
        case "b":
            index, digest = now.last + chance.randint(1, 9), chance.randbytes(16)
            then = State(index + 1, (), index, digest)
            node.call(then, lambda: journal.begin_after(index, digest))
        case "s":
            node.call(now, journal.settle)
        case "c":
            node.call(now, node.close_and_open)
        case "k":
            node.kill()
        case "f":
            node.disk.fails_once = True


def chained(digest: bytes, entries: list[bytes]) -> bytes:
    for entry in entries:
        digest = next_chain_digest(digest, entry)
    return digest
