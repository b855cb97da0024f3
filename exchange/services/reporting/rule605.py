"""Execution quality in the categories of SEC Rule 605 as amended in 2024.

An order is measured from when it becomes executable: a marketable one on receipt, a stop when it
is triggered, and any other once its limit is at or inside the quote of its side. A bracket exit is
received when its entry first executes.
"""

from __future__ import annotations

import heapq
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from exchange.feeds.market.public_market import PublicMarket
from exchange.model import event as e
from exchange.model.enums import (
    CancelReason,
    OrderFlag,
    OrdStatus,
    OrdType,
    Phase,
    Side,
    TimeInForce,
)
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_SCALE
from exchange.services.reporting.execution_quality import SIZES, is_exit_sized, opening_market
from exchange.services.reporting.job import Listing, ReportJob
from exchange.services.reporting.rule605_measures import HEADINGS, HORIZONS_NS, Measures, Quote

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

_ROUND_LOTS = ((250, 100), (1000, 40), (10_000, 10))
"""Up to a price, so many shares; above the last, one."""

_STOP_MARKETS = {OrdType.STOP, OrdType.TRAILING_STOP, OrdType.MARKET_IF_TOUCHED}
_STOPS = {*_STOP_MARKETS, OrdType.STOP_LIMIT, OrdType.TRAILING_STOP_LIMIT, OrdType.LIMIT_IF_TOUCHED}
_MARKETS = {*_STOP_MARKETS, OrdType.MARKET, OrdType.MARKET_TO_LIMIT}
_SPECIAL_TIMES = {TimeInForce.FOK, TimeInForce.AT_THE_OPENING, TimeInForce.AT_THE_CLOSE}
_SPECIAL_FLAGS = OrderFlag.ALL_OR_NONE.value | OrderFlag.DARK_BOOK.value
_EVENTS = (e.Accepted, e.Replaced, e.Restated, e.Triggered, e.Canceled, e.Expired, e.Trade)


@dataclass(slots=True)
class _CoveredOrder:
    """An order that the Rule 605 report covers, with the quote when it became executable."""

    measures: Measures
    ts_ns: int
    sign: int
    quote: Quote
    is_compared: bool
    listed: Instrument
    price: int
    order_qty: int
    counted: int = 0
    executed: int = 0

    def count(self, qty: int) -> None:
        """Count the order's quantity, or what a bracket exit grew by."""
        sums, shown = self.measures.sums, self.quote.far(self.sign)[1]
        sums.update(ordered=qty, notional=self.listed.traded_value(self.price, qty))
        sums["size_benchmark"] += min(max(shown - self.counted, 0), qty) * self.is_compared
        self.counted += qty


class _Statistics:
    """Accumulates the SEC Rule 605 report from a period's events.

    `_quotes` keeps the last valid quote of continuous trading, for horizons past its end.
    """

    def __init__(self, job: ReportJob, market: PublicMarket) -> None:
        self._job = job
        self._books: dict[int, Quote] = {}
        self._continuous: set[int] = set()
        self._quotes: dict[int, Quote] = {}
        self._groups: dict[tuple[Listing, str, int, str], Measures] = {}
        self._covered: dict[int, _CoveredOrder] = {}
        self._triggered: set[int] = set()
        self._waiting: dict[int, tuple[int, e.OrderState]] = {}
        self._heaps: dict[tuple[int, int], list[tuple[int, int, int]]] = defaultdict(list)
        self._fills = {
            name: deque[tuple[int, _CoveredOrder, int, int, int]]() for name in HORIZONS_NS
        }
        for number in (one.instrument_id for one in market.directory.instruments()):
            bids, asks = market.books.depth(number, 1)
            if bids and asks:
                self._books[number] = Quote(bids[0].price, bids[0].qty, asks[0].price, asks[0].qty)
            if market.directory.phase(number) == Phase.CONTINUOUS:
                self._continuous.add(number)
            self._requote(0, job.period.start, number)

    def advance(self, ts_ns: int) -> None:
        for name, fills in self._fills.items():
            while fills and fills[0][0] + HORIZONS_NS[name] < ts_ns:
                _, order, instrument, price, qty = fills.popleft()
                spread = self._quotes[instrument].spread(order.sign, price)
                order.measures.weigh(f"realized_spread_{name}", spread, qty)

    def add(self, seq: int, ts_ns: int, event: Any) -> None:
        self.advance(ts_ns)
        if isinstance(event, e.BboChanged):
            quote = Quote(event.bid_price, event.bid_qty, event.ask_price, event.ask_qty)
            self._books[event.instrument_id] = quote
            self._requote(seq, ts_ns, event.instrument_id)
        elif isinstance(event, e.PhaseChanged):
            self._continuous.discard(event.instrument_id)
            if event.phase == Phase.CONTINUOUS:
                self._continuous.add(event.instrument_id)
            self._requote(seq, ts_ns, event.instrument_id)
        else:
            for order in self._job.orders_in(event):
                self._follow(seq, ts_ns, event, order)

    def _quote(self, number: int) -> Quote | None:
        quote = self._books.get(number)
        return quote if quote and 0 < quote.bid < quote.ask and number in self._continuous else None

    def _requote(self, seq: int, ts_ns: int, number: int) -> None:
        if quote := self._quote(number):
            self._quotes[number] = quote
            for sign, near in ((1, quote.bid), (-1, quote.ask)):
                heap = self._heaps[number, sign]
                while heap and -heap[0][0] >= sign * near:
                    _, entered, key = heapq.heappop(heap)
                    if key in self._waiting and self._waiting[key][0] == entered:
                        self._cover(seq, ts_ns, self._waiting.pop(key)[1], "non_marketable", quote)

    def _follow(self, seq: int, ts_ns: int, event: Any, order: e.OrderState) -> None:
        key, quote = order.order_id, self._quote(order.instrument_id)
        if isinstance(event, e.Trade) and key in self._waiting and quote:
            # One incoming order took the levels before it, so the quote never showed it.
            self._cover(seq, ts_ns, self._waiting.pop(key)[1], "non_marketable", quote)
        if covered := self._covered.get(key):
            if isinstance(event, e.Trade):
                self._execute(ts_ns, covered, event)
            elif isinstance(event, e.Canceled) and event.reason != CancelReason.MOVED:
                covered.measures.sums["canceled"] += event.canceled_qty
            elif is_exit_sized(event):
                covered.count(max(order.order_qty - covered.order_qty, 0))
            covered.order_qty = order.order_qty
        if key in self._waiting:
            self._waiting[key] = self._waiting[key][0], order
        if not order.leaves_qty or isinstance(event, e.Replaced):
            self._covered.pop(key, None)
            self._waiting.pop(key, None)
        if isinstance(event, e.Triggered):
            self._triggered.add(key)
        is_active = order.ord_type not in _STOPS or key in self._triggered
        is_new = isinstance(event, e.Accepted | e.Replaced | e.Triggered) or (
            is_exit_sized(event) and not covered and key not in self._waiting
        )
        if not order.leaves_qty:
            self._triggered.discard(key)
        elif is_active and is_new:
            self._receive(seq, ts_ns, order, quote)

    def _receive(self, seq: int, ts_ns: int, order: e.OrderState, quote: Quote | None) -> None:
        if (
            order.ord_type == OrdType.PEGGED
            or order.ord_status == OrdStatus.SUSPENDED
            or order.time_in_force in _SPECIAL_TIMES
            or order.flags & _SPECIAL_FLAGS
        ):
            return
        sign = 1 if order.side == Side.BUY else -1
        if order.ord_type in _MARKETS:
            if quote:
                self._cover(seq, ts_ns, order, "market", quote)
        elif not quote or sign * (order.price - quote.far(-sign)[0]) < 0:
            self._waiting[order.order_id] = seq, order
            heap = self._heaps[order.instrument_id, sign]
            heapq.heappush(heap, (-sign * order.price, seq, order.order_id))
        elif sign * (order.price - quote.far(sign)[0]) >= 0:
            self._cover(seq, ts_ns, order, "marketable", quote)
        elif quote.spread(sign, order.price) >= 0 and order.ord_type not in _STOPS:
            self._cover(seq, ts_ns, order, "midpoint_or_better", quote)
        else:
            self._cover(seq, ts_ns, order, "non_marketable", quote)

    def _cover(self, seq: int, ts_ns: int, order: e.OrderState, kind: str, quote: Quote) -> None:
        if not (listed := self._job.past.instrument_at(order.instrument_id, seq)):
            return
        sign, is_compared = 1 if order.side == Side.BUY else -1, kind != "non_marketable"
        price = quote.far(sign)[0]
        if kind != "market":
            is_ioc = order.time_in_force == TimeInForce.IOC and order.ord_type not in _STOPS
            kind, price = kind + ("_ioc" if is_ioc else "_limit"), order.price
        value = listed.traded_value(price, order.leaves_qty)
        key = (
            self._job.listing(order.instrument_id, seq),
            f"stop_{kind}" if order.ord_type in _STOPS else kind,
            SIZES[bisect_right(SIZES, value // CASH_SCALE) - 1],
            self._lot(listed, order.leaves_qty, quote),
        )
        measures = self._groups.get(key) or self._groups.setdefault(key, Measures(listed))
        measures.sums["orders"] += 1
        covered = self._covered[order.order_id] = _CoveredOrder(
            measures, ts_ns, sign, quote, is_compared, listed, price, order.order_qty
        )
        covered.count(order.leaves_qty)

    def _lot(self, listed: Instrument, qty: int, quote: Quote) -> str:
        price = PriceScale.of(listed).decimal(listed.reference_price or quote.bid)
        usual = next((shares for most, shares in _ROUND_LOTS if price <= most), 1)
        shares = qty // 10**listed.qty_decimals
        if shares >= self._job.config.round_lots.get(listed.symbol, usual):
            return "round_lot"
        return "odd_lot" if shares else "fractional"

    def _execute(self, ts_ns: int, order: _CoveredOrder, trade: e.Trade) -> None:
        measures, delay_ns = order.measures, ts_ns - order.ts_ns
        measures.sums["executed_orders"] += not order.executed
        measures.execute(trade.qty, delay_ns, order.quote)
        order.executed += trade.qty
        if order.is_compared:
            measures.compare(order.sign, trade.price, trade.qty, delay_ns, order.quote)
            price, shown = order.quote.far(order.sign)
            if order.sign * (price - trade.price) >= 0:
                measures.sums["outsized"] += min(trade.qty, max(order.executed - shown, 0))
        for fills in self._fills.values():
            fills.append((ts_ns, order, trade.instrument_id, trade.price, trade.qty))

    def rows(self) -> Iterator[tuple[object, ...]]:
        for key in sorted(self._groups):
            yield key[0].symbol, *key[1:], *self._groups[key].cells()


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """A row for each instrument, order type, order value and lot size."""
    statistics = _Statistics(job, opening_market(job, archive))
    for seq, ts_ns, event in job.events(archive, *_EVENTS, e.BboChanged, e.PhaseChanged):
        statistics.add(seq, ts_ns, event)
    statistics.advance(job.period.stop)
    job.write_csv(f"symbol order_type value_from lot {' '.join(HEADINGS)}", statistics.rows())
