"""Displayed prices convert exactly, or are refused with the bound."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import PRICE_MAX


@given(st.integers(0, 18), st.integers(0, PRICE_MAX), st.integers(1, PRICE_MAX))
def test_every_price_round_trips(decimals, offset, units):
    scale = PriceScale(decimals, offset)
    assert scale.units(scale.text(units)) == scale.units(scale.decimal(units)) == units


@pytest.mark.parametrize(
    ("price", "told"),
    [("-5.01", "above -5.01"), ("1e-10", "9 decimals"), ("1e10", "at most"), ("nan", "range")],
)
def test_a_price_outside_the_scale_is_refused(price, told):
    with pytest.raises(ValueError, match=told):
        PriceScale.fitting("0.01", min_price="-5").units(price)
