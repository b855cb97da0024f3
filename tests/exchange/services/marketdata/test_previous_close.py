"""The previous close after a corporate action on a day that has traded."""

from __future__ import annotations

from decimal import Decimal

from exchange.client.decimals import decimal_price
from tests.exchange.services.clearing.rig import open_desk


async def test_a_dividend_adjusts_the_previous_close_and_does_not_replace_it(tmp_path):
    async with open_desk(tmp_path, "marketdata") as desk:

        async def shown(symbol="ABC"):
            await desk.venue.caught_up()
            (row,) = await desk.admin.statistics(symbol)
            return decimal_price(row.previous_close), decimal_price(row.quote.last_price)

        await desk.trade("alice bob 1 ABC 104")
        await desk.announce("ABC", "cash_dividend", 9, amount="1.04")
        assert await shown() == (99, Decimal("102.96"))
        await desk.announce("ABC", "split", 9, ratio="2:1")
        assert await shown() == (Decimal("49.5"), Decimal("51.48"))
        await desk.admin.close_session()
        assert await shown() == (Decimal("51.48"), Decimal("51.48"))

        await desk.announce("XYZ", "cash_dividend", 9, amount="1")
        assert await shown("XYZ") == (24, 0)
