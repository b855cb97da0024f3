"""Latency against load as SVG: a panel for each percentile, a line for each protocol."""

from __future__ import annotations

from math import log
from statistics import median

from tests.bench.whole.rows import CURVE_RATES

LINES = {"OUCH": "#1f6fc5", "gRPC": "#1a8a5a", "REST": "#c26a00", "FIX": "#8a4bb8"}
TICKS_MS = (0.1, 1, 10, 100, 1000, 10_000)
WIDTH, HEIGHT, TOP, GAP = 350, 250, 62, 75


def latency_chart(figures):
    """`figures` has the samples of the row `curve`, by figure and rate."""
    size = f'width="{2 * (WIDTH + GAP) + 30}" height="{TOP + HEIGHT + 52}"'
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">',
        f'<rect {size} fill="white"/>',
    ]
    for place, (name, hue) in enumerate(LINES.items()):
        parts.append(f'<text x="{GAP + 80 * place}" y="22" fill="{hue}">&#9679; {name}</text>')
    for place, percentile in enumerate(("p50", "p99")):
        parts.append(f'<g transform="translate({GAP + place * (WIDTH + GAP)} {TOP})">')
        parts += _axes(f"{percentile} from order to answer")
        for name, hue in LINES.items():
            parts += _line(figures.get(f"curve {name.lower()} {percentile}", {}), hue)
        parts.append("</g>")
    return "\n".join([*parts, "</svg>\n"])


def _x(rate):
    return round(WIDTH * log(rate / CURVE_RATES[0], CURVE_RATES[-1] / CURVE_RATES[0]))


def _y(ms):
    return round(HEIGHT * log(TICKS_MS[-1] / ms, TICKS_MS[-1] / TICKS_MS[0]))


def _axes(title):
    yield f'<text y="-12" font-weight="bold">{title}</text>'
    yield f'<text x="{WIDTH // 2}" y="{HEIGHT + 40}" text-anchor="middle">orders/s sent</text>'
    for ms in TICKS_MS:
        yield f'<path d="M0 {_y(ms)}H{WIDTH}" stroke="#dde1e6"/>'
        yield f'<text x="-8" y="{_y(ms) + 4}" text-anchor="end">{ms:,} ms</text>'
    for rate in CURVE_RATES:
        yield f'<text x="{_x(rate)}" y="{HEIGHT + 20}" text-anchor="middle">{rate:,}</text>'


def _line(samples, hue):
    """Through the medians, with a stroke from the lowest sample to the highest."""
    points = []
    for rate, values in samples.items():
        x, y = _x(rate), _y(median(values))
        points.append(f"{x},{y}")
        yield f'<path d="M{x} {_y(min(values))}V{_y(max(values))}" stroke="{hue}"/>'
        yield f'<circle cx="{x}" cy="{y}" r="3" fill="{hue}"/>'
    yield f'<polyline points="{" ".join(points)}" fill="none" stroke="{hue}" stroke-width="2"/>'
