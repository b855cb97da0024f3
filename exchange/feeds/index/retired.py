"""Find orders and trades that have left the engine in the event index.

What retention has pruned is not found. Event loop thread only.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from exchange.engine.port import OrderView
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.index_keys import retired_trades
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.readers.subscription import HistoryGone
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of, newest_first
from exchange.model.batches.order_marks import PAGE_IDS, PAGE_MASK, marked_orders, order_marks
from exchange.model.event import Accepted, Rejected, Repeated, TermsChanged
from exchange.model.orders.identity import former_id_key, id_key
from exchange.model.orders.retirement import RetiredRetry, TradesRetired
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.units import NS_PER_MS
from exchange.model.wire.codec import encode_batch, encode_event, event_at, event_spans

RETIRED_RETRIES = kinds_of(RetiredRetry)
_REJECTED = kinds_of(Rejected)
_KEYS_AT_ONCE = 128


class RetiredLookup:
    """Looks up finished orders and trades that have left the engine, in the event index.

    It reads in slices that do not delay order entry. Its generators yield None wherever the read
    scheduler may pause.
    """

    def __init__(self, history: EventIndex[Any], turns: ReadScheduler) -> None:
        self._history = history
        self._scheduler = turns

    async def orders(self, order_ids: Iterable[int]) -> dict[int, OrderView]:
        """The final state of the finished ones among these orders, by order id."""
        pages: defaultdict[int, set[int]] = defaultdict(set)
        for order_id in order_ids:
            pages[order_id // PAGE_IDS].add(order_id % PAGE_IDS)
        rows = (row for page, slots in pages.items() for row in self._finished(page, slots))
        return {view.order.order_id: view for view in await self._scheduler.read(rows)}

    def _finished(self, page: int, wanted_slots: set[int]) -> Iterator[OrderView | None]:
        """The final state of the finished orders in some slots of one page of order ids."""
        views: dict[int, OrderView] = {}
        seq = 0
        while rows := self._history.order_batches(page & PAGE_MASK, seq, _KEYS_AT_ONCE):
            last_batch_seq, _ = rows[-1]
            seq = last_batch_seq + 1
            for first_seq, slots in rows:
                yield None
                if not wanted_slots.isdisjoint(memoryview(slots).cast("H")):
                    with suppress(HistoryGone):
                        yield from _update_views(
                            self._history.batch_at(first_seq), page, wanted_slots, views
                        )
        yield from (view for view in views.values() if not view.order.leaves_qty)

    async def rejected(self, member_id: int, key: int, time_ms: int) -> OrderView | None:
        """A new order that was rejected in a given millisecond, by the `id_key` of its id."""
        with suppress(HistoryGone):
            for view in await self._scheduler.read(self._rejections(time_ms)):
                order = view.order
                client_id = order.member_id, order.cl_ord_id, order.id_scope
                if order.member_id != member_id:
                    continue
                if key in {id_key(*client_id), former_id_key(*client_id)}:
                    return view
        return None

    def _rejections(self, time_ms: int) -> Iterator[OrderView | None]:
        """The new orders that were rejected in one millisecond, which it finds by bisection."""
        history = self._history
        seq = history.first_seq
        end = history.last_seq + 1
        while seq < end:
            batch = history.batch_at((seq + end) // 2)
            if batch.head.ts_ns // NS_PER_MS < time_ms:
                seq = batch.head.last_seq + 1
            else:
                end = batch.previous_seq + 1
            yield None
        while seq <= history.last_seq:
            batch = history.batch_at(seq)
            ts_ns = batch.head.ts_ns
            seq = batch.head.last_seq + 1
            if ts_ns // NS_PER_MS > time_ms:
                return
            yield None
            for _, _, event in batch.of_kinds(_REJECTED):
                if isinstance(event, Rejected):
                    yield OrderView(event.order, event.reason, ts_ns, ts_ns)

    def time_of(self, seq: int) -> int:
        """The log time of an event; 0 if it is no longer kept."""
        with suppress(HistoryGone):
            if self._history.first_seq <= seq <= self._history.last_seq:
                return self._history.batch_at(seq).head.ts_ns
        return 0

    def trade(self, trade_id: int) -> TradeRecord | None:
        """A trade as it stood when it was retired."""
        with suppress(HistoryGone):
            batch = self._history.retiring_batch(trade_id)
            if batch:
                offset = max(at for first_id, at in retired_trades(batch) if first_id <= trade_id)
                event = event_at(batch.raw, offset)
                if isinstance(event, TradesRetired):
                    matches = (trade for trade in event.trades if trade.trade_id == trade_id)
                    return next(matches, None)
        return None

    async def complete_retries(self, batch: EventBatch) -> EventBatch:
        """A copy of a batch for answers, with a full `Repeated` for each `RetiredRetry`."""
        rows = await self._scheduler.read(newest_first(batch, RETIRED_RETRIES))
        retries = [
            (seq, command_no, event)
            for seq, command_no, event in rows
            if isinstance(event, RetiredRetry)
        ]
        views = await self.orders(event.order.order_id for _, _, event in retries)
        head = batch.head
        raw = batch.raw
        records = [raw[start:end] for _, start, end in event_spans(raw)]
        replacements = (
            (seq, encode_event(_repeated(event, views.get(event.order.order_id)), command_no))
            for seq, command_no, event in retries
        )
        async for page in self._scheduler.pages(replacements):
            for seq, record in page:
                records[seq - head.first_seq] = record
        return EventBatch(encode_batch(head.log_index, head.ts_ns, head.first_seq, records))


def _repeated(retry: RetiredRetry, view: OrderView | None) -> Repeated:
    order = view.order if view else retry.order
    return Repeated(retry.outcome, retry.reason, order, retry.cl_ord_id, retry.orig_cl_ord_id)


def _update_views(
    batch: EventBatch, page: int, wanted_slots: set[int], views: dict[int, OrderView]
) -> Iterator[None]:
    """Update `views` from one batch. A bust can change a finished order, so all are read."""
    ts_ns = batch.head.ts_ns
    marks = ((slots, offsets) for at, slots, offsets in order_marks(batch.raw) if at == page)
    slots, offsets = next(marks, (b"", b""))  # An id of another shard has none.
    for slot, offset in zip(
        memoryview(slots).cast("H"), memoryview(offsets).cast("I"), strict=True
    ):
        if slot not in wanted_slots:
            continue
        event = event_at(batch.raw, offset)
        order_id = page * PAGE_IDS + slot
        order = next(order for order in marked_orders(event) if order.order_id == order_id)
        view = views.setdefault(slot, OrderView(order, 0, ts_ns, ts_ns))
        if isinstance(event, TermsChanged):
            views[slot] = view._replace(terms=event.terms)
        elif not isinstance(event, Accepted):
            ended_ns = ts_ns if view.order.leaves_qty else view.last_ts_ns
            views[slot] = view._replace(order=order, last_ts_ns=ended_ns)
        yield None
