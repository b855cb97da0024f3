"""Blocks, the unit in which records are stored, and the Merkle leaves made from them."""

from __future__ import annotations

import secrets
import struct
from collections.abc import Iterator, Sequence
from functools import cache, cached_property
from hashlib import shake_128
from itertools import starmap
from typing import Any

import msgspec
import zstandard

from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch, kinds_in
from exchange.model.batches.event_columns import columns, fields, rows
from exchange.model.event import EventKind, Trade
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.wire.codec import BATCH_HEAD_SIZE, RECORD_HEAD_SIZE, event_at
from exchange.model.wire.records import EVENT_KIND, EVENTS
from exchange.native.topics import FOLD
from exchange.schedule.moments import show_moment
from exchange.services.audit.access_records import Access, AccessSummary, records_of
from exchange.services.audit.heads import NotAuthentic
from exchange.services.audit.merkle import leaf_hash
from exchange.services.runtime.lookups import account_names

TRADES = (Trade, TradeBusted, TradeCorrected)
TRADE_KINDS = frozenset(EVENT_KIND[one] for one in TRADES)
SALT_BYTES = 16
BYTES_MAX = 256 << 20
_COUNT = slice(4, 8)  # of the events, in the head of a batch
_SPAN = struct.Struct("<HB")  # length and kind of an event record
_EVENT = struct.Struct("<cQQQ")  # b"E", seq, time, log index


class AuditBlock(msgspec.Struct, array_like=True, dict=True):
    """A storage block of the audit trail: the events of some batches, then access events.

    Attributes:
        seed: gives each leaf a salt, so that nobody can guess a record from a hash in a proof.
        labels: for each trade, its symbol, scales and parties, which a receipt needs.
    """

    seed: bytes
    raw_batches: list[bytes]
    labels: list[bytes]
    raw_access: list[bytes]

    @classmethod
    def of(
        cls, batches: list[EventBatch], access: Sequence[Access], directory: Directory
    ) -> AuditBlock:
        @cache
        def label(instrument_id: int, *accounts: int) -> bytes:
            listed = directory.instrument(instrument_id)
            scales = *PriceScale.of(listed), listed.qty_decimals if listed else 0
            parties = ("/".join(account_names(directory, one)) for one in accounts)
            return msgspec.json.encode([directory.symbol(instrument_id), *scales, *parties])

        trades = rows(batches, TRADES, "instrument_id", "buy.account_id", "sell.account_id")
        block = cls(
            secrets.token_bytes(32),
            [batch.raw for batch in batches],
            list(starmap(label, trades)),
            records_of(access),
        )
        block.batches, block.outline = batches, AccessSummary(access)
        return block

    @classmethod
    def unpack(cls, data: bytes) -> AuditBlock:
        """The reverse of `pack`."""
        try:
            if not 0 <= zstandard.frame_content_size(data) <= BYTES_MAX:
                raise NotAuthentic(f"a block is larger than {BYTES_MAX} bytes")
            return msgspec.msgpack.decode(zstandard.decompress(data), type=cls)
        except (zstandard.ZstdError, msgspec.DecodeError) as error:
            raise NotAuthentic(f"a block is damaged: {error}") from error

    def pack(self) -> bytes:
        """The stored form."""
        return zstandard.compress(msgspec.msgpack.encode(self), 1)

    @cached_property
    def batches(self) -> list[EventBatch]:
        """The engine's events."""
        return list(map(EventBatch, self.raw_batches))

    @cached_property
    def access(self) -> list[AccessEvent]:
        """Logins, refusals, clock readings and the origins of commands."""
        return list(map(AccessEvent.FromString, self.raw_access))

    @cached_property
    def outline(self) -> AccessSummary:
        return AccessSummary(self.access)

    def leaf_hashes(self) -> bytes:
        """The hashes of `leaves`, in one string."""
        if FOLD is not None:
            events = sum(int.from_bytes(raw[_COUNT], "little") for raw in self.raw_batches)
            if events <= sum(map(len, self.raw_batches)) // RECORD_HEAD_SIZE:  # else it is damaged
                salts = shake_128(self.seed).digest(SALT_BYTES * (events + len(self.raw_access)))
                parts = map(tuple, (self.raw_batches, self.labels, self.raw_access))
                if (hashes := FOLD.leaf_hashes(*parts, salts)) is not None:
                    return bytes(hashes)
        return b"".join(map(leaf_hash, self.leaves()))

    def leaves(self) -> list[bytes]:
        """One salted leaf for each record."""
        records, labels, pack, span = [], iter(self.labels), _EVENT.pack, _SPAN.unpack_from
        try:
            for batch in self.batches:
                raw, (_, count, log_index, ts_ns, first_seq) = batch.raw, batch.head
                at = BATCH_HEAD_SIZE
                for seq in range(first_seq, first_seq + count):  # `event_spans` costs too much here
                    length, kind = span(raw, at)
                    if length < RECORD_HEAD_SIZE:
                        raise ValueError(f"event {seq} is too short")
                    record = pack(b"E", seq, ts_ns, log_index) + raw[at : at + length]
                    records.append(record + next(labels, b"") if kind in TRADE_KINDS else record)
                    at += length
                if at != len(raw):
                    raise ValueError(f"entry {log_index} does not end with its last event")
        except (ValueError, struct.error) as error:
            raise NotAuthentic(f"a block is damaged: {error}") from error
        records += [b"A" + event for event in self.raw_access]
        salts = shake_128(self.seed).digest(SALT_BYTES * len(records))
        starts = range(0, len(salts), SALT_BYTES)
        return [salts[at : at + SALT_BYTES] + one for at, one in zip(starts, records, strict=True)]


def trade_in(leaf: bytes) -> dict[str, str]:
    """What an authentic leaf says about a trade, bust or correction."""
    record = leaf[SALT_BYTES + _EVENT.size :]
    if leaf[SALT_BYTES] != ord("E") or not isinstance(trade := event_at(record, 0), TRADES):
        raise NotAuthentic("the record is not about a trade")
    _, seq, ts_ns, _ = _EVENT.unpack_from(leaf, SALT_BYTES)
    label = record[_SPAN.unpack_from(record)[0] :]
    symbol, decimals, offset, qty_decimals, buyer, seller = msgspec.json.decode(label)
    return {
        "kind": EventKind(EVENT_KIND[type(trade)]).name.lower(),
        "trade_id": str(trade.trade_id),
        "seq": str(seq),
        "time": show_moment(ts_ns),
        "symbol": symbol,
        "price": PriceScale(decimals, offset).text(trade.price),
        "qty": decimal_text(trade.qty, qty_decimals),
        "buyer": buyer,
        "seller": seller,
    }


def mentions(batches: Sequence[EventBatch], field: str) -> Iterator[tuple[Any, Any]]:
    """Columns of seq and value for each place, nested or not, where events have such a field."""
    present = kinds_in(batches)
    scans: dict[tuple[type, ...], list[str]] = {}
    for name, classes in _places(field).items():
        if any(present >> EVENT_KIND[one] & 1 for one in classes):
            scans.setdefault(classes, []).append(name)
    for classes, names in scans.items():
        found = columns(batches, classes, "seq", *names)
        yield from ((found["seq"], found[name]) for name in names)


@cache
def _places(field: str) -> dict[str, tuple[type, ...]]:
    places: dict[str, tuple[type, ...]] = {}
    for event, kind in EVENT_KIND.items():
        for name, _ in fields(EVENTS[kind]):
            if name.rpartition(".")[2] == field:
                places[name] = (*places.get(name, ()), event)
    return places
