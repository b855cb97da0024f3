"""Price scales through a real node."""

from __future__ import annotations

import pytest

from exchange.client import RefusedError, instrument
from exchange.model.notation.price_scale import PRICE_SCALES_KEY


@pytest.fixture(autouse=True)
async def oil(ops):
    await ops.create_instrument(
        instrument("CL", "future", currency="USD", mic="XLOC", tick_size="0.01", min_price="-100")
    )
    await ops.open_session()


@pytest.mark.parametrize("price", ["-100", "0", "20.5"])
async def test_the_first_order_finds_the_scale(alice, price):
    (report,) = (await alice.submit_order("CL", "buy", 1, price)).reports
    assert (await alice.price_scale("CL")).text(report.price) == price


async def test_a_client_that_assumes_nine_decimals_is_refused(alice):
    alice.metadata = tuple(pair for pair in alice.metadata if pair[0] != PRICE_SCALES_KEY)
    await alice.order_book("ABC")
    with pytest.raises(RefusedError, match="price_offset"):
        await alice.order_book("CL")
    with pytest.raises(RefusedError, match="price_offset"):
        await alice.submit_order("CL", "sell", 1, 20 * 10**9)


async def test_scale_unaware_client_cannot_read_or_correct_scaled_prices(alice, bob, ops):
    await alice.submit_order("CL", "buy", 1, "20", cl_ord_id="oil")
    trade_id = (await bob.submit_order("CL", "sell", 1, "20")).reports[-1].trade_id
    ops.metadata = tuple(pair for pair in ops.metadata if pair[0] != PRICE_SCALES_KEY)
    for call in (
        lambda: ops.correct_trade(trade_id, "typo", price=21 * 10**9),
        lambda: ops.get_instrument("CL"),
        lambda: ops.get_order(order_id=1),
        lambda: ops.list_orders(symbol="CL"),
        lambda: ops.trading_state("CL"),
    ):
        with pytest.raises(RefusedError, match="price_offset"):
            await call()
    await ops.bust_trade(trade_id, "needs no price")
