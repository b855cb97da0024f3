"""The limit order book of one instrument: price levels, their FIFO queues, and what is displayed.

Everything that changes an order's place is here. The book matches nothing and emits nothing.

A level has two queues, each in time priority: the displayed orders, and behind them the dark ones
(R4.1), which are hidden orders, all-or-none orders and midpoint pegs. A level exists only while it
holds an order. Its `qty` is the sum of its displayed queue, in which an iceberg counts its tranche.

Market orders rest only outside the CONTINUOUS phase (R3.1). They have a queue of their own in front
of all levels. AT_THE_CLOSE orders are parked beside the book until the closing auction. Neither
kind is displayed.

Each side has a `SortedList` of its prices, with O(log n) changes and an O(1) best price, and a dict
from price to level. A queue is an `OrderedDict`, whose linked list removes the head or any other
order in O(1). Removing the head of a plain dict again and again would be quadratic. Two more sorted
lists have the displayed prices, and those among them that have an order other than a peg (R4.6).

While a command runs, the book records the displayed quantity and order count that each touched
level had before. `changes` compares them at the end, because book events come last (R11.1).
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterator

from sortedcontainers import SortedList

from exchange.engine.port import LevelView
from exchange.engine.reference.auctions.auction_curve import AuctionCurve
from exchange.engine.reference.book.order import Order
from exchange.errors import InvariantViolation
from exchange.model.enums import OrderFlag, OrdType, Side
from exchange.model.event import BboChanged, LevelChanged

_BUY = Side.BUY.value
_SELL = Side.SELL.value
_MARKET = OrdType.MARKET.value
_PEGGED = OrdType.PEGGED.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value

Bbo = tuple[int, int, int, int]
"""The best bid and offer: bid price, bid qty, ask price, ask qty. An empty side has zeros."""


class Level:
    """One price level of an order book, with its displayed and its hidden queue.

    Attributes:
        queue: the displayed orders, oldest first.
        dark: the orders that are not displayed, oldest first.
        qty: the displayed quantity, in base units.
        anchor_count: how many displayed orders are not pegged. Pegs follow only those.
        whole_count: how many orders are all-or-none.
        auction_qty: the open quantity that takes part in an uncross (R6.3), which leaves out
            all-or-none orders and midpoint pegs.
    """

    __slots__ = ("anchor_count", "auction_qty", "dark", "price", "qty", "queue", "whole_count")

    def __init__(self, price: int) -> None:
        self.price = price
        self.qty = 0
        self.auction_qty = 0
        self.anchor_count = 0
        self.whole_count = 0
        self.queue: OrderedDict[int, Order] = OrderedDict()
        self.dark: OrderedDict[int, Order] = OrderedDict()

    def head(self) -> Order:
        """The displayed order that trades next."""
        return next(iter(self.queue.values()))


class BookSide:
    """The bids or the asks of an order book: price levels, and any resting market orders.

    Attributes:
        levels: by price.
        prices: of all levels, rising.
        displayed: the prices of the levels that have a displayed order.
        anchors: the prices of the levels that have a displayed order other than a peg.
        market: the orders without a limit, oldest first.
        market_qty: their open quantity.
        caps: the part of `market_qty` that has a protection price, by that price (R8.7).
        curve: the cumulative auction quantities while an uncross price is needed, else None
            (`calls.py`).
    """

    __slots__ = (
        "anchors",
        "caps",
        "curve",
        "displayed",
        "levels",
        "market",
        "market_qty",
        "prices",
        "side",
    )

    def __init__(self, side: int) -> None:
        self.side = side
        self.curve: AuctionCurve | None = None
        self.levels: dict[int, Level] = {}
        self.prices: SortedList = SortedList()
        self.displayed: SortedList = SortedList()
        self.anchors: SortedList = SortedList()
        self.market: OrderedDict[int, Order] = OrderedDict()
        self.market_qty = 0
        self.caps: dict[int, int] = {}

    def gather_market(self, order: Order, qty: int) -> None:
        """Add a signed quantity of a market order to `market_qty` and `caps`."""
        self.market_qty += qty
        cap_price = order.cap_price
        if cap_price:
            self.caps[cap_price] = self.caps.get(cap_price, 0) + qty
            if not self.caps[cap_price]:
                del self.caps[cap_price]

    def market_within(self, price: int) -> int:
        """The quantity of market orders whose protection price allows a trade at `price`."""
        if self.side == _BUY:
            excluded_qty = sum(qty for cap, qty in self.caps.items() if price > cap)
        else:
            excluded_qty = sum(qty for cap, qty in self.caps.items() if price < cap)
        return self.market_qty - excluded_qty

    def gather(self, level: Level, qty: int) -> None:
        """Add a signed quantity to a level's auction quantity, and to the auction curve."""
        level.auction_qty += qty
        if self.curve is not None:
            self.curve.add(level.price, qty)

    def best_price(self) -> int:
        """Highest displayed bid or lowest displayed ask; 0 if there is none."""
        return self._best_of(self.displayed)

    def best_anchor(self) -> int:
        """Best displayed price of an order that is not pegged (R4.6); 0 if there is none."""
        return self._best_of(self.anchors)

    def best_open_price(self) -> int:
        """Best price, displayed or hidden, of an order that is not all-or-none; 0 if none."""
        for level in self.best_first():
            if level.queue or len(level.dark) > level.whole_count:
                return level.price
        return 0

    def best_first(self) -> Iterator[Level]:
        """All levels, best price first."""
        prices = reversed(self.prices) if self.side == _BUY else iter(self.prices)
        return (self.levels[price] for price in prices)

    def next_resting(self, leaves_qty: int, admits: Callable[[Order], bool]) -> Order | None:
        """The resting order that an incoming one trades with first, at any price (R4.1, R4.8).

        All-or-none orders are skipped if they are larger than `leaves_qty`, or if `admits` refuses
        them. The cost grows with the number of orders skipped.
        """
        if not self.levels:
            return None
        best = self.levels[self.prices[-1 if self.side == _BUY else 0]]
        if best.queue:
            return best.head()
        for level in self.best_first():
            if level.queue:
                return level.head()
            for order in level.dark.values():
                if not order.flags & _ALL_OR_NONE:
                    return order
                if order.leaves_qty <= leaves_qty and admits(order):
                    return order
        return None

    def views(self, count: int) -> list[LevelView]:
        """The best `count` levels as displayed (0 = all)."""
        prices = reversed(self.displayed) if self.side == _BUY else iter(self.displayed)
        views = []
        for price in prices:
            level = self.levels[price]
            views.append(LevelView(price, level.qty, len(level.queue)))
            if len(views) == count:
                break
        return views

    def _best_of(self, prices: SortedList) -> int:
        if not prices:
            return 0
        price: int = prices[-1 if self.side == _BUY else 0]
        return price


class Book:
    """The lit limit order book of one instrument: its bids, its asks and its parked orders.

    Args:
        instrument_id: the instrument that it belongs to.
        dirty: the engine's table of the books that the running command has touched.
    """

    __slots__ = (
        "_bbo_before",
        "_dirty",
        "_levels_before",
        "asks",
        "bids",
        "instrument_id",
        "parked",
    )

    def __init__(self, instrument_id: int, dirty: dict[int, Book]) -> None:
        self.instrument_id = instrument_id
        self.bids = BookSide(_BUY)
        self.asks = BookSide(_SELL)
        self.parked: dict[int, Order] = {}
        self._dirty = dirty
        self._levels_before: dict[tuple[int, int], tuple[int, int]] = {}
        self._bbo_before: Bbo = (0, 0, 0, 0)

    def side(self, side: int) -> BookSide:
        return self.bids if side == _BUY else self.asks

    def opposite(self, side: int) -> BookSide:
        """The levels that an order of `side` trades against."""
        return self.asks if side == _BUY else self.bids

    def touch(self) -> None:
        """Mark this book as changed, so that the command's follow-on effects examine it."""
        self._dirty[self.instrument_id] = self

    def add(self, order: Order) -> None:
        """Put an order at the back of the queue of its price; an iceberg shows a full tranche."""
        display_qty = order.terms.display_qty
        if display_qty:
            order.shown_qty = min(display_qty, order.leaves_qty)
        self.put(order)

    def put(self, order: Order) -> None:
        """Put an order at the back of its queue. An iceberg keeps its present tranche."""
        side = self.side(order.side)
        price = order.price
        if not price:
            self.touch()
            side.market[order.order_id] = order
            side.gather_market(order, order.leaves_qty)
            order.is_resting = True
            return
        level = side.levels.get(price)
        self._record_before(side, price, level)
        if level is None:
            level = Level(price)
            side.levels[price] = level
            side.prices.add(price)
        order.is_resting = True
        if order.is_auctioned():
            side.gather(level, order.leaves_qty)
        if order.is_dark():
            level.dark[order.order_id] = order
            if order.flags & _ALL_OR_NONE:
                level.whole_count += 1
            return
        if not level.queue:
            side.displayed.add(price)
        level.queue[order.order_id] = order
        level.qty += order.meets_qty()
        if order.ord_type != _PEGGED:
            if not level.anchor_count:
                side.anchors.add(price)
            level.anchor_count += 1

    def queued_ids(self) -> Iterator[int]:
        """The ids of all resting orders: by side, rising price and priority; parked ones last."""
        for side in (self.bids, self.asks):
            yield from side.market
            for price in side.prices:
                level = side.levels[price]
                yield from level.queue
                yield from level.dark
        yield from self.parked

    def park(self, order: Order) -> None:
        """Keep an order beside the book; it neither trades nor is displayed."""
        self.parked[order.order_id] = order
        order.is_resting = True

    def remove(self, order: Order) -> None:
        """Take an order out of its queue, and its open quantity out of the sums."""
        order.is_resting = False
        if order.order_id in self.parked:
            del self.parked[order.order_id]
            return
        side = self.side(order.side)
        if not order.price:
            self.touch()
            del side.market[order.order_id]
            side.gather_market(order, -order.leaves_qty)
            return
        level = side.levels[order.price]
        self._record_before(side, order.price, level)
        if order.is_auctioned():
            side.gather(level, -order.leaves_qty)
        if order.is_dark():
            del level.dark[order.order_id]
            if order.flags & _ALL_OR_NONE:
                level.whole_count -= 1
        else:
            del level.queue[order.order_id]
            level.qty -= order.meets_qty()
            self._update_displayed_prices(side, level, order)
        if not level.queue and not level.dark:
            del side.levels[order.price]
            side.prices.remove(order.price)

    def execute(self, order: Order, qty: int) -> None:
        """Update the book for an execution of `qty` of a resting order. The caller fills the order.

        An iceberg trades its tranche first. If that is used up it shows the next one, at the back
        of the queue (R4.5). In an auction one execution may be larger than the tranche.
        """
        level = self._subtract_qty(order, qty)
        if level is None or order.is_dark():
            return
        display_qty = order.terms.display_qty
        if not display_qty:
            level.qty -= qty
            return
        level.qty -= order.shown_qty
        order.shown_qty = max(order.shown_qty - qty, 0)
        if not order.shown_qty and order.leaves_qty > qty:
            order.shown_qty = min(display_qty, order.leaves_qty - qty)
            level.queue.move_to_end(order.order_id)
        level.qty += order.shown_qty

    def reduce(self, order: Order, qty: int) -> None:
        """Update the book for a resting order that shrinks by `qty`. The caller lowers its leaves.

        The order keeps its place in the queue. An iceberg loses its reserve first.
        """
        level = self._subtract_qty(order, qty)
        if level is None or order.is_dark():
            return
        if order.terms.display_qty:
            new_leaves_qty = order.leaves_qty - qty
            tranche_cut = max(order.shown_qty - new_leaves_qty, 0)
            order.shown_qty -= tranche_cut
            level.qty -= tranche_cut
        else:
            level.qty -= qty

    def crosses(self, side: int, ord_type: int, price: int) -> bool:
        """Whether an order of these terms reaches the best opposite price, displayed or hidden."""
        best = self.opposite(side).best_open_price()
        if not best:
            return False
        if ord_type == _MARKET:
            return True
        return best <= price if side == _BUY else best >= price

    def is_crossed(self) -> bool:
        """Whether the best bid displayed reaches the best ask (R4.9: never in CONTINUOUS)."""
        bid = self.bids.best_price()
        ask = self.asks.best_price()
        return bool(bid and ask and bid >= ask)

    def has_market_orders(self) -> bool:
        """Whether a market order rests (never in CONTINUOUS, R3.1)."""
        return bool(self.bids.market or self.asks.market)

    def bbo(self) -> Bbo:
        """Best bid and offer as displayed."""
        bid = self.bids.best_price()
        ask = self.asks.best_price()
        bid_qty = self.bids.levels[bid].qty if bid else 0
        ask_qty = self.asks.levels[ask].qty if ask else 0
        return bid, bid_qty, ask, ask_qty

    def shown(self) -> Bbo:
        """The best bid and offer as last published, so without the running command's changes."""
        return self._bbo_before if self._levels_before else self.bbo()

    def changes(self) -> tuple[list[LevelChanged], BboChanged | None]:
        """The events for what the command changed in the display: bids, then asks, best first.

        This ends the recording for the command. A level that is as it was gives no event.
        """
        if not self._levels_before:
            return [], None
        changed = []
        for key in sorted(self._levels_before, key=_display_order):
            side, price = key
            level = self.side(side).levels.get(price)
            qty = level.qty if level else 0
            order_count = len(level.queue) if level else 0
            if (qty, order_count) != self._levels_before[key]:
                changed.append(LevelChanged(self.instrument_id, side, price, qty, order_count))
        self._levels_before.clear()
        bbo = self.bbo()
        if bbo == self._bbo_before:
            return changed, None
        return changed, BboChanged(self.instrument_id, *bbo)

    def _update_displayed_prices(self, side: BookSide, level: Level, order: Order) -> None:
        """Update the side's lists of prices after a displayed order has left its level."""
        if order.ord_type != _PEGGED:
            level.anchor_count -= 1
            if not level.anchor_count:
                side.anchors.remove(level.price)
        if not level.queue:
            if level.qty:
                raise InvariantViolation("level_qty_is_what_it_shows", order_id=order.order_id)
            side.displayed.remove(level.price)

    def _subtract_qty(self, order: Order, qty: int) -> Level | None:
        """Subtract `qty` of an order from the auction sums. Returns its level, if it is in one."""
        if order.order_id in self.parked:
            return None
        side = self.side(order.side)
        if not order.price:
            self.touch()
            side.gather_market(order, -qty)
            return None
        level = side.levels[order.price]
        self._record_before(side, order.price, level)
        if order.is_auctioned():
            side.gather(level, -qty)
        return level

    def _record_before(self, side: BookSide, price: int, level: Level | None) -> None:
        """Record what a level displayed before the running command first changes it."""
        if not self._levels_before:
            self._bbo_before = self.bbo()
            self.touch()
        key = (side.side, price)
        if key not in self._levels_before:
            self._levels_before[key] = (level.qty, len(level.queue)) if level else (0, 0)


def _display_order(key: tuple[int, int]) -> tuple[int, int]:
    side, price = key
    return (side, -price if side == _BUY else price)
