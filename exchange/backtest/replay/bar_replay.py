"""Play recorded bars on a backtest's clock, and decide when the strategy's requests apply.

A bar opens as soon as the answers to the bar before can have arrived. Nobody knows when its high
and low were, so a later request waits for the next open, and the rest is walked at the bar's end.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from decimal import Decimal
from functools import partial
from typing import Any

from exchange.backtest import messages as m
from exchange.backtest.bars import Bar
from exchange.backtest.clock import FlushableConnection
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.bar_data import bar_blocks
from exchange.backtest.replay.bar_market import BarMarket
from exchange.backtest.simulated import OrderHandlers, SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import OwnOrder

OPEN_DELAY_PARTS = 10
"""The open waits for requests no longer than this part of its bar."""
Follower = Callable[[int, Decimal, Decimal], None]
Request = tuple[OwnOrder, dict[str, Any] | None]
"""A new order, or an order and its amendment."""


def trades_on_bars(recording: Recording) -> bool:
    """Whether orders fill against its bars, because it has nothing finer."""
    return recording.has_bars and not (recording.has_book or recording.has_trades)


class _BarCursor:
    """The replay position in one instrument's bars.

    `market` is None if its orders fill against finer data.
    """

    def __init__(self, rows: Iterator[tuple[Bar, bool]], market: BarMarket | None) -> None:
        self.rows, self.market = rows, market
        self.is_high_first = self.is_open = False
        self.opened: tuple[int, Bar] | None = None  # the newest bar, and when it opened
        self.at_open: list[Callable[[], None]] = []


class BarReplay:
    """Plays the recorded bars of all instruments of a backtest on its clock.

    Attributes:
        markets: by symbol, where orders fill against bars.
        played, tradable: how many bars have ended, and against how many orders could fill.
        late_requests: how many arrived during a bar and waited for the next.
        on_close: values the account, once all bars of an instant have ended.
        on_block: is called when further bars have been read.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        own: SimulatedSession,
        links: tuple[FlushableConnection, FlushableConnection],
        prices: dict[str, Decimal],
        reaction_ns: int,
    ) -> None:
        """`links` carry requests and reports. An answer to data takes up to `reaction_ns`."""
        self._venue, self._own, self._clock, self._prices = venue, own, venue.clock, prices
        self._requests, self._reports = links
        self._reaction_ns = reaction_ns
        self.markets: dict[str, BarMarket] = {}
        self.played = self.tradable = self.late_requests = 0
        self.on_close: Callable[[], None] = lambda: None
        self.on_block: Callable[[], None] = lambda: None
        self._streams: dict[str, _BarCursor] = {}
        self._waiting: list[Request] = []
        self._cancels: list[OwnOrder] = []
        self._live: set[str] = set()  # the symbols whose requests apply at once
        self._finished: set[str] = set()  # their data has ended, so they stay live
        self._valued_ns = self._opening_ns = 0
        self._shows_books = self._is_ended = False

    def add(self, recording: Recording) -> None:
        """Schedule a recording's bars."""
        symbol, market = recording.contract.symbol, None
        if trades_on_bars(recording):
            contract = recording.contract
            market = BarMarket(self._venue, self._own, contract, self._prices, self._react)
            self.markets[symbol], self._prices[symbol] = market, recording.first_price
            self._own.gates[symbol] = OrderHandlers(self._enter, self._cancel, self._replace)
        self._streams[symbol] = _BarCursor(self._rows(recording), market)

    def start(self) -> None:
        """Schedule the first bars."""
        venue = self._venue
        self._shows_books = len(venue.sessions) > 1 or len(self.markets) < len(venue.contracts)
        for stream in self._streams.values():
            if stream.market:
                stream.market.settle()
            self._schedule_next(stream)

    def end(self) -> None:
        """No bar will come, so requests apply at the last price."""
        self._is_ended = True
        self._finish(set(self.markets))

    def defer_to_open(
        self, symbol: str, follower: Follower, kind: int, price: Decimal, qty: Decimal
    ) -> None:
        """Pass a dividend on at the next open, where the price has fallen by it."""
        if kind == m.DIVIDEND:
            self._streams[symbol].at_open.append(partial(follower, kind, price, qty))

    def _finish(self, symbols: set[str]) -> None:
        self._finished |= symbols
        self._live = self._finished
        self._venue.advance()
        self._apply_cancels(symbols)
        self._apply_waiting()

    def _rows(self, recording: Recording) -> Iterator[tuple[Bar, bool]]:
        for block in bar_blocks(recording):
            for session in self._venue.sessions:
                session.recorded_bars(recording.contract.symbol).extend(
                    block.start_ns, block.values
                )
            self.on_block()
            yield from zip(block.bars, block.is_high_first, strict=True)

    def _schedule_next(self, stream: _BarCursor) -> None:
        row, clock = next(stream.rows, None), self._clock
        if row is None:
            if stream.market:
                self._finish({stream.market.symbol})
            return
        bar, stream.is_high_first = row
        if stream.market is None:
            clock.at(max(bar.end_ns - 1, clock.now_ns), self._announce, stream, bar)
            return
        longest_ns = (bar.end_ns - bar.start_ns) // OPEN_DELAY_PARTS
        delay_ns = self._reaction_ns + 1 if self._reaction_ns < longest_ns else longest_ns
        clock.at(max(bar.start_ns + delay_ns, clock.now_ns), self._open, stream, stream.market, bar)

    def _open(self, stream: _BarCursor, market: BarMarket, bar: Bar) -> None:
        if self._is_ended:
            return
        clock, now_ns = self._clock, self._clock.now_ns
        stream.opened = now_ns, bar
        while stream.at_open:
            stream.at_open.pop()()
        if market.floor < bar.open < market.ceiling and not (self._waiting or self._cancels):
            self._prices[bar.symbol], stream.is_open = bar.open, True
        elif self._opening_ns != now_ns:
            self._opening_ns = now_ns
            clock.at(now_ns, self._open_together)
        # It closes before all else of its end, such as an expiry or a funding payment.
        clock.at(
            bar.end_ns - 1 if bar.end_ns > now_ns else now_ns, self._close, stream, market, bar
        )

    def _open_together(self) -> None:
        """Requests keep their order across the instruments that open at one instant."""
        opening = {
            stream.market.symbol: (stream, stream.market, stream.opened[1])
            for stream in self._streams.values()
            if stream.market and stream.opened and stream.opened[0] == self._clock.now_ns
        }
        self._venue.advance()
        self._apply_cancels(opening)
        self._amend_before_open(opening)
        for stream, market, bar in opening.values():
            market.open(bar)
            stream.is_open = True
        self._live = self._finished | opening.keys()
        self._apply_waiting()
        self._live = self._finished
        self._venue.publish_books()

    def _amend_before_open(self, symbols: Container[str]) -> None:
        """Once an amendment has to wait for the open, the later ones of its order wait too."""
        requests, self._waiting, deferred = self._waiting, [], set()
        for order, changes in requests:
            may_apply = order.symbol in symbols and order.number not in deferred
            market = self.markets[order.symbol]
            if not (changes and may_apply and market.replace_before_open(order, changes)):
                self._waiting.append((order, changes))
                deferred.add(order.number)

    def _apply_cancels(self, symbols: Container[str]) -> None:
        due = [x for x in self._cancels if x.symbol in symbols]
        self._cancels = [x for x in self._cancels if x.symbol not in symbols]
        for order in due:
            self._own.direct.cancel(order)

    def _apply_waiting(self) -> None:
        """Enter the waiting requests of the live symbols in their order, and settle."""
        due = [x for x in self._waiting if x[0].symbol in self._live]
        self._waiting = [x for x in self._waiting if x[0].symbol not in self._live]
        for order, changes in due:
            if changes is not None:
                self.markets[order.symbol].replace(order, changes)
            elif order.number in self._own.held:  # else it was canceled while it waited
                self._own.held.remove(order.number)
                self.markets[order.symbol].enter(order)
        markets = [market for symbol, market in self.markets.items() if symbol in self._live]
        sent = -1
        while sent != self._own.sent:  # a reaction in one instrument may be an order in another
            sent = self._own.sent
            for market in markets:
                market.settle()

    def _close(self, stream: _BarCursor, market: BarMarket, bar: Bar) -> None:
        if self._is_ended:
            return
        if not (market.floor < bar.low and bar.high < market.ceiling):
            self._venue.advance()
            self._live = self._finished | {bar.symbol}
            market.walk(bar, is_high_first=stream.is_high_first)
            self._live = self._finished
            self._venue.publish_books()
        self._prices[bar.symbol], stream.is_open = bar.close, False
        self._value(bar.end_ns)
        self._announce(stream, bar)

    def _announce(self, stream: _BarCursor, bar: Bar) -> None:
        """A bar that ends as the strategy starts is only history."""
        clock, sessions = self._clock, self._venue.sessions if self._own.is_started else ()
        clock.at(max(bar.end_ns, clock.now_ns), self._publish, stream, bar, sessions)

    def _publish(self, stream: _BarCursor, bar: Bar, readers: Container[SimulatedSession]) -> None:
        if self._is_ended:
            return
        venue, symbol = self._venue, bar.symbol
        self.played += 1
        for session in venue.sessions:
            if session in readers:
                if self._shows_books or venue.resting or session.shows_orders:
                    session.publish_books_soon()
                session.feed.send(symbol, session.deliver_recorded_bar, bar)
            else:
                session.recorded_bars(symbol).shown += 1
        self._schedule_next(stream)

    def _value(self, end_ns: int) -> None:
        if not self._own.is_started:
            return
        self.tradable += 1
        if len(self.markets) == 1:
            self.on_close()
        elif end_ns != self._valued_ns:
            self._valued_ns = end_ns
            self._clock.at(self._clock.now_ns, self.on_close)

    def _react(self) -> None:
        """The path takes no time, so reports and the answers to them take none either."""
        is_idle = not self._requests.in_flight  # earlier requests keep their latency
        while self._reports.flush() | (is_idle and self._requests.flush()):
            pass

    def _enter(self, order: OwnOrder) -> None:
        is_behind = any(one.number in self._own.held for one in order.links.values())
        if order.symbol in self._live and not is_behind:
            self.markets[order.symbol].enter(order)
        else:
            self._own.held.add(order.number)
            self._wait(order, None)

    def _replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        if order.symbol in self._live and order.number not in self._own.held:
            self.markets[order.symbol].replace(order, changes)
        else:
            self._wait(order, changes)

    def _cancel(self, order: OwnOrder) -> None:
        if order.symbol in self._live or order.number in self._own.held:
            self._own.direct.cancel(order)
        else:
            self._cancels.append(order)
            self.late_requests += self._streams[order.symbol].is_open

    def _wait(self, order: OwnOrder, changes: dict[str, Any] | None) -> None:
        self._waiting.append((order, changes))
        self.late_requests += self._streams[order.symbol].is_open
