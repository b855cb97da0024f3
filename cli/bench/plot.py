"""The plot of `exchange bench`: latency against rate as SVG, on logarithmic axes."""

from __future__ import annotations

import math
from collections.abc import Sequence
from html import escape

from cli.bench.load import RateResult

LEFT, RIGHT, TOP, BOTTOM = 80, 640, 40, 320
SIZE = 'width="720" height="370"'
COLOURS = {"p99": "#c2410c", "p90": "#6b7280", "p50": "#2563eb"}


class _Axis:
    """A logarithmic axis of the benchmark's latency plot, which maps values to pixels."""

    def __init__(self, values: Sequence[int], start: int, end: int) -> None:
        self._low = math.floor(math.log10(max(min(values), 1)))
        high = max(math.ceil(math.log10(max(*values, 1))), self._low + 1)
        self._start, self._decade = start, (end - start) / (high - self._low)
        self.ticks = [n * 10**power for power in range(self._low, high) for n in (1, 3)] + [
            10**high
        ]

    def __call__(self, value: int) -> int:
        return round(self._start + (math.log10(max(value, 1)) - self._low) * self._decade)


def plot(title: str, steps: Sequence[RateResult]) -> str:
    """The SVG text of the plot, with a line for each percentile."""
    x = _Axis([step.rate for step in steps], LEFT, RIGHT)
    y = _Axis([us for step in steps for us in (step.p50_us, step.p99_us)], BOTTOM, TOP)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {SIZE} font-family="sans-serif" font-size="13">',
        f'<rect {SIZE} fill="white"/>',
        f'<text x="10" y="22" font-weight="bold">{escape(title)}</text>',
        f'<text x="{RIGHT}" y="{BOTTOM + 40}" text-anchor="end">orders offered per second</text>',
    ]
    for rate in x.ticks:
        parts.append(f'<path d="M{x(rate)} {TOP}V{BOTTOM}" stroke="#ddd"/>')
        parts.append(f'<text x="{x(rate)}" y="{BOTTOM + 20}" text-anchor="middle">{rate:,}</text>')
    for us in y.ticks:
        parts.append(f'<path d="M{LEFT} {y(us)}H{RIGHT}" stroke="#ddd"/>')
        parts.append(f'<text x="{LEFT - 8}" y="{y(us)}" text-anchor="end">{us / 1000:g} ms</text>')
    for row, (name, colour) in enumerate(COLOURS.items(), 1):
        points = [(x(step.rate), y(getattr(step, f"{name}_us"))) for step in steps]
        line = " ".join(f"{left},{top}" for left, top in points)
        parts.append(f'<polyline points="{line}" fill="none" stroke="{colour}" stroke-width="2"/>')
        parts += [f'<circle cx="{left}" cy="{top}" r="3" fill="{colour}"/>' for left, top in points]
        parts.append(f'<text x="{RIGHT + 16}" y="{TOP + 18 * row}" fill="{colour}">{name}</text>')
    return "\n".join([*parts, "</svg>\n"])
