"""Hold an instrument while its fast moving average is above the slow one, with a stop.

exchange backtest examples/strategies/crossover.py BARS.csv --edition 0.6 --capital 10000
"""

from __future__ import annotations

from decimal import Decimal

from exchange.backtest import Bar, Strategy


class Crossover(Strategy):
    """`fast` and `slow` count bars. The stop is `stop_pct` below the close before the entry."""

    fast = 10
    slow = 20
    stop_pct = Decimal(10)

    def on_bar(self, bar: Bar) -> None:
        """Trade at the next open if the averages have crossed."""
        closes = self.history(bar.symbol, self.slow).close
        if len(closes) < self.slow:
            return
        is_rising = closes[-self.fast :].mean() > closes.mean()
        held = self.position(bar.symbol)
        if is_rising and not held:
            tick = self.contracts[bar.symbol].tick
            stop_price = bar.close * (1 - self.stop_pct / 100) // tick * tick
            entry = self.submit(bar.symbol, "buy", share=1 / Decimal(len(self.contracts)))
            self.submit(bar.symbol, "sell", stop_price=stop_price, parent=entry)
        elif held and not is_rising:
            for order in self.orders(bar.symbol):
                self.cancel(order)
            self.submit(bar.symbol, "sell", held)
