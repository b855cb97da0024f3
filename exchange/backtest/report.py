"""The results of a backtest as text, HTML and CSV."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from html import escape
from typing import Any

from exchange.backtest.results import HORIZONS, Results
from exchange.backtest.round_trips import RoundTrip
from exchange.backtest.strategy import Fill
from exchange.files.html_chart import (
    BLUE,
    GREEN,
    GREY,
    RED,
    ChartSeries,
    Points,
    TradeMarkers,
    chart,
)
from exchange.files.html_report import page, plot, table
from exchange.files.safe_text import cell_text, csv_line
from exchange.model.notation.decimals import trimmed_text
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment

FILLS_SHOWN = 1_000
SIGNIFICANT_DIGITS = 4
_COLUMNS = ("time", "order", "symbol", "side", "qty", "price", "fee", "liquidity")
_TRIP_COLUMNS = (
    *("symbol", "side", "entry", "exit", "qty"),
    *("entry price", "exit price", "P&L", "return, %"),
)
_LABELS = {
    "pnl": "P&L",
    "mark_outs_bp": "mark-outs, bp",
    "return_pct": "return, %",
    "buy_and_hold_pct": "buy and hold, %",
    "max_drawdown_pct": "max drawdown, %",
    "win_rate_pct": "win rate, %",
    "sharpe": "Sharpe ratio",
    "sharpe_period": "Sharpe period",
}
_HEADLINE = (
    *("pnl", "fees", "return_pct", "buy_and_hold_pct", "max_drawdown", "max_drawdown_pct"),
    *("sharpe", "round_trips", "win_rate_pct"),
)
_MONEY = {"pnl", "fees", "max_drawdown", "funding", "dividends", "turnover", "capital"}
_ONLY_IF_ANY = {
    *("max_drawdown_pct", "win_rate_pct", "funding", "dividends", "liquidations", "unfilled"),
    *("unknown_orders", "mark_outs_bp", "bars", "leverage", "agents"),
}
_STYLE = """<style>
.cards{display:grid;grid-template-columns:repeat(auto-fit,minmax(15em,1fr));gap:.6em}
.cards div{padding:.6em .8em;background:#f3f5f8;border-radius:6px}
.cards dt{color:#555}.cards dd{margin:0;font-size:1.5em;font-weight:600;white-space:nowrap}
.note,.warning{background:#fff8e1;padding:.6em 2em;border-radius:6px}.warning{background:#fde0dd}
svg.wide{width:100%;font-size:12px}details{margin:.8em 0;overflow-x:auto}
summary{font-size:1.2em;font-weight:600;cursor:pointer}.run td{text-align:left}
.run tr:first-child{display:none}</style>"""


def rounded(number: Decimal | float | str) -> str:
    """Two decimals, or more for an amount too small for them to show."""
    value = Decimal(str(number))
    places = max(2, SIGNIFICANT_DIGITS - 1 - value.adjusted()) if abs(value) < 1 else 2
    return trimmed_text(Decimal(f"{value:.{places}f}") + 0)


def figures(results: Results) -> Iterator[tuple[str, str]]:
    """The summary as labels and rounded texts, the headline figures first."""
    summary = results.summary()
    values = {**summary, **summary.pop("settings")}
    first = ["strategy", *_HEADLINE, "currency"]
    for name in dict.fromkeys([*first, *values]):
        value = values[name]
        is_empty = value in (None, 0, "0", {}) and not (name.endswith("_pct") and value == 0)
        is_left_out = name == "ambiguous_bars" and not results.bars
        if (
            name in {"settings", "assumed", "notes", "warnings"}
            or is_left_out
            or (is_empty and name in _ONLY_IF_ANY)
        ):
            continue
        yield _label(name), _text(name, value)
    for assumption in values.get("assumed", ()):
        yield "assumed", assumption
    for note in results.notes:
        yield "warning" if note in results.warnings else "note", note


def _label(name: str) -> str:
    return _LABELS.get(name, name.replace("_", " "))


def _text(name: str, value: Any) -> str:
    if value is None:
        return "none"
    if name in _MONEY:
        return rounded(value)
    if name.endswith("_pct"):
        return rounded(round(value, 2) or value)
    if isinstance(value, dict):
        value = [f"{key}: {item}" for key, item in value.items()]
    return ("; ".join(value) if isinstance(value, list) else str(value)) or "none"


def sweep_text(runs: Sequence[Results]) -> str:
    """A row for each run, and below them the terms, edition, rules version and notes."""
    names = "P&L", "return, %", "Sharpe ratio", "max drawdown", "turnover", "fills"
    rows = [[*runs[0].swept, *names]]
    rows += [[*map(str, x.swept.values()), *map(dict(figures(x)).__getitem__, names)] for x in runs]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(map(str.rjust, row, widths, strict=False)) for row in rows]
    shown = {"terms", "assumed", "edition", "rules", "note", "warning"}
    below = (f"{k}: {v}" for one in runs for k, v in figures(one) if k in shown)
    return "\n".join([*lines, *dict.fromkeys(below)])


def html_report(results: Results) -> str:
    """One page: the headline figures, notes and charts, then trades and settings."""
    rows, on_top = list(figures(results)), list(map(_label, _HEADLINE))
    headline = {label: text for label, text in rows if label in on_top}
    cards = "".join(
        _card(label, text)
        for label, text in headline.items()
        if text != "none" and (label != "max drawdown" or results.max_drawdown_pct is None)
    )
    period = " to ".join(_moment(results.curve[at].ts_ns) for at in (0, -1))
    scope = f"{', '.join(results.contracts):.300}, {period} UTC. Amounts are in {results.currency}."
    mark_outs = [(HORIZONS[name] / NS_PER_S, bp) for name, bp in results.mark_outs.items()]
    trips = results.round_trips
    parts = [
        _STYLE,
        f'<p>{escape(scope)}</p><dl class="cards">{cards}</dl>',
        _box("warning", rows),
        _box("note", rows),
        *_charts(results),
        plot("The midpoint after a fill against its price, bp", mark_outs),
        _section(
            "Round trips", _TRIP_COLUMNS, list(map(_trip_row, trips[:FILLS_SHOWN])), len(trips)
        ),
        _section("Fills", _COLUMNS, list(_rows(results.fills[:FILLS_SHOWN])), len(results.fills)),
        '<details open class="run"><summary>The run</summary>',
        table(("figure", "value"), (x for x in rows if x[0] not in {*on_top, "note", "warning"})),
        "</details>",
    ]
    return page(f"Backtest of {results.strategy}", filter(None, parts))


def _box(label: str, rows: Iterable[tuple[str, str]]) -> str:
    items = "".join(f"<li>{escape(cell_text(text))}" for name, text in rows if name == label)
    return f'<ul class="{label}">{items}</ul>' if items else ""


def _card(label: str, text: str) -> str:
    name, _, unit = label.partition(", ")
    return f"<div><dt>{escape(name)}<dd>{Decimal(text):,f} {unit}</div>"


def _moment(ts_ns: int) -> str:
    return show_moment(ts_ns)[:19].replace("T", " ")


def _section(title: str, columns: Sequence[str], rows: Sequence[Any], count: int) -> str:
    if not count:
        return ""
    extent = f"{count:,}" if len(rows) == count else f"the first {len(rows):,} of {count:,}"
    return f"<details><summary>{title} ({extent})</summary>{table(columns, rows)}</details>"


def _trip_row(trip: RoundTrip) -> tuple[object, ...]:
    prices = (trimmed_text(round(price, 9)) for price in (trip.entry_price, trip.exit_price))
    times = _moment(trip.entry_ns), _moment(trip.exit_ns)
    outcome = rounded(trip.pnl), f"{trip.return_pct:.2f}"
    return trip.symbol, trip.side, *times, trip.qty, *prices, *outcome


def _charts(results: Results) -> Iterator[str]:
    """A book's file may start many hours before the open, so they begin with the first position."""
    active = (n for n, x in enumerate(results.curve) if x.pnl or any(x.positions.values()))
    first = 0 if results.bars else max(next(active, 0) - 1, 0)
    points, capital = results.curve[first:], float(results.capital)
    span_ns = points[0].ts_ns, points[-1].ts_ns
    base = capital if results.max_drawdown_pct is not None else 0.0
    held = [
        (point.ts_ns, base + capital * gain)
        for point, gain in zip(points, results.buy_and_hold()[first:], strict=True)
    ]
    own = [(x.ts_ns, base + float(x.pnl)) for x in points]
    lines = [
        ChartSeries(results.strategy, BLUE, own),
        ChartSeries("buy and hold", GREY, held if capital else ()),
    ]
    if results.fills or capital:
        yield chart("Equity" if base else "P&L after fees", span_ns, lines, height=300)
    if results.max_drawdown:
        title = "Drawdown, %" if base else "Drawdown"
        falls = ChartSeries("", RED, _drawdowns(results, base)[first:], "area")
        yield chart(title, span_ns, [falls], height=150)
    for symbol in results.contracts:
        prices = [(x.ts_ns, float(x.marks[symbol])) for x in points if x.marks[symbol]]
        fills = [x for x in results.fills if x.symbol == symbol]
        every = len(fills) // FILLS_SHOWN + 1
        marks = [
            TradeMarkers(side, color, _fill_points(fills, side)[::every], points_up=side == "buy")
            for side, color in (("buy", GREEN), ("sell", RED))
        ]
        title = f"Price of {symbol}" + f", with one fill in {every}" * (every > 1)
        yield chart(title, span_ns, [ChartSeries("", GREY, prices)], marks, height=300)
        positions = [(x.ts_ns, float(x.positions[symbol])) for x in points]
        if any(qty for _, qty in positions):
            steps = ChartSeries("", BLUE, positions, "steps")
            yield chart(f"Position in {symbol}", span_ns, [steps], height=130)


def _fill_points(fills: Iterable[Fill], side: str) -> Points:
    return [(fill.ts_ns, float(fill.price)) for fill in fills if fill.side == side]


def _drawdowns(results: Results, capital: float) -> Points:
    """The deepest since the point before: in percent of the peak, or without a capital in money."""
    if capital:
        times = [point.ts_ns for point in results.curve]
        return list(zip(times, -results.valuations.drawdowns_pct(capital, times), strict=True))
    return [(point.ts_ns, -float(point.drawdown)) for point in results.curve]


def fills_csv(results: Results) -> str:
    """All fills."""
    return "".join(csv_line(row) + "\n" for row in (_COLUMNS, *_rows(results.fills)))


def _rows(fills: Iterable[Fill]) -> Iterator[tuple[object, ...]]:
    for x in fills:
        liquidity = "maker" if x.is_maker else "taker"
        yield show_moment(x.ts_ns), x.order, x.symbol, x.side, x.qty, x.price, x.fee, liquidity
