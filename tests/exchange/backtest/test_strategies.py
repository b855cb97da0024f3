"""Order terms, amendments, fills without a book, perpetuals, figures and sweeps."""

from __future__ import annotations

import json
import os
import statistics
from decimal import Decimal
from itertools import pairwise

import pytest
from click.testing import CliRunner

from cli.exchange import main
from exchange.backtest import Backtest, open_recordings, sweep, sweep_frame
from exchange.backtest.report import html_report
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import (
    DAY,
    LEVELS,
    MAKER_FILE,
    QUOTES,
    T0,
    TRADES,
    Script,
    at,
    replayed,
    sends,
    tardis,
    trades_of,
)

PERPETUAL = "binance-futures,ETHUSDT"


def quotes(folder, mids, name="binance,ETHUSDT"):
    rows = [(s, f"50,{mid + 1},{mid - 1},50") for s, mid in mids.items()]
    return tardis(folder / "q.csv", QUOTES, rows, name)


def bars(*rows):
    columns = dict(zip(("open", "high", "low", "close"), zip(*rows, strict=True), strict=True))
    return columns | {"time": [T0 + 60 * n for n in range(len(rows))], "volume": [40] * len(rows)}


def bracket(s, symbol):
    entry = s.submit(symbol, "buy", 5)
    profit = s.submit(symbol, "sell", 5, 110, parent=entry)
    s.submit(symbol, "sell", 5, stop_price=95, parent=entry, oco=profit)


def test_a_stop_waits_for_a_trade_and_cancels_the_other_exit(tmp_path):
    trades = tardis(tmp_path / "t.csv", TRADES, [(2, "1,sell,99,1"), (4, "2,sell,94,1")])
    strategy = Script(steps=[bracket])

    _, results = replayed(quotes(tmp_path, {0: 100, 3: 95, 5: 120}), trades, strategy=strategy)

    assert (trades_of(results), results.rejections) == ([(5, 101), (-5, 94)], {})
    assert {n: status for n, status, _ in strategy.reports} == {
        1: "filled",
        2: "canceled",
        3: "filled",
    }


@pytest.mark.parametrize(
    ("bar", "sold_at"),
    [((101, 115, 90, 112), 95), ((92, 99, 90, 98), 92), ((101, 115, 90, 91), 110)],
)
def test_on_bars_an_order_fills_at_the_next_open_and_an_exit_on_the_path(bar, sold_at):
    table = bars((99, 100, 98, 100), (102, 103, 101, 101), bar)
    strategy = Script(steps=[bracket], interval="1m")

    results = Backtest(open_recordings(table), edition=NEWEST_EDITION).run(strategy)

    assert trades_of(results) == [(5, 102), (-5, sold_at)]


def test_on_trades_a_market_order_fills_at_the_next_one(tmp_path):
    rows = [(0, "1,buy,100,1"), (2, "2,sell,103,1"), (3, "3,sell,94,1")]

    _, results = replayed(tardis(tmp_path / "t", TRADES, rows), strategy=Script(steps=[bracket]))

    assert trades_of(results) == [(5, 103), (-5, 94)]
    assert "fill whole at the next trade" in results.notes[0]


def test_what_the_book_cannot_fill_is_reported(tmp_path):
    _, results = replayed(quotes(tmp_path, {0: 100, 3: 100}), strategy=(one := sends("buy", 500)))

    assert (results.unfilled, one.reports[-1][1]) == ({"ETH-USDT": 450}, "canceled")
    assert "450 did not fill" in results.notes[0]


@pytest.mark.parametrize(("qty", "filled"), [(4, [(4, 99)]), (6, [])])
def test_an_amendment_keeps_the_place_only_if_it_shrinks(tmp_path, qty, filled):
    book = tardis(tmp_path / "q", QUOTES, [(0, "5,101,99,5"), (1.5, "5,101,99,50")])
    strategy = sends("buy", 5, 99)
    strategy.steps += [lambda s, _: s.replace(s.orders()[0], price="98.5")]
    strategy.steps += [lambda s, _: s.replace(s.orders()[0], qty)]

    _, results = replayed(
        book, tardis(tmp_path / "t", TRADES, [(4, "1,sell,99,20")]), strategy=strategy
    )

    assert trades_of(results) == filled
    assert [bool(reason) for *_, reason in strategy.reports[:3]] == [False, True, False]


def test_an_order_expires_on_time_and_one_for_cash_is_sized(tmp_path):
    strategy = sends("buy", 1, 95, expire_ns=at(1.5))
    strategy.steps += [lambda s, symbol: s.submit(symbol, "buy", None, cash_qty=300)]

    _, results = replayed(quotes(tmp_path, {0: 100, 1.4: 100, 1.6: 90, 3: 90}), strategy=strategy)

    assert (trades_of(results), strategy.reports[-1]) == ([(3, 91)], (2, "filled", ""))
    with pytest.raises(ValueError, match=r"stop_prize: no such argument.*stop_price"):
        replayed(tmp_path / "q.csv", strategy=sends("buy", 1, stop_prize=1))


def test_bars_are_built_from_the_tape(tmp_path):
    class Minutes(Script):
        def on_start(self):
            super().on_start()
            self.request_bars("1m")

    rows = [(s, f"{s},buy,{price},2") for s, price in {1: 5, 9: 7, 59: 4, 60: 6, 200: 9}.items()]

    replayed(tardis(tmp_path / "t", TRADES, rows), strategy=(strategy := Minutes()))

    found = [(ns, x.start_ns, x.open, x.high, x.close, x.volume) for ns, x in strategy.bars]
    assert found == [(at(60), at(0), 5, 7, 4, 6), (at(120), at(60), 6, 6, 6, 2)]


@pytest.mark.parametrize("leverage", [0, 5])
def test_the_last_announced_funding_rate_is_paid(tmp_path, leverage):
    rates = [(0, 1, 0.005), (3000, 1, 0.001), (3601, 3, -0.003), (10_801, 4, 0.009)]
    rows = [(s, f"{at(3600 * hour) // 1000},{rate}") for s, hour, rate in rates]
    ticker = tardis(tmp_path / "d", "funding_timestamp,funding_rate", rows, PERPETUAL)
    book, strategy = (
        quotes(tmp_path, {0: 100, 11_000: 100}, PERPETUAL),
        sends("buy", 10, interval="30m"),
    )

    # From edition 0.5, the capital would not pay for this position without leverage.
    edition = NEWEST_EDITION if leverage else None
    _, results = replayed(
        book, ticker, strategy=strategy, capital=400, leverage=leverage, edition=edition
    )

    assert (strategy.payments, results.funding, results.pnl) == ([-1, 3], 2, -10 + 2)
    assert results.return_pct == -2


def test_a_leveraged_position_is_liquidated_into_a_deep_book(tmp_path):
    rows = [(0, f"true,ask,{10_001 + n},5") for n in range(300)] + [(0, "true,bid,9999,5")]
    rows += [(3, "true,bid,9019,5"), (3, "true,ask,9021,5"), (9 * DAY, "false,bid,9000,1")]
    strategy = Script(steps=[lambda s, x: [s.submit(x, "buy", n, 10_001) for n in (3, 1)]])
    strategy.steps += [lambda s, _: setattr(s.session, "interval_ns", 10**18)]
    path = tardis(tmp_path / "b", LEVELS, rows, PERPETUAL)

    _, results = replayed(path, strategy=strategy, capital=1000, leverage=20)

    assert (trades_of(results), len(results.rejections)) == ([(1, 10_001), (-1, 9019)], 1)
    assert (results.summary()["liquidations"], strategy.position("ETH-USDT")) == (1, 0)
    assert results.pnl == -1000  # the liquidation fee takes the last 18


def test_the_low_of_a_bar_liquidates():
    recordings = open_recordings(
        bars((100,) * 4, (100, 101, 80, 100), (100,) * 4), kind="perpetual"
    )

    results = Backtest(recordings, capital=100, leverage=20, edition=NEWEST_EDITION).run(
        sends("buy", 10)
    )

    assert (results.pnl, results.positions) == (-100, {"DATA": 0})


def test_the_figures_equal_a_recalculation(tmp_path):
    mids = [100, 100, *(100 + n * 7 % 11 for n in range(40))]
    path = quotes(tmp_path, {n * DAY: mid for n, mid in enumerate(mids)})

    _, results = replayed(path, strategy=sends("buy", 2, interval="1d"))

    changes = [2 * (b - a) for a, b in pairwise([101, *mids[1:]])]
    assert results.sharpe == pytest.approx(
        statistics.mean(changes) / statistics.stdev(changes) * 365**0.5
    )
    assert (results.sharpe_period, results.turnover, results.capital) == ("1d", 202, 220)
    assert results.frame()["pnl"].iloc[-1] == sum(changes)
    assert results.frame("fills", "arrow")["price"].to_pylist() == [101]
    assert ">2024-04-15</text>" in html_report(results)


def test_a_sweep_runs_in_other_processes_and_keeps_its_order(tmp_path):
    recordings, parent = open_recordings(quotes(tmp_path, {0: 100, 3: 105})), os.getpid()

    def run(side, qty):
        assert os.getpid() != parent
        return Backtest(recordings, edition=NEWEST_EDITION).run(sends(side, qty))

    runs = sweep(run, {"side": ["buy", "sell"], "qty": [1, Decimal(2)]}, workers=2)

    assert sweep_frame(runs)[["qty", "pnl"]].to_numpy().tolist() == [
        [1, 4],
        [2, 8],
        [1, -6],
        [2, -12],
    ]


def test_the_command_saves_events_sweeps_and_states_its_settings(tmp_path):
    def command(*arguments):
        done = CliRunner().invoke(main, ["backtest", MAKER_FILE, *map(str, arguments)])
        assert done.exit_code == 0, done.output
        return done.stdout

    path, saved = quotes(tmp_path, {0: 100, 3: 90}), tmp_path / "e.parquet"

    text = command(path, "--save-events", saved, "--multiplier=0.1", "--taker-ppm=7")
    runs = json.loads(command(saved, "--sweep", "lots=1, 3", "--workers=1", "--json"))

    for stated in ("lots: 1", "q.csv", "taker 7 ppm", "as recorded", "guessed: kind, tick, lot, c"):
        assert stated in text
    assert [one["pnl"] for one in runs] == ["-0.9", "-2.7"]
    assert command(saved, "--sweep=lots=3").splitlines()[1].split()[:2] == ["3", "-2.7"]


def test_an_order_during_a_bar_cannot_buy_at_its_open():
    slow = bars((100, 120, 90, 120), (121, 121, 121, 121), (130, 130, 130, 130))
    fast = {"time": [T0, T0 + 30], "symbol": ["B"] * 2, "price": [100, 120], "qty": [1, 1]}

    def bought(after):
        return trades_of(replayed(slow, fast, strategy=sends("buy", 1, interval=after))[1])

    assert bought("20s") == bought("40s") == [(1, 121)]


@pytest.mark.parametrize("shift_s", [0, 600])
def test_a_long_bar_that_short_ones_cover_in_part_is_left_out(shift_s):
    hours = bars(*[(100, 120, 90, 110)] * 3)
    hours["time"] = [T0 - shift_s + 3600 * n for n in (-1, 0, 1)]

    replayed(hours, bars(*[(101, 103, 100, 102)] * 5), strategy=(strategy := Script()))

    found = [((x.end_ns - x.start_ns) // 10**9, x.open) for _, x in strategy.bars]
    assert found == [(3600, 100), *[(60, 101)] * 5, (3600, 100)]
