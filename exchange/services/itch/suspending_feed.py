"""Continues a session that release 0.2.0 began, whose sequence numbers must keep their meaning.

It carries only instruments whose limits fit, and takes one off the feed while it has an order that
does not.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from exchange.feeds.market.order_queues import BookAction, BookChange, unpack_changes
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.market.instrument import Instrument
from exchange.model.notation.nasdaq_limits import FIELD_MAX, PRICE_UNIT, limits_refusal
from exchange.model.wire.codec import EventRecord
from exchange.native.topics import SCAN
from exchange.services.itch.config import SessionContent
from exchange.services.itch.feed import Encoding, ItchFeed, stock_of


class SuspendingFeed(ItchFeed):
    """The ITCH encoder that continues a session of release 0.2.0.

    It takes an instrument off the feed while that has an order which does not fit.
    """

    _ENCODING = Encoding(0)

    def __init__(self, image: MarketImage, content: SessionContent) -> None:
        self._suspended: dict[int, Instrument] = {}
        super().__init__(image, content)

    def native_encoding(self) -> None:
        """Any order can suspend an instrument, so the relay cannot encode this feed."""

    def refusal(self, instrument: Instrument) -> str:
        if instrument.instrument_id in self._suspended:
            return "it has an order that ITCH cannot hold"
        return limits_refusal(instrument.instrument_id, instrument)

    def _is_expected(self, instrument: Instrument) -> bool:
        is_named = instrument.symbol in self._content.symbols
        return is_named or instrument.instrument_id in self._suspended

    def _apply_trading(self, batches: Sequence[EventBatch]) -> Iterator[bytes]:
        for batch in batches:
            messages, unfit = self._encode(changes := self._queues.apply(batch))
            if unfit or self._suspended:
                self._ts_ns = batch.head.ts_ns
                messages = self._messages(changes, [])
            yield messages
        self.market.note_position(batches[-1])
        self._ts_ns = self.market.ts_ns

    def _messages(self, changes: bytes, controls: list[EventRecord]) -> bytes:
        out = [self._suspend(number, changes) for number in self._encode(changes)[1]]
        out.append(super()._messages(changes, controls))
        if self._suspended:  # the order at fault may have left
            moved = {one.instrument_id for one in unpack_changes(changes) if _is_unfit(one)}
            again = [self._suspended.pop(n) for n in sorted(moved & set(self._suspended))]
            out += map(self._announce, self._admit(again))
        return b"".join(out)

    def _suspend(self, number: int, unsent: bytes) -> bytes:
        self._suspended[number] = self.listed[number]
        own = [one for one in unpack_changes(unsent) if one.instrument_id == number]
        held = {one.reference for one in (*own, *unpack_changes(self._queues.displayed(number)))}
        held -= {0, *(one.reference for one in own if one.action == BookAction.ADD)}
        return self._withdraw(number, held)

    def _relist(self, changed: dict[int, Instrument]) -> list[bytes]:
        for number in changed:
            self._suspended.pop(number, None)
        return super()._relist(changed)

    def _carries(self, instrument: Instrument) -> bool:
        if not super()._carries(instrument):
            return False
        number = instrument.instrument_id
        table = self._table_with(number, stock_of(instrument))
        if SCAN.itch(self._queues.displayed(number), table, self._options)[1]:
            self._suspended[number] = instrument
        return number not in self._suspended


def _is_unfit(change: BookChange) -> bool:
    """Whether a change concerns a price or quantity that does not fit."""
    prices = change.price, change.trade_price
    is_large = change.qty + change.remaining > FIELD_MAX or max(prices) > FIELD_MAX * PRICE_UNIT
    return is_large or any(price % PRICE_UNIT for price in prices)
