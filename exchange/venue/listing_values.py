"""The keys of an instrument that the venue itself changes: by a close, corporate action or expiry.

A venue file must not set them back. A record per symbol keeps the values that a file last had, and
a key is sent only if the file has changed it since.
"""

from __future__ import annotations

from contextlib import suppress
from decimal import Decimal, DecimalException

import msgspec

from exchange.client import AsyncClient
from exchange.client import messages as pb
from exchange.feeds.records import decode_record
from exchange.model import former_terms
from exchange.model.instrument import Instrument
from exchange.venue.fields import FieldError, Scale, Values, dump
from exchange.venue.state import for_each

NAMESPACE = "venue.listing"
PRICE = "reference_price"
ADJUSTED = ("contract_multiplier", "option.strike_price", "option.underlying")
KEYS = (PRICE, *ADJUSTED, "average_daily_volume", "status")


class ListingValues:
    """`await read()`, pass each entry through `edited`, and `await store()` once all is applied.

    Attributes:
        in_doubt: the symbols that keep a value although the file may have been meant to change it.
    """

    def __init__(self, client: AsyncClient) -> None:
        self.in_doubt: list[str] = []
        self._client = client
        self._applied: dict[str, dict[str, str]] = {}
        self._new: dict[str, dict[str, str]] = {}
        self._former_symbols: set[str] = set()

    async def read(self) -> None:
        """Load the records. Raises UnreadableRecord."""
        for row in await self._client.list_records(NAMESPACE):
            self._applied[row.key] = decode_record(NAMESPACE, row.key, row.value, dict[str, str])
        for shard in (await self._client.shard_clients()).values():
            for row in await shard.list_records(former_terms.NAMESPACE):
                former = decode_record(row.namespace, row.key, row.value, Instrument)
                self._former_symbols.add(former.symbol)

    def edited(self, symbol: str, listed: pb.Instrument | None, entry: Values) -> Values:
        """The entry without the listing values that were applied before. Raises FieldError."""
        given, applied = _listing_values(entry), self._applied.get(symbol)
        if (merged := (applied or {}) | given) != applied:
            self._new[symbol] = merged
        elif listed is None and symbol in self._former_symbols:
            fix = (
                "write its new symbol, without opening positions in it. "
                f"`exctl instrument add` lists another {symbol}"
            )
            raise FieldError({"symbol": f"{symbol} has been renamed; {fix}"})
        if listed is None:
            return entry
        if applied is None:
            return _without(entry, self._moved(listed, given))
        return _without(entry, {key for key in given if given[key] == applied.get(key)})

    async def store(self) -> None:
        """Record the file's values."""
        put, new = self._client.put_record, self._new
        await for_each(new, lambda symbol: put(NAMESPACE, symbol, msgspec.json.encode(new[symbol])))

    def _moved(self, listed: pb.Instrument, given: dict[str, str]) -> set[str]:
        """Without a record, a difference counts as the venue's if the venue can have made it."""
        movable = {PRICE} if listed.last_px else set()
        if listed.symbol in self._former_symbols:
            movable |= {PRICE, *ADJUSTED}
        present = _listing_values(dump(listed, Scale.of(listed)))
        if moved := {key for key in movable & given.keys() if given[key] != present.get(key, "0")}:
            self.in_doubt.append(f"{listed.symbol} ({', '.join(sorted(moved))})")
        return moved


def _listing_values(entry: Values) -> dict[str, str]:
    option = entry.get("option")
    nested = {f"option.{k}": v for k, v in option.items()} if isinstance(option, dict) else {}
    return {key: _canonical(value) for key, value in (entry | nested).items() if key in KEYS}


def _canonical(value: object) -> str:
    """The same text for 3000, "3000.0" and 3e3."""
    with suppress(DecimalException):
        return str(Decimal(str(value)).normalize())
    return str(value).strip().lower()


def _without(entry: Values, keys: set[str]) -> Values:
    kept = {key: value for key, value in entry.items() if key not in keys}
    if isinstance(option := kept.get("option"), dict):
        kept["option"] = {k: v for k, v in option.items() if f"option.{k}" not in keys}
    return kept
