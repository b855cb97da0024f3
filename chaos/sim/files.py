"""A simulated disk as a real data directory, so that production code meets the damage.

The directory exists from a power cut until the node has recovered from it.
"""

from __future__ import annotations

import random
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final
from unittest.mock import patch

from chaos.block_damage import KINDS, damaged, used_blocks
from chaos.sim.checks import InvariantChecks, Violation
from chaos.sim.disk import DurableMetadata, SimDisk, StoredSnapshot
from chaos.sim.memory_stores import MemorySnapshotStore
from storage import journal, wal
from storage.data_directory import DataDirectory, environment_paths
from storage.errors import CorruptionError
from storage.event_layout import EventBatchRecord
from storage.format import encode_log_record, key_u64
from storage.log_records import HOLE, LogRecord
from storage.salvage.meta_copy import keep_meta_copy
from storage.salvage.raw_lmdb import RawLmdb
from storage.salvage.replacement import has_sound_pages
from storage.snapshots import LmdbSnapshotStore
from storage.tail_doubt import add_doubt, read_doubt

CLUSTER_ID: Final = "sim"
LOG, WAL, INDEX = "log/data.mdb", "log/wal", "index/data.mdb"
FILES: Final = {
    WAL: 10,
    LOG: 10,
    INDEX: 4,
    "log/wal-sectors": 1,
    "log/commit-mark": 1,
    "index/commit-mark": 1,
    "LOCKSTEP": 1,
    "meta-copy": 1,
    "keyring": 1,
}
"""How often each is damaged. `make sim-register` damages the register's journal."""

_PAGE_BYTES, _SECTOR_BYTES = 4096, 512


class MaterializedDisk:
    """A simulated disk written out as a real data directory, as a power cut leaves it.

    Attributes:
        hit: the entries that damage may have touched, counted generously.

    With more than one of `stripes`, the write-ahead log has grown, and its checkpoints are late.
    """

    def __init__(
        self,
        disk: SimDisk,
        path: Path,
        key: str,
        chance: random.Random,
        checks: InvariantChecks,
        *,
        stripes: int = 1,
    ) -> None:
        self.path, self.key = path, key
        self._disk, self._chance, self._checks = disk, chance, checks
        self.hit = set(disk.damaged)
        self._stored: dict[int, bytes] = {}
        running = path.with_suffix(".running")
        with (
            patch.object(journal, "LAP_ENTRIES", chance.choice((8, 40, 1024))),
            DataDirectory.open(running, create=True, cluster_id=CLUSTER_ID, key=key) as data,
            _late_checkpoints(data.journal, stripes),
        ):
            self._fill(data)
            shutil.copytree(running, path)
        with closing(RawLmdb(running / "log")) as raw:
            self._stored = {key_u64(key): stored for key, stored in raw.records(raw.tree("log"))}
        shutil.rmtree(running)
        for index in sorted(disk.damaged & self._stored.keys()):
            self.flip_entry(index)

    def draw_damage(self, name: str) -> tuple[str, bytes, set[int]]:
        """A kind of damage, the file's content with it, and the entries that it may touch."""
        chance, content = self._chance, (self.path / name).read_bytes()
        at = chance.choice(used_blocks(content, _SECTOR_BYTES)) + chance.randrange(_SECTOR_BYTES)
        newest = content.find(self._stored.get(self._disk.last_index, b"none"))
        if newest > 0 and chance.random() < 1 / 2:
            at = max(newest - chance.randrange(-100, 1_500), 0)
        elif name in {LOG, INDEX} and chance.random() < 1 / 3:
            at = at // _PAGE_BYTES * _PAGE_BYTES + chance.randrange(160)  # a page's header
        kind, at = chance.choice(KINDS), at % len(content)
        return kind, damaged(content, kind, at, chance), self._touched(name, content, at)

    def flip_entry(self, index: int) -> None:
        """Damage one entry wherever it is stored."""
        good = self._stored[index]
        for file in (self.path / LOG, self.path / WAL):
            file.write_bytes(file.read_bytes().replace(good, good[:-1] + bytes([good[-1] ^ 1])))
        self.hit.add(index)

    def tear_next_write(self) -> None:
        """Only some sectors of one more frame reached the disk."""
        file = self.path / WAL
        with closing(wal.WriteAheadLog(file, wal.read_wal(file))) as log:
            before = file.read_bytes()
            if not log.has_room(3 * _SECTOR_BYTES):
                return
            log.append(b"\xff" * 3 * _SECTOR_BYTES)
        after = bytearray(file.read_bytes())
        sectors = (slice(at, at + _SECTOR_BYTES) for at in range(0, len(after), _SECTOR_BYTES))
        changed = [sector for sector in sectors if after[sector] != before[sector]]
        for sector in (changed[-2], self._chance.choice(changed)):
            after[sector] = before[sector]
        file.write_bytes(after)

    def load(self) -> bool:
        """Read the directory back into the disk as a start does; False if it needs a repair."""
        if not all(map(has_sound_pages, environment_paths(self.path)[:2])):
            return False  # LMDB might crash, which in production leads to the repair
        try:
            with DataDirectory.open(self.path, create=False, key=self.key) as data:
                return self._load(data)
        except CorruptionError:
            return False

    def _fill(self, data: DataDirectory) -> None:
        disk, log, chance = self._disk, data.journal, self._chance
        data.meta.put_many({"incarnation": b"%d" % disk.incarnation})
        if disk.doubt:
            add_doubt(data.meta, disk.doubt)
        first_promise = {"promised": b"%d" % min(disk.facts.promised, 1)}
        keep_meta_copy(data.path, data.meta.items() | first_promise)
        data.meta.put_many({"promised": b"%d" % disk.facts.promised})
        if disk.base_index:
            log.begin_after(disk.base_index, disk.base_digest)
        while log.last_index < disk.last_index:
            last = min(log.last_index + chance.randint(1, 4), disk.last_index)
            entries = [(at, disk.written(at)) for at in range(log.last_index + 1, last + 1)]
            log.append(entries, committed=min(disk.facts.committed, last))
        if chance.random() < 1 / 4:
            log.note_durable()
        log._join()  # noqa: SLF001 - the copy must not race the checkpoint
        store_snapshot(disk, data.snapshots)
        indexed = range(disk.first_index, disk.facts.committed - chance.randrange(30))
        data.events.append([EventBatchRecord(at, at, at, b"events") for at in indexed])

    def _load(self, data: DataDirectory) -> bool:
        disk, log = self._disk, data.journal
        newest, _ = data.snapshots.newest_verified(at_most=log.last_index)
        start = newest[0].log_index if newest else 0
        if start < log.first_index - 1 or data.events.last_entry() > log.last_index:
            return False
        log.chain_digest(start)
        list(log.scan(start + 1))
        is_same_copy = data.meta.get("incarnation") is not None
        doubt = read_doubt(data.meta)
        is_loss_known = doubt is not None and doubt.reaches_beyond(disk.last_index - 1)
        if log.last_index < disk.last_index and is_same_copy and not is_loss_known:
            lost = f"entries {log.last_index + 1} to {disk.last_index}"
            raise Violation("I11", f"{disk.name} has lost {lost}, and does not know it")
        found = {at: log.sound_record(at) for at in range(log.first_index, log.last_index + 1)}
        holes = {at: self._before_damage(at) for at, record in found.items() if not record}
        disk.lost = {at: record.entry for at, record in holes.items()}
        disk.damaged = set(disk.lost)
        disk.digests = [(one or holes[at]).digest for at, one in found.items()]
        disk.records = [encode_log_record(at, *one) if one else HOLE for at, one in found.items()]
        disk.base_index = log.first_index - 1
        disk.base_digest = log.chain_digest(disk.base_index)
        disk.snapshot = StoredSnapshot(start, newest[0].chain_digest, newest[1]) if newest else None
        disk.incarnation = int(data.meta.get("incarnation") or disk.incarnation + 100)
        disk.facts = DurableMetadata(int(data.meta.get("promised") or 0), log.committed_index)
        disk.doubt = doubt
        return True

    def _before_damage(self, index: int) -> LogRecord:
        if index > self._disk.base_index:
            return LogRecord(self._disk.chain_digest(index), self._disk.written(index))
        digest = self._checks.log[index]  # the repair has reached back to pruned entries
        return LogRecord(digest, self._checks.kept[digest])

    def _touched(self, name: str, content: bytes, at: int) -> set[int]:
        if name == "keyring":
            return set(range(self._disk.last_index + 1))
        if name == INDEX:  # the snapshot stands for what was pruned
            return set(range(self._disk.first_index))
        start = at // _PAGE_BYTES * _PAGE_BYTES
        margin = _PAGE_BYTES // 2 if name == WAL else 0  # a frame is lost whole
        near = content[max(start - margin, 0) : start + _PAGE_BYTES + margin]
        return {index for index, stored in self._stored.items() if stored in near}


@contextmanager
def _late_checkpoints(log: journal.LmdbJournal, stripes: int) -> Iterator[None]:
    if stripes == 1:
        yield
        return
    while log.wal_stripes < stripes:
        log._log.grow()  # noqa: SLF001 - by itself it grows by the clock
    with patch.object(journal.LmdbJournal, "_is_next_lap_free", new=False):
        yield


def store_snapshot(disk: SimDisk, store: LmdbSnapshotStore | MemorySnapshotStore) -> None:
    """Put the disk's snapshot, if it has one, into a production store."""
    if disk.snapshot:
        store.write(
            log_index=disk.snapshot.log_index,
            chain_digest=disk.snapshot.chain_digest,
            state_digest=b"",
            next_event_seq=1,
            payload=disk.snapshot.payload,
            engine="sim",
        )
