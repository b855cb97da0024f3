"""A backtest on bars is no kinder than the ticks along their assumed path."""

from __future__ import annotations

import random
from decimal import Decimal
from itertools import pairwise

import pytest

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.model.venue.editions import NEWEST_EDITION
from tests.effort import often

START_S, BAR_S, NS = 1_709_510_400, 60, 10**9
SYMBOL = "DATA"
REPEATS = 3
"""Each price trades so often, so that a reaction to a fill still meets it."""


class RandomTrader(Strategy):
    """Limits, stops, brackets, trailing stops, amendments and cancels, from bars and from fills.

    With a `grid` of 10, limits end in 0 and stops in 3, so no two of them act at one price.
    """

    seed, grid, on_ticks, last_bar = 0, 1, False, 0

    def on_start(self):
        self.chance, self.sent_at, self.bars = random.Random(self.seed), {}, 0
        if self.on_ticks:
            self.request_bars(f"{BAR_S}s")

    def away(self, price, sign, *, is_stop=False):
        """A price above (1) or below (-1) another."""
        steps = self.chance.randint(1, 4) if self.grid > 1 else self.chance.randint(-5, 25)
        return (price // self.grid + sign * steps) * self.grid + 3 * (is_stop and self.grid > 1)

    def send(self, *arguments, **terms):
        order = self.submit(SYMBOL, *arguments, **terms)
        self.sent_at[order.number] = self.now_ns, order
        return order

    def on_bar(self, bar):
        self.bars += 1
        chance, close = self.chance, bar.close
        for order in self.orders():
            if self.bars >= self.last_bar or chance.random() < 0.4:
                self.cancel(order)
            elif order.status == "open" and "parent" not in order.terms and chance.random() < 0.3:
                self.amend(order, close)
        for _ in range(chance.randint(0, 2) if self.bars < self.last_bar else 0):
            self.enter(close)

    def amend(self, order, close):
        sign = 1 if order.side == "buy" else -1
        if self.grid > 1 and any(x.terms.get("parent") is order for x in self.orders()):
            return  # its exit could become marketable, and on ticks that fills at its own limit
        if order.price:
            self.replace(order, price=self.away(close, -sign))
        elif "stop_price" in order.terms:
            self.replace(order, stop_price=self.away(close, sign, is_stop=True))

    def enter(self, close):
        chance = self.chance
        (side, other), qty = chance.sample(["buy", "sell"], 2), chance.randint(1, 9)
        sign, kind = 1 if side == "buy" else -1, chance.choice(["market", "limit", "stop", "trail"])
        price = close
        if kind == "market":
            entry = self.send(side, qty)
        elif kind == "limit":
            entry = self.send(side, qty, price := self.away(close, -sign))
        elif kind == "stop":
            entry = self.send(side, qty, stop_price=(price := self.away(close, sign, is_stop=True)))
        else:
            self.send(side, qty, trail=10 * chance.randint(1, 3) + 2)
            return
        if chance.random() < 0.5:
            profit = self.send(other, qty, self.away(price + sign * self.grid, sign), parent=entry)
            stop = self.away(price - sign * self.grid, -sign, is_stop=True)
            self.send(other, qty, stop_price=stop, parent=entry, oco=profit)

    def on_fill(self, fill):
        if limit := self.sent_at[fill.order][1].price:
            assert fill.price <= limit if fill.side == "buy" else fill.price >= limit
        chance = random.Random(f"{self.seed} {fill.order}")
        if self.bars < self.last_bar and chance.random() < 0.3:
            sign = 1 if fill.side == "buy" else -1
            stop = (fill.price // self.grid - sign * chance.randint(2, 4)) * self.grid + 3
            self.send("sell" if sign > 0 else "buy", fill.qty, stop_price=stop)


def random_bars(seed, count, *, grid, has_gaps):
    """Open, high, low and close. On a grid of 10 they end in 5."""
    chance, close, rows = random.Random(seed), 10_005, []
    for _ in range(count):
        first = close + has_gaps * chance.choice([0, 0, chance.randint(-40, 40)])
        close = first + grid * chance.randint(-30 // grid, 30 // grid)
        high = max(first, close) + grid * chance.randint(0, 30 // grid)
        rows.append((first, high, min(first, close) - grid * chance.randint(0, 30 // grid), close))
    return rows


def bar_table(rows, volume):
    columns = dict(zip(("open", "high", "low", "close"), zip(*rows, strict=True), strict=True))
    times = [START_S + BAR_S * n for n in range(len(rows))]
    return columns | {"time": times, "volume": [volume] * len(rows)}


def tick_table(rows):
    """Every price on the path. A rising bar has its low first."""
    times, prices = [], []
    for number, (first, high, low, close) in enumerate(rows):
        corners = (first, low, high, close) if close >= first else (first, high, low, close)
        path = [p for a, b in pairwise(corners) for p in range(a, b, 1 if b > a else -1)]
        path = [price for price in [*path, close] for _ in range(REPEATS)]
        times += [(START_S + BAR_S * number) * NS + 1000 * (n + 1) for n in range(len(path))]
        prices += path
    return {
        "time": times,
        "price": prices,
        "qty": [1000] * len(prices),
        "side": ["buy"] * len(prices),
    }


def run(table, strategy, **options):
    return Backtest(open_recordings(table, tick=1, lot=1), edition=NEWEST_EDITION, **options).run(
        strategy
    )


def fills_by_bar(results):
    rows = ((x.ts_ns // NS - START_S, x.order, x.side, x.qty, x.price) for x in results.fills)
    return sorted((second // BAR_S, *rest) for second, *rest in rows)


@pytest.mark.promise("README.md", "A backtest on bars is no kinder than the ticks along their path")
@pytest.mark.parametrize("seed", range(often(6, thorough=120)))
def test_bars_give_the_fills_of_the_ticks_along_their_path(seed):
    rows, instant = random_bars(seed, 12, grid=10, has_gaps=False), {"feed_latency": 0}
    terms = {"seed": seed, "grid": 10, "last_bar": len(rows) - 1}

    on_bars = run(bar_table(rows, 0), RandomTrader(**terms))
    trader = RandomTrader(on_ticks=True, **terms)
    on_ticks = run(tick_table(rows), trader, order_latency=0, **instant)

    assert on_bars.fills
    assert fills_by_bar(on_bars) == fills_by_bar(on_ticks)
    assert on_bars.pnl == on_ticks.pnl


class LateTrader(RandomTrader):
    """Also sends orders in the middle of bars."""

    interval = "47s"

    def on_timer(self):
        if len(past := self.history(SYMBOL, 1)) and self.bars < self.last_bar:
            self.enter(Decimal(int(past.close[0])))


@pytest.mark.parametrize("seed", range(often(12, thorough=160)))
def test_no_fill_has_a_price_from_before_its_order_or_outside_its_bar(seed):
    rows = random_bars(seed, 40, grid=1, has_gaps=True)
    latency = ("1ms", 0, "1ms..3s", "20s")[seed % 4]
    trader = LateTrader(seed=seed, last_bar=len(rows) - 3)

    results = run(bar_table(rows, (0, 8, 10**6)[seed % 3]), trader, order_latency=latency)

    assert len(results.fills) > 5
    assert trader.position(SYMBOL) == results.positions[SYMBOL]
    assert trader.equity == results.pnl
    for fill in results.fills:
        number = (fill.ts_ns // NS - START_S) // BAR_S
        _, high, low, _ = rows[number]
        sent_ns, _ = trader.sent_at[fill.order]
        assert low <= fill.price <= high, fill
        began_ns = (START_S + number * BAR_S) * NS
        is_reaction = any(x.ts_ns == sent_ns for x in results.fills)
        assert sent_ns <= began_ns + BAR_S * NS // 10 or is_reaction, fill


class LongOnly(Strategy):
    """Holds one position at a time, and moves its stop by canceling it or by amending it."""

    seed = 0

    def on_start(self):
        self.chance = random.Random(self.seed)

    def on_bar(self, bar):
        held, stop = self.position(SYMBOL), bar.close - self.chance.randint(-3, 30)
        stops = self.orders()
        if held and stops and self.chance.random() < 0.3:
            self.replace(stops[0], stop_price=stop)
            return
        if held and self.chance.random() < 0.2:
            self.submit(SYMBOL, "sell", held)
        else:
            self.submit(
                SYMBOL, *(("sell", held) if held else ("buy", 7)), stop_price=stop if held else None
            )
        for order in stops:
            self.cancel(order)


@pytest.mark.parametrize("seed", range(often(4, thorough=40)))
def test_a_long_only_strategy_is_never_short(seed):
    table = bar_table(random_bars(seed, 150, grid=1, has_gaps=True), 10**6)

    results = run(table, LongOnly(seed=seed), order_latency=("1ms", 0)[seed % 2])

    held = 0
    for fill in results.fills:
        held += fill.signed_qty
        assert held in {0, 7}
    assert (len(results.fills) > 20, results.unfilled) == (True, {})
