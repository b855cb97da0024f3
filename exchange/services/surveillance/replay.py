"""The book around an alert, command by command, with the suspects' orders marked."""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Iterator
from itertools import chain, groupby
from operator import attrgetter
from typing import TYPE_CHECKING

from exchange.api.v1 import surveillance_service_pb2 as pb
from exchange.feeds.market.public_market import PublicMarket
from exchange.feeds.refdata.directory import Directory
from exchange.model import event as e
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import OrderFlag, Side
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.model.wire.codec import EventRecord
from exchange.services.runtime import lookups
from exchange.services.surveillance.detection.state import Alert

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

MARGIN_NS = 5 * NS_PER_S
SPAN_NS = 300 * NS_PER_S
FRAMES = 200
"""The suspects' commands, the others' and the evidence each get at most so many frames."""

DEPTH = 10
_KINDS = kinds_of(
    e.LevelChanged, e.Accepted, e.Canceled, e.Replaced, e.Expired, e.Restated, e.Trade
)


class _Book:
    """An order book that is rebuilt around a surveillance alert, with suspects' orders marked."""

    def __init__(self, alert: Alert, market: PublicMarket, directory: Directory) -> None:
        self._alert, self._directory = alert, directory
        sides = zip(Side, market.books.depth(alert.instrument_id), strict=True)
        self._levels = {int(side): {one.price: one.qty for one in rows} for side, rows in sides}
        self._marked: dict[int, e.OrderState] = {}

    def apply(self, records: list[EventRecord]) -> tuple[bool, bool]:
        """Whether a command changed the book, and whether it touched a suspect's order."""
        changed = touched = False
        instrument = self._alert.instrument_id
        for _, _, event in records:
            if isinstance(event, e.LevelChanged) and event.instrument_id == instrument:
                self._levels[event.side][event.price], changed = event.qty, True
                if not event.qty:
                    del self._levels[event.side][event.price]
            for order in filter(None, (getattr(event, n, None) for n in ("order", "buy", "sell"))):
                if order.instrument_id == instrument and order.account_id in self._alert.accounts:
                    self._marked[order.order_id], touched = order, True
                    if not order.leaves_qty or order.flags & (
                        OrderFlag.HIDDEN | OrderFlag.DARK_BOOK
                    ):
                        del self._marked[order.order_id]
        return changed, touched

    def side(self, side: Side) -> Iterator[pb.ReplayLevel]:
        own, units = Counter[int](), (self._directory, self._alert.instrument_id)
        for order in self._marked.values():
            own[order.price] += order.leaves_qty * (order.side == side)
        best = heapq.nlargest if side == Side.BUY else heapq.nsmallest
        for price, qty in best(DEPTH, self._levels[side].items()):
            yield pb.ReplayLevel(
                price=lookups.price_text(*units, price),
                qty=lookups.qty_text(*units, qty),
                suspect_qty=lookups.qty_text(*units, min(own[price], qty)) if own[price] else "",
            )


def replay(alert: Alert, directory: Directory, archive: HistoryArchive) -> pb.ReplayAlertResponse:
    """Frames from shortly before the evidence to shortly after it."""
    start_ns = max(alert.evidence[0].ts_ns, alert.ts_ns - SPAN_NS) - MARGIN_NS
    end_ns, evidence = alert.ts_ns + MARGIN_NS, {act.seq for act in alert.evidence}
    market = PublicMarket(archive.opening(start_ns, end_ns))
    book, response = _Book(alert, market, directory), pb.ReplayAlertResponse()
    if listed := directory.instrument(alert.instrument_id):
        response.tick_size = PriceScale.of(listed).steps.text(listed.tick_size)
        response.lot_size = decimal_text(listed.lot_size, listed.qty_decimals)
    due_ns = own_commands = 0
    for batch in chain.from_iterable(archive.after(market.seq, end_ns)):
        ts_ns = batch.head.ts_ns
        for _, command in groupby(batch.of_kinds(_KINDS), attrgetter("command_no")):
            changed, touched = book.apply(records := list(command))
            own_commands += touched
            if (
                (changed and ts_ns >= due_ns)
                or (touched and own_commands <= FRAMES)
                or any(record.seq in evidence for record in records)
            ):
                due_ns = ts_ns + (end_ns - start_ns) // FRAMES
                bids, asks = map(book.side, Side)
                response.frames.add(
                    seq=records[-1].seq, time=lookups.timestamp(ts_ns), bids=bids, asks=asks
                )
    return response
