"""A bar chart as SVG: a bar for each median, a line from the lowest sample to the highest."""

from __future__ import annotations

from html import escape
from statistics import median

LEFT, BARS, ROW = 250, 400, 28


def bar_chart(title, samples):
    scale = BARS / max(map(max, samples.values()))
    size = f'width="{LEFT + BARS + 70}" height="{ROW * len(samples) + 46}"'
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13">',
        f'<rect {size} fill="white"/>',
        f'<text x="10" y="22" font-weight="bold">{escape(title)} (lower is better)</text>',
    ]
    for row, (name, values) in enumerate(samples.items()):
        y, middle = 50 + ROW * row, median(values)
        low, high = (round(LEFT + scale * pick(values)) for pick in (min, max))
        hue = "#4c8bd9" if name.startswith("Lockstep") else "#b4bac2"
        parts += [
            f'<text x="{LEFT - 8}" y="{y + 4}" text-anchor="end">{escape(name)}</text>',
            f'<rect x="{LEFT}" y="{y - 9}" width="{scale * middle:.0f}" height="18" fill="{hue}"/>',
            f'<path d="M{low} {y}H{high}" stroke="black"/>',
            f'<text x="{high + 6}" y="{y + 4}">{middle:,.0f}</text>',
        ]
    return "\n".join([*parts, "</svg>\n"])
