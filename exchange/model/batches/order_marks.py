"""Where an event batch begins, ends or gives terms to orders, by pages of order ids."""

from __future__ import annotations

from array import array
from typing import Final

from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.event import Accepted, Canceled, Event, Expired, OrderState, TermsChanged, Trade
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.wire.codec import event_at, event_spans
from exchange.native.topics import SCAN

PAGE_IDS: Final = 4096
PAGE_MASK: Final = 0xFFFF_FFFF
"""The bits of a page number that the event index holds. The shard number is above them."""


def marked_orders(event: Event) -> list[OrderState]:
    """The orders that an event begins, ends, gives terms to, or revises after their end."""
    if isinstance(event, Trade | TradeBusted | TradeCorrected):
        return [order for order in (event.buy, event.sell) if not order.leaves_qty]
    return [event.order] if isinstance(event, Accepted | TermsChanged | Canceled | Expired) else []


def order_marks(batch: bytes) -> list[tuple[int, bytes, bytes]]:
    """For each page: its number, the ids within it (u16) and the offsets of their events (u32)."""
    found = SCAN.order_marks(batch) if NATIVE_SCAN else None
    return order_marks_plain(batch) if found is None else found


def order_marks_plain(batch: bytes) -> list[tuple[int, bytes, bytes]]:
    """As `order_marks`, without the native scanner."""
    pages: dict[int, tuple[array[int], array[int]]] = {}
    for _, offset, _ in event_spans(batch):
        for order in marked_orders(event_at(batch, offset)):
            slots, offsets = pages.setdefault(order.order_id // PAGE_IDS, (array("H"), array("I")))
            slots.append(order.order_id % PAGE_IDS)
            offsets.append(offset)
    return [(no, bytes(slots), bytes(offsets)) for no, (slots, offsets) in sorted(pages.items())]
