"""A client opens a position, pays funding and is liquidated. Runs in the judges' environment.

Usage: binance_futures_clients.py with_ccxt|with_sdk. It moves 1000 USDT to its wallet and buys 1
ETH at 3000 with 10 times isolated leverage. test_binance_futures.py then moves the market.
"""

from __future__ import annotations

import asyncio
import os
import sys
from decimal import Decimal
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parents[2] / "examples/bots"))
URL, KEY, SECRET = (os.environ[f"LOCKSTEP_{name}"] for name in ("URL", "KEY", "SECRET"))
ETH, SWAP = "ETHUSDT", "ETH/USDT:USDT"
LIQUIDATION_PRICE = pytest.approx((3000 - 300) / (1 - 0.004))
FUNDING = Decimal("-0.003")


def left_after(fundings):
    """The taker fee is 0.05 %, the position is sold at 2708, and that costs 0.1 %."""
    assert {Decimal(str(amount)) for amount in fundings} == {FUNDING}
    return 1000 - Decimal("1.5") + FUNDING * len(fundings) - 292 - Decimal("2.708")


def let_the_market_move(step="ready"):
    Path(step).touch()


async def with_ccxt():
    from with_ccxt import connect

    async with connect(URL, KEY, SECRET, "binanceusdm") as client:
        client.enableRateLimit = False
        client.timeout = client.options["recvWindow"] = 60_000
        market = (await client.load_markets())[SWAP]
        assert (market["id"], market["linear"], market["active"]) == (ETH, True, True)
        await client.transfer("USDT", 1000, "spot", "linear")
        await client.set_leverage(10, SWAP)
        await client.set_margin_mode("isolated", SWAP)
        assert (await client.fetch_leverage(SWAP))["longLeverage"] == 10
        assert (await client.watch_mark_price(SWAP))["markPrice"] == 3000
        assert (await client.watch_order_book(SWAP))["asks"] == [[3000, 1]]
        forced = asyncio.ensure_future(client.watch_my_liquidations(SWAP))

        exits = await _ccxt_exits(client)
        bought = await client.create_order(SWAP, "market", "buy", 1)
        assert (bought["status"], bought["average"]) == ("closed", 3000)
        (position,) = await client.fetch_positions([SWAP])
        assert (position["side"], position["contracts"]) == ("long", 1)
        assert (position["collateral"], position["maintenanceMargin"]) == (300, 12)
        assert position["liquidationPrice"] == LIQUIDATION_PRICE
        balance = (await client.fetch_balance())["USDT"]
        assert (balance["free"], balance["used"], balance["total"]) == (698.5, 300, 998.5)
        assert (await client.fetch_open_interest(SWAP))["openInterestAmount"] == 1
        waiting = await client.fetch_open_orders(SWAP, params={"trigger": True})
        assert {row["id"] for row in waiting} == exits
        await _ccxt_orders(client)

        let_the_market_move()
        assert [(row["price"], row["contracts"]) for row in await forced] == [(2708, 1)]
        assert await client.fetch_positions([SWAP]) == []
        assert len(await client.fetch_my_liquidations(SWAP)) == 1
        assert 1e-6 in [x["fundingRate"] for x in await client.fetch_funding_rate_history(SWAP)]
        assert [row["price"] for row in await client.fetch_my_trades(SWAP)] == [3000, 2708]
        left = left_after([row["amount"] for row in await client.fetch_funding_history(SWAP)])
        assert (await client.fetch_balance())["USDT"]["total"] == float(left)
        while client.orderbooks[SWAP]["asks"]:
            await client.watch_order_book(SWAP)
        await client.transfer("USDT", float(left), "linear", "spot")
        print("left", left)


async def _ccxt_exits(client):
    """Place exits while there is no position, and return their ids."""
    import ccxt

    await client.set_position_mode(hedged=True)
    assert (await client.fetch_position_mode(SWAP))["hedged"]
    bid = await client.create_order(SWAP, "limit", "buy", 0.1, 2900, {"hedged": True})
    assert bid["info"]["positionSide"] == "LONG"
    with pytest.raises(ccxt.BaseError, match="-4067"):
        await client.set_position_mode(hedged=False)
    await client.cancel_order(bid["id"], SWAP)
    await client.set_position_mode(hedged=False)
    loss, limit, trailing = [
        await client.create_order(SWAP, "limit" if price else "market", "sell", 1, price, terms)
        for price, terms in (
            (None, {"stopLossPrice": 2400, "closePosition": True, "priceProtect": True}),
            (3600, {"takeProfitPrice": 3600, "reduceOnly": True}),
            (None, {"trailingPercent": 1, "trailingTriggerPrice": 3300, "reduceOnly": True}),
        )
    ]
    assert (loss["info"]["priceProtect"], float(trailing["info"]["activatePrice"])) == (True, 3300)
    return {row["id"] for row in (loss, limit, trailing)}


async def _ccxt_orders(client):
    import ccxt

    bid = {"symbol": SWAP, "type": "limit", "side": "buy", "amount": 0.1, "price": 2000}
    first, second = await client.create_orders([bid, bid])
    changed = await client.edit_order(first["id"], SWAP, "limit", "buy", 0.2, 2001)
    assert (changed["price"], changed["clientOrderId"]) == (2001, first["clientOrderId"])
    await client.cancel_orders([first["id"], second["id"]], SWAP)
    while True:
        await client.cancel_order_ws((await client.create_order_ws(**bid))["id"], SWAP)
        if client.orders:  # the user stream is connected
            break
        await asyncio.sleep(0.1)
    with pytest.raises(ccxt.InsufficientFunds):
        await client.create_order(**bid | {"amount": 10})
    with pytest.raises(ccxt.OrderImmediatelyFillable):
        await client.create_order(SWAP, "market", "sell", 1, params={"stopLossPrice": 3100})
    for terms in (
        {"stopLossPrice": 2500, "closePosition": True},
        {"takeProfitPrice": 3500, "reduceOnly": True},
        {"trailingPercent": 10, "reduceOnly": True},
    ):
        stop = await client.create_order(SWAP, "market", "sell", 1, params=terms)
    algo = {"trigger": True}
    waiting = await client.fetch_open_orders(SWAP, params=algo)
    assert {2500, 3500} < {row["triggerPrice"] for row in waiting}
    assert await client.fetch_open_orders(SWAP) == []
    await client.cancel_order(stop["id"], SWAP, algo)
    assert (await client.fetch_order(stop["id"], SWAP, algo))["status"] == "canceled"
    await client.cancel_all_orders(SWAP, algo)


async def with_sdk():
    from binance_sdk_derivatives_trading_usds_futures import derivatives_trading_usds_futures as sdk

    ws = URL.replace("http", "ws", 1)
    keys = {"api_key": KEY, "api_secret": SECRET, "timeout": 60_000}
    client = sdk.DerivativesTradingUsdsFutures(
        sdk.ConfigurationRestAPI(base_path=URL, **keys),
        sdk.ConfigurationWebSocketAPI(stream_url=f"{ws}/ws-fapi/v1", **keys),
        sdk.ConfigurationWebSocketStreams(stream_url=ws),
    )
    rest, events = client.rest_api, asyncio.Queue()

    async def event(kind, is_wanted):
        while True:
            found = (await events.get()).actual_instance
            assert not isinstance(found, dict), f"the SDK's model refuses {found}"
            if type(found).__name__ == kind and is_wanted(found):
                return found

    streams = await client.websocket_streams.create_connection()
    listen_key = rest.start_user_data_stream().data().listen_key
    (await streams.user_data(listen_key)).on("message", events.put_nowait)
    while events.empty():  # the SDK does not wait for its subscription
        assert rest.change_initial_leverage(ETH, 10).data().max_notional_value == "1000000"
        await asyncio.sleep(0.3)
    await _transfer("MAIN_UMFUTURE", 1000)
    rest.change_margin_type(ETH, "ISOLATED")
    socket = await client.websocket_api.create_connection()
    assert (
        await socket.new_order(ETH, "BUY", "MARKET", quantity=1)
    ).data().result.status == "FILLED"
    await socket.close_connection(close_session=True)
    stop = rest.new_algo_order(
        "CONDITIONAL", ETH, "SELL", "STOP_MARKET", trigger_price=2500, close_position="true"
    ).data()
    assert (await event("AlgoUpdate", lambda x: x.o.cp)).o.aid == stop.algo_id
    _sdk_queries(rest)

    let_the_market_move()
    paid = await event("AccountUpdate", lambda x: x.a.m == "FUNDING_FEE")
    assert Decimal(paid.a.B[0].bc) == FUNDING
    (at_risk,) = (await event("MarginCall", lambda x: x.cw is None)).p
    assert (at_risk.mt, float(at_risk.up), float(at_risk.mm)) == ("ISOLATED", -250, 11)
    let_the_market_move("warned")
    while (forced := rest.users_force_orders(ETH).data()) == []:  # noqa: ASYNC110
        await asyncio.sleep(0.1)
    assert Decimal(forced[0].avg_price) == 2708
    assert Decimal(rest.account_trade_list(ETH).data()[-1].realized_pnl) == -292
    assert rest.query_algo_order(stop.algo_id).data().algo_status == "EXPIRED"
    assert rest.position_information_v3().data() == []
    income = rest.get_income_history(limit=1000).data()
    left = left_after([row.income for row in income if row.income_type == "FUNDING_FEE"])
    assert sum(Decimal(row.income) for row in income) == left
    assert Decimal(rest.futures_account_balance_v3().data()[0].balance) == left
    cleared = await event("AccountUpdate", lambda x: x.a.m == "INSURANCE_CLEAR")
    assert (Decimal(cleared.a.B[0].wb), Decimal(cleared.a.P[0].pa)) == (left, 0)
    await _transfer("UMFUTURE_MAIN", left)
    await streams.close_connection(close_session=True)
    print("left", left)


async def _transfer(kind, amount):
    """The futures SDK has no operation for this."""
    from with_ccxt import connect

    async with connect(URL, KEY, SECRET) as client:
        await client.sapi_post_asset_transfer({"type": kind, "asset": "USDT", "amount": amount})


def _sdk_queries(rest):
    """The SDK gives an answer attributes only if it fits the model."""
    assert ETH in [row.symbol for row in rest.exchange_information().data().symbols]
    for positions in (rest.position_information_v2, rest.position_information_v3):
        assert float(positions(ETH).data()[0].liquidation_price) == LIQUIDATION_PRICE
    for account in (rest.account_information_v2, rest.account_information_v3):
        assert float(account().data().available_balance) == 698.5
    assert rest.symbol_configuration(ETH).data()[0].margin_type == "ISOLATED"
    assert rest.futures_account_configuration().data().dual_side_position is False
    assert float(rest.user_commission_rate(ETH).data().taker_commission_rate) == 0.0005
    assert float(rest.mark_price(ETH).data().actual_instance.index_price) == 3000
    assert rest.get_funding_rate_info().data()[0].funding_interval_hours == 8
    assert rest.position_adl_quantile_estimation(ETH).data()[0].adl_quantile.both == 4
    assert rest.all_orders(ETH).data()[0].status == "FILLED"
    assert rest.current_all_algo_open_orders().data()[0].close_position
    assert rest.query_all_algo_orders(ETH).data()[0].order_type == "STOP_MARKET"
    for direction in (1, 2):
        assert rest.modify_isolated_position_margin(ETH, 2.5, direction).data().amount == 2.5
    bid = {"symbol": ETH, "side": "BUY", "type": "LIMIT", "quantity": 0.1, "price": 2000}
    (placed,) = rest.place_multiple_orders([bid | {"time_in_force": "GTX"}]).data()
    assert rest.cancel_multiple_orders(ETH, [placed.order_id]).data()[0].status == "CANCELED"


if __name__ == "__main__":
    asyncio.run(asyncio.wait_for(globals()[sys.argv[1]](), 200))
