"""`exchange.sim` and PyPI's matching-engine, from plain Python values to trade objects.

The peer takes integer ticks; we parse decimal strings. It has no modify, so it cancels and submits.
"""

from __future__ import annotations

import gc
import importlib
import importlib.util
import time
from functools import partial

import numpy as np

from exchange.sim import Market
from tests.bench.comparison.tape import CANCEL, MODIFY, NEW, read_tape

TITLE = "Python libraries: CPU nanoseconds per message"
MEMBERS, SIDES, TIFS = ("alice", "bob"), ("buy", "sell"), ("gtc", "ioc")


def contenders(options, _folder, _stack):
    tape = read_tape(options.tape)
    rows = tape.tolist()
    prices = {ticks: f"{ticks / 100:.2f}" for ticks in np.unique(tape["ticks"]).tolist()}
    columns = {
        "action": np.array(["new", "cancel", "replace"], object)[tape["kind"]],
        "member": np.array(MEMBERS, object)[tape["sells"]],
        "side": np.array(SIDES, object)[tape["sells"]],
        "tif": np.array(TIFS, object)[tape["ioc"]],
        "qty": tape["qty"].astype(np.int64),
        "price": tape["ticks"] / 100,
        "order_id": tape["order"].copy(),
    }
    found = {
        "Lockstep, one call each": partial(_singly, [(*row[:-1], prices[row[-1]]) for row in rows]),
        "Lockstep, columns": partial(_in_bulk, columns),
    }
    if importlib.util.find_spec("matching_engine"):
        found["matching-engine 0.1.1"] = partial(_peer, rows)
    else:
        print("matching-engine is not installed")
    gc.collect()
    return {name: partial(_timed, work, len(tape)) for name, work in found.items()}


def _timed(work, count):
    began = time.process_time_ns()
    trades = work()
    return (time.process_time_ns() - began) / count, f"{trades} trades"


def _market():
    market = Market()
    market.add_instrument("ABC", tick="0.01")
    return market


def _singly(rows):
    market, trades = _market(), 0
    for kind, sells, ioc, qty, order, price in rows:
        member = MEMBERS[sells]
        if kind == NEW:
            trades += len(market.submit(member, "ABC", SIDES[sells], qty, price, TIFS[ioc]).trades)
        elif kind == CANCEL:
            market.cancel(member, order)
        else:
            trades += len(market.replace(member, order, qty, price).trades)
    return trades


def _in_bulk(columns):
    return len(_market().submit_many(columns, symbol="ABC").trade_columns()["price"])


def _peer(rows):
    api, core = map(importlib.import_module, ("matching_engine", "matching_engine.engine"))
    engine, seq, rejected = core.MatchingEngine(), 0, core.OrderRejected
    stamped, new, cancel = api.SequencedCommand, api.NewOrder, api.CancelOrder
    sides, limit = (api.Side.BUY, api.Side.SELL), api.OrderType.LIMIT
    tifs = api.TimeInForce.GTC, api.TimeInForce.IOC
    for kind, sells, ioc, qty, order, ticks in rows:
        if kind != NEW:
            seq += 1
            events = engine.process(stamped(seq, 0, cancel(order, sells)))
            if kind != MODIFY or type(events[0]) is rejected:
                continue
        seq += 1
        engine.process(
            stamped(seq, 0, new(order, sells, sides[sells], ticks, qty, limit, tifs[ioc]))
        )
    return engine.next_trade_id - 1
