"""Folds events into quotes, the tape, indices and level 3 updates, without network I/O."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Sequence
from decimal import Decimal
from fractions import Fraction
from typing import Any

import msgspec

from exchange.engine.port import Engine, InstrumentView
from exchange.feeds.market import indices
from exchange.feeds.market.adjustments import Adjustment, adjustments_in
from exchange.feeds.market.indices import IndexDefinition
from exchange.feeds.market.order_queues import BookChange, unpack_changes
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.refdata.records import read_record
from exchange.model.batches.batch import EventBatch, having, raws_of, runs_of
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import AssetClass, ExecType, Side
from exchange.model.event import BboChanged, EventKind, InstrumentChanged, Trade, TradingDayChanged
from exchange.model.market.auction_event import IndexChanged
from exchange.model.market.corporate_action import InstrumentSplit, LastPriceAdjusted
from exchange.model.market.dark import is_dark
from exchange.model.money.margin import MarkChanged
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.notation.decimals import INT64_MAX
from exchange.model.notation.price_scale import PriceScale
from exchange.model.store.namespaces import INDICES
from exchange.model.store.record_store import RecordChanged, StoredRecord
from exchange.native.topics import FOLD
from exchange.services.marketdata.broadcast import Broadcast
from exchange.services.marketdata.tape import Print, Tape

SHARE = 0.25
"""Of the process's time, for book streams and again for all other streams."""

AMENDMENTS_KEPT = 4096
ORDER_UPDATES_KEPT = 50_000
"""Per followed instrument. A level 3 reader that is further behind gets a new snapshot."""

EXEC_TYPES = {
    EventKind.TRADE.value: ExecType.TRADE.value,
    EventKind.TRADE_BUSTED.value: ExecType.TRADE_CANCEL.value,
    EventKind.TRADE_CORRECTED.value: ExecType.TRADE_CORRECT.value,
}
_RARE = kinds_of(
    InstrumentSplit,
    LastPriceAdjusted,
    RecordChanged,
    TradingDayChanged,
    IndexChanged,
    InstrumentChanged,
)
_MARKS = kinds_of(MarkChanged)
_BBO = ("bid_price", "bid_qty", "ask_price", "ask_qty")
_PRINT = ("trade_id", "price", "qty", "aggressor", "buy.flags")

_Touched = tuple[int, int, int, tuple[int, ...] | None, int, bool]
"""An instrument after a page: its id, the seq and time of its last change, its new quote if any,
the seq of its last print or 0, and whether any print was lit."""


class Ticker(msgspec.Struct):
    """One instrument's newest prices.

    Attributes:
        seq, ts_ns: of the last change; `statistics_seq` leaves out changes of `bbo`.
        mark: the last price after a corporate action, until the next trade.
        previous_close: set by a corporate action on a day that has traded, because clearing then
            takes the reference price from the last trade. 0 = it is the reference price.
        awaits_reference: the next change of the reference price belongs to that action.
    """

    bbo: tuple[int, ...] = (0, 0, 0, 0)
    last: tuple[int, int] = (0, 0)
    seq: int = 0
    ts_ns: int = 0
    statistics_seq: int = 0
    mark: Decimal | None = None
    previous_close: int = 0
    awaits_reference: bool = False


class ProductState(msgspec.Struct):
    """The market data service's checkpoint, apart from the tape.

    The tape is complete from `first_seq`.

    The candles lack events up to `gap_seq`, unless that is 0.
    """

    image: MarketImage = MarketImage()
    first_seq: int = 1
    day_start_ns: int = 0
    pruned_ns: int = 0
    tickers: dict[int, Ticker] = {}
    indices: dict[str, IndexDefinition] = {}
    gap_seq: int = 0

    @classmethod
    def of(cls, engine: Engine) -> ProductState:
        """The state at a snapshot, which has no past trades."""
        state = cls(MarketImage.of(engine), engine.next_event_seq, engine.now_ns)
        for view in engine.instruments():
            last = view.last_price, view.last_qty
            state.tickers[view.instrument.instrument_id] = Ticker(last=last)
        for record in engine.records(INDICES, "", 0):
            state.define(record)
        return state

    def define(self, record: StoredRecord) -> list[int]:
        """Take an index definition unless it is outdated; returns its constituents."""
        if not (index := read_record(INDICES, record.key, record.value, IndexDefinition)):
            return []
        if index.seq >= self.indices.get(record.key, index).seq:
            self.indices[record.key] = index
        return list(index.shares)


class MarketProducts(PublicMarket):
    """The public market with its derived market data: tickers, tape, candles and indices."""

    def __init__(self, state: ProductState, tape: Tape, *, with_accounts: bool = True) -> None:
        super().__init__(state.image, PublishThrottle(SHARE), with_accounts=with_accounts)
        self.state, self.tape = state, tape
        state.image = MarketImage()
        self.tickers = defaultdict(Ticker, state.tickers)
        self.cadence, self.read_scheduler = PublishThrottle(SHARE), ReadScheduler()
        self.broadcast = Broadcast(self.cadence, lambda: self.seq)
        self.amendments: deque[Print] = deque(maxlen=AMENDMENTS_KEPT)
        self.order_updates: dict[int, deque[BookChange]] = {}
        for instrument in self.directory.instruments():
            depth = self.books.depth(instrument.instrument_id, 1)
            bid, ask = (levels[0][:2] if levels else (0, 0) for levels in depth)
            self.tickers[instrument.instrument_id].bbo = bid + ask

    def saved(self, image: MarketImage | None = None) -> ProductState:
        """The state to checkpoint, by default with the present image. The tape is written."""
        self.tape.flush()
        image = image or self.image()
        return msgspec.structs.replace(self.state, image=image, tickers=dict(self.tickers))

    @property
    def is_watched(self) -> bool:
        """Whether a stream is open, or an index drives the circuit breaker."""
        feeds = self.books, self.trading_status
        if self.broadcast.stream_count or any(feed.subscriber_count for feed in feeds):
            return True
        return any(index.drives_breaker for index in self.state.indices.values())

    def close(self) -> None:
        """End all streams."""
        for feed in (self.books, self.trading_status, self.broadcast):
            feed.close()

    def fold(self, batches: Sequence[EventBatch]) -> None:
        """Take the next batches and wake the streams that they concern."""
        self.read_scheduler.give_way()
        for is_rare, run in runs_of(batches, _RARE):
            if is_rare:
                for batch in run:
                    self._fold_rare(batch)
            else:
                self._fold_trading(run)
        for batch in having(batches, _MARKS):
            self._fold_marks(batch)

    def _fold_marks(self, batch: EventBatch) -> None:
        for _, _, event in batch.of_kinds(_MARKS):
            if isinstance(event, MarkChanged) and event.until_ts_ns:
                row, number = event.mark, event.mark.instrument_id
                listed = self.directory.instrument(number)
                if listed and listed.asset_class == AssetClass.FUTURE:
                    self.tape.add_marks(number, batch.head.ts_ns, row.mark_price, row.index_price)

    def _fold_trading(self, batches: Sequence[EventBatch]) -> None:
        changes = self.apply(batches, with_changes=bool(self.order_updates))
        for change in unpack_changes(changes):
            if change.reference and change.instrument_id in self.order_updates:
                self.order_updates[change.instrument_id].append(change)
                self.broadcast.touch("orders", change.instrument_id)
        found = FOLD and FOLD.tape_rows(raws_of(batches), self._before, ExecType.TRADE.value)
        prints, touched = found or self._scan_plain(batches)
        if prints:
            self.amendments += self.tape.add(prints)
        for number, seq, ts_ns, quote, print_seq, is_lit in touched:
            ticker = self.tickers[number]
            ticker.seq, ticker.ts_ns, ticker.bbo = seq, ts_ns, quote or ticker.bbo
            ticker.statistics_seq = print_seq or ticker.statistics_seq
            if is_lit:
                ticker.last, ticker.mark = self.tape.last(number), None
        self.broadcast.touch("trades", *(one[0] for one in touched if one[4]))
        self.broadcast.touch("quotes", *(one[0] for one in touched))

    def _before(self, number: int) -> list[Any]:
        """An instrument's bid and ask before a page, and its price offset."""
        listed = self.directory.instrument(number)
        return [*self.tickers[number].bbo[::2], listed.price_offset if listed else None]

    def _scan_plain(self, batches: Sequence[EventBatch]) -> tuple[list[Print], list[_Touched]]:
        prints: list[Print] = []
        touched: dict[int, _Touched] = {}
        events = BboChanged, Trade, TradeBusted, TradeCorrected
        for row in rows(batches, events, "kind", "instrument_id", "seq", "ts_ns", *_BBO, *_PRINT):
            kind, number, seq, ts_ns = row[:4]
            quote, print_seq, is_lit = (
                touched[number][3:] if number in touched else (None, 0, False)
            )
            if kind in EXEC_TYPES:
                trade_id, price, qty, side, flags = row[8:]
                spread = self._spread_bp(number, quote or self.tickers[number].bbo, price, side)
                terms = price, qty, side, int(is_dark(flags)), spread
                prints.append(Print(number, seq, ts_ns, trade_id, EXEC_TYPES[kind], *terms))
                print_seq, is_lit = seq, is_lit or not is_dark(flags)
            else:
                quote = row[4:8]
            touched[number] = number, seq, ts_ns, quote, print_seq, is_lit
        return prints, list(touched.values())

    def _spread_bp(self, number: int, quote: Sequence[int], price: int, side: int) -> float | None:
        bid, _, ask, _ = quote
        instrument = self.directory.instrument(number)
        base = abs(bid + ask - 2 * instrument.price_offset) if instrument else 0
        if not (side and base and 0 < bid < ask):
            return None
        return (2 * price - bid - ask) / base * (20_000 if side == Side.BUY else -20_000)

    def _fold_rare(self, batch: EventBatch) -> None:
        state, actions = self.state, adjustments_in(batch)
        for action in actions:  # first: a split also changes the reference price
            number = action.instrument_id
            state.indices = {
                name: one.after(action, self.mark) for name, one in state.indices.items()
            }
            self.tickers[number].mark = indices.times(self.mark(number), action.price)
            self.tape.adjust(action)
            self._adjust_previous_close(action)
        self._follow_units(batch)
        self._follow_references(batch)
        self._fold_trading([batch])
        self._restate(*(action.instrument_id for action in actions))
        for _, _, event in batch.of_kinds(_RARE):
            match event:
                case TradingDayChanged():
                    state.day_start_ns = self.ts_ns
                    for ticker in self.tickers.values():
                        ticker.previous_close, ticker.awaits_reference = 0, False
                    self._restate(*self.tickers)
                case InstrumentChanged(instrument=instrument):
                    self._restate(instrument.instrument_id)
                case (
                    InstrumentSplit(instrument_id=number, last_price=price)
                    | IndexChanged(instrument_id=number, price=price)
                ):
                    self.tickers[number].last = price, self.tickers[number].last[1]
                    self._restate(number)
                case LastPriceAdjusted(instrument_id=number, last_price=price):
                    ticker = self.tickers[number]
                    # Indices keep the former price until the adjustment changes their divisors.
                    ticker.mark, ticker.last = self.mark(number), (price, ticker.last[1])
                    self._restate(number)
                case RecordChanged(record=record) if record.namespace == INDICES:
                    if event.deleted:
                        state.indices.pop(record.key, None)
                    else:
                        self._restate(*state.define(record))

    def _adjust_previous_close(self, action: Adjustment) -> None:
        number = action.instrument_id
        ticker, listed = self.tickers[number], self.directory.instrument(number)
        close = ticker.previous_close
        is_split = action.qty != 1  # which scales the reference price itself
        if listed and not (close or is_split):
            has_traded = self.tape.since(number, self.state.day_start_ns).trade_count
            close = listed.reference_price if has_traded else 0
        ticker.previous_close = min(round(close * action.price), INT64_MAX)
        ticker.awaits_reference = bool(close)

    def _follow_references(self, batch: EventBatch) -> None:
        """A reference price that no corporate action has set is the new previous close."""
        for _, _, event in batch.of_kinds(_RARE):
            if isinstance(event, InstrumentChanged):
                former = self.directory.instrument(number := event.instrument.instrument_id)
                if former and former.reference_price != event.instrument.reference_price:
                    ticker = self.tickers[number]
                    if not ticker.awaits_reference:
                        ticker.previous_close = 0
                    ticker.awaits_reference = False

    def _follow_units(self, batch: EventBatch) -> None:
        events = (record.event for record in batch.of_kinds(_RARE))
        listed = (one.instrument for one in events if isinstance(one, InstrumentChanged))
        for number, decimals in {one.instrument_id: one.qty_decimals for one in listed}.items():
            if (former := self.directory.instrument(number)) and former.qty_decimals != decimals:
                factor, ticker = (
                    Fraction(10) ** (decimals - former.qty_decimals),
                    self.tickers[number],
                )
                self.tape.rescale(number, factor)
                ticker.last = ticker.last[0], min(round(ticker.last[1] * factor), INT64_MAX)

    def _restate(self, *numbers: int) -> None:
        for number in numbers:
            ticker = self.tickers[number]
            ticker.seq, ticker.statistics_seq, ticker.ts_ns = self.seq, self.seq, self.ts_ns
        self.broadcast.touch("trades", *numbers)
        self.broadcast.touch("quotes", *numbers)

    def mark(self, number: int) -> Decimal:
        """The displayed price for indices: the last trade, else the reference price, else 0."""
        instrument, ticker = self.directory.instrument(number), self.tickers[number]
        if instrument is None or not (units := ticker.last[0] or instrument.reference_price):
            return Decimal(0)
        return ticker.mark or PriceScale.of(instrument).decimal(units)

    def instrument(self, instrument_id: int) -> InstrumentView | None:
        found = self.directory.instrument(instrument_id)
        if found is None:
            return None
        last = self.tickers[instrument_id].last
        return InstrumentView(found, self.directory.phase(instrument_id), *last)
