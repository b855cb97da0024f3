"""Run strategies in backtrader and backtesting.py, and figures in empyrical; print them as JSON.

python backtest_judges.py BARS.csv
"""

from __future__ import annotations

import json
import sys

import backtesting
import backtrader
import empyrical
import pandas as pd
from backtest_rules import CAPITAL, PERIOD, QTY, RULES, exits


class Replacing(backtrader.Strategy):
    """Cancels its order after each bar, and sends the one that its rule gives."""

    params = (("rule", None),)

    def start(self):
        self.order, self.fills = None, []

    def notify_order(self, order):
        if order.status == order.Completed:
            day = self.data.datetime.date().isoformat()
            self.fills.append([day, order.executed.size, round(order.executed.price, 3)])

    def next(self):
        if self.order:
            self.cancel(self.order)
        bars = [line.get(size=PERIOD) for line in (self.data.high, self.data.low, self.data.close)]
        wanted = len(self) >= PERIOD and self.p.rule(*bars, self.position.size)
        if wanted:
            side, kind, price = wanted
            kinds = {"market": "Market", "limit": "Limit", "stop": "Stop"}
            exectype = getattr(backtrader.Order, kinds[kind])
            self.order = getattr(self, side)(size=QTY, price=price, exectype=exectype)


def with_backtrader(frame, rule):
    cerebro = backtrader.Cerebro(stdstats=False)
    cerebro.broker.setcash(CAPITAL)
    cerebro.adddata(backtrader.feeds.PandasData(dataname=frame))
    cerebro.addstrategy(Replacing, rule=rule)
    return cerebro.run()[0].fills


class Bracket(backtesting.Strategy):
    def init(self):
        """No indicators."""

    def next(self):
        closes = self.data.Close
        if not self.position and len(closes) >= PERIOD and closes[-1] > closes[-PERIOD:].mean():
            stop, target = exits(closes[-1])
            self.buy(size=QTY, sl=stop, tp=target)


def with_backtesting(frame):
    trades = backtesting.Backtest(frame, Bracket, cash=CAPITAL).run()["_trades"]
    return [
        [time.date().isoformat(), qty, round(price, 3)]
        for x in trades.itertuples()
        for time, qty, price in ((x.EntryTime, QTY, x.EntryPrice), (x.ExitTime, -QTY, x.ExitPrice))
    ]


if __name__ == "__main__":
    table = pd.read_csv(sys.argv[1], index_col=0, parse_dates=True)
    returns = table["Close"].iloc[1:].pct_change().fillna(0)
    returns.iloc[0] = table["Close"].iloc[1] / table["Open"].iloc[1] - 1
    returns = pd.concat([pd.Series([0.0]), returns], ignore_index=True)
    found = {name: with_backtrader(table, rule) for name, rule in RULES.items()}
    found["bracket"] = with_backtesting(table)
    found["held"] = [
        100 * empyrical.cum_returns_final(returns),
        empyrical.sharpe_ratio(returns),
        -100 * empyrical.max_drawdown(returns),
    ]
    print(json.dumps(found))
