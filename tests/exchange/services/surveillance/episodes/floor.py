"""A simulated market with innocent makers and takers, on which episodes are played.

Prices are whole ticks. `way` is `BUY` (1) or `SELL` (-1). Times are seconds since the day's
continuous trading began, so the opening call has negative times.
"""

from __future__ import annotations

import heapq
import itertools
import math
import random
from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal
from statistics import NormalDist

from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.sim import Market

BUY, SELL = 1, -1
SIDES = {BUY: "buy", SELL: "sell"}
SECOND_NS = 10**9
DAY_NS = 86_400 * SECOND_NS
OPENING_HOUR = 9
CALL_SECONDS = 300
NAMES = 90
PERMANENT_IMPACT = 0.3


@dataclass
class Quote:
    order: int
    price: int
    qty: int


@dataclass
class Maker:
    """A two-sided quoter. `offset`, `step`, `tolerance` and `skew` are in spreads."""

    name: str
    size: int
    offset: float = 0.0
    levels: int = 2
    step: float = 1.0
    tolerance: float = 0.5
    skew: float = 0.5
    amends: bool = False
    quotes: dict = field(default_factory=dict)


@dataclass
class Taker:
    """An investor. `passive` is the share of its orders that rest; `bias` is drawn each day."""

    name: str
    activity: float
    size: float
    passive: float
    patience: float
    bias: float = 0.0


class Book:
    """One instrument and its makers.

    `unit` is the median order, `spread` the usual spread in ticks, and `gap` the mean seconds
    between takers' orders. The makers quote around `fair`: a random walk, plus the impact of
    trades, most of which decays.
    """

    def __init__(self, floor, symbol, price, *, tick, unit, spread, gap):
        self.floor, self.market, self.rng = floor, floor.market, floor.rng
        self.symbol, self.tick = symbol, Decimal(tick)
        self.unit, self.spread, self.gap = unit, spread, gap
        self.value = price / float(tick)
        self.impact = 0.0
        self.model = None  # a derivative's value, as a function of its underlying
        self.expiry_ns = math.inf
        self.last = round(self.value)
        self.makers = []
        self.positions = Counter()
        self.volume = 0

    @property
    def fair(self):
        value = self.model() if self.model else self.value
        return max(value + self.impact, 1.5)

    @property
    def listed(self):
        return self.market.now_ns < self.expiry_ns

    def ticks(self, price):
        return int(price / self.tick)

    def levels(self, way, count=0):
        """The displayed (price, quantity) of one side, best first."""
        depth = self.market.depth(self.symbol, count)
        side = depth.bids if way == BUY else depth.asks
        return [(self.ticks(level.price), level.qty) for level in side]

    def touch(self, way, behind=0):
        """The best bid (`BUY`) or offer (`SELL`), or a price that many ticks behind it."""
        levels = self.levels(way, 1)
        best = levels[0][0] if levels else round(self.fair - way * self.spread)
        return max(best - way * behind, 1)

    def inside(self, way, share=0.0):
        """A price a tick or a share of the spread better than the best, if there is room."""
        best = self.touch(way)
        room = abs(self.touch(-way) - best) - 1
        return best + way * min(room, max(round(share * room), 1))

    def available(self, way, price):
        """The displayed quantity of one side at a price or better."""
        return sum(qty for level, qty in self.levels(way) if way * (level - price) >= 0)

    # Orders

    def order(self, who, way, qty, price=None, tif=None, **terms):
        """Enter a day limit order, or a market order without a price, and return its id."""
        tif = tif or ("ioc" if price is None else "day")
        limit = None if price is None else max(price, 1) * self.tick
        result = self.market.submit(who, self.symbol, SIDES[way], qty, limit, tif, **terms)
        assert not result.reason, (who, self.symbol, way, qty, limit, result.reason)
        self.floor.orders += 1
        self.record(result.trades)
        return result.order_id

    def amend(self, who, order, price=None, qty=None):
        """Change an order, and return whether it was still open."""
        limit = None if price is None else max(price, 1) * self.tick
        result = self.market.replace(who, order, qty, limit)
        self.floor.orders += 1
        self.record(result.trades)
        return not result.reason

    def cancel(self, who, *orders):
        for order in orders:
            if self.left(order):
                self.market.cancel(who, order)

    def left(self, order):
        state = self.market.order(order)
        return state.open if state else 0

    def take(self, who, way, qty, reach=None, **terms):
        """Trade at once, up to `reach` ticks through the best price; return the quantity done."""
        reach = 2 * self.spread if reach is None else reach
        order = self.order(who, way, qty, self.touch(-way, reach), "ioc", **terms)
        self.floor.later(self.rng.uniform(0.002, 0.2), self.quote)
        return self.floor.filled[order]

    def sweep(self, who, way, ticks):
        """Take everything up to `ticks` through the best price; return the quantity done."""
        qty = self.available(-way, self.touch(-way, ticks))
        return self.take(who, way, max(qty, 1), ticks)

    def work(self, who, way, qty, seconds, slices):
        """Trade a quantity in marketable slices over about this time."""
        for remaining in range(slices, 0, -1):
            size = qty if remaining == 1 else min(self.floor.about(qty / remaining), qty)
            if size > 0:
                qty -= self.take(who, way, size)
            self.floor.run(seconds / slices * self.rng.uniform(0.5, 1.5))

    def accumulate(self, who, way, qty, seconds, slices):
        """Trade a quantity with resting orders that bystanders fill, over about this time."""
        for _ in range(slices):
            order = self.order(who, way, self.floor.about(qty / slices), self.inside(way))
            self.floor.run(seconds / slices * self.rng.uniform(0.5, 1.5))
            self.hit(order)
            self.cancel(who, order)

    def hit(self, order, share=1.0):
        """Bystanders trade with the orders ahead of a resting order, and with a share of it."""
        state = self.market.order(order)
        if not state or not state.open:
            return
        way = BUY if state.side == "buy" else SELL
        price = self.ticks(state.price)
        target = round(state.open * (1 - share))
        for _ in range(12):
            wanted = self.left(order) - target
            if wanted <= 0:
                break
            ahead = self.available(way, price + way)
            size = self.floor.about(max(2 * self.unit, (ahead + wanted) / 2), 0.4)
            qty = min(size, max(self.available(way, price) - target, wanted))
            self.order(self.floor.anyone(), -way, qty, price, "ioc")
            self.floor.wait(self.rng.uniform(0.001, 0.03))
        self.floor.later(self.rng.uniform(0.002, 0.2), self.quote)

    def record(self, trades):
        """Book trades, and let them move the makers' fair price."""
        if not trades:
            return
        taken = 0
        for trade in trades:
            self.floor.filled[trade.buy_order_id] += trade.qty
            self.floor.filled[trade.sell_order_id] += trade.qty
            self.positions[trade.buyer] += trade.qty
            self.positions[trade.seller] -= trade.qty
            self.volume += trade.qty
            if trade.aggressor == "buy" and trade.seller not in self.floor.subjects:
                taken += trade.qty
            elif trade.aggressor == "sell" and trade.buyer not in self.floor.subjects:
                taken -= trade.qty
        self.floor.trades.extend(trades)
        self.last = self.ticks(trades[-1].price)
        size = min(abs(taken) / self.unit, 9)
        move = math.copysign(0.15 * self.spread * math.sqrt(size), taken)
        fair = min(max(self.fair + move, self.last - self.spread), self.last + self.spread)
        move = fair - self.fair
        self.value += PERMANENT_IMPACT * move
        self.impact += move if self.model else (1 - PERMANENT_IMPACT) * move

    # The makers

    def add_makers(self, names):
        for rank, name in enumerate(names):
            maker = Maker(
                name,
                size=self.floor.about(self.unit * (1.5 + 0.5 * rank), 0.3),
                offset=0.3 * rank * self.rng.uniform(0.5, 1.5),
                levels=self.rng.choice((1, 2, 2, 3)) if rank else 2,
                step=self.rng.uniform(0.8, 1.6),
                tolerance=self.rng.uniform(0.5, 1.0) + 0.3 * rank,
                skew=self.rng.uniform(0.2, 0.8),
                amends=self.rng.random() < 0.4,
            )
            self.makers.append(maker)

    def lean(self, ticks):
        """The makers shift their quotes for a while, as they do when the book looks one-sided."""
        self.impact += ticks
        self.quote()

    def news(self, ticks):
        """The value changes for good."""
        self.value += ticks
        self.quote()

    def quote(self):
        """Renew the quotes that are filled or stale. Retreats go first, so makers do not cross."""
        if not self.floor.trading or not self.listed:
            return
        fair = self.fair
        changes = [change for maker in self.makers for change in self._changes(maker, fair)]
        changes.sort(key=lambda change: change[0])
        for _, maker, key, price in changes:
            self._requote(maker, key, price)
        for book in self.floor.books:
            if self.floor.underlyings.get(book.symbol) == self.symbol:
                book.quote()

    def _changes(self, maker, fair):
        inventory = min(max(self.positions[maker.name] / (10 * maker.size), -1), 1)
        centre = fair - maker.skew * inventory * self.spread
        for way in SIDES:
            limit = math.floor(fair) + (way == SELL)
            for level in range(maker.levels):
                distance = (0.5 + maker.offset + level * maker.step) * self.spread
                price = round(centre - way * distance)
                price = max(way * min(way * price, way * limit), 1)
                quote = maker.quotes.get((way, level))
                if quote is None or self.floor.filled[quote.order] >= quote.qty:
                    yield 1, maker, (way, level), price
                    continue
                tolerance = maker.tolerance * (1 + level) * self.spread
                if way * (quote.price - limit) > 0 or abs(quote.price - price) > tolerance:
                    yield int(way * (price - quote.price) > 0), maker, (way, level), price

    def _requote(self, maker, key, price):
        way, level = key
        quote = maker.quotes.get(key)
        if quote and self.floor.filled[quote.order] < quote.qty:
            if maker.amends and self.amend(maker.name, quote.order, price):
                quote.price = price
                return
            self.market.cancel(maker.name, quote.order)
        qty = self.floor.about(maker.size * (1 + 0.5 * level), 0.25)
        maker.quotes[key] = Quote(self.order(maker.name, way, qty, price), price, qty)

    def pull_quotes(self):
        for maker in self.makers:
            self.cancel(maker.name, *(quote.order for quote in maker.quotes.values()))
            maker.quotes.clear()

    # The takers

    def step(self):
        """One taker acts. Takers lean towards the side that shows more size."""
        self.value += self.rng.gauss(0, 0.25 * self.spread)
        self.impact *= 0.8 if self.model else 0.96
        taker = self.floor.any_taker()
        bids = sum(qty for _, qty in self.levels(BUY, 5))
        offers = sum(qty for _, qty in self.levels(SELL, 5))
        imbalance = (bids - offers) / max(bids + offers, 1)
        way = BUY if self.rng.random() < 0.5 + taker.bias + 0.2 * imbalance else SELL
        qty = self.floor.about(self.unit * taker.size, 0.7)
        if self.rng.random() >= taker.passive:
            self.take(taker.name, way, qty, self.rng.choice((0, self.spread, 2 * self.spread)))
            return
        behind = round(self.rng.expovariate(1 / self.spread))
        price = self.inside(way) if self.rng.random() < 0.25 else self.touch(way, behind)
        order = self.order(taker.name, way, 2 * qty, price)
        lifetime = self.rng.expovariate(1 / (taker.patience * self.gap))
        self.floor.later(lifetime, self.cancel, taker.name, order)
        self.quote()

    def fill_call(self):
        """Schedule the bystanders' orders of a call: makers' ladders, and investors' orders."""
        for maker, way, level in itertools.product(self.makers, SIDES, range(2)):
            if maker.name not in self.floor.subjects:
                distance = (1 + maker.offset + 3 * level) * self.spread * self.rng.uniform(0.6, 1.6)
                entry = (maker.name, way, self.floor.about(2 * maker.size * (1 + level)), distance)
                self.floor.later(self.rng.uniform(1, 60), self._enter_call, *entry)
        for _ in range(self.rng.randint(4, 12) if self.gap < 200 else self.rng.randint(0, 3)):
            taker = self.floor.any_taker()
            qty = self.floor.about(2 * self.unit * taker.size, 0.7)
            distance = self.rng.gauss(-1.5, 2) * self.spread
            entry = (taker.name, self.floor.any_way(), qty, distance)
            self.floor.later(self.rng.uniform(1, CALL_SECONDS - 2), self._enter_call, *entry)

    def _enter_call(self, who, way, qty, distance):
        if self.floor.call_sides.setdefault((self.symbol, who), way) != way and distance <= 0:
            return  # an investor does not buy and sell in one call
        order = self.order(who, way, qty, round(self.fair - way * distance))
        self.floor.call_orders.append((self, who, order))
        if self.rng.random() < 0.12:
            self.floor.later(self.rng.uniform(5, 200), self.cancel, who, order)


class Floor:
    """The market, its clock and its owners.

    Attributes:
        subjects: the member names that play the role under test.
        underlyings: the underlying's symbol for each derivative's symbol.
        close: the time at which continuous trading ends.
        trades: every trade so far.
        orders: the number of orders and amendments so far.
    """

    def __init__(self, seed):
        self.market = Market(record=True, rules=NEWEST_RULES)
        self.rng = random.Random(seed)
        self.subjects = set()
        self.books, self.takers, self.underlyings = [], [], {}
        self.trades, self.filled, self.orders = [], Counter(), 0
        self.call_orders, self.call_sides = [], {}
        self.trading = False
        self._first_day_ns = self.market.now_ns
        self._open_ns = self._first_day_ns
        self._day = 0
        self._timers, self._timer_ids = [], itertools.count()
        self._names = [f"m{number:02}" for number in range(NAMES)]
        for name in self._names:  # ids in name order, so that they say nothing of a role
            self.market.member_id(name)
        self.rng.shuffle(self._names)

    # Setting up

    def open(self, price, *, hours=6.5, takers=20, makers=3, closing_call=True, **terms):
        """Create the bystanders, and list the main instrument with the terms of `list`."""
        self.close = hours * 3600
        self.closing_call = closing_call
        self._maker_names = [self._names.pop() for _ in range(makers)]
        for rank in range(self.about(takers, 0.15)):
            self._add_taker(self._names.pop(), 1 / (rank + 2) ** 0.7)
        return self.list("AAA", price * self.rng.uniform(0.9, 1.1), **terms)

    def list(self, symbol, price, *, unit, spread, gap, tick="0.01", **fields):
        gap *= self.rng.uniform(0.85, 1.25)
        book = Book(self, symbol, price, tick=tick, unit=unit, spread=spread, gap=gap)
        if "underlying" not in fields:
            fields["reference_price"] = book.last * book.tick
        self.market.add_instrument(symbol, tick, phase="closed", **fields)
        book.add_makers(self.rng.sample(self._maker_names, len(self._maker_names)))
        self.books.append(book)
        return book

    def future(self, symbol, underlying, **terms):
        """List a future that follows its underlying."""
        price = underlying.fair * float(underlying.tick)
        book = self.list(symbol, price, tick=str(underlying.tick), asset_class="future", **terms)
        book.model = lambda: underlying.fair
        self.underlyings[symbol] = underlying.symbol
        return book

    def option(self, symbol, underlying, way, *, expiry_day, strike=None, **terms):
        """List a call (`BUY`) or put (`SELL`) on 100 units, by default at the money.

        It expires after the close of the trading day `expiry_day`, counted from 0.
        """
        strike = strike or round(underlying.fair)
        expiry_ns = self._opening_ns(expiry_day) + int((self.close + 2 * CALL_SECONDS) * SECOND_NS)
        daily_move = 0.35 * underlying.spread * math.sqrt(self.close / underlying.gap)

        def premium():
            days = max(expiry_day - self._day + 1 - max(self.now, 0) / self.close, 0.01)
            deviation = daily_move * math.sqrt(days)
            score = way * (underlying.fair - strike) / deviation
            return deviation * (score * NormalDist().cdf(score) + NormalDist().pdf(score))

        book = self.list(
            symbol,
            0,
            tick=str(underlying.tick),
            underlying=underlying.symbol,
            strike=strike * underlying.tick,
            option_type="call" if way == BUY else "put",
            contract_multiplier=100,
            expiry_ts_ns=expiry_ns,
            **terms,
        )
        book.model, book.expiry_ns = premium, expiry_ns
        self.underlyings[symbol] = underlying.symbol
        return book

    def subject(self, activity=0.0):
        """Name a new subject. With `activity` (a busy taker has 0.5), it also invests as usual."""
        name = self._names.pop()
        self.subjects.add(name)
        if activity:
            self._add_taker(name, activity)
        return name

    def _add_taker(self, name, activity):
        size = self.rng.lognormvariate(-0.3, 0.6)
        passive = self.rng.choice((0.0, 0.1, 0.3, 0.6, 0.8))
        self.takers.append(Taker(name, activity, size, passive, self.rng.uniform(2, 30)))
        self._weights = list(itertools.accumulate(taker.activity for taker in self.takers))

    # Chance

    def about(self, qty, deviation=0.2):
        return max(round(qty * self.rng.lognormvariate(0, deviation)), 1)

    def any_way(self):
        return self.rng.choice((BUY, SELL))

    def chance(self, probability):
        return self.rng.random() < probability

    def any_taker(self):
        return self.rng.choices(self.takers, cum_weights=self._weights)[0]

    def anyone(self):
        """The name of a taker that is no subject."""
        while (name := self.any_taker().name) in self.subjects:
            pass
        return name

    # Time

    @property
    def now(self):
        return (self.market.now_ns - self._open_ns) / SECOND_NS

    def later(self, seconds, action, *arguments):
        """Schedule a call for today. It must not let time pass."""
        entry = (self.now + seconds, next(self._timer_ids), action, arguments)
        heapq.heappush(self._timers, entry)

    def wait(self, seconds):
        """Let a moment pass in which nobody else acts."""
        self.market.advance_to(self.market.now_ns + int(seconds * SECOND_NS))

    def run(self, low, high=None):
        """Let the others trade for `low` seconds, or for a time between `low` and `high`."""
        self.until(self.now + (low if high is None else self.rng.uniform(low, high)))

    def until(self, time):
        while self._timers and self._timers[0][0] <= time:
            due, _, action, arguments = heapq.heappop(self._timers)
            self.wait(max(due - self.now, 0))
            action(*arguments)
        self.wait(max(time - self.now, 0))

    def moments(self, count, start=0.02, end=0.9):
        """Run to each of `count` random times between two fractions of the session.

        Those that the caller's own actions delay beyond the end are left out.
        """
        times = sorted(self.rng.uniform(start, end) * self.close for _ in range(count))
        for number, time in enumerate(times):
            self.until(max(time, self.now + 0.5))
            if self.now > end * self.close + 1:
                return
            yield number

    def days(self, count):
        """Yield at the start of each day's opening call; then play the rest of the day."""
        for number in range(count):
            self._begin_day()
            yield number
            self.until(self.close + CALL_SECONDS + 1)
            self.market.end_day()
            self._day += 1

    def quiet_days(self, count):
        """Play days on which the subjects do nothing special."""
        for _ in self.days(count):
            pass

    def _opening_ns(self, day):
        weeks, weekday = divmod(day, 5)  # the clock starts on a Monday
        return self._first_day_ns + (7 * weeks + weekday) * DAY_NS + OPENING_HOUR * 3600 * SECOND_NS

    def _begin_day(self):
        self._open_ns = self._opening_ns(self._day)
        self.market.advance_to(self._open_ns - CALL_SECONDS * SECOND_NS)
        self._timers.clear()
        self.books = [book for book in self.books if book.listed]
        for taker in self.takers:
            taker.bias = self.rng.uniform(-0.25, 0.25)
        for book in self.books:
            book.value += self.rng.gauss(0, 2 * book.spread)
            book.impact *= 0.3
            book.volume = 0
        self._begin_call("opening_auction")
        self.later(CALL_SECONDS, self._begin_trading)
        self.later(CALL_SECONDS + self.close, self._end_trading)

    def _set_phase(self, phase):
        for book in self.books:
            book.record(self.market.set_phase(book.symbol, phase).trades)

    def _begin_call(self, phase):
        self.call_orders, self.call_sides = [], {}
        self._set_phase(phase)
        for book in self.books:
            book.fill_call()

    def _begin_trading(self):
        self._set_phase("continuous")
        self.trading = True
        for book, who, order in self.call_orders:
            self.later(self.rng.uniform(1, 90), book.cancel, who, order)
        for book in self.books:
            book.quote()
            self.later(self.rng.expovariate(1 / book.gap), self._taker_arrives, book)

    def _taker_arrives(self, book):
        if not self.trading:
            return
        book.step()
        pace = 0.7 + 3.6 * (self.now / self.close - 0.5) ** 2  # busier at both ends of the day
        self.later(self.rng.expovariate(pace / book.gap), self._taker_arrives, book)

    def _end_trading(self):
        self.trading = False
        for book in self.books:
            book.pull_quotes()
        if self.closing_call:
            self._begin_call("closing_auction")
            self.later(CALL_SECONDS, self._set_phase, "post_close")


def play(episode, seed):
    """Play an episode. The floor's last day has ended, and its events are not yet drained."""
    floor = Floor(f"{episode.__name__} {seed}")
    episode(floor)
    return floor
