"""Every interface reads a decimal number alike, and writes it as `decimal` does."""

from __future__ import annotations

from decimal import Decimal, localcontext

import click
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cli.framework.params import NUMBER
from exchange.client.decimals import scaled
from exchange.errors import ClientFault
from exchange.model.notation.decimals import decimal_text, field_units, parse_units, trimmed_text
from exchange.model.notation.price_scale import PriceScale
from exchange.rpc.translate.money import cash_amount
from exchange.scenario.decimals import to_integer
from exchange.scenario.faults import StatementFault
from exchange.services.clearing import fields as clearing
from exchange.services.fix.application.fields import values as fix
from exchange.sim import arguments as sim

PARSERS = {
    "client": lambda text: scaled(text, 18, "x", 10**30),
    "price scale": lambda text: PriceScale(2).units(text) * 10**16,
    "sim": lambda text: sim.scaled("x", text, 2) * 10**16,
    "web": lambda text: field_units(text, 2, "x") * 10**16,
    "scenario": lambda text: to_integer(text, 18),
    "gateway": lambda text: cash_amount(text, "x"),
    "clearing": lambda text: clearing.number(text, "x"),
    "fix": lambda text: fix.units(44, text, 2) * 10**16,
    "cli": lambda text: parse_units(NUMBER.convert(text, None, None), 2) * 10**16,
}
CENTS = {
    "1.50": 150,
    ".5": 50,
    "5.": 500,
    "+5": 500,
    "-0.05": -5,
    "1e2": 10_000,
    "25E-2": 25,
    "1_000": 100_000,
    " 5": 500,
    "1." + "0" * 20: 100,
}
REFUSED = (
    *("five", ".", "1,5", "1 000", "0x10", "--1", "1\0", "NaN", "sNaN", "-Infinity", "1e-19"),
    *("1e999999999", "1e-999999999", "1e" + "9" * 30, "9" * 100_000, "1." + "0" * 100_000),
)


@pytest.mark.parametrize("parser", PARSERS)
def test_every_interface_reads_the_same_numbers(parser):
    assert {text: PARSERS[parser](text) // 10**16 for text in CENTS} == CENTS


@pytest.mark.parametrize("parser", PARSERS)
def test_every_interface_refuses_the_same_texts_in_few_words(parser):
    errors = (ValueError, ClientFault, StatementFault, fix.RefusalError, click.BadParameter)
    for text in REFUSED:
        with pytest.raises(errors, match=r"not a decimal|out of range|more than") as caught:
            PARSERS[parser](text)
        assert len(str(caught.value)) < 200


@given(st.integers(-(1 << 127), 1 << 127), st.integers(0, 27))
def test_units_come_back_from_their_text(units, decimals):
    text, exact = decimal_text(units, decimals), Decimal(f"{units}e-{decimals}")

    with localcontext(prec=60):
        assert text == f"{exact.normalize():f}"
    assert trimmed_text(exact) == text
    assert parse_units(text, decimals, most=1 << 127) == units
