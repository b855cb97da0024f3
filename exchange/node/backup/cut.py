"""Find a consistent cut through the backups of a venue's shards.

The logs are copied one after the other, so one may hold an effect whose cause another lacks: a
credit without its debit, an import without its export. Each log is cut back to before its first
such effect, until none is left. Work in flight at the cut is finished by the `shards` service.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import AccountChanged
from exchange.model.store import shard_moves as model
from exchange.model.store.namespaces import (
    IN_CUT,
    INBOX,
    MAP,
    MOVES,
    OUTBOX,
    PARCELS,
    RECEIVED,
    SELF,
    STEPS,
    SYMBOLS,
    with_trait,
)
from exchange.model.store.record_store import RecordChanged
from exchange.model.store.shard_moves import (
    InFlightDebit,
    SymbolMove,
    SymbolMoveStep,
    TransferTotal,
)
from exchange.model.store.shards import HOME_KEY, SELF_KEY, Placement
from exchange.model.versions.stored_format import decode_stored
from exchange.node.backup.layout import Backup, BackupError
from exchange.node.backup.replay_engine import replay_engine
from exchange.node.backup.restore import earliest_index

_ACCOUNTS: Final = "accounts"
"""Stands for a namespace, with a key for each account id."""

_NAMESPACES: Final = with_trait(IN_CUT)
_KINDS: Final = kinds_of(RecordChanged, AccountChanged)


class _RecordChange(NamedTuple):
    """A change of a replicated record in a shard's log, which a backup's cut may undo."""

    log_index: int
    previous_seq: int
    namespace: str
    key: str
    old: bytes | None
    new: bytes | None


class ShardTimeline:
    """One shard's records about other shards, which can be rolled back to find a backup's cut.

    They are as of entry `last`, and can be undone to `floor`.
    """

    def __init__(self, backup: Backup, floor: int, last: int) -> None:
        floor = max(min(floor, last), earliest_index(backup))
        bases = [info.log_index for info in backup.snapshots if info.log_index <= floor]
        engine = replay_engine(backup, max(bases, default=0), last)
        self.records = {
            name: {row.key: row.value for row in engine.records(name, "", 0)}
            for name in _NAMESPACES
        }
        self.records[_ACCOUNTS] = {str(row.account_id): b"" for row in engine.accounts()}
        self.changes: list[_RecordChange] = []
        for index, entry, _ in backup.entries(engine.applied_index + 1, last):
            previous_seq = engine.next_event_seq - 1
            for _, _, event in EventBatch(engine.apply(entry)).of_kinds(_KINDS):
                if (row := _row_of(event)) and row[0] in self.records:
                    old = self._put(*row)
                    if index > floor:
                        self.changes.append(
                            _RecordChange(index, previous_seq, *row[:2], old, row[2])
                        )
        self.index, self.seq = last, engine.next_event_seq - 1
        self.cluster_id = backup.manifest.cluster_id

    def get[T](self, namespace: str, key: str, kind: type[T]) -> T | None:
        """A record at the cut."""
        value = self.records[namespace].get(key)
        return None if value is None else _decoded(value, kind)

    def cut_before(self, change: _RecordChange) -> None:
        """Undo the entry of a change, and all later ones."""
        while self.changes and self.changes[-1].log_index >= change.log_index:
            undone = self.changes.pop()
            self._put(undone.namespace, undone.key, undone.old)
        self.index, self.seq = change.log_index - 1, change.previous_seq

    def _put(self, namespace: str, key: str, value: bytes | None) -> bytes | None:
        old = self.records[namespace].pop(key, None)
        if value is not None:
            self.records[namespace][key] = value
        return old


def shard_name(backup: Backup) -> str:
    """The shard that a backup is of; "" if its venue has none."""
    last = backup.manifest.last_index
    return ShardTimeline(backup, last, last).get(SELF, SELF_KEY, str) or ""


def check_one_venue(shards: Mapping[str, ShardTimeline]) -> None:
    """Raise BackupError unless these are all the shards of one venue, home first."""
    home = next(iter(shards.values()))
    if missing := home.records[MAP].keys() - shards.keys():
        raise BackupError(f"the venue also has shard {min(missing)}, which is not in the backup")
    for name, shard in shards.items():
        is_ours = shard.get(SELF, HOME_KEY, str) in {home.get(SELF, HOME_KEY, str), home.cluster_id}
        if not is_ours or shard.get(SELF, SELF_KEY, str) != name:
            raise BackupError(f"the cluster given as {name} is not shard {name} of this venue")


def consistent_cut(shards: Mapping[str, ShardTimeline]) -> dict[str, int]:
    """The last entry of each shard, home first, in the latest consistent cut."""
    causes, is_cut = _CausalityCheck(shards), True
    while is_cut:
        is_cut = False
        for name, shard in shards.items():
            if early := next((one for one in shard.changes if not causes.exist(name, one)), None):
                shard.cut_before(early)
                is_cut = True
    return {name: shard.index for name, shard in shards.items()}


class _CausalityCheck:
    """Checks that each cross-shard effect in a backup's cut has its cause in that cut."""

    def __init__(self, shards: Mapping[str, ShardTimeline]) -> None:
        self._shards, self._home = shards, next(iter(shards.values()))

    def exist(self, name: str, change: _RecordChange) -> bool:
        """Whether the other shards hold what led to a change on this one."""
        namespace, key, new = change.namespace, change.key, change.new
        if namespace == OUTBOX and new is None and change.old:
            return self._is_credited(name, key, _decoded(change.old, InFlightDebit))
        if namespace == PARCELS:
            return self._has_parcel(key.partition("/")[0], but=name if new is None else "")
        if new is None:
            return True
        if namespace in {INBOX, RECEIVED}:
            seq = _decoded(new, int) if namespace == INBOX else _decoded(new, TransferTotal).seq
            return seq <= self._shards[key.partition("/")[0]].seq
        if namespace == _ACCOUNTS:
            return key in self._home.records[_ACCOUNTS]
        return self._of_symbol(name, namespace, key, new)

    def _is_credited(self, source: str, key: str, debit: InFlightDebit) -> bool:
        account, _, version = key.rpartition("/")
        target = self._shards[debit.to_shard]
        total = (
            target.get(RECEIVED, f"{source}/{account}/{debit.asset}", TransferTotal)
            or TransferTotal()
        )
        mark = target.get(INBOX, f"{source}/{account}", int) or 0
        return debit.is_repair or int(version) <= max(mark, total.seq)

    def _of_symbol(self, name: str, namespace: str, symbol: str, value: bytes) -> bool:
        move = self._home.get(MOVES, symbol, SymbolMove)
        if namespace == STEPS:
            step = _decoded(value, SymbolMoveStep)
            if move is None or move.number != step.number:
                return move is not None and move.number > step.number
            if name == move.to_shard:
                return self._step(move.from_shard, symbol).number >= step.number
            is_return = step.state == model.IMPORTED
            return not is_return or self._step(move.to_shard, symbol).number >= step.number
        if namespace == MOVES:
            return self._has_ended(symbol, _decoded(value, SymbolMove))
        if namespace != SYMBOLS:
            return True
        placed, at_home = _decoded(value, Placement), self._home.get(SYMBOLS, symbol, Placement)
        if move and move.state != model.FAILED and placed == Placement(move.to_shard, move.moves):
            return self._step(move.to_shard, symbol).number >= move.number
        return at_home is not None and at_home.moves >= placed.moves

    def _has_ended(self, symbol: str, move: SymbolMove) -> bool:
        if move.state == model.RUNNING:
            return True
        if move.state == model.DONE:
            return self._step(move.to_shard, symbol).number >= move.number
        left = self._step(move.from_shard, symbol)
        return left.number >= move.number + (left.state == model.EXPORTED)

    def _has_parcel(self, parcel: str, *, but: str) -> bool:
        """Whether a shard other than `but` has taken a step in the move of this parcel."""
        number = int(parcel.partition("-")[0])
        return any(
            model.parcel_of(symbol, number) == parcel and self._step(name, symbol).number >= number
            for name, shard in self._shards.items()
            for symbol in shard.records[STEPS]
            if name != but
        )

    def _step(self, name: str, symbol: str) -> SymbolMoveStep:
        return self._shards[name].get(STEPS, symbol, SymbolMoveStep) or SymbolMoveStep()


def _row_of(event: object) -> tuple[str, str, bytes | None] | None:
    if isinstance(event, RecordChanged):
        record = event.record
        return record.namespace, record.key, None if event.deleted else record.value
    if isinstance(event, AccountChanged) and event.created:
        return _ACCOUNTS, str(event.account.account_id), b""
    return None


def _decoded[T](value: bytes, kind: type[T]) -> T:
    return decode_stored("a shard record in the backup", value, kind, "use another backup")
