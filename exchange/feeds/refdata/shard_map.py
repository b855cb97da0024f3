"""The shard directory, read from a copy of the records, and the changes that other shards need."""

from __future__ import annotations

import asyncio
from collections import deque
from itertools import takewhile
from typing import NamedTuple

from exchange.errors import WrongShard
from exchange.feeds.refdata.records import Records, decode_record
from exchange.model.store.namespaces import MAP, OUTBOX, PROBLEMS, SELF, SENT, SYMBOLS
from exchange.model.store.shard_moves import (
    InFlightDebit,
    LostTransfer,
    TransferTotal,
    alarm_text,
    units_of,
)
from exchange.model.store.shards import SELF_KEY, Placement, ShardEntry

MEMBER = "member"
ACCOUNT = "account"
RISK = "risk"
CHANGES_MAX = 20_000
UNKNOWN = "?"
"""The name of a shard that cannot read its own. It owns no symbol."""


class SharedStateChange(NamedTuple):
    """A change to state that all shards share, which the other shards must copy.

    `kind` and `key` are a record's namespace and key, or MEMBER, ACCOUNT or RISK and an id.
    """

    seq: int
    kind: str
    key: str


class ShardMap:
    """A node's view of the venue's shards: which exist and which one owns each symbol.

    It also notes recent changes to the state that all shards share. Event loop thread only.

    Attributes:
        own: the name of this shard; "" if the venue has none.
        changed: set at the next change of shared state, and then replaced.
    """

    def __init__(self, records: Records) -> None:
        self._records = records
        self._changes: deque[SharedStateChange] = deque(maxlen=CHANGES_MAX)
        self.own = ""
        self.changed = asyncio.Event()

    def reload(self) -> None:
        """Read `own` again."""
        self.own = self._records.decoded_or(SELF, SELF_KEY, str, UNKNOWN) or ""

    def forget_changes(self) -> None:
        """Drop the noted changes."""
        self._changes.clear()

    @property
    def count(self) -> int:
        """How many shards there are; 0 if the venue has none."""
        return self._records.count(MAP)

    def entries(self) -> dict[str, ShardEntry]:
        """The shards by name, in the order of their numbers. Raises UnreadableRecord."""
        rows = [
            (name, entry)
            for name, _ in self._records.items(MAP)
            if (entry := self._records.decoded(MAP, name, ShardEntry))
        ]
        return dict(sorted(rows, key=lambda row: row[1].number))

    @property
    def home(self) -> str:
        """The name of the home shard."""
        unreadable = ShardEntry(-1, ())  # It counts as home unless another has number 0.
        numbers = {
            name: entry.number
            for name, _ in self._records.items(MAP)
            if (entry := self._records.decoded_or(MAP, name, ShardEntry, unreadable))
        }
        return min(numbers, key=lambda name: (numbers[name] != 0, numbers[name]), default=self.own)

    def placement(self, symbol: str) -> Placement | None:
        """The directory's record of a symbol. Raises UnreadableRecord."""
        return self._records.decoded(SYMBOLS, symbol, Placement)

    def owner(self, symbol: str) -> str:
        """The shard of a symbol: home, unless it was placed elsewhere."""
        placed = self.placement(symbol)
        return placed.shard if placed else self.home

    def is_elsewhere(self, symbol: str) -> bool:
        """Whether another shard owns a symbol."""
        return bool(self.own and symbol) and self.owner(symbol) != self.own

    def wrong_shard(self, symbol: str = "") -> WrongShard:
        """The error that names a symbol's shard, or without one the home shard."""
        self._records.decoded(SELF, SELF_KEY, str)  # refuses by name if that is the cause
        name = self.owner(symbol) if symbol else self.home
        entry = self._records.decoded(MAP, name, ShardEntry)
        return WrongShard(name, entry.endpoints if entry else (), symbol)

    def refuse_elsewhere(self, symbol: str) -> None:
        """Raise WrongShard if another shard owns a symbol."""
        if self.is_elsewhere(symbol):
            raise self.wrong_shard(symbol)

    def alarm(self) -> str:
        """Names a transfer or move that waits for `exctl shard settle`; "" if there is none."""
        for key, _ in self._records.items(PROBLEMS):
            unreadable = LostTransfer("", "", "", "", f"record {PROBLEMS} {key!r} cannot be read")
            first = self._records.decoded_or(PROBLEMS, key, LostTransfer, unreadable)
            return alarm_text(first, self._records.count(PROBLEMS))
        return ""

    def note(self, seq: int, kind: str, key: object = "") -> None:
        """Remember a change of shared state."""
        if self.own:
            self._changes.append(SharedStateChange(seq, kind, str(key)))
            self.changed.set()
            self.changed = asyncio.Event()

    @property
    def last_change_seq(self) -> int:
        """The sequence number of the newest change noted; 0 if there is none."""
        return self._changes[-1].seq if self._changes else 0

    def changes_after(self, seq: int) -> list[SharedStateChange] | None:
        """The later changes in order; None if some are forgotten."""
        later = list(takewhile(lambda change: change.seq > seq, reversed(self._changes)))
        return None if len(later) == CHANGES_MAX else later[::-1]


def debited(records: Records, to_shard: str, account: str, asset: str) -> int:
    """The total of `MEMBER/ACCOUNT` with what is still in the outbox, in cash units."""
    total = records.decoded(SENT, f"{to_shard}/{account}/{asset}", TransferTotal) or TransferTotal()
    units = units_of(total.amount)
    prefix = f"{account}/"
    for key, record in records.items(OUTBOX, prefix):
        if not key.startswith(prefix):
            break
        debit = decode_record(OUTBOX, key, record.value, InFlightDebit)
        is_new = debit.is_counted and record.version > total.seq
        if is_new and (debit.to_shard, debit.asset) == (to_shard, asset):
            units += units_of(debit.amount)
    return units
