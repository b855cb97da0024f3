"""Apply an instrument's splits and dividends to its events."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from math import floor, log10

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import Block, Column
from exchange.backtest.readers.actions.adjusted_close import AdjustedClose
from exchange.backtest.readers.actions.dividends import Dividends
from exchange.backtest.readers.actions.series import SAME_ACTION_NS, BarSeries, later_product
from exchange.backtest.readers.actions.splits import Splits
from exchange.backtest.readers.bars.prices import rounded
from exchange.backtest.readers.cells import AMOUNT_MAX
from exchange.backtest.readers.conventions import ReaderNotes, counted
from exchange.model.units import PRICE_MAX
from exchange.schedule.moments import show_moment

SIGNIFICANT_DIGITS = 8
"""The lowest adjusted price keeps so many, as far as nine decimals allow."""
_UNITS_MIN = 1_000
_RANKS = {"events": 0, "bars": 1, "actions": 2, "rows": 3}
_CLOSING = (m.HIGH, m.LOW, m.CLOSE)


class ActionAdjuster:
    """Adjusts one instrument's recorded data for its splits and dividends.

    A `way` is a value of the option `dividends`.

    Attributes:
        notes: what was assumed about them, and the warnings.
    """

    def __init__(self, symbol: str, sources: Sequence[ReaderNotes]) -> None:
        self.notes = ReaderNotes(symbol)
        self._sources = sorted(sources, key=lambda one: _RANKS[one.origin])
        self._payments = b.blank(0)
        self._is_implied = False
        self._times: Column = np.zeros(0, np.int64)  # at which the factors change
        self._shares = self._reinvested = np.ones(1)
        self._lowest = {"split": 1.0, "reinvest": 1.0}
        self._can_reinvest = False

    def judge_bars(self, blocks: Iterable[Block], adjusted: str, contract: m.Contract) -> None:
        """Compare the actions with the prices of a recording that has only bars."""
        shift_ns = next((x.day_shift_ns for x in self._sources if x.origin == "bars"), 0)
        series = BarSeries(blocks, shift_ns)
        if (count := len(series.starts)) <= 1:
            return
        close = AdjustedClose(series, self._sources)
        splits = Splits(series, self._sources, close, adjusted, self.notes)
        is_coin = bool(contract.base_asset) or contract.kind in {"spot", "perpetual"}
        splits.warn_of_jumps(float(contract.tick), is_coin=is_coin)
        dividends = Dividends(series, self._sources, (close, splits), adjusted, self.notes)
        amounts: dict[int, float] = {}
        for one in dividends.due:
            amounts[one.at] = amounts.get(one.at, 0) + one.value
        closes, paid = dividends.closes, list(amounts)
        self._pay(series.starts[paid], list(amounts.values()))
        self._is_implied = bool(paid) and all(x.findings is self.notes for x in dividends.due)
        left = 1 - self._payments[b.PRICE] / m.ONE / closes[np.array(paid, int) - 1]
        if (left <= 0).any():
            day = series.date(paid[int(left.argmin())])
            raise m.DataError(f"{self.notes.source}: the dividends of {day} exceed the price")
        shares = later_product(count, *np.reshape([x[:2] for x in splits.applied], (-1, 2)).T)
        reinvested = later_product(count, paid, left.tolist())
        firsts = [0, *sorted({*paid, *(one.at for one in splits.applied)})]
        self._times, self._can_reinvest = series.starts[firsts[1:]], bool(paid)
        self._shares, self._reinvested = shares[firsts], reinvested[firsts]
        self._lowest = {"split": closes.min(), "reinvest": (closes * reinvested).min()}

    def judge_finer_data(self, first_ns: int, last_ns: int) -> None:
        """Books and trades keep their prices, so dividends are cash and a split is a warning."""
        paid: list[tuple[int, float]] = []
        for source in self._sources:
            own = {x[:2] for x in source.dividends if first_ns <= x.ts_ns <= last_ns}
            paid += [x for x in own if all(abs(x[0] - y[0]) > SAME_ACTION_NS for y in paid)]
            for split in (x for x in source.splits if first_ns < x.ts_ns <= last_ns):
                self.notes.warnings.append(
                    f"the split on {show_moment(split.ts_ns)[:10]} is not applied to books or "
                    "trades; end the run before it, or start after it"
                )
        paid.sort()
        self._pay([ts_ns for ts_ns, _ in paid], [amount for _, amount in paid])

    def _pay(self, times: Sequence[int] | Column, amounts: Sequence[float]) -> None:
        self._payments = b.blank(len(amounts))
        self._payments[b.TS], self._payments[b.KIND] = times, m.DIVIDEND
        prices = np.array(amounts) * m.ONE
        prices = np.minimum(prices, PRICE_MAX)
        self._payments[b.PRICE] = np.rint(prices)

    def pays(self, way: str) -> bool:
        """Whether there are dividend events."""
        return bool(self._payments.size) and way != "ignore" and not self._reinvests(way)

    def changes_prices(self, way: str) -> bool:
        """Whether any bar differs from its source."""
        return self._reinvests(way) or bool((self._shares != 1).any())

    def _reinvests(self, way: str) -> bool:
        return way == "reinvest" and self._can_reinvest

    def describe(self, way: str, *, is_stated: bool) -> list[str]:
        """What becomes of the dividends, if there are any."""
        if not self._payments.size:
            return []
        what = counted(self._payments.shape[1], "dividend")
        what += " that the adjusted close implies" * self._is_implied
        if self._reinvests(way):
            return [f"earlier prices are lowered so as to reinvest {what}"]
        other = "; edition 0.5 reinvests instead" * (self._can_reinvest and not is_stated)
        return [f"holders get {what} in cash{other}" if self.pays(way) else f"ignored {what}"]

    def apply(self, blocks: Iterable[Block], way: str, qty_decimals: int) -> Iterator[Block]:
        """The adjusted events. Raises DataError if a price leaves the engine's range."""
        payments = self._payments if self.pays(way) else b.blank(0)
        for source in blocks:
            block = self._scaled(source, way, qty_decimals) if self.changes_prices(way) else source
            if payments.size:  # each goes after the bar that ends at its time
                others = np.flatnonzero(~b.is_kind(block, _CLOSING))
                places = np.searchsorted(block[b.TS, others], payments[b.TS])
                places = others[places[places < len(others)]]
                due, payments = payments[:, : len(places)].copy(), payments[:, len(places) :]
                due[b.SOURCE] = block[b.SOURCE, places]
                block = np.insert(block, places, due, axis=1)
            yield block

    def _scaled(self, block: Block, way: str, qty_decimals: int) -> Block:
        eras = np.searchsorted(self._times, block[b.TS] - b.is_kind(block, _CLOSING), "right")
        shares = self._shares[eras]
        prices = self._rounded(block[b.PRICE], 1 / shares, "split")
        if self._reinvests(way):
            prices = self._rounded(prices, self._reinvested[eras], "reinvest")
        block[b.PRICE] = prices
        if (shares != 1).any():
            volumes = np.round(block[b.QTY] / b.POWERS[block[b.SCALE]] * shares, qty_decimals)
            volumes = np.clip(volumes, (block[b.QTY] > 0) / 10**qty_decimals, AMOUNT_MAX)
            changed = np.where(shares != 1, rounded(volumes), block[[b.QTY, b.SCALE]])
            block[b.QTY], block[b.SCALE] = changed
        return block

    def _rounded(self, prices: Column, factors: Column, stage: str) -> Column:
        digits = floor(log10(self._lowest[stage] * m.ONE)) + 1
        step = 10 ** min(max(digits - SIGNIFICANT_DIGITS, 0), m.DECIMALS - 4)
        exact, is_changed = prices * factors, (factors != 1) & (prices != 0)
        if (is_changed & ((exact > PRICE_MAX) | (exact < _UNITS_MIN))).any():
            raise m.DataError(
                f"{self.notes.source}: its splits and dividends take early prices out of the range "
                f"from {_UNITS_MIN / m.ONE:f} to {PRICE_MAX // m.ONE:,}; use fewer years of bars"
            )
        return np.where(is_changed, np.rint(exact / step).astype(np.int64) * step, prices)
