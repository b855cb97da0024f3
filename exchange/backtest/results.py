"""What a backtest measures: P&L, drawdown, inventory, fills and mark-outs."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from importlib import import_module
from itertools import pairwise
from statistics import median_low
from typing import Any, NamedTuple

import pyarrow as pa

from exchange.backtest import messages as m
from exchange.backtest.messages import COIN_PLACES, Contract
from exchange.backtest.performance import PnlSeries
from exchange.backtest.round_trips import Dividend, RoundTrip, round_trips
from exchange.backtest.simulated import SimulatedVenue
from exchange.backtest.strategy import Fill
from exchange.model.enums import AssetClass
from exchange.model.notation.decimals import decimal_of, trimmed_text
from exchange.model.venue.editions import LIBRARY_EDITION
from exchange.schedule.moments import show_moment
from exchange.sim.arguments import check_names, nanoseconds
from exchange.sim.results import CASH

POINTS_MAX = 2_000
_ZERO = Decimal(0)
HORIZONS = {text: nanoseconds(text) for text in ("100ms", "1s", "10s", "60s")}


class Point(NamedTuple):
    """One point of a backtest's P&L curve. `drawdown` is the worst since the point before."""

    ts_ns: int
    pnl: Decimal
    drawdown: Decimal
    positions: dict[str, Decimal]
    marks: dict[str, Decimal]


@dataclass
class Results:
    """The results of a backtest. Money is in `currency`, and P&L is after fees.

    Attributes:
        curve: at most 2,000 points over the run.
        mark_outs: by horizon, how far the midpoint was in a fill's favour that much later, in
            basis points and weighted by value.
        unknown_orders: messages about orders that the data never showed.
        capital: the account's worth at the start, or else the largest value of its positions.
        turnover: the value of all fills.
        sharpe: the annual Sharpe ratio over periods of `sharpe_period`: of the returns, or without
            a capital of the P&L.
        funding: received less paid; it is part of `pnl`.
        unfilled: the quantity of market orders that found nothing to trade with.
        settings: what is needed to repeat the run, as text.
        notes: what limits the meaning of the figures.
        warnings: those of the notes that say that the figures may be wrong.
        swept: this run's values in a sweep.
        max_drawdown_pct: the largest fall of the equity from its peak; None without a capital.
        dividends: all that the data had while the strategy ran.
        largest_exposure: the highest value of all positions, long and short.
        bars: how many bars orders could fill against.
        ambiguous_bars: in how many of them the assumed order of high and low decided the fills.
        valuations: the P&L at every sample.
    """

    strategy: str
    currency: str
    contracts: dict[str, Contract]
    pnl: Decimal = Decimal(0)
    fees: Decimal = Decimal(0)
    max_drawdown: Decimal = Decimal(0)
    positions: dict[str, Decimal] = field(default_factory=dict)
    fills: list[Fill] = field(default_factory=list, repr=False)
    curve: list[Point] = field(default_factory=list, repr=False)
    mark_outs: dict[str, float] = field(default_factory=dict)
    orders: int = 0
    rejections: dict[str, int] = field(default_factory=dict)
    messages: int = 0
    unknown_orders: int = 0
    capital: Decimal = Decimal(0)
    turnover: Decimal = Decimal(0)
    sharpe: float | None = None
    sharpe_period: str = ""
    funding: Decimal = Decimal(0)
    unfilled: dict[str, Decimal] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict, repr=False)
    notes: list[str] = field(default_factory=list)
    swept: dict[str, Any] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    max_drawdown_pct: float | None = None
    dividends: list[Dividend] = field(default_factory=list, repr=False)
    largest_exposure: Decimal = _ZERO
    bars: int = 0
    ambiguous_bars: int = 0
    valuations: PnlSeries = field(default_factory=PnlSeries, repr=False, compare=False)

    @property
    def edition(self) -> str:
        """The edition whose defaults the run had."""
        return str(self.settings.get("edition", LIBRARY_EDITION))

    @property
    def return_pct(self) -> float | None:
        """P&L in percent of the capital."""
        return float(100 * self.pnl / self.capital) if self.capital else None

    @property
    def round_trips(self) -> list[RoundTrip]:
        """Each time that a position was opened and closed again."""
        return round_trips(self.fills, self.dividends, self.contracts)

    def buy_and_hold(self) -> list[float]:
        """For each point of the curve, the gain of equal stakes in all instruments; 0.1 is 10 %."""
        gains = [0.0] * len(self.curve)
        for symbol in self.contracts:
            first, paid = 0.0, 0.0
            due = [x for x in reversed(self.dividends) if x.symbol == symbol]
            for number, point in enumerate(self.curve):
                while due and due[-1].ts_ns < point.ts_ns:
                    paid += float(due.pop().per_share)
                if mark := float(point.marks[symbol]):
                    first = first or mark
                    gains[number] += ((mark + paid) / first - 1) / len(self.contracts)
        return gains

    def frame(self, name: str = "curve", library: str = "pandas") -> Any:
        """The "curve", "fills", "round_trips" or daily "returns", in floats.

        `library` is "pandas", "polars" or "arrow".
        """
        check_names("frame", [name], ("curve", "fills", "round_trips", "returns"))
        if name == "round_trips":
            trips = self.round_trips
            return frame_of({k: [getattr(x, k) for x in trips] for k in RoundTrip._fields}, library)
        if name == "returns":
            times, returns = self.valuations.daily_returns(float(self.capital))
            stamps = pa.array(times, pa.timestamp("ns", "UTC"))
            return frame_of({"time": stamps, "return": returns}, library)
        rows: Sequence[Any] = getattr(self, name)
        names = Fill.__struct_fields__[1:] if name == "fills" else ("pnl", "drawdown")
        columns = {"time": pa.array([x.ts_ns for x in rows], pa.timestamp("ns", "UTC"))}
        columns |= {key: [getattr(x, key) for x in rows] for key in names}
        for symbol in self.contracts if name == "curve" else ():
            columns[f"position {symbol}"] = [x.positions[symbol] for x in rows]
            columns[f"mark {symbol}"] = [x.marks[symbol] or None for x in rows]
        return frame_of(columns, library)

    def summary(self) -> dict[str, Any]:
        """The figures as plain values."""
        trips = self.round_trips
        wins = sum(trip.pnl > 0 for trip in trips)
        return {
            "strategy": self.strategy,
            "instruments": {
                key: f"tick {one.tick:f}, lot {one.lot:f}, multiplier {one.multiplier}"
                + ", inverse" * one.inverse
                for key, one in self.contracts.items()
            },
            "start": show_moment(self.curve[0].ts_ns),
            "end": show_moment(self.curve[-1].ts_ns),
            "messages": self.messages,
            "unknown_orders": self.unknown_orders,
            "orders": self.orders,
            "rejections": self.rejections,
            "fills": len(self.fills),
            "currency": self.currency,
            "pnl": trimmed_text(self.pnl),
            "fees": trimmed_text(self.fees),
            "max_drawdown": trimmed_text(self.max_drawdown),
            "positions": {key: trimmed_text(qty) for key, qty in self.positions.items()},
            "mark_outs_bp": {key: round(bp, 3) for key, bp in self.mark_outs.items()},
            "funding": trimmed_text(self.funding),
            "turnover": trimmed_text(self.turnover),
            "capital": trimmed_text(self.capital),
            "return_pct": self.return_pct and round(self.return_pct, 4),
            "sharpe": self.sharpe and round(self.sharpe, 2),
            "sharpe_period": self.sharpe_period,
            "liquidations": sum(not fill.order for fill in self.fills),
            "unfilled": {key: trimmed_text(qty) for key, qty in self.unfilled.items()},
            "max_drawdown_pct": self.max_drawdown_pct and round(self.max_drawdown_pct, 4),
            "dividends": trimmed_text(sum((x.per_share * x.qty for x in self.dividends), _ZERO)),
            "buy_and_hold_pct": round(100 * self.buy_and_hold()[-1], 4),
            "round_trips": len(trips),
            "win_rate_pct": round(100 * wins / len(trips), 2) if trips else None,
            "bars": self.bars,
            "ambiguous_bars": self.ambiguous_bars,
            "settings": self.settings,
            "notes": self.notes,
            "warnings": self.warnings,
        }


def frame_of(columns: Mapping[str, Any], library: str) -> Any:
    """A table of "pandas", "polars" or "arrow". Decimals become floats."""
    check_names("library", [library], ("pandas", "polars", "arrow"))
    table = pa.table(
        {
            k: [float(x) if isinstance(x, Decimal) else x for x in v] if isinstance(v, list) else v
            for k, v in columns.items()
        }
    )
    if library == "polars":
        return import_module("polars").from_arrow(table)
    return table.to_pandas() if library == "pandas" else table


class PnlRecorder:
    """Records a strategy's fills, cash and P&L during a backtest, to build its results.

    Attributes:
        on_bars: the symbols that are valued at each close, and have no prices for mark-outs.
    """

    def __init__(
        self, venue: SimulatedVenue, member: str, name: str, mark: Callable[[str], Decimal]
    ) -> None:
        self._venue, self._member, self._mark = venue, member, mark
        kinds = {
            (x.base_asset if x.inverse else x.currency, x.inverse) for x in venue.contracts.values()
        }
        if len(kinds) > 1:
            names = " and ".join(sorted(currency for currency, _ in kinds))
            raise ValueError(f"the instruments settle in {names}; test one currency at a time")
        currency, self._is_inverse = kinds.pop()
        self.results = Results(name, currency or "coin", venue.contracts)
        self.results.positions = dict.fromkeys(venue.contracts, Decimal(0))
        listed = map(venue.market.instrument, venue.contracts)
        self._instruments = {one.instrument_id: one for one in listed}
        self._account_id = venue.market.account_id(member)
        self._cash = self._peak = self._worst = Decimal(0)
        self._opening: Decimal | None = None
        self._outside = Decimal(0)  # payments that the engine does not know
        self._funding_marks: dict[str, Decimal] = {}
        self._gap_ns = 0
        self._mark_outs: dict[str, tuple[Decimal, Decimal]] = {}
        self.on_bars: Collection[str] = ()
        self.read_account()
        venue.on_adjustment, venue.on_funding = self.read_account, self._on_funding

    def _on_funding(self, amount: Decimal) -> None:
        self.results.funding += amount

    def add_capital(self, amount: Decimal) -> None:
        """Deposit money before the run."""
        self._venue.market.deposit(self._member, amount, self.results.currency)
        self._cash += amount

    @property
    def cash(self) -> Decimal:
        """Futures count as if they had been paid for."""
        return self._cash + self._outside

    def equity(self) -> Decimal:
        """Cash and positions now."""
        held = self.results.positions.items()
        return self.cash + sum(self._value(x, qty, self._mark(x)) for x, qty in held if qty)

    def follow_dividend(self, symbol: str, kind: int, price: Decimal, _: Decimal) -> None:
        """Pay a recorded dividend. A short position pays it."""
        results = self.results
        if kind == m.DIVIDEND and results.curve:
            qty = results.positions[symbol] * results.contracts[symbol].multiplier
            results.dividends.append(Dividend(self._venue.clock.now_ns, symbol, price, qty))
            self._outside += qty * price
            self._venue.read_accounts()

    def follow_funding(self, symbol: str, kind: int, price: Decimal, _: Decimal) -> None:
        """Pay the recorded funding of a perpetual that has no margin in the engine."""
        if kind == m.MARK:
            self._funding_marks[symbol] = price
        elif kind == m.FUNDING and (held := self.results.positions[symbol]):
            mark = self._funding_marks.get(symbol) or self._mark(symbol)
            amount = round(-price * self._value(symbol, held, mark).copy_sign(held), COIN_PLACES)
            self._outside += amount
            self._venue.report_funding(symbol, amount)

    def on_fill(self, fill: Fill) -> None:
        """Keep a fill, and look at the market again at each horizon."""
        value = self._value(fill.symbol, fill.signed_qty, fill.price)
        self._cash -= value + fill.fee
        self.results.turnover += abs(value)
        held = self.results.positions  # the curve keeps this one
        self.results.positions = held | {fill.symbol: held[fill.symbol] + fill.signed_qty}
        self.results.fees += fill.fee
        self.results.fills.append(fill)
        if fill.symbol in self.on_bars:
            return
        self._venue.clock.at(fill.ts_ns, self.sample)
        for name, delay_ns in HORIZONS.items():
            self._venue.clock.at(fill.ts_ns + delay_ns, self._mark_out, name, fill)

    def sample(self, *, is_last: bool = False) -> None:
        """Value the account now. On bars this runs for each one, so it avoids calls."""
        results, now_ns = self.results, self._venue.clock.now_ns
        worth, exposure, marks = self._cash + self._outside, _ZERO, {}
        for symbol, qty in results.positions.items():
            marks[symbol] = mark = self._mark(symbol)
            if qty:
                value = results.contracts[symbol].value(qty, mark)
                worth += value
                exposure += abs(value)
        if self._opening is None:
            self._opening = worth
            results.capital = max(worth, _ZERO)
        results.pnl = pnl = worth - self._opening
        if pnl > self._peak:
            self._peak = pnl
        elif self._peak - pnl > self._worst:
            self._worst = self._peak - pnl
            results.max_drawdown = max(results.max_drawdown, self._worst)
        if exposure > results.largest_exposure:
            results.largest_exposure = exposure
            results.capital = self._opening if self._opening > 0 else exposure
        results.valuations.times.append(now_ns)
        results.valuations.pnls.append(float(pnl))
        curve = results.curve
        if is_last:
            self._conclude(max(float(self._opening), 0))
        elif curve and now_ns - curve[-1].ts_ns < self._gap_ns:
            return
        if len(curve) == POINTS_MAX - 1:
            pairs = zip(curve[1::2], curve[2::2], strict=True)
            curve[1:] = [b._replace(drawdown=max(a.drawdown, b.drawdown)) for a, b in pairs]
            self._gap_ns = median_low(b.ts_ns - a.ts_ns for a, b in pairwise(curve))
        curve.append(Point(now_ns, results.pnl, self._worst, results.positions, marks))
        self._worst = Decimal(0)

    def _conclude(self, capital: float) -> None:
        results = self.results
        results.sharpe, results.sharpe_period = results.valuations.sharpe(capital)
        if capital:
            (largest,) = results.valuations.drawdowns_pct(capital, [self._venue.clock.now_ns])
            results.max_drawdown_pct = float(largest)

    def read_account(self) -> Decimal:
        """Take cash and positions from the engine after anything but a fill. Returns `cash`."""
        portfolio = self._venue.market.engine.portfolio(self._account_id)
        if portfolio is None or self._is_inverse:
            return self.cash
        cash = sum(x.cash for x in portfolio.balances if x.currency == self.results.currency)
        positions = self.results.positions = dict.fromkeys(self.results.contracts, Decimal(0))
        for holding in portfolio.holdings:
            one = self._instruments[holding.instrument_id]
            unit = self.results.contracts[one.symbol].unit
            positions[one.symbol] = decimal_of(holding.qty, one.qty_decimals) / unit
            if one.asset_class == AssetClass.FUTURE:  # count it as if it had been paid for
                cash -= holding.cost - holding.qty * one.price_offset * one.cash_scale
        self._cash = CASH.decimal(cash)
        return self.cash

    def _value(self, symbol: str, qty: Decimal, price: Decimal) -> Decimal:
        return self.results.contracts[symbol].value(qty, price)

    def _mark_out(self, name: str, fill: Fill) -> None:
        gain, value = self._mark_outs.get(name, (Decimal(0), Decimal(0)))
        multiplier = self._venue.contracts[fill.symbol].multiplier
        gain += fill.signed_qty * multiplier * (self._mark(fill.symbol) - fill.price)
        value += fill.qty * multiplier * abs(fill.price)
        self._mark_outs[name] = gain, value
        self.results.mark_outs[name] = float(gain / value * 10_000) if value else 0.0
