"""Splits and dividends in recorded bars. The results are worked out by hand."""

from __future__ import annotations

from decimal import Decimal

import numpy as np
import pandas as pd
import pytest

from exchange.backtest import Backtest, DataError, Strategy, event_table, open_recordings
from exchange.backtest import messages as m
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import bars_of

RAW, ADJUSTED = [400, 404, 102, 103], [100, 101, 102, 103]
SPLIT = {"Split Ratio": [1, 1, 4, 1]}
PAYING, PAID = [50, 50, 48, 48], {"Dividends": [0, 0, 2, 0]}


class Hold(Strategy):
    def on_bar(self, bar):
        if not self.position(bar.symbol):
            self.submit(bar.symbol, "buy", 100)


def days(prices, more=None, freq="D", zone=None):
    index = pd.date_range("2024-03-04", periods=len(prices), freq=freq, name="Date", tz=zone)
    columns = dict.fromkeys(("Open", "High", "Low", "Close"), prices) | {"Volume": 1000}
    return pd.DataFrame(columns | (more or {}), index)


def opened(*sources, **options):
    (recording,) = open_recordings(*sources, **options)
    return recording


def closes(recording):
    return [float(bar.close) for bar in bars_of(recording)]


def dividends(recording):
    return [x[4] / 1e9 for x in recording if x[1] == m.DIVIDEND]


def listing(name, *rows):
    return {"Date": [f"2024-03-{day:02}" for day, _ in rows], name: [value for _, value in rows]}


@pytest.mark.parametrize(
    "sources",
    [
        [days(RAW, SPLIT)],
        [days(RAW, SPLIT)[::-1]],
        [days(RAW, {"Adj Close": ADJUSTED})],
        [days(RAW), listing("Stock Splits", (6, "4:1"))],
        [days(RAW), listing("Stock Splits", (6, "1/4"))],
        [days(RAW), listing("Stock Splits", (5, "4"))],
        [days(RAW), {"execution_date": ["2024-03-06"], "split_from": [1], "split_to": [4]}],
        [days(RAW), listing("value", (6, 0.25)) | {"action": ["SPLIT"]}],
        [days(RAW, SPLIT | {"Adj Close": ADJUSTED}), listing("split", (6, "4-for-1"))],
        [days(RAW, SPLIT)[2:], days(RAW)[:2]],
        [days(RAW, {"Adj Close": ADJUSTED})[2:], days(RAW, {"Adj Close": ADJUSTED})[:2]],
        [days(RAW, SPLIT)[:3], days(RAW, SPLIT)[1:]],
    ],
)
def test_a_split_is_applied_once_wherever_it_is_listed(sources):
    recording = opened(*sources)
    again = opened(event_table([recording]), listing("split", (6, 4)))

    for one in (recording, again):
        assert (closes(one), one.warnings, one.first_price) == (ADJUSTED, [], 100)
        assert [bar.volume for bar in bars_of(one)] == [4000, 4000, 1000, 1000]
    assert (
        "DATA: earlier bars are adjusted for the split 4:1 on 2024-03-06" in recording.assumptions
    )
    assert Backtest([recording], edition=NEWEST_EDITION).run(Hold()).pnl == 200


def test_prices_that_contain_their_split_stay():
    recording = opened(days(ADJUSTED, {"Stock Splits": [0, 0, 4, 0]}))

    assert closes(recording) == ADJUSTED
    assert "already contain the split 4:1" in recording.assumptions[-1]
    assert closes(opened(days(ADJUSTED, SPLIT), adjusted="none"))[0] == 25
    assert closes(opened(days(RAW, SPLIT), adjusted="splits")) == RAW


def test_a_split_after_the_end_changes_nothing():
    end_ns = pd.Timestamp("2024-03-05 23:00").value

    assert closes(opened(days(RAW, SPLIT), end_ns=end_ns)) == [400]


def test_a_small_split_follows_the_adjusted_close_or_gets_a_warning():
    small = {"Split Ratio": [1, 1, 1.05, 1]}

    assert closes(opened(days([105] * 4, small | {"Adj Close": [100, 100, 105, 105]})))[0] == 100
    assert (
        closes(opened(days([105, 105, 100, 100], small | {"Adj Close": [105, 105, 100, 100]})))[0]
        == 105
    )
    assert "too small to tell" in opened(days([105, 105, 100, 100], small)).warnings[0]


def test_an_unexplained_jump_gets_a_warning_unless_it_is_a_coin_or_a_tick():
    (warning,) = opened(days(RAW)).warnings

    assert "from 404 to 102 on 2024-03-06" in warning
    assert "--adjusted splits" in warning
    assert opened({"ETHUSDT": days([4000, 4.04])}).warnings
    for quiet in (days([100, 75]), days([0.01, 0.02, 0.01]), {"ETHUSDT": days(RAW)}):
        assert opened(quiet).warnings == []
    assert opened(days(RAW), adjusted="splits").warnings == []


def test_a_split_inside_a_weekly_bar_is_refused():
    weeks = days([400, 400, 100], freq="7D").assign(Low=[400, 100, 100], Close=[400, 100, 100])

    with pytest.raises(DataError, match="falls inside a bar"):
        opened(weeks, listing("split", (13, 4)))


@pytest.mark.parametrize("zone", [None, "Pacific/Auckland", "America/Los_Angeles"])
def test_a_dividend_is_paid_once_on_its_local_date(zone):
    own, close = days(PAYING, PAID, zone=zone), {"Adj Close": [48] * 4}
    listed = listing("Dividends", (6, 2), (1, 9), (20, 9))

    for sources in (
        [own],
        [own["Dividends"][lambda x: x > 0], days(PAYING, zone=zone)],
        [days(PAYING, zone=zone), listed],
        [days(PAYING, close, zone=zone)],
        [days(PAYING, PAID | close, zone=zone), listed],
        [own[:3], own[1:]],
        [event_table([opened(own, dividends="reinvest")]), listed],
    ):
        recording = opened({"DATA": sources})
        [paid] = [x for x in recording if x[1] == m.DIVIDEND]
        assert paid[0] == own.index[2].value
        assert paid[4] / 1e9 == pytest.approx(2, abs=1e-3)
        assert closes(recording.for_edition("0.6")) == pytest.approx([48] * 4, abs=1e-3)


@pytest.mark.parametrize(
    ("way", "edition", "entry", "pnl"),
    [
        (None, "0.4", 50, 0),
        (None, "0.5", 48, 0),
        ("cash", "0.5", 50, 0),
        ("reinvest", "0.4", 48, 0),
        ("ignore", "0.5", 50, -200),
    ],
)
def test_the_option_or_the_edition_decides_what_becomes_of_dividends(way, edition, entry, pnl):
    recording = opened(days(PAYING, PAID), dividends=way)

    results = Backtest([recording], edition=edition).run(Hold())

    assert (results.fills[0].price, results.pnl) == (entry, pnl)
    assert closes(recording.for_edition(edition).with_dividends("ignore")) == PAYING


def test_yahoos_rows_between_the_bars_are_actions(tmp_path):
    rows = ["Mar 7 2024,48,48,48,48", "Mar 6 2024,48,48,48,48", "Mar 6 2024,2 Dividend"]
    rows += ["Mar 5 2024,50,50,50,50", "Mar 5 2024,2:1 Stock Split,,,", "Mar 4 2024,50,50,50,50"]
    (path := tmp_path / "A.csv").write_text("\n".join(["Date,Open,High,Low,Close", *rows]))

    assert (closes(opened(path)), dividends(opened(path))) == (PAYING, [2])


def test_dividends_beside_prices_that_contain_them_are_not_paid():
    prices = [x * 0.9876543210123 for x in (50, 50.3, 49.8, 50.1)]
    yfinance = days(prices, {"Dividends": [0, 0, 0.2, 0], "Stock Splits": 0})
    rounded = opened(yfinance.round(2))

    assert (dividends(opened(yfinance)), opened(yfinance).warnings) == ([], [])
    assert (dividends(rounded), "--adjusted all|splits" in rounded.warnings[0]) == ([], True)
    assert dividends(opened(yfinance, adjusted="splits")) == [0.2]
    assert dividends(opened(days([48] * 4), listing("Dividends", (6, 2)))) == []


def test_a_dividend_before_a_split_is_per_adjusted_share():
    prices, split = [400, 392, 98, 96], listing("split", (6, 4))

    assert dividends(opened(days(prices, SPLIT | {"divCash": [0, 8, 0, 2]}))) == [2, 2]
    for first in (8, 2):
        listed = listing("Dividends", (5, first), (7, 2))
        assert dividends(opened(days(prices), split, listed)) == [2, 2]


def test_rounding_in_an_adjusted_close_is_no_dividend():
    walk = 60 * np.cumprod(1 + np.random.default_rng(1).normal(0, 0.01, 400))
    left, shares = 0.99 ** (3 - np.arange(400) // 100), np.where(np.arange(400) < 150, 2, 1)
    prices = np.round(walk * shares / left, 2)

    recording = opened(days(prices, {"Adj Close": np.round(prices * left / shares * 0.8, 2)}))

    before = (prices / shares)[[99, 199, 299]]
    assert dividends(recording) == pytest.approx(before / 100, rel=0.01)
    assert closes(recording.for_edition("0.6")) == pytest.approx(walk, rel=3e-4)
    assert recording.warnings == []


def test_an_unusable_adjusted_close_gets_a_warning():
    recording = opened(days(PAYING, {"Adj Close": [np.inf, -3, 48, 48]}))

    assert "adjusted close of 2 bars is negative or too large" in recording.warnings[0]


def test_a_dividend_in_another_unit_is_left_out_with_a_warning():
    recording = opened(days(PAYING, {"Dividends": [0, 0, 200, 0]}), adjusted="splits")

    assert (dividends(recording), "200 on 2024-03-06" in recording.warnings[0]) == ([], True)


def test_orders_in_cents_fit_the_tick_of_adjusted_prices():
    class Bid(Strategy):
        def on_bar(self, bar):
            self.submit(bar.symbol, "buy", 1, round(bar.close * Decimal("0.98"), 2))

    for ratio, before in ((3, 301), (1 / 5000, 0.02), (5000, 500_001)):
        data = days([before, 100, 97, 96], {"split": [0, ratio, 0, 0], "div": [0, 0, 0.37, 0]})
        results = Backtest(open_recordings(data), edition="0.6").run(Bid())
        assert (results.rejections, results.fills[0].price) == ({}, 97)
    assert "stated tick 1" in opened(days([301, 100], {"split": [0, 3]}), tick=1).warnings[0]
    with pytest.raises(DataError, match="out of the range"):
        opened(days([9, 9e6, 9, 9e6], {"split": [0, 1e-6, 0, 1e-6]}, "7D"))


def test_a_file_of_actions_must_belong_to_an_instrument(tmp_path):
    days(RAW).to_csv(bars := tmp_path / "ABC.csv")
    for name in ("ABC_splits.csv", "splits.csv", "XYZ_splits.csv"):
        (tmp_path / name).write_text("Date,Stock Splits\n2024-03-06,4:1\n")
    (tmp_path / "ABC (1).csv").write_text("Date,Stock Splits\n2024-03-06,four\n")
    (empty := tmp_path / "ABC (2).csv").write_text("Date,Dividends\n")

    for name in ("ABC_splits.csv", "splits.csv"):
        assert closes(opened(tmp_path / name, empty, bars)) == ADJUSTED
    for names, message in (
        (["ABC.csv", "XYZ_splits.csv"], "of XYZ, but the data has ABC"),
        (["splits.csv"], "add a file of bars"),
        (["ABC.csv", "ABC (1).csv"], "line 2: the split 'four' is not a ratio"),
    ):
        with pytest.raises(DataError, match=message):
            open_recordings(*(tmp_path / name for name in names))


def test_columns_that_only_share_a_name_are_no_actions():
    assert closes(opened(days(ADJUSTED, {"split": ["train"] * 3 + ["test"]}))) == ADJUSTED
    assert "most bars have a dividend" in opened(days([50] * 12, {"dividend": 2})).warnings[0]
    assert dividends(opened(days(PAYING, PAID), columns={"dividend": "none"})) == []


def test_trades_keep_their_prices_and_get_dividends_in_cash():
    trades = pd.DataFrame({"price": RAW, "qty": 1}, days(RAW).index)

    recording = opened(
        trades, listing("split", (6, 4)), listing("div", (5, 1)), dividends="reinvest"
    )

    assert dividends(recording) == [1]
    assert "not applied to books or trades" in recording.warnings[0]
