"""The keys of an instrument that the venue itself changes: by a close, corporate action or expiry.

A venue file must not set them back. A record per symbol keeps the values that files have had, an
export carries those that it was written with, and a key is sent only if it has none of them.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Container, Iterator, Mapping
from contextlib import suppress
from functools import partial

import msgspec

from exchange.client import AsyncClient, decimal_of
from exchange.client import messages as pb
from exchange.feeds.records import decode_record
from exchange.model import former_terms
from exchange.model.decimals import parse_decimal
from exchange.model.instrument import Instrument
from exchange.venue.fields import FieldError, Scale, Values, dump

NAMESPACE = "venue.listing"
PRICE, VOLUME = "reference_price", "average_daily_volume"
ADJUSTED = ("contract_multiplier", "option.strike_price", "option.underlying")
KEYS = (PRICE, *ADJUSTED, VOLUME, "status")
RECENT_KEPT = 16
Applied = dict[str, list[str]]


class ListingValues:
    """`await read()`, pass each entry through `edited`, and run `stores` once all is applied.

    Attributes:
        in_doubt: the symbols that keep a value although the file may have been meant to change it.
    """

    def __init__(self, client: AsyncClient, exported: Mapping[str, str]) -> None:
        self.in_doubt: list[str] = []
        self._client, self._exported = client, exported
        self._applied: dict[str, Applied] = {}
        self._new: dict[str, Applied] = {}
        self._former_symbols: set[str] = set()

    async def read(self) -> None:
        """Load the records. Raises UnreadableRecord."""
        for row in await self._client.list_records(NAMESPACE):
            self._applied[row.key] = decode_record(NAMESPACE, row.key, row.value, Applied)
        for shard in (await self._client.shard_clients()).values():
            for row in await shard.list_records(former_terms.NAMESPACE):
                former = decode_record(row.namespace, row.key, row.value, Instrument)
                self._former_symbols.add(former.symbol)

    def edited(
        self, symbol: str, listed: pb.Instrument | None, volume: int, entry: Values
    ) -> Values:
        """The entry without the listing values that nobody has edited. Raises FieldError."""
        given, known = _listing_values(entry), self._applied.get(symbol, {})
        is_export, written = symbol in self._exported, self._exported.get(symbol, "").split(", ")
        is_first = not is_export and symbol not in self._applied
        applied = {key for key, value in given.items() if value in known.get(key, ())}
        exported = {key for key, value in given.items() if f"{key} {value}" in written}
        if listed is None:
            if symbol in self._former_symbols and not is_first and applied | exported == {*given}:
                fix = (
                    "write its new symbol, without opening positions in it. "
                    f"`exctl instrument add` lists another {symbol}"
                )
                raise FieldError({"symbol": f"{symbol} has been renamed; {fix}"})
            self._remember(symbol, given, sent=given)
            return entry
        shown = dump(listed, Scale.of(listed)) | {VOLUME: decimal_of(volume, listed.qty_decimals)}
        present, movable = _listing_values(shown), self._movable(listed)
        differing = {key for key in given if given[key] != present.get(key, "0")}
        if is_export:  # its unedited values are not recorded, so they hide no other file's
            applied = {key for key in applied if given[key] == known[key][-1]}
            filed = {key for key in known if present.get(key) == known[key][-1]} - {"status"}
            kept = (differing & (applied | exported)) - (filed - movable)
            edits = (differing - kept) | (given.keys() - exported)
            if edits:
                self._remember(symbol, {key: given[key] for key in edits}, sent=edits)
        else:
            kept = differing & (applied | (movable - known.keys()))
            self._remember(symbol, given, sent=differing - kept)
        if doubted := kept - applied:
            self.in_doubt.append(f"{symbol} ({', '.join(sorted(doubted))})")
        return _without(entry, kept)

    def stores(self) -> Iterator[Callable[[], Awaitable[object]]]:
        """The calls that record the file's values."""
        for symbol, values in self._new.items():
            yield partial(self._client.put_record, NAMESPACE, symbol, msgspec.json.encode(values))

    def _remember(self, symbol: str, given: dict[str, str], sent: Container[str]) -> None:
        """The value sent last ends its list. An export's edit keeps other files' values."""
        values = dict(self._applied.get(symbol, {}))
        for key, value in given.items():
            earlier = values.get(key, [])
            others = [one for one in earlier if one != value]
            others = others[:1] + others[1:][-RECENT_KEPT:]
            if key in sent:
                values[key] = [*others, value] if symbol in self._exported else [value]
            elif value not in earlier:
                values[key] = [value, *others]
        if values != self._applied.get(symbol):
            self._new[symbol] = values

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
    """The same text for 3000, "3000.0" and 3e3."""
    with suppress(ValueError):
        return f"{parse_decimal(str(value)).normalize():f}"
    return str(value).strip().lower()


def _without(entry: Values, keys: set[str]) -> Values:
    kept = {key: value for key, value in entry.items() if key not in keys}
    if isinstance(option := kept.get("option"), dict):
        kept["option"] = {k: v for k, v in option.items() if f"option.{k}" not in keys}
    return kept
