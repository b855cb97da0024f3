"""The venue of a backtest: the engine, with connections for strategies and recordings."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from typing import Any

from exchange.backtest.clock import Clock, Link
from exchange.backtest.messages import Contract, DataError, displayed
from exchange.backtest.mirror import MAKER, TAKER
from exchange.backtest.strategy import Fill, OwnOrder, PublicTrade, Session, Strategy
from exchange.model.notation.price_scale import PriceScale
from exchange.schedule.moments import show_moment
from exchange.sim import Book, Level, Market, Result, Trade
from exchange.sim import arguments as a
from exchange.sim.directory import units_of
from exchange.sim.results import SIDE_NAMES

MEMBER = "strategy"
COIN_PLACES = 12
ORDERS_AT_ONCE_MAX = 20_000
_AGGRESSORS = ("", "sell", "buy")


class SimulatedVenue:
    """Routes the engine's results to the sessions.

    Attributes:
        closed: the symbols that are halted.
        last_prices: of recorded trades, and of others in which the strategy had no part.
        own: the strategy's session.
        resting: the sessions' open orders by order id.
        watchers: the sessions that follow every change of the books.
        listeners: the sessions that follow the tape.
    """

    def __init__(self, market: Market) -> None:
        self.market, self.clock = market, Clock(market.now_ns)
        self.contracts: dict[str, Contract] = {}
        self.closed: set[str] = set()
        self.last_prices: dict[str, Decimal] = {}
        self.on_adjustment: Callable[[], None] = lambda: None
        self.expired: set[str] = set()
        self.resting: dict[int, tuple[SimulatedSession, OwnOrder]] = {}
        self.own: SimulatedSession | None = None
        self.sessions: list[SimulatedSession] = []
        self.watchers: list[SimulatedSession] = []
        self.listeners: list[SimulatedSession] = []

    def advance(self, lag_ns: int = 0) -> None:
        """Bring the engine's clock to the present if a timer is due or it lags by so much."""
        due_ns, now_ns = self.market.engine.next_timer_ns(), self.clock.now_ns
        if due_ns is not None and due_ns <= now_ns:
            self.route_adjustment(self.market.advance_to(now_ns))
        elif now_ns > self.market.now_ns + lag_ns:
            self.market.advance_to(now_ns)

    def route_adjustment(self, result: Result) -> None:
        """As `route`, for a liquidation or corporate action, which moves positions by itself."""
        self.route(result)
        self.on_adjustment()
        for session in self.sessions:
            held = {x: Decimal(self.market.position(session.member, x)) for x in self.contracts}
            session.reports.send(session.positions.update, held)

    def route(self, result: Result) -> None:
        """Report a result's fills, and the orders that it ended or repriced."""
        self.route_trades(result.trades)
        for state in result.orders:
            if found := self.resting.get(state.order_id):
                session, order = found
                if not state.open:
                    session.finish(order, was_filled=state.status == "filled")
                elif order.price not in {None, state.price}:
                    session.reports.send(setattr, order, "price", state.price)
        self.publish_books()

    def route_trades(self, trades: list[Trade]) -> None:
        """Report fills. The tape gets recorded trades from their recording."""
        for trade in trades:
            members = trade.buyer, trade.seller
            if MEMBER not in members:
                self.last_prices[trade.symbol] = trade.price
            if self.listeners and TAKER not in members:
                self.publish_trade(trade.symbol, Decimal(trade.qty), trade.price, trade.aggressor)
            for key, side, member in (
                (trade.buy_order_id, "buy", trade.buyer),
                (trade.sell_order_id, "sell", trade.seller),
            ):
                if found := self.resting.get(key):
                    session, order = found
                    session.fill(order, self._fill_of(trade, side, order.number))
                elif member == MEMBER and self.own:
                    self.own.liquidate(self._fill_of(trade, side, 0))

    def _fill_of(self, trade: Trade, side: str, number: int) -> Fill:
        fee = trade.buy_fee if side == "buy" else trade.sell_fee
        if self.contracts[trade.symbol].inverse:  # the engine charged it on quantity times price
            fee = round(fee / trade.price**2, COIN_PLACES).normalize()
        what = number, trade.symbol, side, Decimal(trade.qty), trade.price
        return Fill(self.clock.now_ns, *what, fee, side != trade.aggressor)

    def publish_books(self) -> None:
        """Send the books that changed."""
        for session in self.watchers:
            session.publish_books()

    def publish_trade(self, symbol: str, qty: Decimal, price: Decimal, aggressor: str) -> None:
        """Send a trade to the sessions that follow the tape."""
        trade = PublicTrade(self.clock.now_ns, symbol, qty, price, aggressor)
        for session in self.listeners:
            session.publish_books_soon()
            session.feed.send(session.deliver_trade, trade)


class SimulatedSession(Session):
    """A member's three links to the simulated venue."""

    def __init__(
        self, strategy: Strategy, venue: SimulatedVenue, member: str, links: tuple[Link, Link, Link]
    ) -> None:
        super().__init__(strategy, venue.contracts)
        self.member, self._venue, self._market = member, venue, venue.market
        self.feed, self.requests, self.reports = links
        self.on_fill: Callable[[Fill], None] | None = None
        self.sent = 0
        self.rejections: Counter[str] = Counter()
        self._open: dict[int, tuple[int, Decimal]] = {}  # order id and open quantity, by number
        self._published: dict[str, Any] = {}
        self._burst = (0, 0)
        venue.sessions.append(self)

    def start(self, offset: float) -> None:
        """Start the strategy. Its timer is early by a share of its interval."""
        venue, listed = self._venue, {x: self._market.instrument(x) for x in self.contracts}
        self._ids = [(symbol, one.instrument_id) for symbol, one in listed.items()]
        self._units = {k: units_of(PriceScale.of(v), v.qty_decimals) for k, v in listed.items()}
        self._depth = self._market.engine.depth
        self.strategy.on_start()
        if self.wants("on_book"):
            venue.watchers.append(self)
        if self.wants("on_trade"):
            venue.listeners.append(self)
        if self.wants("on_timer"):
            venue.clock.at(self.now_ns() + round(self.interval_ns * (1 - offset)), self._tick)
        self.publish_books()

    def now_ns(self) -> int:
        """The simulated time."""
        return self._venue.clock.now_ns

    def send(self, order: OwnOrder) -> None:
        """Check the numbers here, where an error points at the strategy's line."""
        units = self._units[order.symbol]
        units.qty(str(order.qty))
        if order.price is not None:
            units.price(str(order.price))
        self.sent += 1
        if self._burst[0] != self.now_ns():
            self._burst = self.now_ns(), self.sent
        elif self.sent - self._burst[1] >= ORDERS_AT_ONCE_MAX:
            raise ValueError(
                f"the strategy sent {ORDERS_AT_ONCE_MAX} orders at one instant: it reacts to its "
                "own orders without end. Give the run a latency"
            )
        self.requests.send(self._enter, order)

    def cancel(self, order: OwnOrder) -> None:
        """Cancel when the request arrives."""
        self.requests.send(self._cancel, order)

    def publish_books(self) -> None:
        """Send the books that changed since the last were sent."""
        levels, closed = self.strategy.depth, self._venue.closed
        for symbol, key in self._ids:
            depth = None if symbol in closed else self._depth(key, levels)
            if depth != self._published.get(symbol):
                self._published[symbol] = depth
                prices, qtys = self._units[symbol].shown_price, self._units[symbol].shown_qty
                sides = depth or ((), ())
                book = Book(*([Level(prices[p], qtys[q], n) for p, q, n in x] for x in sides))
                self.feed.send(self.deliver_book, symbol, book)

    def publish_books_soon(self) -> None:
        """Refresh the books of a strategy without `on_book`, before another of its calls."""
        if self not in self._venue.watchers:
            self.publish_books()

    def fill(self, order: OwnOrder, fill: Fill) -> None:
        """Record and report a fill."""
        order_id, left = self._open[order.number]
        self._open[order.number] = order_id, left - fill.qty
        self._report_fill(order, fill)
        if left == fill.qty:
            self.finish(order, was_filled=True)

    def liquidate(self, fill: Fill) -> None:
        """Record and report a fill of an order that the engine entered for the member."""
        order = OwnOrder(0, fill.symbol, fill.side, fill.qty, None, "ioc", post_only=False)
        self._report_fill(order, fill)

    def resting(self, symbol: str, side: str) -> list[tuple[OwnOrder, Decimal]]:
        """The orders in the engine's book, with their open quantities."""
        found = ((self._venue.resting[key][1], left) for key, left in self._open.values())
        return [(one, left) for one, left in found if one.symbol == symbol and one.side == side]

    def requeue(self, order: OwnOrder) -> None:
        """Move an order to the back of its queue, unknown to the strategy."""
        order_id, left = self._open[order.number]
        self._market.cancel(self.member, order_id)
        terms = order.symbol, order.side, left, order.price, order.tif
        result = self._market.submit(self.member, *terms, "post_only")
        if result.reason:
            self.finish(order, was_filled=False)
        else:
            self._open[order.number] = result.order_id, left
            self._venue.resting[result.order_id] = self._venue.resting.pop(order_id)

    def finish(self, order: OwnOrder, *, was_filled: bool) -> None:
        """Forget an order that has left the book."""
        del self._venue.resting[self._open.pop(order.number)[0]]
        if not was_filled:
            self.reports.send(self.deliver_status, order, "canceled")

    def _report_fill(self, order: OwnOrder, fill: Fill) -> None:
        if self.on_fill:
            self.on_fill(fill)
        self.publish_books_soon()
        self.reports.send(self.deliver_fill, order, fill)

    def _tick(self) -> None:
        if not self.is_stopped:
            self.publish_books()
            self.feed.send(lambda: None if self.is_stopped else self.strategy.on_timer())
            self._venue.clock.at(self.now_ns() + self.interval_ns, self._tick)

    def _enter(self, order: OwnOrder) -> None:
        terms = order.symbol, order.side, order.qty, order.price, order.tif
        result = self._market.submit(self.member, *terms, "post_only" if order.post_only else None)
        if result.reason:
            self.rejections[result.reason] += 1
            self.reports.send(self.deliver_status, order, "rejected", result.reason)
            return
        self._open[order.number] = result.order_id, order.qty
        self._venue.resting[result.order_id] = self, order
        self.reports.send(self.deliver_status, order, "open")
        if order.post_only and order.tif == "gtc":  # it rests; decoding its events takes long
            self._venue.publish_books()
        else:
            self._venue.route(result)

    def _cancel(self, order: OwnOrder) -> None:
        if found := self._open.get(order.number):
            self._market.cancel(self.member, found[0])
            self.finish(order, was_filled=False)
            self._venue.publish_books()


class RecordedOrders:
    """The `mirror.Venue` and `mirror.Guests` of one instrument of the simulated venue."""

    def __init__(self, venue: SimulatedVenue, symbol: str) -> None:
        self._venue, self._symbol, self._submit = venue, symbol, venue.market.submit
        self._numbers = a.Memo(displayed)
        self.cancel = partial(venue.market.cancel, MAKER)

    def place(self, side: int, price: int, qty: int, flags: str | None = None) -> int:
        """Enter a resting order, and return its order id."""
        numbers = self._numbers
        result = self._submit(
            MAKER, self._symbol, SIDE_NAMES[side], numbers[qty], numbers[price], "gtc", flags
        )
        if result.trades or result.reason:
            self._settle(result, price, qty)
        return result.order_id

    def resize(self, handle: int, total: int) -> int:
        """Lower an order's total quantity."""
        self._venue.market.replace(MAKER, handle, self._numbers[total])
        return handle

    def take(self, side: int, price: int, qty: int) -> None:
        """Trade against a side."""
        amounts = self._numbers[qty], self._numbers[price]
        self._settle(
            self._submit(TAKER, self._symbol, _AGGRESSORS[side], *amounts, "ioc"), price, qty
        )

    def report(self, side: int, price: int, qty: int) -> None:
        """Put a recorded trade on the tape."""
        self._venue.last_prices[self._symbol] = self._numbers[price]
        if self._venue.listeners:
            amounts = self._numbers[qty], self._numbers[price]
            self._venue.publish_trade(self._symbol, *amounts, _AGGRESSORS[side])

    def set_open(self, *, is_open: bool) -> None:
        """Halt or resume the instrument."""
        venue = self._venue
        if self._symbol not in venue.expired:
            (venue.closed.discard if is_open else venue.closed.add)(self._symbol)
            venue.market.set_phase(self._symbol, "continuous" if is_open else "halted")

    def rest_at(self, side: int, price: int) -> bool:
        """Whether the strategy has an order at a price."""
        return bool(self._venue.resting and self._own_at(side, price))

    def requeue(self, side: int, price: int) -> None:
        """Move the strategy's orders at a price to the back."""
        if own := self._venue.own:
            for order in self._own_at(side, price):
                own.requeue(order)

    def _own_at(self, side: int, price: int) -> list[OwnOrder]:
        own, shown = self._venue.own, self._numbers[price]
        resting = own.resting(self._symbol, SIDE_NAMES[side]) if own else []
        return [order for order, _ in resting if order.price == shown]

    def _settle(self, result: Result, price: int, qty: int) -> None:
        if result.reason and self._symbol not in self._venue.expired:
            raise DataError(
                f"{self._symbol} at {show_moment(self._venue.clock.now_ns)}: the engine rejects "
                f"the recorded order of {displayed(qty):f} at {displayed(price):f} with "
                f"{result.reason}; check the file's scale and the instrument's terms"
            )
        self._venue.route_trades(result.trades)
