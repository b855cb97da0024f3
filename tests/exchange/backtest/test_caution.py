"""A backtest gives a strategy no price, place in a queue or market that the data does not show."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.backtest import Backtest, DataError, open_recordings
from exchange.files.html_report import plot
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import (
    ADD,
    BOOK,
    BUY,
    DELETE,
    EXECUTE,
    OPEN_NS,
    SELL,
    Once,
    lobster,
    replayed,
)

FAR_OFFER, LATER = (0, ADD, 3, 900, 12, SELL), (9, ADD, 99, 1, 13, SELL)
QUOTES, TRADES = "ask_amount,ask_price,bid_price,bid_amount", "id,side,price,amount"


def backtest_of(folder, rows, **options):
    return Backtest(open_recordings(lobster(folder, rows)), **{"edition": NEWEST_EDITION} | options)


def tardis(path, columns, rows_by_second):
    times = {(1_600_000_000 + s) * 10**6: row for s, row in rows_by_second.items()}
    lines = "".join(f"x,ABC,{us},{us},{row}\n" for us, row in times.items())
    path.write_text(f"exchange,symbol,timestamp,local_timestamp,{columns}\n{lines}")
    return path


def test_a_future_settles_at_the_midpoint_and_not_at_the_strategys_trade(tmp_path):
    terms = {"TEST": {"asset_class": "future", "expiry_ts_ns": OPEN_NS + 5 * 10**9}}
    rows = [*BOOK, FAR_OFFER, (2, ADD, 4, 1, 10.01, BUY), LATER]

    results = backtest_of(tmp_path, rows, terms=terms).run(Once(order=("buy", 101)))

    assert (results.pnl, results.positions) == (101 * Decimal("10.025") - 1004 - 12, {"TEST": 0})


def test_sweeping_a_book_with_one_side_is_no_gain(tmp_path):
    results = backtest_of(tmp_path, [BOOK[1], FAR_OFFER, LATER]).run(Once(order=("buy", 101)))

    assert results.pnl == Decimal("10.04") - 12


def test_the_strategys_bid_does_not_move_its_mark():
    backtest = Backtest(edition=NEWEST_EDITION)
    backtest.add_instrument("ABC")
    backtest.market.submit("bob", "ABC", "buy", 1, 9)
    backtest.market.submit("bob", "ABC", "sell", 1, 11)

    results = backtest.run(Once(), duration="5s")

    assert {point.marks["ABC"] for point in results.curve} == {10}


def test_a_liquidation_is_a_fill_with_a_fee(tmp_path):
    fall = [(3, DELETE, 1, 100, 10, BUY), (3, ADD, 3, 900, 5.5, BUY), (4, EXECUTE, 3, 1, 5.5, BUY)]
    fall.append((4, ADD, 4, 9, 5.6, SELL))
    backtest, strategy = backtest_of(tmp_path, BOOK + fall), Once(order=("buy", 19, "10.04"))
    backtest.market.set_fees(taker_ppm=1000)
    backtest.market.set_limits("strategy", account_type="margin")
    backtest.market.deposit("strategy", 100)

    results = backtest.run(strategy, duration="2h")

    assert [(x.order, x.signed_qty) for x in results.fills] == [(1, 19), (0, -11)]
    assert results.fees == (19 * Decimal("10.04") + 11 * Decimal("5.5")) / 1000
    assert results.positions == {"TEST": 8}


def test_a_fill_of_an_inverse_contract_has_its_fee_in_the_coin(tmp_path):
    backtest = Backtest(
        open_recordings(lobster(tmp_path, [*BOOK, LATER]), inverse=True), edition=NEWEST_EDITION
    )
    backtest.market.set_fees(taker_ppm=1000)

    results = backtest.run(Once(order=("sell", 10)))

    assert results.fills[0].fee == results.fees == Decimal("0.001")


def test_nothing_trades_after_the_end_of_the_data(tmp_path):
    late = Once(interval="1h", order=("buy", 5))

    assert backtest_of(tmp_path, BOOK).run(late, duration="2h").fills == []


def test_without_a_book_only_a_trade_through_the_price_fills(tmp_path):
    rows = {0: "1,sell,10,3", 2: "2,sell,10,3", 3: "3,sell,9.99,4"}

    _, results = replayed(tardis(tmp_path / "t.csv", TRADES, rows), strategy=Once())

    assert [(x.qty, x.price) for x in results.fills] == [(4, 10)]


@pytest.mark.parametrize(("first_bid", "filled"), [("10.01", 2), ("9.99", 10)])
def test_a_level_that_comes_into_view_is_ahead_and_a_new_one_behind(tmp_path, first_bid, filled):
    quotes = tardis(tmp_path / "q.csv", QUOTES, {0: f"5,10.05,{first_bid},5", 2: "5,10.05,10,50"})
    trades = tardis(tmp_path / "t.csv", TRADES, {3: "1,sell,10,52"})

    _, results = replayed(quotes, trades, strategy=Once())

    assert sum(x.qty for x in results.fills) == filled


def test_a_damaged_first_message_is_not_taken_for_a_heading(tmp_path):
    path = lobster(tmp_path, BOOK)
    path.write_text(path.read_text().replace("34200", "n/a", 1))

    with pytest.raises(DataError, match="line 1"):
        replayed(path)


def test_the_axis_of_a_loss_ends_at_zero():
    assert ">0</text>" in plot("Drawdown", [(0, 0), (1, -3411.0089375)])
