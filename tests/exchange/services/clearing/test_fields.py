"""Dates as people write them."""

from __future__ import annotations

import pytest

from exchange.errors import ClientFault
from exchange.services.clearing.fields import day


@pytest.mark.parametrize(
    "text", ["20270114", "2027/1/14", "14.01.2027", "14/01/2027", "1/14/2027", "14 Jan 2027"]
)
def test_an_unambiguous_date_is_read(text):
    assert day(text, "date") == "2027-01-14"


def test_an_ambiguous_date_is_refused():
    with pytest.raises(ClientFault, match="'01/02/2027' is ambiguous"):
        day("01/02/2027", "date")
