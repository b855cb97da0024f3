"""Repair the data directory of a node that cannot start.

The node can start once it has a snapshot, or the beginning of the log, and every later entry. Until
then it keeps all that it has and serves it to the others, which may need it for their own repair.
Only when a primary cannot supply an entry does the node cut its log there: that entry was never
committed, or the primary's snapshot stands for it.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Final

from replication.repair.copies import (
    Ask,
    RepairReply,
    RepairRequest,
    answer,
    copy_snapshot,
    repair_from,
)
from replication.repair.segments import LocalArchive
from storage.archive import archived
from storage.data_directory import archive_path
from storage.encryption.keyring import read_keyring
from storage.env import LmdbEnv
from storage.errors import CorruptionError
from storage.events import LmdbEventStore
from storage.format import GENESIS_DIGEST
from storage.log_records import LAST_HOLE_KEY, REPLAYABLE_KEY, LogRecord
from storage.salvage.damaged_log import DamagedLog
from storage.salvage.fresh_start import restore_marker, start_afresh
from storage.salvage.index import drop_events, open_index
from storage.salvage.log import salvage_log
from storage.salvage.meta_copy import keep_meta_copy
from storage.snapshot_layout import decode_manifest
from storage.snapshots import LmdbSnapshotStore
from storage.tail_doubt import add_evidence, read_doubt

log = logging.getLogger("lockstep.node")

REACH_BACK_MAX: Final = 5_000_000
"""Most pruned entries that a node fetches again; it waits for a newer snapshot otherwise."""


class DirectoryRepair:
    """Repairs the damaged data directory of a node that cannot start, from its peers' copies.

    The constructor salvages the locked directory. Call `try_peers` until the node can start, and
    then `close`.

    Attributes:
        log: None if nothing can be salvaged.
        repaired: how many entries came from peers.
    """

    def __init__(self, path: Path, cluster_id: str, generation: int, key: str = "") -> None:
        self._path, self._generation, self._key = path, generation, key
        self.log: DamagedLog | None = None
        self.repaired = 0
        self._snapshots: dict[int, bytes] = {}
        self._index: LmdbEnv | None = None
        self._store: LmdbSnapshotStore | None = None
        self._indexed = 0
        self._unreadable = ""
        restore_marker(path, cluster_id)
        try:
            read_keyring(path)
            self._index = open_index(path)
            self._store = LmdbSnapshotStore(self._index)
            self._snapshots = {one.log_index: one.chain_digest for one in self._store.all_sound()}
            self._indexed = LmdbEventStore(self._index).last_entry()
            self.log = salvage_log(path, self._snapshots)
            keep_meta_copy(path, self.log.meta.items())
        except CorruptionError as error:
            self._unreadable = f"{error.file}: {error.what}"

    @property
    def problem(self) -> str:
        """Why the node cannot start yet; "" if it can."""
        if self.log is None:
            return self._unreadable
        start = self._start_of_replay(self.log)
        if start is None:
            return f"the log begins after entry {self.log.base[0]}, and no snapshot is sound"
        needed = self.log.holes_after(start)
        if len(needed) > 1:
            return f"{len(needed)} entries from {min(needed)} to {max(needed)} are damaged"
        return f"entry {needed[0]} is damaged" if needed else ""

    @property
    def is_whole(self) -> bool:
        """Whether nothing is left to ask for."""
        return not self.problem and not (self.log and self.log.damaged)

    def serve(self, want: RepairRequest) -> RepairReply:
        """Answer a peer's repair request from what was salvaged here."""
        return answer(self.log, self._store, want)

    def try_peers(self, peers: Mapping[str, Ask]) -> None:
        """Take what the peers have; give up the rest if a primary can replace it."""
        before, leader, offers = self.repaired, "", []
        answered = 0
        for name, ask in peers.items():
            status = ask(RepairRequest([]))
            if status is None:
                continue
            offers += [(ask, manifest) for manifest in status.snapshots]
            count, has_answered = repair_from(self.log, ask) if self.log else (0, True)
            self.repaired += count
            answered += has_answered
            if has_answered and status.leads == self._generation:
                leader = name
        if self.repaired > before:
            return  # another peer's copies may fit now
        for ask, manifest in offers:
            if self.problem:
                self._take_snapshot(ask, manifest)
        if self.problem and not leader:
            if answered == len(peers):
                self.skip_to_snapshot()
            for ask in peers.values():
                if self._reach_back(ask):
                    break
        if leader and self.problem:
            log.warning("%s; catching up from the primary, %s", self.problem, leader)
            self.give_up()
            if self.log and self._store:  # the primary may have begun another history
                self._store.delete_foreign(self.log, self.log.last_index)

    def try_archive(self) -> None:
        """Without a usable snapshot, take all pruned entries back from the local archive."""
        if self.log is None or self.is_whole or not archived(archive_path(self._path)):
            return
        base, digest = self.log.base
        if base and any(index >= base for index in self._snapshots):
            return
        archive = LocalArchive(archive_path(self._path), self.log.env.cipher)
        if not self.log.meta.get(REPLAYABLE_KEY):
            log.warning("the archive is not used: it may begin under rules that this build lacks")
        elif base > REACH_BACK_MAX:
            log.warning("the archive is not used: it has over %d entries", REACH_BACK_MAX)
        elif archive.chain_digest(base) != digest:
            log.warning("the archive is not used: it is no whole copy of the entries 1 to %d", base)
        else:  # with base 0, this finishes an attempt that was interrupted
            ask = partial(answer, archive, None)
            self._reach_back(ask)
            log.warning("entries taken back from the archive: %d", repair_from(self.log, ask)[0])

    def skip_to_snapshot(self) -> None:
        """Begin the log after the newest snapshot, if the entry of that snapshot is lost."""
        if self.log and (index := self._skippable_to(self.log)):
            log.warning("entry %d has no good copy; the log now begins after its snapshot", index)
            add_evidence(self.log.meta, self.log.last_index, index)
            self.log.begin_after(index, self._snapshots[index])

    def describe_loss(self) -> str | None:
        """What `skip_to_snapshot` and `give_up` would leave out; None if no state would remain."""
        if self.log is None:
            return None
        start = self._skippable_to(self.log) or self._start_of_replay(self.log)
        if start is None:
            return None
        last = max(start, self.log.last_index)
        first = min(self.log.holes_after(start), default=last + 1)
        doubt = read_doubt(self.log.meta)
        if first == 1 and (doubt or last or self._indexed):
            return None
        if first <= (end := max(last, self._indexed, doubt.durable_to if doubt else 0)):
            return f"entries {first} to {end}" + " and any later ones" * bool(doubt)
        return f"any entries after {last}" if doubt else ""

    def give_up(self) -> None:
        """Keep only what the node can start with."""
        if self.log is None:
            self.close()
            start_afresh(self._path, self._key)
            self._unreadable = ""
        elif (start := self._start_of_replay(self.log)) is None:
            self.log.clear()
        elif needed := self.log.holes_after(start):
            self.log.cut(min(needed) - 1)

    def close(self) -> None:
        """Make the index fit the log, and close both."""
        if self._index is not None:
            self._index.close()
            self._index = self._store = None
        if self.log is None:
            return
        try:
            self.log.meta.put_many({LAST_HOLE_KEY: b"%d" % max(self.log.damaged, default=0)})
            if self._indexed > self.log.last_index:
                add_evidence(self.log.meta, self.log.last_index, self._indexed)
                drop_events(self._path)
            keep_meta_copy(self._path, self.log.meta.items())
        finally:
            self.log.env.close()

    def _take_snapshot(self, ask: Ask, manifest: bytes) -> None:
        if self.log is None or self._store is None:
            return
        info = decode_manifest(manifest)
        if info.log_index in self._snapshots:
            return
        is_newer = info.log_index > (self._start_of_replay(self.log) or 0)
        is_of_this_log = self.log.continues(info.log_index, info.chain_digest)
        if is_newer and is_of_this_log and copy_snapshot(self._store, ask, manifest):
            self._snapshots[info.log_index] = info.chain_digest

    # Without a snapshot of its own, a pruned log needs a peer's older one, or its first entries.
    def _reach_back(self, ask: Ask) -> bool:
        if self.log is None or self._start_of_replay(self.log) is not None:
            return False
        base, digest = self.log.base
        status, at_base = ask(RepairRequest([])), _copy_of(ask, base)
        if status is None or at_base is None or at_base.digest != digest:
            return False
        infos = map(decode_manifest, status.snapshots)
        older = [(info.log_index, info.chain_digest) for info in infos if info.log_index < base]
        start, start_digest = max(older, default=(0, GENESIS_DIGEST))
        if not start and self.log.meta.get(REPLAYABLE_KEY) == b"":
            return False
        first = _copy_of(ask, start + 1)
        if not first or not first.follows(start_digest) or base - start > REACH_BACK_MAX:
            return False
        self.log.extend_back(start, start_digest, at_base)
        return True

    def _skippable_to(self, damaged: DamagedLog) -> int:
        index, digest = max(self._snapshots.items(), default=(0, GENESIS_DIGEST))
        fits = index > damaged.last_index or damaged.continues(index, digest)
        return index if fits and damaged.digest(index) is None else 0

    def _start_of_replay(self, damaged: DamagedLog) -> int | None:
        usable = [at for at, digest in self._snapshots.items() if damaged.digest(at) == digest]
        return max(usable, default=None if damaged.base[0] else 0)


def _copy_of(ask: Ask, index: int) -> LogRecord | None:
    have = ask(RepairRequest([index]))
    return have.records[0] if have and have.records else None
