"""Backtests on Google's daily bars, beside backtrader, backtesting.py and empyrical."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.schedule.moments import show_moment
from tests.conformance.backtest_rules import CAPITAL, PERIOD, QTY, RULES, exits
from tests.conformance.judges import judge_python, public_data

pytestmark = pytest.mark.conformance


class Replacing(Strategy):
    rule = ""

    def on_bar(self, bar):
        for order in self.orders():
            self.cancel(order)
        past = self.history(bar.symbol, PERIOD)
        bars = past.high.tolist(), past.low.tolist(), past.close.tolist()
        if wanted := len(past) == PERIOD and RULES[self.rule](*bars, self.position(bar.symbol)):
            side, kind, price = wanted
            terms = {{"limit": "price", "stop": "stop_price"}[kind]: price} if price else {}
            self.submit(bar.symbol, side, QTY, **terms)


class Bracket(Strategy):
    def on_bar(self, bar):
        closes = self.history(bar.symbol, PERIOD).close
        if not self.position(bar.symbol) and len(closes) == PERIOD and closes[-1] > closes.mean():
            stop, target = exits(closes[-1])
            entry = self.submit(bar.symbol, "buy", QTY)
            profit = self.submit(bar.symbol, "sell", price=target, parent=entry)
            self.submit(bar.symbol, "sell", stop_price=stop, parent=entry, oco=profit)


class Hold(Strategy):
    def on_bar(self, bar):
        if not self.position(bar.symbol):
            self.submit(bar.symbol, "buy", share=1)


@pytest.mark.covers("backtesting", "backtrader", "empyrical-reloaded")
def test_trades_and_figures_equal_those_of_other_libraries():
    path = public_data("bots5/GOOG.csv")
    python = judge_python("backtesting", "backtrader", "empyrical")
    judge = Path(__file__).with_name("backtest_judges.py")
    expected = json.loads(subprocess.check_output([python, "-B", judge, path]))
    recordings = open_recordings(path, tick="0.001")

    def run(strategy, capital=CAPITAL):
        return Backtest(recordings, capital=capital, edition="0.6").run(strategy)

    strategies = {name: Replacing(rule=name) for name in RULES} | {"bracket": Bracket()}
    for name, strategy in strategies.items():
        results, theirs = run(strategy), expected[name]
        ours = [[show_moment(x.ts_ns)[:10], x.signed_qty, float(x.price)] for x in results.fills]
        assert len(theirs) > 100
        # An order after the last bar fills here, and an open position is no trade there.
        assert len(ours) - len(theirs) in {0, 1}
        assert [x[:2] for x in ours[: len(theirs)]] == [x[:2] for x in theirs], name
        # If a bar reaches both exits, backtesting.py always takes the stop.
        other_prices = sum(x[2] != y[2] for x, y in zip(ours, theirs, strict=False))
        assert other_prices == results.ambiguous_bars == (name == "bracket")

    held = run(Hold(), capital=10_101)  # 100 shares at the second open
    figures = [held.return_pct, held.sharpe, held.max_drawdown_pct]
    assert figures == pytest.approx(expected["held"], rel=1e-9)
