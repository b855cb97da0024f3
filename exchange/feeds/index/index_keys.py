"""The keys of the event index.

| index key                                          | value          | asks for                |
|----------------------------------------------------|----------------|-------------------------|
| "T" instrument_id u32 trade_id u64, big-endian     | seq u64        | trades of an instrument,|
|                                                    |                | the first of each batch |
| "R" instrument_id u32 trade_id u64, big-endian     | exec_type u8,  | what became of a trade, |
|                                                    | price, qty i64 | bust or last correction |
| "M" member_id u32 first_seq of the batch u64       | empty          | batches of a member     |
| "A" account_id u32 first_seq of the batch u64      | empty          | its other changes       |
| "O" page of order ids u32, first_seq u64           | ids, u16 each  | `order_marks.py`        |
| "C" 0 u32, last of consecutive order ids u64       | accounts, u32  | `order_accounts.py`     |
| "X" 0 u32, first trade id that it retires u64      | first_seq u64  | records of old trades   |
| "D" 0 u32, first_seq of the batch u64              | empty          | ends of trading days    |
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from exchange.feeds.index.ports import IndexKeys
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.batches.order_marks import PAGE_MASK, order_marks
from exchange.model.enums import ExecType
from exchange.model.event import Event, EventKind, Trade, TradingDayChanged
from exchange.model.money.risk_event import (
    CashAdjusted,
    PositionAdjusted,
    TradeBusted,
    TradeCorrected,
    TradeFees,
    VariationSettled,
)
from exchange.model.wire.codec import RECORD_HEAD_SIZE, event_spans

KEY = struct.Struct(">cIQ")
KEY_OWNER_BYTES = 5
"""The length of a key's prefix, which has its kind and its owner."""

SEQ_VALUE = struct.Struct(">Q")
REVISED_VALUE = struct.Struct(">Bqq")
EXEC_TYPES: dict[type, ExecType] = {
    Trade: ExecType.TRADE,
    TradeBusted: ExecType.TRADE_CANCEL,
    TradeCorrected: ExecType.TRADE_CORRECT,
}
"""The ExecType (FIX 150) with which each kind of trade event is published."""

_RARE = kinds_of(TradeBusted, TradeCorrected, TradingDayChanged)

MOVES = kinds_of(
    Trade, TradeBusted, TradeCorrected, TradeFees, CashAdjusted, PositionAdjusted, VariationSettled
)
"""The events that change balances, which are those for which `accounts_of` names an account."""


class Revision(NamedTuple):
    """The state of a trade after a bust (TRADE_CANCEL) or a correction (TRADE_CORRECT)."""

    exec_type: int
    price: int
    qty: int


def number_in(key: bytes) -> int:
    """The number at the end of a key, which orders the keys of one kind and owner."""
    _kind, _owner, number = KEY.unpack(key)
    return int(number)


def accounts_of(event: Event) -> tuple[int, ...]:
    """The accounts whose money or securities an event moves; the buyer's first."""
    match event:
        case (
            Trade(buy=buy, sell=sell)
            | TradeBusted(buy=buy, sell=sell)
            | TradeCorrected(buy=buy, sell=sell)
        ):
            return buy.account_id, sell.account_id
        case TradeFees(buy_account_id=buyer, sell_account_id=seller):
            return buyer, seller
        case (
            CashAdjusted(account_id=account_id)
            | PositionAdjusted(account_id=account_id)
            | VariationSettled(account_id=account_id)
        ):
            return (account_id,)
        case _:
            return ()


def index_keys(batch: EventBatch) -> IndexKeys:
    """The index keys of a batch (module docstring), in the order of its events."""
    head = batch.head
    concerned = batch.overview.concerned
    keys = [
        (KEY.pack(b"T", instrument_id, trade_id), SEQ_VALUE.pack(seq))
        for seq, instrument_id, trade_id in concerned.trades
    ]
    keys += rare_keys(batch)
    for kind, owners in ((b"M", concerned.members), (b"A", concerned.accounts)):
        keys += [(KEY.pack(kind, owner, head.first_seq), b"") for owner in owners]
    keys += [
        (KEY.pack(b"O", page & PAGE_MASK, head.first_seq), slots)
        for page, slots, _ in order_marks(batch.raw)
    ]
    for first_trade_id, _ in islice(retired_trades(batch), 1):
        keys.append((KEY.pack(b"X", 0, first_trade_id), SEQ_VALUE.pack(head.first_seq)))
    return keys


def rare_keys(batch: EventBatch) -> IndexKeys:
    """The "R" and "D" keys of a batch."""
    if not batch.kinds & _RARE.mask:
        return ()
    values_by_key: dict[bytes, bytes] = {}
    for _, _, event in batch.of_kinds(_RARE):
        if isinstance(event, TradeBusted | TradeCorrected):
            key = KEY.pack(b"R", event.instrument_id, event.trade_id)
            values_by_key[key] = REVISED_VALUE.pack(EXEC_TYPES[type(event)], event.price, event.qty)
        else:
            values_by_key[KEY.pack(b"D", 0, batch.head.first_seq)] = b""
    return list(values_by_key.items())


def retired_trades(batch: EventBatch) -> Iterator[tuple[int, int]]:
    """First trade id and offset of each TradesRetired event; they come first in a batch."""
    for kind, offset, _ in event_spans(batch.raw):
        if kind == EventKind.HISTORY_STARTED:
            continue
        if kind != EventKind.TRADES_RETIRED:
            return
        (first_trade_id,) = struct.unpack_from("<Q", batch.raw, offset + RECORD_HEAD_SIZE)
        yield first_trade_id, offset
