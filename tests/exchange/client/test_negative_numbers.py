"""Negative prices and quantities from a client with `units="display"`."""

from __future__ import annotations

from datetime import UTC, datetime
from decimal import Decimal

import pytest

from exchange.client import AsyncClient, Quote, Terms, instrument
from tests.service_rig import venue

BTC = "BTC-USD"


async def test_they_are_refused_as_given_unless_the_instrument_allows_them(tmp_path):
    async with (
        venue(tmp_path) as v,
        AsyncClient(v.admin.endpoints, member="alice", units="display") as shown,
    ):
        expiry = datetime(2099, 1, 1, tzinfo=UTC)
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "expiry_time": expiry}
        await v.admin.create_instrument(instrument("OIL", "future", min_price="-50", **terms))
        await v.admin.open_session("OIL")
        oil = await shown.submit_order("OIL", "buy", 1, -5)
        assert oil.reports[0].price == -5
        assert (await shown.replace_order(oil.cl_ord_id, price=-6)).reports[0].price == -6

        key = (await shown.submit_order(BTC, "buy", 1, 59000)).cl_ord_id
        for what, call in (
            ("price -5", lambda: shown.submit_order(BTC, "buy", 1, -5)),
            ("price -0.5", lambda: shown.prepare_order(BTC, "buy", 1, Decimal("-0.5"))),
            ("price -5", lambda: shown.replace_order(key, price="-5")),
            ("price -5", lambda: shown.submit_order(BTC, "buy", 1, terms=Terms(stop=-5))),
            ("price -5", lambda: shown.mass_quote([Quote(BTC, (1, -5))])),
            ("quantity -2", lambda: shown.submit_order(BTC, "buy", -2, 5)),
        ):
            with pytest.raises(ValueError, match=f"^{what} is negative"):
                await call()
        pegged = await shown.prepare_order(BTC, "buy", 1, terms=Terms(peg="primary", offset=-1))
        assert pegged.terms.peg_offset == -1
