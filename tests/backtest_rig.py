"""Small recordings and strategies for the tests of backtests."""

from __future__ import annotations

from datetime import date
from types import SimpleNamespace

import databento_dbn as dbn

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.replay.bar_data import bar_blocks
from exchange.model.venue.editions import NEWEST_EDITION
from tests.tidy_source import ROOT

MAKER_FILE = str(ROOT / "examples/strategies/maker.py")
OPEN_NS = 1_340_285_400 * 10**9  # 2012-06-21 09:30 in New York
BUY, SELL = 1, -1
ADD, CANCEL, DELETE, EXECUTE, HIDDEN, HALT = 1, 2, 3, 4, 5, 7
BOOK = [(0, ADD, 1, 100, 10.00, BUY), (0, ADD, 2, 100, 10.04, SELL)]
T0, DAY = 1_709_596_800, 86_400  # 2024-03-05 00:00 UTC
LEVELS, TRADES = "is_snapshot,side,price,amount", "id,side,price,amount"
QUOTES = "ask_amount,ask_price,bid_price,bid_amount"


def tardis(path, columns, rows, name="binance,ETHUSDT", lag=0):
    """A file from rows of seconds after T0 and cells."""
    lines = (f"{name},{at(s) // 1000},{at(s + lag) // 1000},{cells}\n" for s, cells in rows)
    path.write_text(f"exchange,symbol,timestamp,local_timestamp,{columns}\n{''.join(lines)}")
    return path


def at(seconds):
    return T0 * 10**9 + round(seconds * 10**9)


def dbn_file(path, ids, records, schema=dbn.Schema.MBP_1, stype=dbn.SType.RAW_SYMBOL):
    """Encoded by Databento's library. `ids` has each symbol's instrument id for each day."""

    def span(day, key):
        first, end = date(2024, 3, 5 + day), date(2024, 3, 6 + day)
        return SimpleNamespace(start_date=first, end_date=end, symbol=str(key))

    spans = {symbol: [span(*pair) for pair in enumerate(keys)] for symbol, keys in ids.items()}
    mappings = [SimpleNamespace(raw_symbol=k, intervals=v) for k, v in spans.items()]
    head = dbn.Metadata("SAMPLE", at(0), stype, dbn.SType.INSTRUMENT_ID, schema, mappings=mappings)
    path.write_bytes(b"".join(map(bytes, [head, *records])))
    return path


def dbn_quote(seconds, key, bid):
    level = dbn.BidAskPair(bid * 10**9, (bid + 1) * 10**9, 10, 10, 1, 1)
    change = bid * 10**9, 10, dbn.Action.ADD, dbn.Side.BID, 0
    return dbn.MBP1Msg(1, key, at(seconds), *change, at(seconds), levels=level)


def lobster(folder, rows, symbol="TEST"):
    """A message file from rows with seconds after the open and prices in dollars."""
    path = folder / f"{symbol}_2012-06-21_message_1.csv"
    path.write_text(
        "".join(
            f"{34200 + s},{kind},{order},{size},{round(price * 10_000)},{side}\n"
            for s, kind, order, size, price, side in rows
        )
    )
    return path


class Once(Strategy):
    """Sends one order on its first timer, and notes what it sees."""

    order = ("buy", 10, "10.00")

    def on_start(self):
        self.sent, self.tape, self.seen = None, [], []

    def on_timer(self):
        self.sent = self.sent or self.submit(list(self.contracts)[-1], *self.order)

    def on_trade(self, trade):
        self.tape.append(trade)

    def on_book(self, symbol, book):
        self.seen.append((self.now_ns, book))


class Script(Once):
    """Calls `steps[n](self, symbol)` on its nth timer."""

    steps = ()

    def on_start(self):
        super().on_start()
        self.todo, self.bars, self.reports, self.payments = list(self.steps), [], [], []

    def on_timer(self):
        if self.todo:
            self.todo.pop(0)(self, next(iter(self.contracts)))

    def on_bar(self, bar):
        self.bars.append((self.now_ns, bar))

    def on_order(self, order):
        self.reports.append((order.number, order.status, order.reason))

    def on_funding(self, symbol, amount):
        self.payments.append(amount)


def sends(*order, interval="1s", **terms):
    return Script(steps=[lambda s, symbol: s.submit(symbol, *order, **terms)], interval=interval)


def trades_of(results):
    return [(float(x.signed_qty), float(x.price)) for x in results.fills]


def replayed(*paths, strategy=None, **options):
    """The market and the results after a run without latency."""
    options = {"feed_latency": 0, "order_latency": 0} | options
    backtest = Backtest(open_recordings(*paths), **{"edition": NEWEST_EDITION} | options)
    return backtest.market, backtest.run(strategy or Strategy())


def bars_of(recording):
    return [bar for block in bar_blocks(recording) for bar in block.bars]


def levels(book):
    return [[(float(level.price), float(level.qty)) for level in side] for side in book]
