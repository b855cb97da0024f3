"""Migrate a data directory from an older rules version.

`exctl journal upgrade`. Replayed under these rules its entries would make another state. The state
that they did make is in the newest snapshot: if no entry came after it, and this build reads it,
the log begins again behind it. One of the former format is told in that of today.

Order: first it is seen whether that can be, which changes nothing. Then the entries go to the
archive, the snapshot takes the place of the former one, and last the directory notes the rules;
what was cut off in between is finished by asking again. Events stay, so clients go on where they
were.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.build import AUTO, build_engine
from exchange.engine.reference.snapshot.migration import in_this_format
from exchange.errors import InvariantViolation
from exchange.model.layout import CodecError
from exchange.node.data.open_data import ENGINE_VERSION_KEY, has_own_rules, note_own_rules
from exchange.sequencer.recovery import recover
from storage.archive import archive_log
from storage.data_directory import DataDirectory
from storage.errors import ForeignDataError
from storage.format import payload_digest
from storage.log_records import REPLAYABLE_KEY
from storage.snapshot_layout import SnapshotInfo, describe


class MigrationResult(NamedTuple):
    """The result of migrating a data directory from an older rules version.

    former_version: of the rules that it came with; "" = it had noted none.
    entries: that went to the archive.
    """

    former_version: str
    entries: int


def upgrade(data: DataDirectory) -> MigrationResult:
    """Let the log of a stopped node go on behind its last entry, under the rules of this build.

    One that has them already is left alone. Raises StorageError; a ForeignDataError where the
    newest snapshot is not of the last entry, or cannot be read here: nothing was changed then.
    """
    former = (data.meta.get(ENGINE_VERSION_KEY) or b"").decode()
    journal = data.journal
    if has_own_rules(data):
        return MigrationResult(former, 0)
    first, end = journal.first_index, journal.last_index + 1
    told_anew = _see_state(data) if end > 1 else None
    data.meta.put_many({REPLAYABLE_KEY: b"" if end > 1 else b"1"})
    for _ in archive_log(data, end):
        pass
    if told_anew is not None:
        data.snapshots.replace(*told_anew)
    note_own_rules(data)
    return MigrationResult(former, end - first)


def _see_state(data: DataDirectory) -> tuple[SnapshotInfo, bytes] | None:
    """See that the log can go on; what must take the place of its snapshot, None = that will do."""
    journal = data.journal
    snapshot, _ = data.snapshots.newest_verified()
    at = snapshot[0].log_index if snapshot else 0
    if snapshot is None or at != journal.last_index:
        raise ForeignDataError(
            data.path,
            f"its newest snapshot is of entry {at}, its log ends at {journal.last_index}",
            "Start it with the program that wrote it; once trading has stopped, `exctl snapshot "
            "create`, then stop it.",
        )
    try:
        state = _told_anew(*snapshot)
        recover(build_engine(AUTO), journal, state, journal.chain_digest, lambda _: None)
    except (CodecError, InvariantViolation) as error:
        raise ForeignDataError(
            data.path,
            f"this program cannot read its snapshot ({error})",
            "Go on with the program that wrote it, or begin with an empty directory.",
        ) from error
    return state if state != snapshot else None


def _told_anew(info: SnapshotInfo, payload: bytes) -> tuple[SnapshotInfo, bytes]:
    told = in_this_format(payload)
    if told is payload:
        return info, payload
    now = describe(
        log_index=info.log_index,
        chain_digest=info.chain_digest,
        state_digest=payload_digest(told),
        next_event_seq=info.next_event_seq,
        payload=told,
        engine=info.engine,
    )
    return now, told
