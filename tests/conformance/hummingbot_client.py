"""Trade through one of Hummingbot's Binance connectors. Runs in Hummingbot's environment.

Usage: hummingbot_client.py spot|ONEWAY|HEDGE. The book is 2999 to 3001. A line "waiting for ..."
asks the test to move the market. Only the connector is started, so there is no telemetry and no
rate oracle; `main` checks that, and that no other address was looked up or connected to.
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
import sys
import time
from decimal import Decimal
from urllib.parse import urlsplit

from hummingbot.connector.derivative.binance_perpetual import binance_perpetual_constants
from hummingbot.connector.derivative.binance_perpetual.binance_perpetual_derivative import (
    BinancePerpetualDerivative,
)
from hummingbot.connector.exchange.binance import binance_constants
from hummingbot.connector.exchange.binance.binance_exchange import BinanceExchange
from hummingbot.core.clock import Clock, ClockMode
from hummingbot.core.data_type.common import OrderType, PositionAction, PositionMode
from hummingbot.core.event.event_logger import EventLogger
from hummingbot.core.event.events import MarketEvent
from hummingbot.logger import HummingbotLogger

URL, PAIR, SECONDS = os.environ["LOCKSTEP_URL"], "ETH-USDT", 60
KEY, SECRET = os.environ["LOCKSTEP_TOKEN"].split(":")
OPEN, CLOSE = PositionAction.OPEN, PositionAction.CLOSE


def redirect():
    for module in (binance_constants, binance_perpetual_constants):
        for name, value in list(vars(module).items()):
            if isinstance(value, str) and "://" in value:
                base = URL.replace("http", "ws", 1) if value.startswith("ws") else URL
                setattr(module, name, re.sub(r"^\w+://[^/]+", base, value))


def watch_addresses():
    """The set of hosts and ports that the process names from now on."""
    seen = set()

    def hook(event, arguments):
        if event == "socket.connect":
            seen.add(arguments[1][:2])
        elif event == "socket.getaddrinfo":
            seen.add(arguments[:2])

    sys.addaudithook(hook)
    return seen


async def until(check, what):
    deadline = time.monotonic() + SECONDS
    while not (found := check()):
        assert time.monotonic() < deadline, f"no {what}"
        await asyncio.sleep(0.05)
    return found


class Trader:
    """A connector, and the events that a strategy would get from it."""

    def __init__(self, connector):
        self.connector, self.log = connector, EventLogger()
        for tag in MarketEvent:
            connector.add_listener(tag, self.log)

    def events(self, kind, order_id=None):
        found = (one for one in self.log.event_log if type(one).__name__.endswith(f"{kind}Event"))
        return [one for one in found if order_id is None or one.order_id == order_id]

    async def event(self, kind, order_id=None):
        return (await until(lambda: self.events(kind, order_id), f"{kind} of {order_id}"))[-1]

    def send(self, side, amount, kind="MARKET", price="NaN", **terms):
        send = getattr(self.connector, side)
        return send(PAIR, Decimal(amount), OrderType[kind], Decimal(price), **terms)

    async def fills(self, order_id):
        """Price, amount, fee and its asset of each, once the order is complete."""
        await self.event("OrderCompleted", order_id)
        return [
            (float(x.price), float(x.amount), float(fee.amount), fee.token)
            for x in self.events("OrderFilled", order_id)
            for fee in x.trade_fee.flat_fees
        ]

    async def balance_is(self, asset, amount):
        await until(
            lambda: self.connector.get_balance(asset) == Decimal(amount), f"{amount} {asset}"
        )

    async def positions_are(self, **wanted):
        def held():
            rows = self.connector.account_positions.values()
            return {x.position_side.name: float(x.amount) for x in rows}

        await until(lambda: held() == wanted, f"positions {wanted}")


async def resting_orders(trader, **terms):
    """The book follows an order. It is canceled; another is refused; a third fills in parts."""
    connector = trader.connector
    order_id = trader.send("buy", 1, "LIMIT_MAKER", 3000, **terms)
    await until(lambda: connector.get_price(PAIR, False) == 3000, "own bid in the book")
    assert [x.success for x in await connector.cancel_all(SECONDS)] == [True]
    await trader.event("OrderCancelled", order_id)
    await until(lambda: connector.get_price(PAIR, False) == 2999, "former bid")

    await trader.event("OrderFailure", trader.send("buy", 1, "LIMIT_MAKER", 3001, **terms))

    order_id = trader.send("buy", 1, "LIMIT", 3000, **terms)
    await trader.event("OrderCreated", order_id)
    print("waiting for sellers", flush=True)
    await trader.event("OrderFilled", order_id)
    await until(lambda: connector.get_order_book(PAIR).last_trade_price == 3000, "public trade")
    order = connector.in_flight_orders[order_id]
    status = await connector._request_order_status(order)  # noqa: SLF001 - what its polling calls
    assert status.new_state.name == "PARTIALLY_FILLED"
    (polled,) = await connector._all_trade_updates_for_order(order)  # noqa: SLF001
    assert polled.trade_id in order.order_fills
    print("waiting for a disconnect", flush=True)  # it must find the second fill by itself
    return await trader.fills(order_id)


async def spot(trader):
    assert await trader.fills(trader.send("buy", 1)) == [(3001, 1, 0.001, "ETH")]
    await trader.balance_is("ETH", "0.999")
    assert await trader.fills(trader.send("sell", "0.999")) == [(2999, 0.999, 2.996001, "USDT")]
    await trader.balance_is("USDT", "9992.004999")
    assert await resting_orders(trader) == [(3000, 0.4, 0.0004, "ETH"), (3000, 0.6, 0.0006, "ETH")]
    await trader.balance_is("ETH", "0.999")


async def perpetual(trader, mode):
    connector, is_hedged = trader.connector, mode == "HEDGE"
    connector.set_position_mode(PositionMode[mode])
    connector.set_leverage(PAIR, 5)
    await until(lambda: connector.position_mode.name == mode, "position mode")
    await until(lambda: connector.get_leverage(PAIR) == 5, "leverage")
    assert connector.get_funding_info(PAIR).mark_price == 3000

    assert await trader.fills(trader.send("buy", 2, position_action=OPEN)) == [
        (3001, 2, 3.001, "USDT")
    ]
    sale = trader.send("sell", 1, position_action=OPEN if is_hedged else CLOSE)
    assert await trader.fills(sale) == [(2999, 1, 1.4995, "USDT")]
    await trader.positions_are(**{"LONG": 2, "SHORT": -1} if is_hedged else {"BOTH": 1})
    fills = await resting_orders(trader, position_action=CLOSE if is_hedged else OPEN)
    assert fills == [(3000, 0.4, 0.24, "USDT"), (3000, 0.6, 0.36, "USDT")]
    await trader.positions_are(**{"LONG" if is_hedged else "BOTH": 2})

    await trader.fills(trader.send("sell", 2, position_action=CLOSE))
    await trader.positions_are()
    # It lost 5 on the prices, and paid fees of 3.001, 1.4995, 0.6 and 2.999.
    await trader.balance_is("USDT", "9986.9005")


async def main(mode):
    addresses = watch_addresses()
    redirect()
    # Otherwise a warning starts the whole application, with its telemetry.
    HummingbotLogger.is_testing_mode = staticmethod(lambda: True)
    if mode == "spot":
        connector = BinanceExchange(KEY, SECRET, trading_pairs=[PAIR])
    else:
        keys = {"binance_perpetual_api_key": KEY, "binance_perpetual_api_secret": SECRET}
        connector = BinancePerpetualDerivative(**keys, trading_pairs=[PAIR])
    connector.LONG_POLL_INTERVAL = 5.0  # instead of two minutes
    trader = Trader(connector)
    with Clock(ClockMode.REALTIME) as clock:
        clock.add_iterator(connector)
        running = asyncio.create_task(clock.run())
        await until(lambda: connector.ready, "ready connector")
        assert connector.trading_rules[PAIR].min_notional_size == 5
        await (spot(trader) if mode == "spot" else perpetual(trader, mode))
        running.cancel()
        await asyncio.wait([running])
    assert addresses == {("127.0.0.1", urlsplit(URL).port)}, addresses
    assert not [name for name in sys.modules if re.search("rate_oracle|metrics_collector", name)]


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    asyncio.run(main(sys.argv[1]))
