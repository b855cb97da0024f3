"""The results of a backtest as text, HTML and CSV."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from exchange.backtest.results import HORIZONS, Results
from exchange.backtest.strategy import Fill
from exchange.files.html_report import page, plot, table
from exchange.files.safe_text import csv_line
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment

FILLS_SHOWN = 1_000
_COLUMNS = ("time", "order", "symbol", "side", "qty", "price", "fee", "liquidity")
_LABELS = {"pnl": "P&L", "mark_outs_bp": "mark-outs, bp", "return_pct": "return, %"}
_LABELS |= {"sharpe": "Sharpe ratio", "sharpe_period": "Sharpe period"}


def figures(results: Results) -> Iterator[tuple[str, str]]:
    """The summary as labels and texts."""
    summary = results.summary()
    settings, notes = summary.pop("settings"), summary.pop("notes")
    for name, value in [*(summary | settings).items(), *(("note", one) for one in notes)]:
        parts = value if isinstance(value, list) else [] if value is None else [str(value)]
        if isinstance(value, dict):
            parts = [f"{k}: {v}" for k, v in value.items()]
        yield _LABELS.get(name, name.replace("_", " ")), "; ".join(parts) or "none"


def sweep_text(runs: Sequence[Results]) -> str:
    """A row for each run, and below them the terms, edition and notes."""
    names = "P&L", "return, %", "Sharpe ratio", "max drawdown", "turnover", "fills"
    rows = [[*runs[0].swept, *names]]
    rows += [[*map(str, x.swept.values()), *map(dict(figures(x)).__getitem__, names)] for x in runs]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(map(str.rjust, row, widths)) for row in rows]
    shown = {"terms", "edition", "note"}
    below = (f"{k}: {v}" for one in runs for k, v in figures(one) if k in shown)
    return "\n".join([*lines, *dict.fromkeys(below)])


def html_report(results: Results) -> str:
    """One page with the summary, plots and the first fills."""
    first = next((n for n, x in enumerate(results.curve) if x.pnl or any(x.positions.values())), 0)
    points = results.curve[max(first - 1, 0) :]  # a file may start many hours before the open
    curve = [((x.ts_ns - points[0].ts_ns) / NS_PER_S, x) for x in points]
    timed = partial(plot, start_s=points[0].ts_ns / NS_PER_S)
    plots = [
        f"<h2>Over time</h2><p>Times are in UTC, from {show_moment(points[0].ts_ns)}.</p>",
        timed(f"P&L after fees, {results.currency}", [(s, float(x.pnl)) for s, x in curve]),
        timed(f"Drawdown, {results.currency}", [(s, -float(x.drawdown)) for s, x in curve]),
    ]
    for symbol in results.contracts:
        marks = [(s, float(x.marks[symbol])) for s, x in curve if x.marks[symbol]]
        plots += [
            timed(f"Inventory, {symbol}", [(s, float(x.positions[symbol])) for s, x in curve]),
            timed(f"Price, {symbol}", marks, from_zero=False),
        ]
    mark_outs = [(HORIZONS[name] / NS_PER_S, bp) for name, bp in results.mark_outs.items()]
    shown = results.fills[:FILLS_SHOWN]
    parts = [
        table(("figure", "value"), figures(results)),
        *plots,
        "<h2>Mark-outs</h2><p>The midpoint after a fill against its price. Positive is a gain.</p>",
        plot("Mark-out, bp", mark_outs),
        f"<h2>Fills</h2><p>The first {len(shown):,} of {len(results.fills):,}.</p>",
        table(_COLUMNS, _rows(shown)),
    ]
    return page(f"Backtest of {results.strategy}", parts)


def fills_csv(results: Results) -> str:
    """All fills."""
    return "".join(csv_line(row) + "\n" for row in (_COLUMNS, *_rows(results.fills)))


def _rows(fills: Iterable[Fill]) -> Iterator[tuple[object, ...]]:
    for x in fills:
        liquidity = "maker" if x.is_maker else "taker"
        yield show_moment(x.ts_ns), x.order, x.symbol, x.side, x.qty, x.price, x.fee, liquidity
