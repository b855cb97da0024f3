"""Tables and line plots for HTML reports that need no script and no other file."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from html import escape

from exchange.files.safe_text import cell_text

_DOTS_MAX = 60
_TIME_PARTS = (
    (864_000, slice(10)),
    (86_400, slice(5, 16)),
    (10, slice(11, 19)),
    (0, slice(11, 23)),
)
"""What an axis of at least so many seconds shows of an ISO time."""
_STYLE = """body{font:14px system-ui;margin:2em auto;padding:0 1em;max-width:72em}
table{border-collapse:collapse}
td,th{padding:.3em .8em;border-bottom:1px solid #ccc;text-align:right}
svg{width:490px;max-width:100%;margin-top:1em;font-size:11px}"""


def page(title: str, parts: Iterable[str]) -> str:
    """A whole document from pieces of HTML."""
    head = (
        '<!doctype html><html lang="en"><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width">'
        f"<title>{escape(title)}</title><style>{_STYLE}</style><main><h1>{escape(title)}</h1>"
    )
    return "\n".join([head, *parts, "</main></html>\n"])


def table(headings: Iterable[str], rows: Iterable[Iterable[object]]) -> str:
    head = "".join(f"<th>{escape(name.replace('_', ' '))}" for name in headings)
    body = "".join(
        "<tr>" + "".join(f"<td>{escape(cell_text(cell))}" for cell in row) for row in rows
    )
    return f"<table><tr>{head}{body}</table>"


def plot(
    title: str, points: Sequence[tuple[float, float]], *, from_zero: bool = True, start_s: float = 0
) -> str:
    """Values against seconds, as SVG; nothing if there are none.

    With `start_s`, a Unix time, the axis shows clock times in UTC.
    """
    if not points:
        return ""
    values, last = [0.0] * from_zero + [y for _, y in points], points[-1][0] or 1
    ticks, decimals = round_ticks(min(values), max(values))
    low, high, title = ticks[0], ticks[-1], escape(title)
    placed = [(70 + 400 * x / last, 180 - 150 * (y - low) / (high - low or 1)) for x, y in points]
    line = " ".join(f"{x:.1f},{y:.1f}" for x, y in placed)
    marked = placed if len(placed) <= _DOTS_MAX else ()
    dots = "".join(f'<circle cx="{x:.1f}" cy="{y:.1f}" r="2" fill="#26b"/>' for x, y in marked)
    heights = ((180 - 150 * n / (len(ticks) - 1), tick) for n, tick in enumerate(ticks))
    grid = "".join(
        f'<path d="M70,{y:.1f}H470" stroke="#ddd"/>'
        f'<text x="65" y="{y + 4:.1f}">{tick:,.{decimals if tick else 0}f}</text>'
        for y, tick in heights
    ) + "".join(
        f'<text x="{90 + 133 * n}" y="196">{time_label(last * n / 3, last, start_s)}</text>'
        for n in range(4)
    )
    return (
        f'<svg viewBox="0 0 490 200" role="img"><title>{title}</title>'
        f'<text x="70" y="16" font-weight="bold">{title}</text><g text-anchor="end">{grid}</g>'
        f'<polyline points="{line}" fill="none" stroke="#26b"/>{dots}</svg>'
    )


def round_ticks(low: float, high: float) -> tuple[list[float], int]:
    """Multiples of 1, 2 or 5 times a power of ten around a range, and the decimals they need."""
    least = (high - low or abs(high) / 100 or 1) / 4
    power = 10.0 ** math.floor(math.log10(least))
    step = next((power * n for n in (1, 2, 5) if power * n >= least), power * 10)
    first = math.floor(low / step)
    ticks = [n * step for n in range(first, max(math.ceil(high / step), first + 1) + 1)]
    return ticks, max(-math.floor(math.log10(step) + 0.01), 0)


def time_label(seconds: float, span_s: float, start_s: float) -> str:
    """A time on an axis of `span_s`: in UTC after a Unix time `start_s`, or else in seconds."""
    if not start_s:
        return f"{seconds:,.1f} s"
    text = datetime.fromtimestamp(start_s + seconds, UTC).isoformat(" ", "milliseconds")
    return next(text[part] for least_s, part in _TIME_PARTS if span_s >= least_s)
