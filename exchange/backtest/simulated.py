"""The venue of a backtest: the engine, with connections for strategies and recordings."""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, NamedTuple, Protocol

import msgspec

from exchange.backtest import messages as m
from exchange.backtest.clock import DelayedConnection, SimulatedClock
from exchange.backtest.feed import DelayedFeed
from exchange.backtest.messages import COIN_PLACES, Contract
from exchange.backtest.mirror import TAKER
from exchange.backtest.strategy import Fill, OwnOrder, PublicTrade, Session, Strategy
from exchange.model.enums import CancelReason, OrderFlag
from exchange.model.event import Canceled, Triggered
from exchange.model.money.perpetual import PaymentCause
from exchange.model.money.risk_event import VariationSettled
from exchange.model.notation.decimals import decimal_of
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.term_table import NAMED_TERMS, TermUnit
from exchange.model.orders.terms import NO_TERMS
from exchange.model.reject import RejectReason
from exchange.model.venue.editions import default_of
from exchange.sim import Book, Level, Market, Result, Trade, commands
from exchange.sim import arguments as a
from exchange.sim.directory import units_of
from exchange.sim.results import CASH, Order

Depth = tuple[Sequence[tuple[int, int, int]], ...]
"""Price, quantity and order count of the bids and of the asks, in the engine's units."""
MEMBER = "strategy"
ORDERS_AT_ONCE_MAX = 20_000
LINKS_MAX = 10_000
"""`oco` and `parent` can name an open order, or one of so many that were filled last."""
NO_CASH = RejectReason.INSUFFICIENT_CASH.name
_HALTED = RejectReason.INSTRUMENT_HALTED.name
_POST_ONLY = int(OrderFlag.POST_ONLY)
_make: Any = tuple.__new__  # a named tuple, in a third of the time of its constructor
_ENDED = {"filled", "canceled", "expired"}
_QUANTITIES = {"qty", *(term.sim for term in NAMED_TERMS if term.unit is TermUnit.QUANTITY)}


class RestingOrder(msgspec.Struct):
    """A strategy's open order as the backtest's engine has it now."""

    order: OwnOrder
    order_id: int
    left: Decimal
    price: Decimal | None
    is_triggered: bool = False


class OrderHandlers(NamedTuple):
    """The callbacks that take a strategy's orders, cancels and replaces for one instrument."""

    enter: Callable[[OwnOrder], None]
    cancel: Callable[[OwnOrder], None]
    replace: Callable[[OwnOrder, dict[str, Any]], None]


class CapitalCheck(Protocol):
    """Sizes and limits a strategy's orders by its capital.

    `price` is None where the order has no limit.
    """

    is_limited: bool

    def size(self, order: OwnOrder, price: Decimal | None) -> None:
        """Set the quantity of an order for a share of the equity."""

    def refuses(self, order: OwnOrder, qty: Decimal, price: Decimal | None) -> bool:
        """Whether the order cannot be afforded with so much open."""


class SimulatedVenue:
    """A backtest's exchange: it holds the engine and routes its results to the sessions.

    Attributes:
        closed: the symbols that are halted.
        has_terms: orders may change or end by themselves, so all events must be read.
        defers: recorded orders may be kept from the engine until something can meet them.
        player, numbers: the `Player` of a run, and its number for each recorded symbol.
        played_ns: the time of the last recorded event.
        last_prices: of trades in which the strategy had no part.
        own: the strategy's session.
        resting: the sessions' open orders by order id.
        watchers: the sessions that follow every change of the books.
        listeners: the sessions that follow the tape.
    """

    def __init__(self, market: Market) -> None:
        self.market, self.clock = market, SimulatedClock(market.now_ns)
        self.log = market._log  # noqa: SLF001 - the native replay writes to it too
        self.has_terms, self.defers = False, True
        self.player: Any = None
        self.numbers: dict[str, int] = {}
        self.on_funding: Callable[[Decimal], None] = lambda _: None
        self._timer_ns = self.played_ns = 0
        self.contracts: dict[str, Contract] = {}
        self.closed: set[str] = set()
        self.last_prices: dict[str, Decimal] = {}
        self.on_adjustment: Callable[[], Decimal | None] = lambda: None
        self.expired: set[str] = set()
        self.resting: dict[int, tuple[SimulatedSession, OwnOrder]] = {}
        self.own: SimulatedSession | None = None
        self.sessions: list[SimulatedSession] = []
        self.watchers: list[SimulatedSession] = []
        self.listeners: list[SimulatedSession] = []

    def stop_deferring(self) -> None:
        """From now on the engine has the whole recorded book."""
        if self.player and self.defers:
            self.player.stop_deferring()
        self.defers = False

    def allow_terms(self) -> None:
        """From now on orders may act by themselves, as stops and liquidations do."""
        self.has_terms = True
        self.stop_deferring()

    def prepare(self, order: OwnOrder, price: Decimal | None) -> None:
        """Let the engine have the recorded orders that an order meets at a price."""
        if self.defers and order.symbol in self.numbers:
            units = int((price or 0) * m.ONE)
            self.player.prepare(self.numbers[order.symbol], order.side == "buy", units)

    def would_collect(self, symbol: str) -> bool:
        """Whether the engine would keep an order in a recorded halt, to meet an outdated book."""
        is_halted = symbol in self.closed
        return is_halted and bool(default_of(self.market.edition, "halts_collect_orders"))

    def depth(self, symbol: str, instrument_id: int, levels: int) -> Depth | None:
        """The best levels, or all; None during a halt."""
        if symbol in self.closed:
            return None
        if not (self.defers and symbol in self.numbers):
            return self.log.engine.depth(instrument_id, levels)
        depth: Depth | None = self.player.depth(self.numbers[symbol], levels)
        return depth

    def advance(self, lag_ns: int = 0, *, before: bool = False) -> None:
        """Bring the engine's clock to the present if a timer is due or it lags by so much.

        `before` stops one nanosecond earlier.
        """
        due_ns, now_ns = (
            self.market.engine.next_timer_ns(),
            max(self.clock.now_ns - before, self.market.now_ns),
        )
        if due_ns is not None and due_ns <= now_ns:
            self.route_adjustment(self.market.advance_to(now_ns))
        elif now_ns > self.market.now_ns + lag_ns:
            self.market.advance_to(now_ns)

    def route_adjustment(self, result: Result) -> None:
        """As `route`, for a liquidation or corporate action, which moves positions by itself."""
        self.route(result)
        self.read_accounts()

    def read_accounts(self) -> None:
        """Send each session its positions, and the strategy its cash."""
        cash = self.on_adjustment()
        for session in self.sessions:
            held = {
                symbol: Decimal(self.market.position(session.member, symbol)) / one.unit
                for symbol, one in self.contracts.items()
            }
            session.reports.send(
                session.deliver_account, held, cash if session is self.own else None
            )

    def route(self, result: Result) -> None:
        """As `route_orders`, and send the books."""
        self.route_orders(result)
        self._await_timers()
        self.publish_books()

    def route_orders(self, result: Result) -> None:
        """Report a result's fills and payments, and the orders that it ended or changed."""
        self.route_trades(result.trades)
        reasons, has_paid = {}, False
        for event in result.events:
            if isinstance(event, Canceled):
                reasons[event.order.order_id] = CancelReason(event.reason).name
            elif isinstance(event, Triggered) and (found := self.resting.get(event.order.order_id)):
                if resting := found[0].in_engine(found[1]):
                    resting.is_triggered = True
            elif isinstance(event, VariationSettled) and event.cause:
                has_paid |= self._route_payment(event)
        for state in result.orders:
            if found := self.resting.get(state.order_id):
                found[0].follow(found[1], state, reasons.get(state.order_id, ""))
        if has_paid:
            self.read_accounts()

    def _await_timers(self) -> None:
        due_ns = self.has_terms and self.market.engine.next_timer_ns()
        if due_ns and not self.clock.now_ns < self._timer_ns <= due_ns:
            self._timer_ns = max(due_ns, self.clock.now_ns)
            self.clock.at(self._timer_ns, self._fire_timers, self._timer_ns)

    def _fire_timers(self, ts_ns: int) -> None:
        if ts_ns == self._timer_ns:  # or an earlier one has taken its place
            self.route_adjustment(self.market.advance_to(self.clock.now_ns))

    def _route_payment(self, event: VariationSettled) -> bool:
        is_own = event.account_id == self.market.account_id(MEMBER)
        if is_own and event.cause == PaymentCause.FUNDING:
            symbol = self.log.directory.by_id[event.instrument_id].symbol
            self.report_funding(symbol, CASH.decimal(event.amount))
        return is_own

    def report_funding(self, symbol: str, amount: Decimal) -> None:
        """Record and report a payment to the strategy."""
        if self.own and amount:
            self.on_funding(amount)
            self.own.reports.send(self.own.deliver_funding, symbol, amount)

    def largest_qty(self, symbol: str) -> Decimal:
        """Of one order."""
        listed = self.market.instrument(symbol)
        return decimal_of(listed.max_order_qty, listed.qty_decimals) / self.contracts[symbol].unit

    def route_trades(self, trades: list[Trade]) -> None:
        """Report fills. The tape gets recorded trades from their recording."""
        for trade in trades:
            members = trade.buyer, trade.seller
            if MEMBER not in members:
                self.last_prices[trade.symbol] = trade.price
            if self.listeners and TAKER not in members:
                self.publish_trade(trade.symbol, self._qty_of(trade), trade.price, trade.aggressor)
            for key, side, member in (
                (trade.buy_order_id, "buy", trade.buyer),
                (trade.sell_order_id, "sell", trade.seller),
            ):
                if found := self.resting.get(key):
                    session, order = found
                    session.fill(order, self._fill_of(trade, side, order.number))
                elif member == MEMBER and self.own:
                    self.own.liquidate(self._fill_of(trade, side, 0))

    def _qty_of(self, trade: Trade) -> Decimal:
        return Decimal(trade.qty) / self.contracts[trade.symbol].unit

    def _fill_of(self, trade: Trade, side: str, number: int) -> Fill:
        fee = trade.buy_fee if side == "buy" else trade.sell_fee
        if self.contracts[trade.symbol].inverse:  # the engine charged it on quantity times price
            fee = round(fee / trade.price**2, COIN_PLACES).normalize()
        what = number, trade.symbol, side, self._qty_of(trade), trade.price
        return Fill(self.clock.now_ns, *what, fee, side != trade.aggressor)

    def publish_books(self) -> None:
        """Send the books that changed."""
        for session in self.watchers:
            session.publish_books()

    def publish_trade(self, symbol: str, qty: Decimal, price: Decimal, aggressor: str) -> None:
        """Send a trade to the sessions that follow the tape."""
        trade = PublicTrade(self.clock.now_ns, symbol, qty, price, aggressor)
        for session in self.listeners:
            session.publish_trade(trade)


def _deepest(depth: Depth | None, levels: int) -> tuple[int, int]:
    """The last bid and ask of a view; 0 for a side that it shows whole."""
    if not (depth and levels):
        return 0, 0
    bids, asks = depth
    return bids[-1][0] if len(bids) == levels else 0, asks[-1][0] if len(asks) == levels else 0


class SimulatedSession(Session):
    """A strategy's session at a backtest's venue: delayed orders, reports and market data.

    Attributes:
        direct: gives requests to the engine.
        gates: by symbol, what takes arriving requests in its place.
        funds: sizes and limits the strategy's orders.
        mark: an instrument's price where no book has arrived.
        traded: by symbol, the quantity of all fills.
        shows_orders: there were open orders when the last books were sent.
        held: the numbers of the orders that a gate holds back.
        watches: by symbol, `Player.watch`.
        unfilled: by symbol, the quantity of market orders that found nothing to trade with.
    """

    def __init__(
        self,
        strategy: Strategy,
        venue: SimulatedVenue,
        member: str,
        links: tuple[DelayedConnection, DelayedConnection, DelayedConnection],
    ) -> None:
        super().__init__(strategy, venue.contracts)
        self.member, self._venue, self._market = member, venue, venue.market
        self.feed, (self.requests, self.reports) = DelayedFeed(venue.clock, links[0]), links[1:]
        self.direct = OrderHandlers(self.enter, self._cancel, self._replace)
        self.gates: dict[str, OrderHandlers] = {}
        self.funds: CapitalCheck | None = None
        self.mark: Callable[[str], Decimal] = super().price_without_book
        self.traded: dict[str, Decimal] = defaultdict(Decimal)
        self.shows_orders = False
        self.held: set[int] = set()
        self.watches: dict[str, Callable[[int, int], None]] = {}
        self.unfilled: dict[str, Decimal] = {}
        self.is_started = False
        self._early: list[PublicTrade] = []
        self._filled: OrderedDict[int, int] = OrderedDict()  # order ids by number
        self.on_fill: Callable[[Fill], None] | None = None
        self.sent = 0
        self.rejections: Counter[str] = Counter()
        self._open: dict[int, RestingOrder] = {}  # by number
        self._published: dict[str, Any] = {}
        self._burst = (0, 0)
        venue.sessions.append(self)

    def start(self, offset: float) -> None:
        """Start the strategy. Its timer is early by a share of its interval."""
        venue, listed = self._venue, {x: self._market.instrument(x) for x in self.contracts}
        self._ids = [(symbol, one.instrument_id) for symbol, one in listed.items()]
        self._units = {k: units_of(PriceScale.of(v), v.qty_decimals) for k, v in listed.items()}
        self._qtys = {symbol: self._shown_qtys(symbol) for symbol in listed}
        self.strategy.on_start()
        self.is_started = True
        if self.wants("on_book"):
            venue.watchers.append(self)
        if not self.wants_trades:
            venue.listeners.remove(self)
        if self.wants("on_timer"):
            venue.clock.at(self.now_ns() + round(self.interval_ns * (1 - offset)), self._tick)
        self.publish_books()
        for trade in self._early if self.wants_trades else ():
            self.publish_trade(trade)

    def start_at(self, ts_ns: int, offset: float) -> None:
        """Start after the events of a time, and get the trades among them."""
        self._venue.clock.at(ts_ns - 1, self._venue.listeners.append, self)
        self._venue.clock.at(ts_ns, self.start, offset)

    def _shown_qtys(self, symbol: str) -> a.Memo:
        shown, unit = self._units[symbol].shown_qty, self.contracts[symbol].unit
        return shown if unit == 1 else a.Memo(lambda qty: shown[qty] / unit)

    def now_ns(self) -> int:
        """The simulated time."""
        return self._venue.clock.now_ns

    def price_without_book(self, symbol: str) -> Decimal:
        """The price that the results value it at."""
        return self.mark(symbol)

    def send(self, order: OwnOrder) -> None:
        """Check the numbers here, where an error points at the strategy's line."""
        units, contract = self._units[order.symbol], self.contracts[order.symbol]
        if order.share and (contract.inverse or not self.funds):
            raise ValueError("share needs a linear instrument and a capital: pass --capital")
        if order.share > 1 and self.funds and self.funds.is_limited:
            raise ValueError(f"share: {order.share} is more than the whole equity; half is 0.5")
        is_unsized = order.share or ("parent" in order.terms and not order.qty)
        qty = (contract.lot if is_unsized else order.qty) * contract.unit
        if order.terms:
            terms = self._in_engine_units(order, order.terms) | dict.fromkeys(order.links, "x")
            basics = order.side, qty, order.price, order.tif, terms.pop("flags", 0), None
            commands.new_order(self._venue.log.directory.listing(order.symbol), basics, terms)
            self._venue.allow_terms()
        else:
            try:
                units.qty[qty]
            except ValueError as error:
                lot = contract.lot
                if order.qty > 0 and order.qty / lot != (order.qty / lot).to_integral_value():
                    fix = f"round it to the lot of {order.symbol}, {lot:f}, or state a smaller lot"
                    raise ValueError(f"{error}; {fix}") from None
                raise
            if order.price is not None:
                units.price[order.price]
        self.sent += 1
        self._request(self.gates.get(order.symbol, self.direct).enter, order)

    def cancel(self, order: OwnOrder) -> None:
        """Cancel when the request arrives."""
        self.requests.send(self.gates.get(order.symbol, self.direct).cancel, order)

    def replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        """Check the values here, and amend when the request arrives."""
        units, terms = self._units[order.symbol], self._in_engine_units(order, changes)
        for name in terms.keys() & {"qty", "price"}:
            getattr(units, name)[terms.pop(name)]
        if terms:
            commands.changed_terms(units, terms | {"trail_bp": None}, NO_TERMS)
            self._venue.allow_terms()
        self._request(self.gates.get(order.symbol, self.direct).replace, order, changes)

    def _request(self, call: Callable[..., None], *arguments: Any) -> None:
        now_ns, (since_ns, count) = self._venue.clock.now_ns, self._burst
        self._burst = now_ns, count + 1 if since_ns == now_ns else 1
        if self._burst[1] > ORDERS_AT_ONCE_MAX:
            raise ValueError(
                f"the strategy sent {ORDERS_AT_ONCE_MAX} orders at one instant: it reacts to its "
                "own orders without end. Give the run a latency, or on bars react in on_bar"
            )
        self.requests.send(call, *arguments)

    def after_trades(self, symbol: str, ts_ns: int, call: Callable[[], None]) -> None:
        """Send the call behind them."""

        def send() -> None:
            self.publish_books_soon()
            self.feed.send(symbol, call)

        self._venue.clock.at(max(ts_ns, self.now_ns()), send)

    def publish_trade(self, trade: PublicTrade) -> None:
        """Send a trade, or keep it for the start."""
        if self.is_started:
            self.publish_books_soon()
            self.feed.send_trade(trade.symbol, self.deliver_trade, trade)
        elif default_of(self._market.edition, "backtest_first_trades"):
            self._early.append(trade)

    def publish_books(self) -> None:
        """Send the books that changed since the last were sent."""
        self.shows_orders = bool(self._venue.resting)
        for symbol, key in self._ids:
            if book := self._changed_book(symbol, key):
                self.feed.send(symbol, self.deliver_book, symbol, book)

    def _changed_book(self, symbol: str, instrument_id: int) -> Book[Level] | None:
        levels = self.strategy.depth
        depth = self._venue.depth(symbol, instrument_id, levels)
        if depth == self._published.get(symbol):
            return None
        self._published[symbol] = depth
        if symbol in self.watches:
            self.watches[symbol](*_deepest(depth, levels))
        prices, qtys = self._units[symbol].shown_price, self._qtys[symbol]
        book: Book[Level] = _make(Book, ([], []))
        if depth:
            for side in (0, 1):
                for price, qty, count in depth[side]:
                    book[side].append(_make(Level, (prices[price], qtys[qty], count)))
        return book

    def publish_books_soon(self) -> None:
        """Refresh the books of a strategy without `on_book`, before another of its calls."""
        if self not in self._venue.watchers:
            self.publish_books()

    def fill(self, order: OwnOrder, fill: Fill) -> None:
        """Record and report a fill."""
        resting = self._open[order.number]
        resting.left -= fill.qty
        self._report_fill(order, fill)
        if not (resting.left or order.terms):
            self.finish(order, was_filled=True)

    def follow(self, order: OwnOrder, state: Order, reason: str) -> None:
        """Take in an order's state after a command, and why it was canceled if it was."""
        resting, unit = self._open[order.number], self.contracts[order.symbol].unit
        if state.status in _ENDED:
            is_active = resting.is_triggered or order.tif in {"ioc", "fok", "day"}
            if order.price is None and is_active and state.filled < state.qty:
                rest = Decimal(state.qty - state.filled) / unit
                self.unfilled[order.symbol] = self.unfilled.get(order.symbol, 0) + rest
            self.finish(order, was_filled=state.status == "filled", reason=reason)
            return
        resting.left = Decimal(state.open) / unit
        if resting.price != state.price:
            resting.price = state.price
            self.reports.send(setattr, order, "price", state.price)

    def liquidate(self, fill: Fill) -> None:
        """Record and report a fill of an order that the engine entered for the member."""
        order = OwnOrder(0, fill.symbol, fill.side, fill.qty, None, "ioc", post_only=False)
        self._report_fill(order, fill)

    def in_engine(self, order: OwnOrder) -> RestingOrder | None:
        """An order, if it is open in the engine."""
        return self._open.get(order.number)

    def was_filled(self, number: int) -> bool:
        """Whether an order has lately been filled completely."""
        return number in self._filled

    def resting(self, symbol: str, side: str = "") -> list[RestingOrder]:
        """The open orders of a side, or of both."""
        orders = self._open.values()
        return [
            x for x in orders if x.order.symbol == symbol and (x.order.side == side or not side)
        ]

    def requeue(self, order: OwnOrder) -> None:
        """Move an order to the back of its queue, by way of a worse price."""
        resting, tick = self._open[order.number], self.contracts[order.symbol].tick
        away = (resting.price or 0) + (-tick if order.side == "buy" else tick)
        move = partial(self._market.replace, self.member, resting.order_id, None)
        if away > 0 and not move(away).reason and move(resting.price).reason:
            self._cancel(order)

    def finish(self, order: OwnOrder, *, was_filled: bool, reason: str = "") -> None:
        """Forget an order that has left the book."""
        order_id = self._open.pop(order.number).order_id
        del self._venue.resting[order_id]
        if was_filled or order.tif == "ioc":
            self._filled[order.number] = order_id
            if len(self._filled) > LINKS_MAX:
                self._filled.popitem(last=False)
        if order.terms or not was_filled:
            status = "filled" if was_filled else "canceled"
            self.reports.send(self.deliver_status, order, status, reason)

    def _report_fill(self, order: OwnOrder, fill: Fill) -> None:
        self.traded[fill.symbol] += fill.qty
        if self.on_fill:
            self.on_fill(fill)
        self.publish_books_soon()
        self.reports.send(self.deliver_fill, order, fill)

    def _tick(self) -> None:
        if self.is_stopped:
            return
        clock = self._venue.clock
        if len(self._ids) == 1 and self.feed.recorded:  # the book and the timer arrive together
            symbol, key = self._ids[0]
            book = self._changed_book(symbol, key)
            clock.at(self.feed.arrival_ns(symbol), self._deliver_timer, symbol, book)
        else:
            self.publish_books()
            self.feed.send_after(self.contracts, self._deliver_timer)
        clock.at(clock.now_ns + self.interval_ns, self._tick)

    def _deliver_timer(self, symbol: str = "", book: Book[Level] | None = None) -> None:
        if book:
            self.deliver_book(symbol, book)
        if not self.is_stopped:
            self.strategy.on_timer()

    def _in_engine_units(self, order: OwnOrder, terms: Mapping[str, Any]) -> dict[str, Any]:
        unit = self.contracts[order.symbol].unit
        return {k: a.number(k, v) * unit if k in _QUANTITIES else v for k, v in terms.items()}

    def _client_id(self, order: OwnOrder) -> str:
        """One that the engine does not know, if it does not know the order."""
        found = self._open.get(order.number)
        state = self._market.order(found.order_id if found else self._filled.get(order.number, 0))
        return state.cl_ord_id if state else "unknown"

    def size(self, order: OwnOrder, price: Decimal | None) -> None:
        """Give an order that has no quantity its own. `price` is known if it trades at once."""
        if order.qty:
            return
        if order.share and self.funds:
            self.funds.size(order, price or order.price)
        elif "parent" in order.terms:
            order.qty = order.terms["parent"].qty

    def enter(self, order: OwnOrder, price: Decimal | None = None) -> None:
        """Give an order to the engine. `price` is as for `size`."""
        if self._venue.would_collect(order.symbol):
            self.reject(order, _HALTED)
            return
        self.size(order, price)
        is_refused = self.funds and self.funds.refuses(order, order.qty, price or order.price)
        if is_refused or (order.share and not order.qty):
            self.reject(order, NO_CASH)
            return
        if "parent" in order.terms and not order.qty:
            self.reject(order, RejectReason.INVALID_BRACKET.name)  # its entry was never sized
            return
        self._venue.prepare(order, order.price)
        qty, flags = order.qty * self.contracts[order.symbol].unit, _POST_ONLY * order.post_only
        basics = self.member, order.symbol, order.side, qty, order.price, order.tif
        if order.terms:
            terms = self._in_engine_units(order, order.terms)
            terms |= {name: self._client_id(other) for name, other in order.links.items()}
            result = self._market.submit(
                *basics, flags | a.ALL_FLAGS(terms.pop("flags", 0)), **terms
            )
        else:
            result = self._market.submit(*basics, flags)
        if result.reason:
            self.reject(order, result.reason)
        else:
            self._open[order.number] = RestingOrder(order, result.order_id, order.qty, order.price)
            self._venue.resting[result.order_id] = self, order
            self.reports.send(self.deliver_status, order, "open")
        if self._is_only_one_fill(order, result):
            self._venue.route_trades(result.trades)
            self._venue.publish_books()
        else:
            self._route(result, is_plain=order.post_only and order.tif == "gtc")

    def _is_only_one_fill(self, order: OwnOrder, result: Result) -> bool:
        """Whether no other order can have changed, so that the events need not be decoded."""
        venue = self._venue
        if venue.has_terms or len(venue.resting) != 1 or len(result.trades) != 1:
            return False
        return bool(result.trades[0].qty == order.qty * self.contracts[order.symbol].unit)

    def reject(self, order: OwnOrder, reason: str) -> None:
        """Count and report the rejection of a new order."""
        self.rejections[reason] += 1
        self.reports.send(self.deliver_status, order, "rejected", reason)

    def _replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        if order.number in self.held:
            self.reports.send(self.deliver_change, order, changes, "UNKNOWN_ORDER")
        if not (resting := self._open.get(order.number)):
            return
        if reason := self._refusal_of_change(resting, changes):
            self.rejections[reason] += 1
            self.reports.send(self.deliver_change, order, changes, reason)
            return
        self._venue.prepare(order, changes.get("price", resting.price))
        before, terms = self._market.order(resting.order_id), self._in_engine_units(order, changes)
        result = self._market.replace(self.member, resting.order_id, **terms)
        if result.reason:
            self.rejections[result.reason] += 1
        elif before and "qty" in changes:
            resting.left = (terms["qty"] - before.filled) / self.contracts[order.symbol].unit
        self.reports.send(self.deliver_change, order, changes, result.reason)
        self._venue.route(result)

    def _refusal_of_change(self, resting: RestingOrder, changes: dict[str, Any]) -> str:
        order = resting.order
        if "price" in changes and self._venue.would_collect(order.symbol):
            return _HALTED
        left = resting.left + changes.get("qty", order.qty) - order.qty
        price = changes.get("price", resting.price)
        return NO_CASH if self.funds and self.funds.refuses(order, left, price) else ""

    def _cancel(self, order: OwnOrder) -> None:
        if resting := self._open.get(order.number):
            result = self._market.cancel(self.member, resting.order_id)
            self.finish(order, was_filled=False)
            self._route(result, is_plain=True)
        elif order.number in self.held:
            self.held.remove(order.number)
            self.reports.send(self.deliver_status, order, "canceled")

    def _route(self, result: Result, *, is_plain: bool) -> None:
        """A plain command does nothing else, and decoding its events takes long."""
        if self._venue.has_terms or not is_plain:
            self._venue.route(result)
        elif self._venue.watchers:
            self._venue.publish_books()
