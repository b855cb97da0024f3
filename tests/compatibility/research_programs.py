"""Seeded simulations and backtests that use only what release 0.3.0 had.

Run as `research_programs.py KIND SEEDS FOLDER [ARGUMENTS]`, it prints each seed's outcome as JSON.
ARGUMENTS is a JSON object for `Market` or `Backtest`. It imports nothing from the tests, so that a
release can run it.
"""

from __future__ import annotations

import json
import random
import sys
from datetime import date
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace

import databento_dbn as dbn

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.agents import crowd
from exchange.sim import Market

START_US = 1_709_596_800 * 10**6
MEMBERS = ("alice", "bob", "carol")
SIDES = ("buy", "sell")
SOURCES = ("quotes", "levels", "trades", "quotes trades", "levels trades", "dbn", "agents")
NAMES = (
    "binance,ETHUSDT",
    "binance-futures,ETHUSDT",
    "binance-delivery,BTCUSD_PERP",
    "bitmex,XBTUSD",
    "huobi-dm-swap,BTC-USD",
    "okex-swap,ETH-USDT-SWAP",
)
COLUMNS = {
    "quotes": "ask_amount,ask_price,bid_price,bid_amount",
    "levels": "is_snapshot,side,price,amount",
    "trades": "id,side,price,amount",
}


def simulation(seed, _folder, steps=range(8), **options):
    """Orders, stops, marks and time in a share and a perpetual, on margin."""
    chance = random.Random(seed)
    market = Market(**options)
    market.add_instrument("ABC", reference_price=100)
    market.add_instrument("PERP", asset_class="future")
    market.set_perpetual("PERP", tiers=[(50_000, 20, "0.02")], funding_interval="8h")
    market.set_mark("PERP", index=100, valid="1d")
    for member in MEMBERS:
        market.set_limits(member, account_type="margin")
        market.deposit(member, 3_000)
        market.move_margin(member, "PERP", 1_000)
    for _ in range(80):
        symbol = chance.choice(["ABC", "PERP"])
        result = _random_step(market, symbol, chance, steps)
        yield result.reason, result.trades, [batch.head.last_seq for batch in result.batches]
        yield market.mark(symbol), market.depth(symbol), [market.cash(name) for name in MEMBERS]


def plain_simulation(seed, folder, **options):
    """The same without stops and new marks, whose results rules version 12 corrects."""
    return simulation(seed, folder, steps=(1, 3, 4, 5, 6, 7), **options)


def _random_step(market, symbol, chance, steps):
    price = chance.randint(85, 115)
    order = chance.choice(MEMBERS), symbol, chance.choice(SIDES), chance.randint(1, 20)
    match chance.choice(steps):
        case 0:
            return market.set_mark(symbol, price, index=price, valid=chance.choice(["10s", "1h"]))
        case 1:
            return market.advance(chance.choice(["1s", "10s", "2m"]))
        case 2:
            return market.submit(*order, stop_price=price)
        case 3:
            return market.submit(*order)
    return market.submit(*order, price, "gtc")


class RandomTrader(Strategy):
    """Acts at random on every callback, and notes all that it sees."""

    interval = "70ms"
    seed = 0
    price_offset = 0

    def on_start(self):
        self.chance = random.Random(self.seed)
        self.seen = []

    def on_book(self, symbol, book):
        self.act(book)

    def on_trade(self, trade):
        self.act(trade)

    def on_timer(self):
        self.act("timer")

    def on_fill(self, fill):
        self.seen.append((self.now_ns, fill))

    def on_order(self, order):
        self.seen.append((self.now_ns, order.number, order.status))

    def act(self, cause):
        self.seen.append((self.now_ns, cause))
        chance = self.chance
        order = next(iter(self.contracts)), chance.choice(SIDES), chance.randint(1, 4)
        price = chance.randint(97, 103) + self.price_offset
        match chance.randrange(10):
            case 0:
                self.submit(*order)
            case 1 | 2:
                self.submit(*order, price, tif=chance.choice(["gtc", "ioc"]))
            case 3:
                self.submit(*order, price, post_only=True)
            case 4 if self.orders():
                self.cancel(chance.choice(self.orders()))


def _ticks(chance):
    time_us = arrival_us = START_US
    for _ in range(40):
        time_us += chance.choice([500, 3_000, 40_000, 200_000])
        arrival_us = max(arrival_us, time_us + chance.choice([100, 2_000, 30_000]))
        yield time_us, arrival_us, chance.randint(98, 101), chance.randint(1, 9)


def _tardis_file(path, shape, name, chance):
    lines = [f"exchange,symbol,timestamp,local_timestamp,{COLUMNS[shape]}"]
    for time_us, arrival_us, price, qty in _ticks(chance):
        cells = {
            "quotes": f"{qty},{price + chance.randint(1, 2)},{price},{10 - qty}",
            "levels": f"false,{chance.choice(['bid', 'ask'])},{price},{qty - 1}",
            "trades": f"{time_us},{chance.choice([*SIDES, 'unknown'])},{price},{qty}",
        }
        lines.append(f"{name},{time_us},{arrival_us},{cells[shape]}")
    path.write_text("\n".join(lines) + "\n")
    return path


def _dbn_file(path, chance):
    span = SimpleNamespace(start_date=date(2024, 3, 5), end_date=date(2024, 3, 6), symbol="1")
    mapping = SimpleNamespace(raw_symbol="ESH4", intervals=[span])
    kinds = dbn.SType.RAW_SYMBOL, dbn.SType.INSTRUMENT_ID, dbn.Schema.MBP_1
    records = [dbn.Metadata("SAMPLE", START_US * 1000, *kinds, mappings=[mapping])]
    for time_us, arrival_us, price, qty in _ticks(chance):
        level = dbn.BidAskPair(price * 10**9, (price + 1) * 10**9, 9, 10 - qty, 1, 1)
        action = chance.choice([dbn.Action.ADD, dbn.Action.TRADE])
        change = price * 10**9, qty, action, dbn.Side.ASK, 0
        records.append(dbn.MBP1Msg(1, 1, time_us * 1000, *change, arrival_us * 1000, levels=level))
    path.write_bytes(b"".join(map(bytes, records)))
    return path


def backtest(seed, folder, **options):
    """A random trader on a kind of data, with default or explicit settings."""
    chance = random.Random(seed)
    source = SOURCES[seed % len(SOURCES)]
    name = NAMES[seed % len(NAMES)]
    shapes = [shape for shape in source.split() if shape in COLUMNS]
    paths = [_tardis_file(folder / f"{shape}.csv", shape, name, chance) for shape in shapes]
    if source == "dbn":
        paths.append(_dbn_file(folder / "quotes.dbn", chance))
    stated = chance.choice([{}, {}, {"multiplier": 5}, {"end_ns": (START_US + 10**6) * 1000}])
    options |= chance.choice([{}, {}, {"feed_latency": "1ms..9ms"}, {"order_latency": "5ms"}])
    strategy = RandomTrader(seed=seed)
    if source in {"trades", "levels trades"}:
        # Avoid a corrected fault: in an empty book, 0.3.0 could fill an order at a trade's price.
        strategy.price_offset = Decimal("0.5")
        stated["tick"] = "0.5"
    run = Backtest(open_recordings(*paths, **stated), seed=seed, **options)
    run.market.set_fees(maker_ppm=100, taker_ppm=300)
    if source == "agents":
        run.add_instrument("ABC")
        for agent in crowd("noise=3,value,momentum,maker", seed, Decimal(100)):
            run.add_agent(agent)
    results = run.run(strategy, duration=None if paths else "3s")
    yield from strategy.seen
    summary = results.summary()
    for figure in ("start", "end", "currency", "pnl", "fees", "max_drawdown", "mark_outs_bp"):
        yield figure, summary[figure]


PROGRAMS = {"simulation": simulation, "plain_simulation": plain_simulation, "backtest": backtest}


def outcome(kind, seed, folder, **options):
    """All that a program observes, as lines."""
    return [repr(observed) for observed in PROGRAMS[kind](seed, folder, **options)]


if __name__ == "__main__":
    seeds = range(int(sys.argv[2]))
    arguments = json.loads(sys.argv[4]) if sys.argv[4:] else {}
    outcomes = [outcome(sys.argv[1], seed, Path(sys.argv[3]), **arguments) for seed in seeds]
    json.dump(outcomes, sys.stdout)
