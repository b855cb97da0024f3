"""The former versions of instruments, by the event that ended each."""

from __future__ import annotations

from bisect import bisect_right, insort
from operator import itemgetter
from typing import Annotated

import msgspec

from exchange.feeds.refdata.records import Records
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import FORMER_TERMS as NAMESPACE

_until = itemgetter(0)


class _Repair(msgspec.Struct):
    """The extra field of a former-terms record that an operator has rewritten.

    Terms normally end at the event that wrote their record, so a rewritten record states the
    version that it first had.
    """

    until_seq: Annotated[int, msgspec.Meta(ge=0)] = 0


class InstrumentVersions:
    """The former terms (symbol and decimals) of instruments, used to display old events.

    It is filled from the records at start, and from events after that.

    Attributes:
        changed_seq: events from this one on have the present terms.
    """

    def __init__(self) -> None:
        self._versions: dict[int, list[tuple[int, Instrument]]] = {}
        self._by_symbol: dict[str, int] = {}
        self.changed_seq = 0

    def load(self, records: Records) -> None:
        """Replace the contents."""
        self._versions = {}
        self._by_symbol = {}
        self.changed_seq = 0
        for key, record in sorted(records.items(NAMESPACE), key=lambda item: item[1].version):
            self.add_record(records, key, record.version)

    def add_record(self, records: Records, key: str, written_seq: int = 0) -> None:
        """Keep a record's version. Without `written_seq`, only that of a repaired record."""
        former = records.decoded(NAMESPACE, key, Instrument)
        repair = records.decoded(NAMESPACE, key, _Repair) if former else None
        if former and repair and (until_seq := repair.until_seq or written_seq):
            self.add(min(until_seq, records.version(NAMESPACE, key)), former)

    def add(self, until_seq: int, former: Instrument) -> None:
        """Keep the version that was in force before an event."""
        versions = self._versions.setdefault(former.instrument_id, [])
        insort(versions, (until_seq, former), key=_until)
        self._by_symbol[former.symbol] = former.instrument_id
        self.changed_seq = max(self.changed_seq, until_seq)

    def since(self, instrument_id: int, seq: int) -> list[tuple[int, Instrument]]:
        """The versions that ended after an event, oldest first, each with its end."""
        versions = self._versions.get(instrument_id, [])
        return versions[bisect_right(versions, seq, key=_until) :]

    def at(self, instrument_id: int, seq: int) -> Instrument | None:
        """The version in force at an event; None if that is the present one."""
        later = self.since(instrument_id, seq) if seq < self.changed_seq else None
        return later[0][1] if later else None

    def former_holder(self, symbol: str) -> int:
        """The id of the last instrument that had a symbol; 0 if none had."""
        return self._by_symbol.get(symbol, 0)
