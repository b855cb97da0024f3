"""Columns in, columns out."""

from __future__ import annotations

import random

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from exchange.sim import native
from tests.effort import often

FORMS = {
    "lists": dict,
    "numpy": lambda columns: {name: np.array(column) for name, column in columns.items()},
    "arrow": pa.table,
    "chunks": lambda columns: pa.concat_tables([pa.table(columns)[:7], pa.table(columns)[7:]]),
    "pandas": pd.DataFrame,
    "nullable": lambda columns: pd.DataFrame(columns).convert_dtypes(),
    "compact": lambda columns: pd.DataFrame(columns).astype({"side": "category", "price": "f4"}),
    "records": lambda columns: pd.DataFrame(columns).to_records(index=False),
}


@pytest.mark.parametrize("form", FORMS)
def test_rows_do_what_single_calls_do(market, form, seed):
    market.add_instrument("X", lot="0.1", price_decimals=3)
    chance, single, rows, results = random.Random(seed), market.fork(), [], []
    for _ in range(often(100, thorough=300)):
        member, symbol, side = map(chance.choice, ("ab", ["ABC", "X"], ["buy", "sell"]))
        qty, price = chance.randint(1, 9), chance.choice([None, 9.99, 10.01, 10.005, 10.02])
        if not single.open_orders(member) or chance.random() < 0.7:
            rows.append(("new", member, symbol, side, qty, price, 0))
            results.append(single.submit(member, symbol, side, qty, price))
            continue
        order = chance.choice(single.open_orders(member))
        if side == "buy":
            rows.append(("cancel", member, None, None, 0, 0.0, order.order_id))
            results.append(single.cancel(member, order.order_id))
        else:
            rows.append(("replace", member, order.symbol, "", qty, price, order.order_id))
            results.append(single.replace(member, order.order_id, qty, price))
    names = ("action", "member", "symbol", "side", "qty", "price", "order_id")
    columns = {name: [row[at] for row in rows] for at, name in enumerate(names)}
    bulk = market.submit_many(FORMS[form](columns))
    assert bulk.order_ids.tolist() == [result.order_id for result in results]
    assert bulk.reasons.tolist() == [result.reason for result in results]
    trades = [trade for result in results for trade in result.trades]
    assert market.drain().trades == trades
    assert [
        (t["symbol"], t["buyer"], t["qty"], t["price"]) for t in bulk.trade_table().to_pylist()
    ] == [(t.symbol, t.buyer, t.qty, float(t.price)) for t in trades]


@pytest.mark.parametrize("ids", [[0, 7], ["first", "second"]])
def test_own_ids_and_times_give_the_same_state_without_native_code(market, ids, monkeypatch):
    times = (market.now_ns + np.array([1, 5, 5])).astype("datetime64[ns]")
    columns = {"action": ["new", "new", "cancel"], "ts_ns": times, "member": "a", "symbol": "ABC"}
    columns |= {"cl_ord_id": [*ids, None], "orig_cl_ord_id": [None, None, ids[0]]}
    before = market.snapshot()
    market.submit_many(columns, side="buy", qty=1, price=2)
    assert [order.cl_ord_id for order in market.open_orders()] == [str(ids[1])]
    assert market.now_ns == int(times[-1])
    monkeypatch.setattr(native, "CALLS", None)
    plain = market.restore(before, "reference")
    plain.submit_many(columns, side="buy", qty=1, price=2)
    assert plain.snapshot() == market.snapshot()


@pytest.mark.parametrize("count", [0, 1_500])
def test_no_rows_and_many_distinct_prices(market, count):
    prices = np.arange(count, 0, -1) * 0.01
    bulk = market.submit_many(member="a", symbol="ABC", side="buy", qty=1, price=prices)
    assert [level.price * 100 for level in market.depth("ABC").bids] == list(range(count, 0, -1))
    assert bulk.trade_table().num_rows == 0


@pytest.mark.parametrize(
    ("bad", "message"),
    [
        ({"side": ["buy", "sel"]}, r"side: .*did you mean sell\? \(row 1\)"),
        ({"qty": [1, None]}, r"qty: .*required \(row 1\)"),
        ({"price": [1, 0]}, r"price: .*\(row 1\)"),
        ({"price": [1]}, "price: has 1 rows"),
        ({"price": [[1], [2]]}, "price: must have one dimension"),
        ({"member": ["a", "b c"]}, r"member: .*\(row 1\)"),
        ({"prize": 1}, "prize: .*did you mean price"),
        ({"ts_ns": [2**62, 2**62 - 1]}, r"ts_ns: .*\(row 1\)"),
        ({"action": "cancel"}, "order_id: "),
        ({"cl_ord_id": [1, -5]}, r"cl_ord_id: .*\(row 1\)"),
    ],
)
def test_a_bad_row_is_named_and_nothing_is_applied(market, bad, message):
    before = market.snapshot()
    with pytest.raises(ValueError, match=message):
        market.submit_many({"member": "a", "symbol": "ABC", "side": "buy", "qty": [1, 2]} | bad)
    assert market.snapshot() == before
