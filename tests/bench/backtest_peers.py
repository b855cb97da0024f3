"""The workloads of `backtest_bench` and `replay_bench` on peers, in their own environment.

Prints one JSON object. Imports and compilation are not timed.
"""

from __future__ import annotations

import json
import sys
import time

START_NS = 1_703_545_205 * 10**9  # five seconds after the open of the ESH4 file
STEP_NS = 4 * 10**9
LATENCY_NS = 10**6
GRID_LEVELS, GRID_STEP, GRID_WAKE_NS = 20, 0.25, 10**8


def hft_events(path):
    """With Lockstep's exchange times. This is much faster than hftbacktest's converter."""
    import databento
    import hftbacktest as h
    import numpy as np

    rows = databento.DBNStore.from_file(path).to_ndarray()
    rows = rows[rows["side"] != b"N"]
    events = np.zeros(len(rows), h.event_dtype)
    events["ev"] = np.where(rows["side"] == b"B", h.BUY_EVENT, h.SELL_EVENT)
    kinds = (
        h.ADD_ORDER_EVENT,
        h.CANCEL_ORDER_EVENT,
        h.MODIFY_ORDER_EVENT,
        h.TRADE_EVENT,
        h.FILL_EVENT,
    )
    for action, kind in zip("ACMTF", kinds, strict=True):
        events["ev"][rows["action"] == action.encode()] |= kind | h.EXCH_EVENT | h.LOCAL_EVENT
    is_untimed = rows["flags"] & (
        databento.RecordFlags.F_SNAPSHOT | databento.RecordFlags.F_BAD_TS_RECV
    )
    times = np.where(is_untimed, rows["ts_recv"], np.minimum(rows["ts_event"], rows["ts_recv"]))
    events["exch_ts"] = events["local_ts"] = np.maximum.accumulate(times)
    events["px"], events["qty"] = rows["price"] / 1e9, rows["size"]
    events["order_id"] = rows["order_id"]
    return events


def hftbacktest(path):
    import hftbacktest as h
    from hftbacktest.data.utils.databento import convert
    from numba import njit

    @njit
    def probe(bot):
        bot.elapse(0)
        bot.elapse(START_NS - bot.current_timestamp)
        number = 0
        while bot.elapse(STEP_NS) == 0:
            bot.submit_buy_order(0, number + 1, bot.depth(0).best_bid, 1, h.GTX, h.LIMIT, 0)
            bot.submit_sell_order(0, number + 2, bot.depth(0).best_ask, 1, h.GTX, h.LIMIT, 0)
            number += 2
            bot.elapse(STEP_NS)
            for key in (number - 1, number):
                if bot.orders(0).get(key).cancellable:
                    bot.cancel(0, key, 0)
        return number

    def run():
        events = hft_events(path)
        asset = h.BacktestAsset().data([events]).linear_asset(1).tick_size(0.25).lot_size(1)
        asset = asset.constant_order_latency(LATENCY_NS, LATENCY_NS).l3_fifo_queue_model()
        bot = h.HashMapMarketDepthBacktest([asset.no_partial_fill_exchange()])
        return bot, probe(bot), events

    bot, count, _ = run()
    orders = [bot.orders(0).get(key + 1) for key in range(count)]
    return {
        "orders": [(x.price, x.exch_timestamp * (x.status == h.FILLED)) for x in orders],
        "seconds": best_of(run),
        "converter_seconds": best_of(lambda: convert(path, None), 2),
    }


def hft_grid(folder):
    """A run starts from events in memory."""
    import hftbacktest as h
    from hftbacktest.data.utils import tardis
    from numba import njit

    @njit
    def grid(bot):
        sent, sells = 0, 10**9  # an order's id is its rung, plus this for a sell
        while bot.elapse(GRID_WAKE_NS) == 0:
            bot.clear_inactive_orders(0)
            depth, orders = bot.depth(0), bot.orders(0)
            if not depth.best_bid < depth.best_ask:
                continue
            bid = int(depth.best_bid / GRID_STEP) - GRID_LEVELS
            ask = int(depth.best_ask / GRID_STEP) + 2 + sells
            values = orders.values()
            while values.has_next():
                order = values.get()
                first = bid if order.side == h.BUY else ask
                if order.cancellable and not first <= order.order_id < first + GRID_LEVELS:
                    bot.cancel(0, order.order_id, 0)
            for n in range(GRID_LEVELS):
                if bid + n not in orders:
                    bot.submit_buy_order(0, bid + n, (bid + n) * GRID_STEP, 0.01, h.GTX, h.LIMIT, 0)
                    sent += 1
                if ask + n not in orders:
                    price = (ask + n - sells) * GRID_STEP
                    bot.submit_sell_order(0, ask + n, price, 0.01, h.GTX, h.LIMIT, 0)
                    sent += 1
        return sent

    def convert():
        files = [f"{folder}/{name}.csv.gz" for name in ("trades", "book")]
        return tardis.convert(files, buffer_size=10**7)

    def run():
        asset = h.BacktestAsset().data([events]).linear_asset(1).tick_size(0.01).lot_size(0.001)
        asset = asset.constant_order_latency(LATENCY_NS, LATENCY_NS).risk_adverse_queue_model()
        return grid(h.HashMapMarketDepthBacktest([asset.no_partial_fill_exchange()]))

    events = convert()
    return {"orders": run(), "convert": best_of(convert, 3), "run": best_of(run)}


def nautilus(path):
    import pandas as pd
    from nautilus_trader.adapters.databento import DatabentoDataLoader
    from nautilus_trader.backtest.engine import BacktestEngine, BacktestEngineConfig
    from nautilus_trader.config import LoggingConfig
    from nautilus_trader.model import Money, enums
    from nautilus_trader.test_kit.providers import TestInstrumentProvider
    from nautilus_trader.trading import Strategy

    future = TestInstrumentProvider.es_future(2024, 3)

    class Probe(Strategy):
        steps = 0

        def on_start(self):
            self.subscribe_order_book_deltas(future.id, enums.BookType.L3_MBO)
            start = pd.Timestamp(START_NS, tz="UTC")
            self.clock.set_timer("step", pd.Timedelta(STEP_NS), start, callback=self.step)

        def step(self, _):
            self.steps += 1
            self.cancel_all_orders(future.id)
            book, sides = self.cache.order_book(future.id), enums.OrderSide
            quotes = (sides.BUY, book.best_bid_price()), (sides.SELL, book.best_ask_price())
            for side, price in quotes if self.steps % 2 else ():
                terms = future.id, side, future.make_qty(1), price
                self.submit_order(self.order_factory.limit(*terms, post_only=True))

    def run():
        engine = BacktestEngine(BacktestEngineConfig(logging=LoggingConfig(bypass_logging=True)))
        account = enums.OmsType.NETTING, enums.AccountType.MARGIN, [Money.from_str("100000000 USD")]
        engine.add_venue(future.id.venue, *account, book_type=enums.BookType.L3_MBO)
        engine.add_instrument(future)
        engine.add_data(DatabentoDataLoader().from_dbn_file(path, future.id))
        engine.add_strategy(Probe())
        engine.run()
        return len(engine.cache.orders())

    return {"order_count": run(), "seconds": best_of(run, 2)}


def best_of(run, rounds=7):
    """The least CPU time of some runs."""
    times = []
    for _ in range(rounds):
        started = time.process_time()
        run()
        times.append(time.process_time() - started)
    return min(times)


if __name__ == "__main__":
    workloads = {"hftbacktest": hftbacktest, "grid": hft_grid, "nautilus": nautilus}
    print(json.dumps(workloads[sys.argv[1]](sys.argv[2])))
