"""Damage the files of stopped nodes, but no more than a cluster must repair without staff.

Each entry keeps a good copy, and one in-sync node, the *witness*, keeps its identity and the end of
its log. All directories must be sound beforehand, and not encrypted.
"""

from __future__ import annotations

import os
import random
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing
from pathlib import Path
from typing import Final, NamedTuple

from chaos.block_damage import KINDS, damaged, used_blocks
from storage.format import key_u64
from storage.journal import decode_append
from storage.salvage.raw_lmdb import RawLmdb
from storage.wal import inspect_wal

LOG, WAL, INDEX = "log/data.mdb", "log/wal", "index/data.mdb"
REGISTER, MIRROR = "register.log", "register.log.mirror"
FILES: Final = {
    WAL: 8,
    LOG: 6,
    INDEX: 4,
    REGISTER: 3,
    MIRROR: 1,
    "log/wal-sectors": 1,
    "log/commit-mark": 1,
    "index/commit-mark": 1,
    "LOCKSTEP": 1,
    "meta-copy": 1,
}
"""How often each is drawn."""

PAGE_BYTES, SECTOR_BYTES = 4096, 512
RECENT_BYTES: Final = 6000
END_BYTES: Final = 32


class StoredLog(NamedTuple):
    """The records of a stopped node's log, as plain reads find them before they are damaged.

    Attributes:
        records: index and stored bytes, which are the same on every node.
        meta: the node's identity, and LMDB's meta pages.
    """

    records: set[tuple[int, bytes]]
    meta: list[bytes]
    is_end_proven: bool

    def keeps_end_of(self, before: StoredLog) -> bool:
        """Whether a node with this log still knows who it is and where the log ends."""
        has_last = max(before.records) in self.records
        return has_last and self.is_end_proven and self.meta == before.meta


def read_log(data_dir: Path) -> StoredLog:
    """Read a stopped node's log, damaged or not, without changing it."""
    with closing(RawLmdb(data_dir / "log")) as raw, (data_dir / LOG).open("rb") as file:
        records = {(key_u64(key), stored) for key, stored in raw.records(raw.tree("log"))}
        meta = [file.read(2 * PAGE_BYTES), *map(b"".join, raw.records(raw.tree("meta")))]
    wal = inspect_wal(data_dir / WAL)
    records.update(record for body in wal.bodies for record in decode_append(body)[0])
    return StoredLog(records, meta, wal.is_end_proven)


class FileDamage:
    """Damages the files of stopped nodes after a power cut, as far as a cluster must repair.

    Args:
        stopped: the data directories that may be damaged, by node.
        in_sync: the nodes that hold every committed entry, stopped or not.
    """

    def __init__(
        self, stopped: Mapping[str, Path], in_sync: Collection[str], chance: random.Random
    ) -> None:
        self._stopped, self._chance = stopped, chance
        self._logs: dict[str, StoredLog] = {}  # none is needed while a witness runs
        witnesses = sorted(set(in_sync) - stopped.keys())
        if not witnesses:
            self._logs = {n: read_log(path) for n, path in stopped.items() if (path / LOG).exists()}
            witnesses = [name for name in sorted(in_sync) if self._logs[name].is_end_proven]
        self.witness = chance.choice(witnesses) if witnesses else ""

    def deal(self) -> Iterator[tuple[str, str]]:
        """Damage up to three files of each node; yields the node and a description of each."""
        if not self.witness:  # the cut itself tore every in-sync log
            return
        chance = self._chance
        for place, node in enumerate(chance.sample(sorted(self._stopped), len(self._stopped))):
            files = set(chance.choices(list(FILES), list(FILES.values()), k=chance.randint(1, 3)))
            if place and REGISTER in files:  # the register survives the loss of one voter only
                files.discard(MIRROR)
            for name in sorted(files):
                # Its own generator, so that later draws do not depend on the file's content.
                if what := self._damage(node, name, random.Random(chance.random())):
                    yield node, what

    def _damage(self, node: str, name: str, chance: random.Random) -> str:
        file = self._stopped[node] / name
        content = file.read_bytes() if file.exists() else b""
        if not any(content):
            return ""
        kind, at = chance.choice(KINDS), _draw_offset(file, content, chance)
        wrong = damaged(content, kind, at, chance)
        if wrong == content:
            return ""
        _write_page(file, wrong, at)
        if not self._admit(node, name):
            _write_page(file, content, at)
            return ""
        return f"{kind} in {name} at {at}"

    def _admit(self, node: str, name: str) -> bool:
        before = self._logs.get(node)
        if before is None or name not in {LOG, WAL, INDEX}:
            return True
        if name == INDEX:  # its snapshot stands for the entries before a log's first
            return node != self.witness or min(before.records)[0] == 1
        after = read_log(self._stopped[node])
        others = [log.records for other, log in self._logs.items() if other != node]
        if before.records.difference(after.records, *others):
            return False
        if node == self.witness and not after.keeps_end_of(before):
            return False
        self._logs[node] = after._replace(records=after.records & before.records)
        return True


def _draw_offset(file: Path, content: bytes, chance: random.Random) -> int:
    at = chance.choice(used_blocks(content, SECTOR_BYTES)) + chance.randrange(SECTOR_BYTES)
    if file.match(WAL) and chance.random() < 2 / 3 and (bodies := inspect_wal(file).bodies):
        # A frame that spans two stripes has only one of its ends in one piece.
        ends = (bodies[-1], bodies[-1][-END_BYTES:], bodies[-1][:END_BYTES])
        end = next(content.index(part) + len(part) for part in ends if part in content)
        at = max(end - chance.randrange(RECENT_BYTES), 0)
    elif file.suffix == ".mdb" and chance.random() < 1 / 3:  # the header of this or a meta page
        page = chance.choice((0, 1, at // PAGE_BYTES, at // PAGE_BYTES))
        at = page * PAGE_BYTES + chance.randrange(160)
    return at % len(content)


def _write_page(file: Path, content: bytes, at: int) -> None:
    start = at // PAGE_BYTES * PAGE_BYTES
    with file.open("r+b") as opened:
        os.pwrite(opened.fileno(), content[start : start + PAGE_BYTES], start)
        os.fsync(opened.fileno())
