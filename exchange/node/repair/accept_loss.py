"""Go on without entries of which no good copy is in reach."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import msgspec

from exchange.model.wire.codec import decode_entry_head
from exchange.node.data.node_identity import is_of_cluster
from replication.protocol.disaster_recovery import LOSS_EPOCHS
from replication.register import REGISTER_KEY, SingleRegister
from replication.repair.directory import DirectoryRepair
from storage.data_directory import DataDirectory
from storage.errors import ForeignDataError, StorageError
from storage.lock import DirectoryLock
from storage.log_records import last_hole
from storage.marker import read_marker
from storage.salvage.meta_copy import keep_meta_copy
from storage.tail_doubt import TailDoubt, add_doubt, clear_doubt, read_doubt

log = logging.getLogger("lockstep.node")


class AcceptedLoss(NamedTuple):
    """The result of giving up log entries that have no good copy.

    `last_damaged` is an old entry that stays unreadable but that no start needs, or 0.
    """

    last_index: int
    forks: bool
    last_damaged: int


def settle_doubt_alone(data: DataDirectory) -> None:
    """Without peers, go on after a torn write, but not after damage. Raises StorageError."""
    if doubt := read_doubt(data.meta):
        if doubt.reaches_beyond(data.journal.last_index) and not doubt.is_accepted:
            raise StorageError(
                f"{data.path}: entries after {doubt.after} are lost. Restore a backup, or run "
                "`exctl journal accept-loss`"
            )
        why = "its loss was accepted" if doubt.is_accepted else "it was never written in full"
        log.warning("anything after entry %d is left out: %s", doubt.after, why)
        clear_doubt(data.meta)
        keep_meta_copy(data.path, data.meta.items())


def accept_loss(path: Path, confirm: Callable[[str], None]) -> AcceptedLoss:
    """Let a stopped node lead with what it can replay.

    If entries may be lost, its next leadership starts a new history under a halt, as after a
    restore. It first calls `confirm` with the entries to be discarded; if that raises, every
    readable entry stays in the log. Raises StorageError, OSError.
    """
    marker = read_marker(path)
    if marker is None:
        raise ForeignDataError(path, "there is no data directory here", "Check the path.")
    lock = DirectoryLock.acquire(path)
    try:
        with closing(DirectoryRepair(path, marker.cluster_id, 0)) as repair:
            repair.try_archive()
            loss = repair.describe_loss()
            if loss is None:
                why = repair.problem or "the first entry is lost"
                raise StorageError(
                    f"{why}, so no state is left. Use another node, restore a backup, or begin a "
                    "new venue with empty data directories"
                )
            if loss:
                confirm(loss)
            repair.skip_to_snapshot()
            repair.give_up()
    finally:
        lock.release()
    with DataDirectory.open(path, create=False) as data:
        if may_have_lost := read_doubt(data.meta) is not None:
            _fork(data)
        return AcceptedLoss(data.journal.last_index, may_have_lost, last_hole(data.meta))


def _fork(data: DataDirectory) -> None:
    journal = data.journal
    if not is_of_cluster(data.meta):  # in a cluster, the node skips the epochs when it takes over
        last = journal.sound_record(journal.last_index)
        register = SingleRegister(data.meta, "", data.marker.cluster_id).read()
        logged = decode_entry_head(last.entry).epoch if last else 0
        register = msgspec.structs.replace(
            register, epoch=max(logged, register.epoch) + LOSS_EPOCHS
        )
        data.meta.put_many({REGISTER_KEY: msgspec.json.encode(register)})
    add_doubt(data.meta, TailDoubt(journal.last_index, is_accepted=True))
