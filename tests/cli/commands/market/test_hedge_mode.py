"""Hedge mode in `exctl`."""

from __future__ import annotations

from tests.cli.commands.market.test_venue import apply


def test_a_trader_hedges_in_a_perpetual_with_a_minimum_order_value(exctl):
    def run(line, **options):
        return exctl(*line.split(), **options)

    template = run("export --template crypto").stdout
    apply(exctl, template.replace("qty_decimals = 3", "qty_decimals = 3\nmin_order_notional = 100"))
    run("session open")
    run("marks set BTC-PERP --index 60000 --valid 7d")
    run("perpetual position-mode hedge --member trader")
    assert "hedge" in run("perpetual position-mode --member trader").stdout
    run("perpetual leverage BTC-PERP 10 --mode isolated --member trader")
    for member in ("dealer", "trader"):
        run(f"perpetual margin BTC-PERP add 10000 --member {member}")
    submit = "order submit --member trader BTC-PERP"
    small = run(f"{submit} buy 0.001 60000 --position-side long", code=1)
    assert "BELOW_MIN_ORDER_NOTIONAL" in small.stdout + small.stderr
    for side, opposite, held in (("buy", "sell", "long"), ("sell", "buy", "short")):
        run(f"order submit --member dealer BTC-PERP {opposite} 0.5 60000")
        run(f"{submit} {side} 0.5 60000 --position-side {held}")
    run("perpetual margin BTC-PERP add 30 --isolated --position-side short --member trader")
    rows = [row.split() for row in run("perpetual positions --member trader").stdout.splitlines()]
    assert [(row[1], row[4], row[9]) for row in rows[1:]] == [
        ("long", "0.5", "3000"),
        ("short", "-0.5", "3030"),
    ]
    shown = run("account show trader")
    assert "BTC-PERP: long 0.5, short 0.5" in shown.stdout + shown.stderr
