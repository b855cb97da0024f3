"""The keys of an instrument that the venue itself changes: by a close, corporate action or expiry.

A venue file must not set them back. A key is sent if it was edited in its file, or to roll back
another file's change. A record per symbol has each key's `KeyHistory`.
"""

from __future__ import annotations

import zlib
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import msgspec

from exchange.client import AsyncClient, decimal_of
from exchange.client import messages as pb
from exchange.feeds.refdata.records import decode_record
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import parse_decimal
from exchange.model.store.namespaces import FORMER_TERMS
from exchange.model.store.namespaces import LISTINGS as NAMESPACE
from exchange.venue.fields import FieldError, Scale, Values, dump

PRICE, VOLUME = "reference_price", "average_daily_volume"
ADJUSTED = ("contract_multiplier", "option.strike_price", "option.underlying")
KEYS = (PRICE, *ADJUSTED, VOLUME, "status")
HISTORY_MAX = 24


class FileValue(NamedTuple):
    """The value that a venue file gave to one key of an instrument.

    Attributes:
        file: a checksum of the file's name.
        exported: the value that an export was written with, or "none"; "" in other files.
    """

    file: int
    exported: str
    value: str


class KeyHistory(msgspec.Struct, frozen=True):
    """The past values of one instrument key, from venue files and in force, newest last.

    Attributes:
        given: the values that were new to their files.
        in_force: the key's values since the market last changed it, if the last is still present.
    """

    given: tuple[FileValue, ...] = ()
    in_force: tuple[str, ...] = ()

    def related(self, now: FileValue) -> list[FileValue]:
        """The entries of files that may be earlier versions or copies of this one."""
        return [one for one in self.given if one.exported == now.exported]

    def is_new(self, now: FileValue) -> bool:
        """Whether the file had another value last time. One of unknown name may be any copy."""
        related = self.related(now)
        own = [one.value for one in related if one.file == now.file]
        return now.value not in (own[-1:] or [now.exported, *(one.value for one in related)])

    def is_edit(self, now: FileValue) -> bool:
        """As `is_new`, but an export's own value is no edit: it may have been written again."""
        return now.value != now.exported and self.is_new(now)

    def since_move(self, present: str) -> tuple[str, ...]:
        """The values that a file can go back to without undoing the market's change."""
        return self.in_force if self.in_force[-1:] == (present,) else (present,)

    def after(self, now: FileValue, replaced: str | None) -> KeyHistory:
        """With a file applied. `replaced` is the value before, if the file has changed it."""
        given, in_force = list(self.given), self.in_force
        if self.is_new(now):
            given = [*(one for one in given if one != now), now]
        if len(given) > HISTORY_MAX:  # each file's last value is dropped last
            last = {one[:2]: one for one in given}.values()
            given.remove(next((one for one in given if one not in last), given[0]))
        if replaced is not None:
            in_force = (*(x for x in self.since_move(replaced) if x != now.value), now.value)
        return KeyHistory(tuple(given), in_force[-HISTORY_MAX:])


Record = dict[str, KeyHistory]


class ListingValues:
    """Keeps a venue file from undoing instrument values that the market itself has changed.

    `await read()`, pass each entry through `edited`, and run `stores` once all is applied.

    Attributes:
        in_doubt: the symbols that keep a value although the file may have been meant to change it.
    """

    def __init__(self, client: AsyncClient, exported: Mapping[str, str], file_name: str) -> None:
        self.in_doubt: list[str] = []
        self._client, self._exported = client, exported
        self._file = zlib.crc32(file_name.encode(errors="replace"))
        self._records: dict[str, Record] = {}
        self._new: dict[str, Record] = {}
        self._former_symbols: set[str] = set()

    async def read(self) -> None:
        """Load the records. Raises UnreadableRecord."""
        for row in await self._client.list_records(NAMESPACE):
            self._records[row.key] = decode_record(NAMESPACE, row.key, row.value, Record)
        for shard in (await self._client.shard_clients()).values():
            for row in await shard.list_records(FORMER_TERMS):
                former = decode_record(row.namespace, row.key, row.value, Instrument)
                self._former_symbols.add(former.symbol)

    def edited(
        self, symbol: str, listed: pb.Instrument | None, volume: int, entry: Values
    ) -> Values:
        """The entry without the listing values that nobody has edited. Raises FieldError."""
        record, given = self._records.get(symbol, {}), self._given(symbol, entry)
        if listed is None:
            self._refuse_former_symbol(symbol, given)
            self._new[symbol] = record | {
                key: record.get(key, KeyHistory()).after(now, None) for key, now in given.items()
            }
            return entry
        shown = dump(listed, Scale.of(listed)) | {VOLUME: decimal_of(volume, listed.qty_decimals)}
        values, movable = _listing_values(shown), self._movable(listed)
        kept, doubted = set(), set()
        for key, now in given.items():
            history, present = record.get(key, KeyHistory()), values.get(key, "0")
            related = history.related(now)
            is_first = not (now.exported or related)  # it may be older than the market's change
            is_edit = history.is_edit(now) and not (is_first and key in movable)
            is_rollback = now.value in history.since_move(present) and key != "status"
            is_sent = now.value != present and (is_edit or is_rollback)
            if now.value != present and not is_sent:
                kept.add(key)
                own = [one for one in related if one.file == now.file]
                if [one.value for one in (own or related)[-1:]] != [now.value]:
                    doubted.add(key)
            if (after := history.after(now, present if is_sent else None)) != history:
                self._new.setdefault(symbol, dict(record))[key] = after
        if symbol not in self._records and symbol not in self._exported:
            self._new.setdefault(symbol, {})  # a rename is noticed even without listing values
        if doubted:
            self.in_doubt.append(f"{symbol} ({', '.join(sorted(doubted))})")
        return _without(entry, kept)

    def stores(self) -> Iterator[Callable[[], Awaitable[object]]]:
        """The calls that record the file's values."""
        for symbol, values in self._new.items():
            yield partial(self._client.put_record, NAMESPACE, symbol, msgspec.json.encode(values))

    def _given(self, symbol: str, entry: Values) -> dict[str, FileValue]:
        pairs = (pair.partition(" ") for pair in self._exported.get(symbol, "").split(", "))
        exported = {key: value for key, _, value in pairs}
        absent = "none" if symbol in self._exported else ""
        return {
            key: FileValue(self._file, exported.get(key, absent), value)
            for key, value in _listing_values(entry).items()
        }

    def _refuse_former_symbol(self, symbol: str, given: Mapping[str, FileValue]) -> None:
        """An unchanged entry of a renamed instrument must not list a second one."""
        record = self._records.get(symbol, {})
        is_known = symbol in self._records or symbol in self._exported
        is_edited = any(record.get(key, KeyHistory()).is_edit(now) for key, now in given.items())
        if symbol in self._former_symbols and is_known and not is_edited:
            fix = (
                "write its new symbol, without opening positions in it. "
                f"`exctl instrument add` lists another {symbol}"
            )
            raise FieldError({"symbol": f"{symbol} has been renamed; {fix}"})

    def _movable(self, listed: pb.Instrument) -> set[str]:
        """The keys that trading or an adjustment has evidently had a chance to change."""
        if listed.symbol in self._former_symbols:
            return {PRICE, *ADJUSTED}
        return {PRICE} if listed.last_px else set()


def as_exported(entry: Values) -> str:
    """The listing values of an exported entry, from which `edited` tells what was changed since."""
    values = _listing_values(entry)
    # A retirement is also meant for another venue that the export is applied to.
    return ", ".join(f"{key} {value}" for key, value in values.items() if value != "retired")


def _listing_values(entry: Values) -> dict[str, str]:
    option = entry.get("option")
    nested = {f"option.{k}": v for k, v in option.items()} if isinstance(option, dict) else {}
    keys = KEYS if nested else {*KEYS} - {*ADJUSTED}  # only options are adjusted
    return {key: _canonical(value) for key, value in (entry | nested).items() if key in keys}


def _canonical(value: object) -> str:
    """A value's canonical text, which is equal for 3000, "3000.0" and 3e3."""
    with suppress(ValueError):
        return f"{parse_decimal(str(value)).normalize():f}"
    return str(value).strip().lower()


def _without(entry: Values, keys: set[str]) -> Values:
    kept = {key: value for key, value in entry.items() if key not in keys}
    if isinstance(option := kept.get("option"), dict):
        kept["option"] = {k: v for k, v in option.items() if f"option.{k}" not in keys}
    return kept
