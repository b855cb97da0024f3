"""Option margin against the worked examples that follow the Cboe Margin Manual.

The figures are those of tastyware/margin-estimator (MIT). They count a naked short's premium as
margin; here it is a debt that lowers equity, so it is taken off.
"""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.scenario import parse, run

# name: underlying, rate, legs as (quantity, type, strike, price), published margin
WITH_PREMIUM = {
    "short put": ("95", 20, [(-1, "put", 80, "2")], "1000"),
    "short put in the money": ("19.5", 20, [(-1, "put", 20, "1.5")], "540"),
    "short index put": ("445.35", 15, [(-1, "put", 410, "0.1")], "4110"),
    "short call": ("26.38", 20, [(-1, "call", 30, "0.05")], "268.8"),
    "short index call": ("433.35", 15, [(-1, "call", 430, "8.7")], "7370.25"),
    "straddle": ("92.63", 20, [(-1, "call", 90, "7"), (-1, "put", 90, "3.7")], "2922.6"),
}
NET_OF_PREMIUM = {
    "long call": ("128.5", 20, [(1, "call", 125, "5")], "500"),
    "put debit spread": ("255", 20, [(1, "put", 250, "3"), (-1, "put", 240, "0.95")], "205"),
    "put credit spread": ("433.35", 15, [(1, "put", 425, "6.4"), (-1, "put", 430, "7.8")], "360"),
    "put spread in the money": (
        "43.34",
        15,
        [(1, "put", 42.5, "2"), (-1, "put", 45, "2.9")],
        "160",
    ),
    "put butterfly": (
        "550",
        20,
        [(1, "put", 540, "5.6"), (-2, "put", 550, "7.2"), (1, "put", 555, "9.8")],
        "600",
    ),
    "call butterfly": (
        "550",
        20,
        [(1, "call", 545, "12.4"), (-2, "call", 550, "8.8"), (1, "call", 565, "2")],
        "680",
    ),
    "iron condor": (
        "1060",
        20,
        [
            (1, "put", 1000, "32"),
            (-1, "put", 1025, "35.1"),
            (-1, "call", 1150, "9.4"),
            (1, "call", 1175, "6.3"),
        ],
        "1880",
    ),
}


def _scenario(spot, rate, legs, margin):
    lines = [f"instrument ABC tick=0.01 lot=1 ref={spot}", f"> margin ABC option={rate}%"]
    for number, (qty, kind, strike, price) in enumerate(legs):
        lines.append(
            f"instrument O{number} tick=0.01 lot=1 ref={price} asset_class=option underlying=ABC"
            f" contract_multiplier=100 expiry=+720h strike={strike} option_type={kind}"
        )
        lines.append(f"> transfer {'m2 m1' if qty > 0 else 'm1 m2'} O{number} {abs(qty)} overdraft")
    lines += ["> limits m1 type=margin", f"cash m1 USD 0 initial={margin} maintenance={margin}"]
    return parse("example", "\n".join(lines))


@pytest.mark.parametrize("name", [*WITH_PREMIUM, *NET_OF_PREMIUM])
def test_the_margin_is_that_of_the_published_example(name):
    spot, rate, legs, margin = (WITH_PREMIUM | NET_OF_PREMIUM)[name]
    margin = Decimal(margin)
    if name in WITH_PREMIUM:
        margin -= sum(Decimal(price) * 100 for *_, price in legs)
    scenario = _scenario(spot, rate, legs, margin)

    assert run(scenario, BUILT_ENGINES, rules=NEWEST_RULES).differences == []
