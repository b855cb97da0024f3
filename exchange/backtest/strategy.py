"""The class that a strategy extends, and its view of the market."""

from __future__ import annotations

import dis
import inspect
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import partial
from importlib.util import find_spec
from itertools import count, pairwise
from types import FunctionType
from typing import TYPE_CHECKING, Any

import msgspec

from exchange.backtest.bars import Bar, BarBuilder
from exchange.backtest.messages import Contract
from exchange.model.enums import TimeInForce
from exchange.sim import Book, Level
from exchange.sim import arguments as a
from exchange.sim.results import SIDE_NAMES

if TYPE_CHECKING:
    from exchange.backtest.past_bars import BarHistory, PastBars

INTERVAL_MIN_NS = 1_000
SHARE_MAX = 200
STOP_TERMS = frozenset({"stop_price", "trail", "trail_bp"})
_LINKS = ("oco", "parent")
_WAITING = STOP_TERMS | {"peg"}
_ZERO = Decimal(0)
_HAS_NUMPY = bool(find_spec("numpy"))  # trading on a running venue needs none
_TIFS = a.Memo(lambda tif: TimeInForce(a.TIFS(tif)).name.lower())


class OwnOrder(msgspec.Struct):
    """One of the strategy's orders, as far as its reports have arrived.

    Attributes:
        number: counts the strategy's orders from 1.
        status: "pending", "open", "canceling", "filled", "canceled" or "rejected".
        reason: why it or its last amendment was rejected, or why the venue canceled it.
        terms: the further keywords of `Strategy.submit`.
        share: of the equity that it is for. `qty` is 0 until the order is sized.
    """

    number: int
    symbol: str
    side: str
    qty: Decimal
    price: Decimal | None
    tif: str
    post_only: bool
    filled: Decimal = Decimal(0)
    status: str = "pending"
    reason: str = ""
    terms: dict[str, Any] = {}
    share: Decimal = _ZERO

    @property
    def links(self) -> dict[str, OwnOrder]:
        """The orders that its terms name."""
        return {name: self.terms[name] for name in _LINKS if name in self.terms}


class Fill(msgspec.Struct, frozen=True, gc=False):
    """An execution of a strategy's order with the number `order`. A negative fee is a rebate."""

    ts_ns: int
    order: int
    symbol: str
    side: str
    qty: Decimal
    price: Decimal
    fee: Decimal
    is_maker: bool

    @property
    def signed_qty(self) -> Decimal:
        """The change of the position."""
        return self.qty if self.side == "buy" else -self.qty


class PublicTrade(msgspec.Struct, frozen=True, gc=False):
    """A trade on the tape. `aggressor` is "buy", "sell", or "" if unknown."""

    ts_ns: int
    symbol: str
    qty: Decimal
    price: Decimal
    aggressor: str


class _ReadOnlyAttribute:
    """A descriptor for a strategy's read-only attributes, such as its position.

    A strategy that assigns an attribute of this name has only its own.
    """

    def __init__(self, read: Callable[[Any], Decimal] | None) -> None:
        self._read, self.__doc__ = read, read.__doc__

    def __get__(self, strategy: Strategy | None, owner: type) -> Any:
        if strategy is None:
            return self
        if self._read is None:
            raise AttributeError(f"{owner.__name__} has not assigned this attribute yet")
        return self._read(strategy)


def _assigned_names(kind: type) -> set[str]:
    """The attributes that the methods of a class assign on their first argument."""
    names = set()
    for code in (x.__code__ for x in vars(kind).values() if isinstance(x, FunctionType)):
        steps = (step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG")
        for load, store in pairwise(steps):
            # One instruction may load two variables.
            target = (
                load.argval[-1] if isinstance(load.argval, tuple) and load.argval else load.argval
            )
            is_own = load.opname != "LOAD_ATTR" and (target,) == code.co_varnames[:1]
            if store.opname == "STORE_ATTR" and is_own:
                names.add(store.argval)
    return names


class Strategy:
    """Base class of a trading strategy for backtests and paper trading.

    Override the `on_` methods. Class attributes are parameters, which keywords replace.

    Attributes:
        depth: how many levels of each side the strategy sees; 0 is all.
        interval: the time between calls of `on_timer`.
    """

    depth: int = 1
    interval: a.Duration = "1s"
    session: Session

    def __init__(self, **parameters: Any) -> None:
        a.check_names("parameter", parameters, self.parameters())
        vars(self).update(parameters)

    def __init_subclass__(cls, **options: Any) -> None:
        """These names came after release 0.4.0, whose strategies may test them with `hasattr`."""
        super().__init_subclass__(**options)
        for name in {"cash", "equity", "history"} & _assigned_names(cls):
            if inspect.getattr_static(cls, name) is vars(Strategy)[name]:
                setattr(cls, name, _ReadOnlyAttribute(None))

    @classmethod
    def parameters(cls) -> dict[str, Any]:
        """The parameters and their defaults."""
        public = {name: getattr(cls, name) for name in dir(cls) if not name.startswith("_")}
        computed = property, _ReadOnlyAttribute
        return {k: v for k, v in public.items() if not (callable(v) or isinstance(v, computed))}

    def on_start(self) -> None:
        """Called once, before the others."""

    def on_book(self, symbol: str, book: Book[Level]) -> None:
        """The best `depth` levels changed. They include the strategy's own orders."""

    def on_trade(self, trade: PublicTrade) -> None:
        """A trade was published."""

    def on_bar(self, bar: Bar) -> None:
        """A recorded bar has ended, or one that `request_bars` asked for."""

    def on_funding(self, symbol: str, amount: Decimal) -> None:
        """In a backtest, a position in a perpetual received funding, or paid it if negative."""

    def on_fill(self, fill: Fill) -> None:
        """One of the strategy's orders traded."""

    def on_order(self, order: OwnOrder) -> None:
        """An order was accepted, rejected, amended, canceled or completely filled."""

    def on_timer(self) -> None:
        """`interval` has passed."""

    def on_stop(self) -> None:
        """The run ends. Orders sent here still arrive; then all open ones are canceled."""

    @property
    def now_ns(self) -> int:
        """The simulated time in a backtest, and the wall clock on a running venue."""
        return self.session.now_ns()

    @property
    def contracts(self) -> Mapping[str, Contract]:
        """The instruments of the run, by symbol."""
        return self.session.contracts

    @_ReadOnlyAttribute
    def cash(self) -> Decimal:
        """The money at the start, less what the fills that have arrived cost, with payments."""
        return self.session.cash

    @_ReadOnlyAttribute
    def equity(self) -> Decimal:
        """`cash` and the positions at their present prices."""
        return self.session.equity()

    def history(self, symbol: str, count: int | None = None) -> PastBars:
        """The newest `count` bars that have arrived, or all, as arrays: `history(x, 20).close`."""
        session = self.session
        return (session.histories.get(symbol) or session.history(self._listed(symbol))).last(count)

    def book(self, symbol: str) -> Book[Level]:
        """The last book that has arrived. It is empty outside continuous trading."""
        return self.session.books.get(self._listed(symbol)) or Book([], [])

    def position(self, symbol: str) -> Decimal:
        """What the run has bought less what it has sold."""
        return self.session.positions[self._listed(symbol)]

    def orders(self, symbol: str | None = None) -> list[OwnOrder]:
        """The orders that may still trade, oldest first."""
        orders = self.session.orders.values()
        return list(orders) if symbol is None else [one for one in orders if one.symbol == symbol]

    def request_bars(self, length: a.Duration) -> None:
        """Call this in `on_start` to get bars of the tape. A time without trades has none."""
        if a.nanoseconds(length) < INTERVAL_MIN_NS:
            raise ValueError(f"length: {length!r} is below 1us; write it like '1m'")
        self.session.bar_ns = a.nanoseconds(length)
        self.session.histories = {}

    def submit(
        self,
        symbol: str,
        side: str,
        qty: a.Number | None = None,
        price: a.Number | None = None,
        *,
        tif: str = "gtc",
        post_only: bool = False,
        share: a.Number | None = None,
        **terms: Any,
    ) -> OwnOrder:
        """Send a limit order, or a market order without a price. `on_order` has the outcome.

        `terms` are `flags` and the order terms of `Market.submit`, such as `stop_price`.
        `oco` and `parent` take an order that this method returned.
        In the place of `qty`, `share` sizes the order by that part of the equity, fee included.
        An exit without either has the quantity of its `parent`.
        """
        session, kind = self.session, _TIFS(tif)
        if terms := terms and {k: v for k, v in terms.items() if v is not None}:
            for name in terms.keys() & _LINKS:
                if not isinstance(terms[name], OwnOrder):
                    raise ValueError(f"{name}: {terms[name]!r:.40} is not an order from `submit`")  # noqa: TRY004
            if qty is None and "parent" in terms and "cash_qty" in terms["parent"].terms:
                raise ValueError("qty: an exit of a cash_qty order needs one; use on_fill")
            kind = "gtd" if kind == "gtc" and terms.get("expire_ns") else kind
        order = OwnOrder(
            next(session.numbers),
            self._listed(symbol),
            SIDE_NAMES[a.SIDES(side)],
            _number("qty", qty or 0),
            None if price is None else _number("price", price),
            "ioc" if price is None and kind == "gtc" and _WAITING.isdisjoint(terms) else kind,
            post_only,
            terms=terms,
            share=_ZERO if share is None else _share(share, qty),
        )
        session.send(order)
        session.orders[order.number] = order
        return order

    def cancel(self, order: OwnOrder) -> None:
        """Ask to cancel an order. It can still trade until the request arrives."""
        if order.status in {"pending", "open"}:
            order.status = "canceling"
            self.session.cancel(order)

    def replace(
        self,
        order: OwnOrder,
        qty: a.Number | None = None,
        price: a.Number | None = None,
        **terms: Any,
    ) -> None:
        """Ask to change an order's total quantity, price or terms, as `Market.replace` does.

        `on_order` then gets it with the new values, or with the `reason` why it keeps the old.
        """
        if order.status in {"pending", "open"}:
            amounts = {"qty": qty, "price": price}
            terms |= {k: _number(k, v) for k, v in amounts.items() if v is not None}
            self.session.replace(order, {k: v for k, v in terms.items() if v is not None})

    def _listed(self, symbol: str) -> str:
        if symbol not in self.session.contracts:
            a.check_names("symbol", [symbol], self.contracts)
        return symbol


def _number(name: str, value: a.Number) -> Decimal:
    return value if type(value) is Decimal and value.is_finite() else a.number(name, value)


def _share(value: a.Number, qty: a.Number | None) -> Decimal:
    share = _number("share", value)
    if qty is not None:
        raise ValueError("give an order a qty or a share, not both")
    if not 0 < share <= SHARE_MAX:
        raise ValueError(f"share: {value!r} must be above 0 and at most {SHARE_MAX}; half is 0.5")
    return share


class Session(ABC):
    """Connects a strategy to a venue, and keeps what the strategy knows."""

    def __init__(self, strategy: Strategy, contracts: Mapping[str, Contract]) -> None:
        self.strategy, self.contracts = strategy, contracts
        self.interval_ns = a.nanoseconds(strategy.interval)
        if self.interval_ns < INTERVAL_MIN_NS:
            raise ValueError(f"interval: {strategy.interval!r} is below 1us; write it like '1s'")
        self.books: dict[str, Book[Level]] = {}
        self.positions: dict[str, Decimal] = defaultdict(Decimal)
        self.orders: dict[int, OwnOrder] = {}
        self.numbers = count(1)
        self.cash = _ZERO
        self.histories: dict[str, BarHistory] = {}  # of the bars that `on_bar` gets
        self._recorded = self.histories
        self._fill_prices: dict[str, Decimal] = {}
        self.is_stopped = False
        self.bar_ns, self._bars, self._bars_until_ns = 0, BarBuilder(), dict[str, int]()
        strategy.session = self

    @abstractmethod
    def now_ns(self) -> int:
        """The time at the strategy."""

    @abstractmethod
    def send(self, order: OwnOrder) -> None:
        """Start an order on its way. Raises ValueError for numbers that cannot be sent."""

    @abstractmethod
    def cancel(self, order: OwnOrder) -> None:
        """Start a cancel on its way."""

    @abstractmethod
    def replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        """Start an amendment on its way. Raises ValueError for values that cannot be sent."""

    @abstractmethod
    def after_trades(self, symbol: str, ts_ns: int, call: Callable[[], None]) -> None:
        """Make a call when the trades before a time have arrived."""

    def price(self, symbol: str) -> Decimal:
        """The midpoint of the book that has arrived, or else the last fill's price, or 0."""
        bids, asks = self.books.get(symbol, ((), ()))
        if bids and asks:
            return (bids[0].price + asks[0].price) / 2
        return self.price_without_book(symbol)

    def price_without_book(self, symbol: str) -> Decimal:
        """The price of an instrument whose book lacks a side."""
        return self._fill_prices.get(symbol, _ZERO)

    def equity(self) -> Decimal:
        """Cash and positions."""
        held = ((symbol, qty) for symbol, qty in self.positions.items() if qty)
        return self.cash + sum(self.contracts[x].value(qty, self.price(x)) for x, qty in held)

    def history(self, symbol: str) -> BarHistory:
        """The bars of an instrument that `on_bar` gets."""
        return self._history_in(self.histories, symbol)

    def recorded_bars(self, symbol: str) -> BarHistory:
        """An instrument's recorded bars. `on_bar` gets them unless it asked for tape bars."""
        return self._history_in(self._recorded, symbol)

    def _history_in(self, histories: dict[str, BarHistory], symbol: str) -> BarHistory:
        if symbol not in histories:
            from exchange.backtest.past_bars import BarHistory  # noqa: PLC0415 - loads NumPy

            histories[symbol] = BarHistory()
        return histories[symbol]

    @property
    def wants_trades(self) -> bool:
        """Whether the strategy needs the tape."""
        return self.wants("on_trade") or bool(self.bar_ns)

    def wants(self, callback: str) -> bool:
        """Whether the strategy overrides a method."""
        return getattr(type(self.strategy), callback) is not getattr(Strategy, callback)

    def stop(self) -> None:
        """Make the last call of the strategy, and cancel its orders."""
        self.is_stopped = True
        try:
            self.strategy.on_stop()
        finally:
            for order in self.strategy.orders():
                self.strategy.cancel(order)

    def deliver_book(self, symbol: str, book: Book[Level]) -> None:
        """A book arrives."""
        if not self.is_stopped and book != self.books.get(symbol, ([], [])):
            self.books[symbol] = book
            self.strategy.on_book(symbol, book)

    def deliver_trade(self, trade: PublicTrade) -> None:
        """A trade arrives."""
        if self.bar_ns:
            symbol, until_ns = trade.symbol, self._bars_until_ns.get(trade.symbol, 0)
            if trade.ts_ns >= until_ns:
                self._end_bar(symbol, until_ns)
            start_ns = max(trade.ts_ns - trade.ts_ns % self.bar_ns, until_ns)
            if self._bars.add(symbol, trade.price, trade.qty, start_ns):
                end_ns = self._bars_until_ns[symbol] = start_ns + self.bar_ns
                self.after_trades(symbol, end_ns, partial(self._end_bar, symbol, end_ns))
        if not self.is_stopped:
            self.strategy.on_trade(trade)

    def _end_bar(self, symbol: str, end_ns: int) -> None:
        self.deliver_bar(self._bars.finish(symbol, end_ns))

    def deliver_bar(self, bar: Bar | None) -> None:
        """A bar of the tape arrives."""
        if bar and not self.is_stopped:
            if _HAS_NUMPY:
                self.history(bar.symbol).append(bar)
            self.strategy.on_bar(bar)

    def deliver_recorded_bar(self, bar: Bar) -> None:
        """A bar arrives that `recorded_bars` already stores."""
        self._recorded[bar.symbol].shown += 1
        if not (self.is_stopped or self.bar_ns):
            self.strategy.on_bar(bar)

    def deliver_account(self, positions: Mapping[str, Decimal], cash: Decimal | None) -> None:
        """The account's state arrives, after something other than a fill has changed it."""
        self.positions.update(positions)
        self.cash = self.cash if cash is None else cash

    def deliver_funding(self, symbol: str, amount: Decimal) -> None:
        """The report of a funding payment arrives."""
        self.cash += amount
        if not self.is_stopped:
            self.strategy.on_funding(symbol, amount)

    def deliver_change(self, order: OwnOrder, changes: Mapping[str, Any], reason: str) -> None:
        """The answer to an amendment arrives."""
        order.reason = reason
        for name, value in () if reason else changes.items():
            if name in {"qty", "price", "tif"}:
                setattr(order, name, value)
            else:
                order.terms[name] = value
        if not self.is_stopped:
            self.strategy.on_order(order)

    def deliver_fill(self, order: OwnOrder, fill: Fill) -> None:
        """A fill arrives."""
        self.positions[fill.symbol] += fill.signed_qty
        self.cash -= self.contracts[fill.symbol].value(fill.signed_qty, fill.price) + fill.fee
        self._fill_prices[fill.symbol] = fill.price
        order.filled += fill.qty
        if 0 < order.qty <= order.filled:
            self.deliver_status(order, "filled")
        if not self.is_stopped:
            self.strategy.on_fill(fill)

    def deliver_status(self, order: OwnOrder, status: str, reason: str = "") -> None:
        """An order's acceptance or end arrives."""
        if order.status == "filled":
            return
        if status != "open":
            self.orders.pop(order.number, None)
        if status != "open" or order.status == "pending":
            order.status, order.reason = status, reason
        if not self.is_stopped:
            self.strategy.on_order(order)
