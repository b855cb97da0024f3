"""After an ex-date, every ticker adjusts its last price as it does its high and low."""

from __future__ import annotations

import asyncio
import time
from decimal import Decimal
from fractions import Fraction

from exchange.client import decimal_price
from exchange.feeds.market.adjustments import adjustment_record
from tests.web_rig import pick, web_venue


async def tickers(rig):
    """The different (low, last, high) that the protocols give for XYZ."""
    await rig.caught_up()
    http = await rig.http()

    async def binance(path):
        async with http.session.get(f"/api/v3/{path}?symbol=XYZ") as response:
            return await response.json()

    (row,) = await rig.admin.statistics("XYZ")
    found = [
        map(decimal_price, (period.low, row.quote.last_price, period.high))
        for period in (row.day, row.rolling)
    ]
    snapshot = await (await http.socket()).subscribe("tickers", symbol="XYZ")
    for rows in (snapshot["data"], (await http.get("/market-data/tickers"))["tickers"]):
        (own,) = (one for one in rows if one["symbol"] == "XYZ")
        found.append(pick(own, "low last high"))
    for path in ("ticker/24hr", "ticker", "ticker/tradingDay"):
        answer = await binance(path)
        if answer["openTime"] * 10**6 <= rig.began_ns:  # unless midnight has passed
            found.append(pick(answer, "lowPrice lastPrice highPrice"))
    for name in ("ticker", "miniTicker"):
        socket = await http.socket(f"/ws/xyz@{name}")
        found.append(pick(await socket.raw.receive_json(), "l c h"))
    assert Decimal((await binance("ticker/price"))["price"]) == decimal_price(row.quote.last_price)
    return {tuple(f"{Decimal(price).normalize():f}" for price in prices) for prices in found}


async def test_the_last_price_stays_between_low_and_high(tmp_path):
    async with web_venue(tmp_path, orders=False) as rig:
        admin, alice, bob = rig.admin, rig.client("alice"), rig.client("bob")
        rig.began_ns = time.time_ns()
        for _ in range(2):
            await bob.submit_order("XYZ", "sell", 7, "25.30")
            await alice.submit_order("XYZ", "buy", 7, "25.30")
        await admin.define_index("ONE", ["XYZ"], base_value="100")
        await admin.close_session("XYZ")
        number = (await admin.get_instrument("XYZ")).instrument_id

        await admin.apply_ex_date("XYZ", "dividend", dividend=700_000_000)
        await admin.put_record(*adjustment_record("cash", number, price=Fraction(2460, 2530)))
        assert await tickers(rig) == {("24.6",) * 3}
        assert (await admin.quotes("XYZ"))[0].last_price == 24_600_000_000
        assert (await admin.indices())[0].value == "100"

        await admin.apply_ex_date("XYZ", "split", ratio=(7, 1))
        assert await tickers(rig) == {("3.514285714",) * 3}

        await admin.close_session()
        await rig.caught_up()
        while (quiet := (await admin.statistics("XYZ", window="1s"))[0]).rolling.trade_count:  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        assert (quiet.day.trade_count, quiet.quote.last_price) == (0, 3_514_285_714)
