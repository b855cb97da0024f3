"""Execution quality of the basic profile, against this venue's own best quotes."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict, deque
from collections.abc import Iterator
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple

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
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_SCALE, NS_PER_MS, NS_PER_S
from exchange.services.reporting.job import Listing, ReportJob
from exchange.services.runtime.history.files import time_of

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

SIZES = (0, 250, 1000, 5000, 10_000, 20_000, 50_000, 200_000)
HORIZONS_S = {"realized_spread_1s": 1, "realized_spread_1m": 60, "realized_spread_5m": 300}
_QUANTITIES = ("ordered", "canceled", "executed", "improved", "at_quote", "outside_quote")
_SPREADS = ("quoted_spread", "effective_spread", "price_improvement", *HORIZONS_S)
_AUCTION_ONLY = {TimeInForce.AT_THE_OPENING, TimeInForce.AT_THE_CLOSE}


class _Receipt(NamedTuple):
    """The quotes at the time an order was received, against which its fills are measured."""

    sums: Counter[str]
    ts_ns: int
    sign: int
    bid: int
    ask: int
    order_qty: int


def _weigh(sums: Counter[str], qty: int, **values: int) -> None:
    for name, value in values.items():
        sums.update({name: value * qty, f"{name} qty": qty})


def is_exit_sized(event: object) -> bool:
    """Whether a bracket exit became active, or followed its entry to another quantity."""
    return isinstance(event, e.Restated) and event.reason == CancelReason.BRACKET


class _Statistics:
    """Accumulates the basic execution quality report from a period's events."""

    def __init__(self, job: ReportJob, market: PublicMarket) -> None:
        self._job = job
        self._quotes: dict[int, tuple[int, ...]] = {}
        self._phases: dict[int, int] = {}
        for number in (one.instrument_id for one in market.directory.instruments()):
            sides = market.books.depth(number, 1)
            self._quotes[number] = tuple(side[0].price if side else 0 for side in sides)
            self._phases[number] = market.directory.phase(number)
        self._groups: dict[tuple[Listing, str, int], Counter[str]] = defaultdict(Counter)
        self._open: dict[int, _Receipt] = {}
        self._waiting: dict[str, deque[tuple[int, _Receipt, int, int, int]]] = defaultdict(deque)

    def advance(self, ts_ns: int) -> None:
        for name, fills in self._waiting.items():
            while fills and fills[0][0] + HORIZONS_S[name] * NS_PER_S < ts_ns:
                _, receipt, instrument, price, qty = fills.popleft()
                bid, ask = self._quotes[instrument]
                if 0 < bid < ask:
                    _weigh(receipt.sums, qty, **{name: receipt.sign * (2 * price - bid - ask)})

    def add(self, seq: int, ts_ns: int, event: Any) -> None:
        self.advance(ts_ns)
        if isinstance(event, e.BboChanged):
            self._quotes[event.instrument_id] = event.bid_price, event.ask_price
            return
        if isinstance(event, e.PhaseChanged):
            self._phases[event.instrument_id] = event.phase
            return
        for order in self._job.orders_in(event):
            if receipt := self._open.get(order.order_id):
                if isinstance(event, e.Trade):
                    self._execute(ts_ns, receipt, event)
                elif isinstance(event, e.Canceled) and event.reason != CancelReason.MOVED:
                    receipt.sums["canceled"] += event.canceled_qty
                elif isinstance(event, e.Restated):
                    if is_exit_sized(event):
                        receipt.sums["ordered"] += max(order.order_qty - receipt.order_qty, 0)
                    self._open[order.order_id] = receipt._replace(order_qty=order.order_qty)
                if not order.leaves_qty or isinstance(event, e.Replaced):
                    del self._open[order.order_id]
            if isinstance(event, e.Accepted | e.Replaced) or (is_exit_sized(event) and not receipt):
                self._receive(seq, ts_ns, order)

    def _receive(self, seq: int, ts_ns: int, order: e.OrderState) -> None:
        number = order.instrument_id
        (bid, ask), listed = (
            self._quotes.get(number, (0, 0)),
            self._job.past.instrument_at(number, seq),
        )
        if (
            not (listed and 0 < bid < ask and self._phases.get(number) == Phase.CONTINUOUS)
            or order.ord_type not in {OrdType.MARKET, OrdType.LIMIT}
            or order.ord_status == OrdStatus.SUSPENDED
            or order.time_in_force in _AUCTION_ONLY
            or order.flags & OrderFlag.ALL_OR_NONE
        ):
            return
        sign, far = (1, ask) if order.side == Side.BUY else (-1, bid)
        if order.ord_type == OrdType.MARKET:
            kind = "market"
        elif sign * (order.price - far) >= 0:
            kind = (
                "marketable_ioc" if order.time_in_force == TimeInForce.IOC else "marketable_limit"
            )
        else:
            is_inside = sign * (2 * order.price - bid - ask) >= 0
            kind = "midpoint_or_better" if is_inside else "non_marketable_limit"
        value = listed.traded_value(order.price or far, order.leaves_qty) // CASH_SCALE
        sums = self._groups[
            self._job.listing(number, seq), kind, SIZES[bisect_right(SIZES, value) - 1]
        ]
        sums.update(orders=1, ordered=order.leaves_qty)
        self._open[order.order_id] = _Receipt(sums, ts_ns, sign, bid, ask, order.order_qty)

    def _execute(self, ts_ns: int, receipt: _Receipt, trade: e.Trade) -> None:
        sums, received_ns, sign, bid, ask, _ = receipt
        gain = ask - trade.price if sign > 0 else trade.price - bid
        place = "improved" if gain > 0 else "outside_quote" if gain else "at_quote"
        sums.update({"executed": trade.qty, place: trade.qty})
        effective = sign * (2 * trade.price - bid - ask)
        _weigh(sums, trade.qty, quoted_spread=ask - bid, effective_spread=effective)
        _weigh(sums, trade.qty, price_improvement=gain, delay=ts_ns - received_ns)
        fill = ts_ns, receipt, trade.instrument_id, trade.price, trade.qty
        for name in HORIZONS_S:
            self._waiting[name].append(fill)

    def rows(self) -> Iterator[tuple[object, ...]]:
        for (listing, kind, size), sums in sorted(self._groups.items()):
            step = PriceScale.of(self._job.past.instrument(listing.instrument_id)).steps.text
            executed = sums["executed"]
            yield (
                *(listing.symbol, kind, size, sums["orders"]),
                *(listing.qty(sums[name]) for name in _QUANTITIES),
                *(step(sums[n] // qty) if (qty := sums[f"{n} qty"]) else None for n in _SPREADS),
                round(Decimal(sums["delay"]) / executed / NS_PER_MS, 3) if executed else None,
            )


def opening_market(job: ReportJob, archive: HistoryArchive) -> PublicMarket:
    """Books and phases at the start of the period."""
    start_ns = job.period.start
    is_inside = start_ns > time_of(archive.segments[0])
    return archive.market_at(start_ns - 1) if is_inside else PublicMarket(archive.image(start_ns))


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """A row for each instrument, order type and size. Averages are weighted by quantity."""
    statistics = _Statistics(job, opening_market(job, archive))
    orders = e.Accepted, e.Replaced, e.Restated, e.Canceled, e.Expired
    for seq, ts_ns, event in job.events(archive, *orders, e.Trade, e.BboChanged, e.PhaseChanged):
        statistics.add(seq, ts_ns, event)
    statistics.advance(job.period.stop)
    measures = " ".join((*_QUANTITIES, *_SPREADS))
    job.write_csv(f"symbol order_type value_from orders {measures} execution_ms", statistics.rows())
