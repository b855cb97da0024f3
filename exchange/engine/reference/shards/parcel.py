"""A symbol in transit: its rows, and their bytes in a run of records (R15.3).

The bytes are the lists of `Parcel` in order, each as a u64 count and then rows of u16 length and
content, followed by the 16-byte xxh3_128 of all that. Ids are those of the shard that it left.
The lists from `margins` on need rules version 10. `valuations` needs version 11, and is left out
while it is empty.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec
import xxhash

from exchange.engine.reference.control.matching_state import PriceDiscovery, TradingHours
from exchange.engine.reference.orders.bracket_book import BracketExit
from exchange.engine.reference.snapshot import rows, session_sections
from exchange.engine.reference.snapshot.discovery_sections import PRICE_DISCOVERY, TRADING_HOURS
from exchange.engine.reference.snapshot.order_sections import BRACKET_EXIT
from exchange.engine.reference.snapshot.retirement_sections import PAIR, PairRow
from exchange.model.layout import CodecError, Layout
from exchange.model.market.corporate_action import PositionLimitAdjusted
from exchange.model.market.dark import DarkRules
from exchange.model.market.instrument import Instrument
from exchange.model.market.matching_rules import MatchingRules
from exchange.model.market.trading_rules import ScheduleStep, TradingRules
from exchange.model.money.margin import MarginTerms
from exchange.model.money.risk import FeeSchedule, Restriction
from exchange.model.money.valuation import ValuationChanged
from exchange.model.orders.order_state import OrderState
from exchange.model.orders.quote_protection import QuoteProtection
from exchange.model.orders.terms import NO_TERMS, ORDER_TERMS, OrderTerms
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_10, RULES_11, RULES_12
from exchange.model.wire import margin_records, records, risk_records

_COUNT, _LENGTH = struct.Struct("<Q"), struct.Struct("<H")
_DIGEST_BYTES = 16


class MovedSymbol(msgspec.Struct, frozen=True, gc=False):
    """An instrument that moves between shards, with its rules and its trading day's state."""

    exported_ns: int
    phase: int
    halted_from: int
    holds: int
    is_barred: int
    levels_tripped: int
    has_traded: int
    auction_close: int
    dynamic_base: int
    last_price: int
    last_qty: int
    peg_bid: int
    peg_ask: int
    adv_qty: int
    rules: TradingRules
    dark_rules: DarkRules
    instrument: Instrument


class MovedAccount(msgspec.Struct, frozen=True, gc=False):
    """An account's holding in a symbol that moves between shards, with the funds that follow."""

    account_id: int
    member_id: int
    qty: int
    cost: int
    realised: int
    opened_qty: int
    cash: int
    base: int


class MovedOrder(msgspec.Struct, frozen=True, gc=False):
    """An open order in a symbol that moves between shards."""

    entry_ts_ns: int
    order: OrderState
    shown_qty: int = 0
    linked_id: int = 0
    is_waiting: int = 0
    worst_price: int = 0
    cap_price: int = 0
    terms: OrderTerms = NO_TERMS


class UsedId(msgspec.Struct, frozen=True, gc=False, order=True):
    """A used client order id that moves with its symbol to another shard, as its `id_key`."""

    member_id: int
    key: int


class Parcel(NamedTuple):
    """All state of a symbol that moves between shards: terms, orders, positions and funds.

    `places` has the lit queues in priority order, then the dark one.
    """

    head: list[MovedSymbol]
    trail: list[session_sections.TrailRow]
    late: list[session_sections.LateMinuteRow]
    schedule: list[ScheduleStep]
    fees: list[FeeSchedule]
    restrictions: list[Restriction]
    protections: list[QuoteProtection]
    accounts: list[MovedAccount]
    orders: list[MovedOrder]
    places: list[rows.QueueRow]
    triggered: list[rows.TriggeredRow]
    exits: list[BracketExit]
    used_ids: list[UsedId]
    margins: list[MarginTerms]
    matching: list[MatchingRules]
    position_limits: list[PositionLimitAdjusted]
    earlier_ids: list[PairRow]
    valuations: Sequence[ValuationChanged] = ()


class ParcelAnnex(NamedTuple):
    """Further state of a symbol that moves between shards, from rules version 12 on.

    It is left out if it is all as in a new listing.

    `moved_credit.py` describes the rows of `credit`.
    """

    hours: Sequence[TradingHours] = ()
    discovery: Sequence[PriceDiscovery] = ()
    credit: Sequence[MovedAccount] = ()


NO_ANNEX = ParcelAnnex()
_MOVED_ACCOUNT = Layout(
    MovedAccount,
    "account_id u32, member_id u32, qty i64, cost i256, realised i256, opened_qty i256,"
    "cash i256, base i256",
)
PARCEL_LAYOUTS: tuple[Layout[Any], ...] = (
    Layout(
        MovedSymbol,
        "exported_ns u64, phase u8, halted_from u8, holds u8, is_barred u8, levels_tripped u8,"
        "has_traded u8, auction_close i64, dynamic_base i64, last_price i64, last_qty i64,"
        "peg_bid i64, peg_ask i64, adv_qty i64, rules record, dark_rules record, instrument record",
        records.TRADING_RULES,
        records.DARK_RULES,
        records.INSTRUMENT,
    ),
    session_sections.TRAIL_ROW,
    session_sections.LATE_MINUTE_ROW,
    records.SCHEDULE_STEP,
    risk_records.FEE_SCHEDULE,
    risk_records.RESTRICTION,
    records.QUOTE_PROTECTION,
    _MOVED_ACCOUNT,
    Layout(
        MovedOrder,
        "entry_ts_ns u64, order record | shown_qty i64, linked_id u64, is_waiting u8,"
        "worst_price i64, cap_price i64, terms record",
        records.ORDER_STATE,
        ORDER_TERMS,
    ),
    rows.QUEUE_ROW,
    rows.TRIGGERED_ROW,
    BRACKET_EXIT,
    Layout(UsedId, "member_id u32, key u64"),
    margin_records.MARGIN_TERMS,
    margin_records.MATCHING_RULES,
    margin_records.POSITION_LIMIT,
    PAIR,
    margin_records.VALUATION,
    TRADING_HOURS,
    PRICE_DISCOVERY,
    _MOVED_ACCOUNT,
)
_LISTS_OF_RULES_9 = Parcel._fields.index("margins")
_LISTS_OF_RULES_10 = Parcel._fields.index("valuations")
_LISTS_OF_RULES_11 = len(Parcel._fields)


def pack(parcel: Parcel, rules_version: int, annex: ParcelAnnex = NO_ANNEX) -> bytes:
    parts = []
    count = _LISTS_OF_RULES_10 if rules_version >= RULES_10 else _LISTS_OF_RULES_9
    count += bool(parcel.valuations)
    lists: Sequence[Sequence[Any]] = (*parcel, *annex) if any(annex) else parcel[:count]
    for layout, listed in zip(PARCEL_LAYOUTS, lists, strict=False):
        encoded = [layout.encode(row) for row in listed]
        parts += [_COUNT.pack(len(encoded)), *(_LENGTH.pack(len(row)) + row for row in encoded)]
    data = b"".join(parts)
    return data + xxhash.xxh3_128_digest(data)


def unpack(data: bytes, rules_version: int = NEWEST_RULES) -> Parcel | None:
    """The parcel in these bytes; None if they are damaged, incomplete or of newer rules."""
    found = unpack_with_annex(data, rules_version)
    return found[0] if found else None


def unpack_with_annex(data: bytes, rules_version: int) -> tuple[Parcel, ParcelAnnex] | None:
    """The parcel and its annex; None if the bytes are damaged, incomplete or of newer rules."""
    data, digest = data[:-_DIGEST_BYTES], data[-_DIGEST_BYTES:]
    if xxhash.xxh3_128_digest(data) != digest:
        return None
    lists: list[list[Any]] = []
    at = 0
    try:
        for layout in PARCEL_LAYOUTS:
            if len(lists) >= _LISTS_OF_RULES_9 and at == len(data):
                lists.append([])
                continue
            if len(lists) >= _LISTS_OF_RULES_9 and rules_version < RULES_10:
                return None
            if len(lists) >= _LISTS_OF_RULES_10 and rules_version < RULES_11:
                return None
            if len(lists) >= _LISTS_OF_RULES_11 and rules_version < RULES_12:
                return None
            (count,) = _COUNT.unpack_from(data, at)
            at += _COUNT.size
            lists.append([])
            for _ in range(count):
                start = at + _LENGTH.size
                at = start + _LENGTH.unpack_from(data, at)[0]
                if at > len(data):
                    return None
                lists[-1].append(layout.decode(data, start, at, max(rules_version, RULES_10)))
    except struct.error, CodecError:
        return None
    if len(lists[0]) != 1:
        return None
    return Parcel(*lists[:_LISTS_OF_RULES_11]), ParcelAnnex(*lists[_LISTS_OF_RULES_11:])
