"""Fills, the account and the figures of a backtest on bars, against results worked out by hand."""

from __future__ import annotations

import re
import statistics
from decimal import Decimal
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from exchange.backtest import Backtest, Strategy, open_recordings, past_bars
from exchange.backtest.loading import load_strategy
from exchange.backtest.report import figures, html_report, rounded
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import DAY, MAKER_FILE, QUOTES, TRADES, tardis, trades_of

MONDAY = 1_709_510_400


def days(*prices, volume=10**6, skips_weekends=False):
    """A price is a number, or open, high, low and close."""
    rows = [x if isinstance(x, tuple) else (x,) * 4 for x in prices]
    columns = dict(zip(("open", "high", "low", "close"), zip(*rows, strict=True), strict=True))
    numbers = [n + n // 5 * 2 * skips_weekends for n in range(len(rows))]
    return columns | {"time": [MONDAY + DAY * n for n in numbers], "volume": [volume] * len(rows)}


class Steps(Strategy):
    """Calls `steps[n](self)` after its nth bar, and `react(self, fill)` after each fill."""

    steps, react = (), ()

    def on_start(self):
        self.todo = list(self.steps)

    def on_bar(self, bar):
        if bar.symbol == next(iter(self.contracts)) and self.todo:
            self.todo.pop(0)(self)

    def on_fill(self, fill):
        if self.react:
            self.react(self, fill)


def order(*arguments, **terms):
    return lambda s: s.submit("DATA", *arguments, **terms)


def run(table, *steps, react=(), fees=None, **options):
    backtest = Backtest(open_recordings(table), **{"edition": NEWEST_EDITION} | options)
    backtest.market.set_fees(**fees or {})
    return backtest.run(Steps(steps=steps, react=react))


def bracket(s, profit=101):
    entry = s.submit("DATA", "buy", 100, 95)
    target = s.submit("DATA", "sell", price=profit, parent=entry)
    s.submit("DATA", "sell", stop_price=93, parent=entry, oco=target)


@pytest.mark.parametrize(
    ("bar", "trades", "is_ambiguous"),
    [
        ((100, 100, 85, 99), [(100, 95), (-100, 93)], False),
        ((80, 82, 79, 81), [(100, 80), (-100, 80)], False),
        ((100, 102, 94, 100), [(100, 95), (-100, 101)], True),  # not if the high came first
        ((100, 102, 94, 99), [(100, 95)], True),  # the target fills if the low came first
        ((100, 102, 94, 102), [(100, 95), (-100, 101)], False),
        ((100, 102, 95, 100), [], False),  # others are ahead in the queue at 95
    ],
)
def test_a_bracket_follows_the_path(bar, trades, is_ambiguous):
    results = run(days(100, bar, 99), bracket)

    assert (trades_of(results), results.ambiguous_bars) == (trades, is_ambiguous)
    assert any("came first" in note for note in results.notes) == is_ambiguous


def test_two_exits_in_one_bar_count_as_ambiguous_and_two_independent_orders_do_not():
    def quotes(s):
        s.submit("DATA", "buy", 1, 95), s.submit("DATA", "sell", 1, 105)

    table = days(100, (96, 96, 94, 96), (96, 110, 90, 100), 100)

    assert (run(table, bracket).ambiguous_bars, run(table, quotes).ambiguous_bars) == (1, 0)


def test_a_stop_that_is_sent_on_a_fill_works_in_the_same_bar():
    def guard(s, fill):
        if fill.side == "buy":
            s.submit("DATA", "sell", fill.qty, stop_price=93)

    results = run(days(100, (100, 100, 85, 99), 99), order("buy", 1, 95), react=guard)

    assert trades_of(results) == [(1, 95), (-1, 93)]
    assert [x.ts_ns // 10**9 for x in results.fills] == [MONDAY + 2 * DAY - 1] * 2


@pytest.mark.parametrize("edition", ["0.3", "0.4", "0.5", "0.6"])
def test_a_resting_order_and_a_stop_get_the_open_after_a_gap(edition):
    table, wait = days(100, 100, (50, 52, 49, 51)), lambda _: None

    assert trades_of(run(table, order("buy", 5, 95), wait, edition=edition)) == [(5, 50)]
    assert trades_of(run(table, order("sell", 5, stop_price=95), edition=edition)) == [(-5, 50)]


def test_a_cancel_during_a_bar_is_too_late_for_it():
    class Timed(Steps):
        interval = "30h"

        def on_timer(self):
            for one in self.orders():
                self.cancel(one)

    strategy = Timed(steps=[order("sell", 1, stop_price=95)])

    results = Backtest(
        open_recordings(days(100, (100, 100, 90, 99), 99)), edition=NEWEST_EDITION
    ).run(strategy)

    assert trades_of(results) == [(-1, 95)]
    assert "1 of the requests arrived during a bar" in results.notes[-1]


def test_the_volume_limits_a_limit_order_and_the_notes_say_so():
    limited = run(days(100, (100, 101, 90, 99), 99, volume=40), order("buy", 100, 95))
    large = run(days(10, 10, 11, volume=100), order("buy", 500))

    assert (trades_of(limited), trades_of(large)) == ([(10, 95)], [(500, 10)])
    assert "in 1 bar the volume left part of a limit order unfilled" in limited.notes[-1]
    assert "in 1 bar the strategy traded more than the whole volume" in large.notes[-1]


def test_huge_volumes_do_not_end_a_run():
    table = days(*[0.13] * 400) | {"volume": [123456.123456789] + [40_000_000.5] * 399}

    assert trades_of(run(table, order("buy", 100))) == [(100, 0.13)]


def test_agents_orders_fill_when_the_path_passes_them():
    backtest = Backtest(open_recordings(days(100, (100, 101, 90, 99), 99)), edition=NEWEST_EDITION)
    backtest.add_agent(agent := Steps(steps=[order("buy", 3, 95)]))

    backtest.run(Strategy())

    assert agent.position("DATA") == 3


def test_a_share_is_sized_at_the_open_and_pays_its_fee():
    seen = []
    steps = order("buy", share=1), lambda s: seen.append((s.cash, s.equity))

    results = run(
        days(90, (100, 110, 100, 110), 120), *steps, capital=1000, fees={"taker_ppm": 1000}
    )

    assert trades_of(results) == [(9, 100)]  # ten would cost 1,001
    assert seen == [(Decimal("99.1"), Decimal("1089.1"))]


def test_a_sale_pays_for_a_purchase_at_the_same_open():
    def rotate(s):
        s.submit("B", "sell", s.position("B")), s.submit("A", "buy", share=1)

    tables = {"A": days(10, 10, 10), "B": days(50, 50, 60)}

    results = run(tables, lambda s: s.submit("B", "buy", 20), rotate, capital=1000, edition="0.6")

    assert trades_of(results) == [(20, 50), (-20, 60), (120, 10)]


@pytest.mark.parametrize(
    ("orders", "rejected"),
    [
        ([order("buy", 10)], 0),
        ([order("buy", 11)], 1),
        ([order("sell", 11)], 1),
        ([order("buy", None, cash_qty=1100)], 1),
        ([order("buy", 6, 90), order("buy", 6, 90)], 1),
        ([order("buy", 10), order("sell", 20)], 0),
        ([order("buy", 10), order("sell", 10, 150), order("sell", 10, stop_price=50)], 0),
        ([order("buy", share="0.05")], 1),
    ],
)
def test_the_capital_limits_positions_under_the_newest_edition(orders, rejected):
    results = run(
        days(100, 100, 110), lambda s: [x(s) for x in orders], capital=1000, edition="0.6"
    )

    assert results.rejections == ({"INSUFFICIENT_CASH": 1} if rejected else {})
    assert any("did not cover 1 of" in note for note in results.notes) == rejected


def test_an_amendment_cannot_exceed_the_capital():
    steps = order("buy", 10, 90), lambda s: s.replace(s.orders()[0], 12)

    results = run(days(100, 100, 100, 80), *steps, capital=1000, edition="0.6")

    assert (trades_of(results), results.rejections) == ([(10, 80)], {"INSUFFICIENT_CASH": 1})


def test_a_losing_position_can_always_be_closed():
    steps = order("sell", 10), lambda _: None, order("buy", 10)

    results = run(days(100, 100, 300, 300), *steps, capital=1000, edition="0.6")

    assert (results.pnl, results.positions, results.sharpe) == (-2000, {"DATA": 0}, None)


def test_an_older_edition_notes_that_the_capital_was_exceeded():
    results = run(days(100, 100, 110), order("buy", 1000), capital=1000, edition=None)

    assert results.return_pct == 1000
    assert "worth up to 110,000 USD, more than the account had" in results.notes[-1]


@pytest.mark.parametrize("name", ["q", "t"])
def test_a_share_and_the_limit_also_work_on_quotes_and_trades(tmp_path, name):
    class AllIn(Strategy):
        def on_start(self):
            self.submit("ETH-USDT", "buy", share=1, price=100 if name == "q" else None)
            self.submit("ETH-USDT", "buy", 1)

    cells = {"q": (QUOTES, "50,100,98,50"), "t": (TRADES, "1,buy,100,1")}[name]
    path = tardis(tmp_path / name, cells[0], [(n, cells[1]) for n in (0, 1)])

    results = Backtest(open_recordings(path), capital=1050, edition="0.6").run(AllIn())

    assert (trades_of(results), results.rejections) == ([(10, 100)], {"INSUFFICIENT_CASH": 1})


def test_a_wrong_share_names_the_fix():
    for step, options, message in (
        (order("buy", share=1), {}, "share needs .* a capital"),
        (order("buy", 1, share=1), {"capital": 1}, "not both"),
        (order("buy", share=95), {"capital": 1, "edition": "0.6"}, "more than the whole equity"),
        (order("buy", share=0), {"capital": 1}, "half is 0.5"),
    ):
        with pytest.raises(ValueError, match=message):
            run(days(1, 1), step, **options)


def test_a_strategy_may_have_attributes_named_like_the_account():
    class Own(Strategy):
        equity = 5

        def on_start(self):
            self.cash, self.history = 7, []

    Backtest(open_recordings(days(1, 1)), edition=NEWEST_EDITION).run(strategy := Own(equity=6))

    assert (strategy.cash, strategy.equity, strategy.history) == (7, 6, [])
    assert Own.parameters().keys() == {"depth", "interval", "equity"}


def test_the_history_has_the_bars_before_the_start_and_none_of_the_future(monkeypatch):
    seen = []

    def look(s):
        seen.append((s.history("DATA").close.tolist(), s.history("DATA", 2).high.tolist()))
        with pytest.raises(ValueError, match="read-only"):
            s.history("DATA").close[0] = 0

    backtest = Backtest(open_recordings(days(1, 2, (3, 9, 3, 3), 4)), edition=NEWEST_EDITION)
    backtest.run(Steps(steps=[look, look]), start_ns=(MONDAY + 2 * DAY + 1) * 10**9)

    assert seen == [([1, 2, 3], [2, 9]), ([1, 2, 3, 4], [9, 4])]
    monkeypatch.setattr(past_bars, "BARS_MAX", 3)
    history = past_bars.BarHistory()
    for number in range(20):
        history.extend(np.array([number]), np.full((5, 1), float(number)))
        history.shown += 1
    assert history.last(None).close.tolist() == [17, 18, 19]


@pytest.mark.parametrize(("skips_weekends", "per_year"), [(True, 252), (False, 365)])
def test_the_figures_are_those_of_the_daily_returns(skips_weekends, per_year):
    closes = [100, 100, *(100 + n * 7 % 11 for n in range(40))]

    results = run(days(*closes, skips_weekends=skips_weekends), order("buy", 10), capital=1000)

    returns = [0, *(b / a - 1 for a, b in pairwise(closes))]
    assert results.frame("returns")["return"].tolist() == pytest.approx(returns)
    ratio = statistics.mean(returns) / statistics.stdev(returns)
    assert results.sharpe == pytest.approx(ratio * per_year**0.5)
    assert results.max_drawdown_pct == pytest.approx(100 * 10 / 110)
    assert (results.bars, results.mark_outs) == (42, {})


@pytest.mark.parametrize("qty", [100, -100])
def test_a_recorded_dividend_is_paid_once_to_who_held_before_the_open(qty):
    def recordings():
        bars = days(50, 50, 48, 48) | {"symbol": ["DATA"] * 4}
        paid = {"time": [MONDAY + 2 * DAY], "event": ["dividend"], "side": [""], "price": [2]}
        return open_recordings(bars, paid | {"qty": [0], "symbol": ["DATA"]}, dividends="cash")

    step = order("buy" if qty > 0 else "sell", 100)
    results = Backtest(recordings(), edition=NEWEST_EDITION).run(strategy := Steps(steps=[step]))
    by_hand = Backtest(recordings(), edition=NEWEST_EDITION)
    by_hand.add_dividend((MONDAY + 2 * DAY) * 10**9, "DATA", 2)

    assert (results.pnl, strategy.equity, results.summary()["dividends"]) == (0, 0, str(2 * qty))
    assert by_hand.run(Steps(steps=[step])).pnl == 0


def test_round_trips_end_where_the_position_does():
    steps = order("buy", 10), order("buy", 10), order("sell", 30), order("buy", 10), order("buy", 1)

    results = run(days(1, 100, 110, 120, 125, 125), *steps, fees={"taker_ppm": 1000})

    found = [(x.side, x.qty, x.entry_price, x.exit_price, x.pnl) for x in results.round_trips]
    assert found == [
        ("long", 20, 105, 120, 300 - Decimal("4.5")),
        ("short", 10, 120, 125, -50 - Decimal("2.45")),
    ]
    assert results.summary()["win_rate_pct"] == 50
    assert results.frame("round_trips")["qty"].tolist() == [20, 10]


def test_the_report_has_rounded_figures_first_and_no_empty_chart():
    table = days(100, 100, 90, 110.123456)

    results, idle = run(table, order("buy", 3), capital=1000), run(table)

    assert list(figures(results))[1:7] == [
        ("P&L", "30.37"),
        ("fees", "0"),
        ("return, %", "3.04"),
        ("buy and hold, %", "10.12"),
        ("max drawdown", "30"),
        ("max drawdown, %", "3"),
    ]
    titles = [re.findall("<svg[^>]*><title>(.*?)<", html_report(x)) for x in (results, idle)]
    assert titles == [
        ["Equity", "Drawdown, %", "Price of DATA", "Position in DATA"],
        ["Price of DATA"],
    ]
    assert [rounded(x) for x in ("-0.000012345678", "-0.0", "1234.5")] == [
        "-0.00001235",
        "0",
        "1234.5",
    ]


def test_the_example_for_bars_trades_within_its_capital():
    closes = [100 + abs(n % 60 - 30) for n in range(200)]
    strategy = load_strategy(str(Path(MAKER_FILE).with_name("crossover.py")), [])

    results = Backtest(open_recordings(days(*closes)), capital=1000, edition="0.6").run(strategy)

    assert (len(results.round_trips), results.rejections) == (3, {})


@pytest.mark.parametrize("edition", ["0.4", "0.5", "0.6"])
def test_a_dividend_that_is_added_by_hand_replaces_those_of_the_file(edition):
    table = days(50, 50, 48, 48) | {"Dividends": [0, 0, 2, 0]}
    backtest = Backtest(open_recordings(table), edition=edition)
    backtest.add_dividend((MONDAY + 2 * DAY) * 10**9, "DATA", 2)

    results = backtest.run(Steps(steps=[order("buy", 100)]))

    assert (trades_of(results), results.pnl) == ([(100, 50)], 0)


def test_the_summary_says_what_was_assumed_and_warns_of_a_jump():
    lines = list(figures(run(days(400, 400, 100, 100, skips_weekends=True))))

    assert any(label == "assumed" and "a bar lasts 1d" in text for label, text in lines)
    assert any(label == "warning" and "split" in text for label, text in lines)


def both(*steps):
    return lambda s: [step(s) for step in steps]


def test_a_target_a_stop_and_an_exit_all_pass_the_limit():
    guard = both(order("sell", 100, 250), order("sell", 100, stop_price=90))
    steps = order("buy", 100), guard, order("sell", 100)

    results = run(days(100, 100, 100, 100), *steps, capital=10_000, edition="0.6")

    assert (trades_of(results), results.rejections) == ([(100, 100), (-100, 100)], {})


def test_a_low_limit_or_a_cheap_twin_does_not_pass_the_limit():
    def twins(s):
        s.submit("DATA", "buy", 200, stop_price=101, oco=s.submit("DATA", "buy", 200, 50))

    amended = order("sell", 1, 200), lambda s: s.replace(s.orders()[0], 5000, 1)

    for steps in (twins,), amended:
        results = run(days(100, 100, 100, 102), *steps, capital=10_000, edition="0.6")
        assert (results.fills, results.rejections) == ([], {"INSUFFICIENT_CASH": 1})


def test_the_exits_of_an_entry_that_cannot_be_sized_are_rejected():
    def guarded(s):
        s.submit("DATA", "sell", stop_price=90, parent=s.submit("DATA", "buy", share=1))

    results = run(days(100, 100), guarded, capital=50)

    assert results.rejections == {"INSUFFICIENT_CASH": 1, "INVALID_BRACKET": 1}


def test_a_bar_closes_before_all_else_at_its_end():
    table, end_ns = days(100, 100, (100, 120, 100, 120), 130), (MONDAY + 3 * DAY) * 10**9
    future = open_recordings(table, kind="future", expiry_ns=end_ns)

    expired = Backtest(future, edition=NEWEST_EDITION).run(Steps(steps=[order("buy", 1)]))
    late = Backtest(open_recordings(table), edition=NEWEST_EDITION).run(Strategy(), start_ns=end_ns)
    paid = run(days(50, 50, 48, 48) | {"Dividends": [0, 0, 2, 0]}, order("buy", 9), capital=450)

    assert expired.pnl == 20
    assert (late.bars, late.buy_and_hold()[-1]) == (1, pytest.approx(130 / 120 - 1))
    assert (paid.pnl, paid.max_drawdown) == (0, 0)


def test_an_instrument_whose_data_has_ended_is_sold_once():
    def leave(s):
        if held := s.position("A"):
            s.submit("A", "sell", held)

    tables = {"B": days(*[10] * 8), "A": days(90, 90, 95)}

    results = run(tables, lambda s: s.submit("A", "buy", 5), lambda _: None, *[leave] * 5)

    assert trades_of(results) == [(5, 90), (-5, 95)]


@pytest.mark.parametrize("names", ["AB", "BA"])
def test_a_hedge_at_the_open_does_not_depend_on_the_order_of_the_files(names):
    tables = {"A": days(100, 100, 80, 80), "B": days(100, 100, 100, 120)}

    def hedge(s, fill):
        if fill.symbol == "A":
            s.submit("B", "sell", 1)

    results = run({x: tables[x] for x in names}, lambda s: s.submit("A", "buy", 1, 90), react=hedge)

    assert trades_of(results) == [(1, 80), (-1, 100)]


def test_the_last_amendment_wins():
    def amend(s):
        s.replace(s.orders()[0], price=105), s.replace(s.orders()[0], price=91)

    assert not run(days(100, 100, 110, 110), order("buy", 1, 90), amend).fills


def test_an_if_touched_order_waits_for_the_opposite_move():
    table, terms = days(100, (100, 110, 90, 100), 100), {"order_type": "market_if_touched"}
    steps = both(order("sell", 1, stop_price=105, **terms), order("buy", 1, stop_price=95, **terms))

    assert trades_of(run(table, steps)) == [(1, 95), (-1, 105)]


def test_a_post_only_order_through_the_market_is_rejected():
    crossed = run(days(100, 100), order("buy", 1, 105, post_only=True))
    gapped = run(days(100, 90), order("buy", 1, 95, post_only=True))

    assert (crossed.rejections, trades_of(gapped)) == ({"POST_ONLY_WOULD_TAKE": 1}, [(1, 90)])


def test_a_liquidation_comes_at_its_price_on_the_path():
    recordings = open_recordings(
        days(100, 100, (100, 100, 80, 99), 99), kind="perpetual", tick="0.1"
    )

    results = Backtest(recordings, capital=10_000, leverage=10, edition=NEWEST_EDITION).run(
        Steps(steps=[order("buy", 900)])
    )

    assert 89 < results.fills[1].price < 90


def test_a_strategy_may_test_for_an_attribute_that_it_assigns():
    class Lazy(Strategy):
        def on_bar(self, bar):
            if not hasattr(self, "history"):
                self.history = []
            row = SimpleNamespace(inner=SimpleNamespace())
            row.cash = row.inner.cash = self.cash
            self.history.append(row.cash)

    Backtest(open_recordings(days(1, 1)), capital=5, edition=NEWEST_EDITION).run(strategy := Lazy())

    assert strategy.history == [5, 5]


def test_columns_that_only_look_like_actions_or_bars_are_passed_over(tmp_path):
    heading = "time,open,high,low,close,volume,adjusted,div\n"
    rows = [f"{MONDAY + DAY * n},5,5,5,5,9,True,{n - 1}\n" for n in range(3)]
    (path := tmp_path / "ABC.csv").write_text(heading + "".join(rows))
    day = {name: [5, 5] for name in ("open", "high", "low", "qty")}

    (bars,) = open_recordings(path)
    (trades,) = open_recordings(day | {"time": [MONDAY, MONDAY + 1], "price": [5, 6]})

    assert (bars.has_only_bars, trades.has_trades, trades.has_bars) == (True, True, False)


def test_exits_that_are_off_the_tick_get_a_warning():
    results = run(days(100, 100, 99), lambda s: bracket(s, profit="101.005"))

    assert "round prices to the tick (1)" in results.warnings[0]
    assert '<ul class="warning"><li>1 of the orders' in html_report(results)
