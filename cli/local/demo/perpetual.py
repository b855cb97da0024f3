"""The demo's perpetual future. Its index is the midpoint of the spot pair."""

from __future__ import annotations

import asyncio
import random

from cli.local.demo.listings_and_funds import REASON
from cli.local.demo.starter_market import MIC
from cli.local.demo.traders import DepthMaker, FairPrices, RandomTaker, log
from cli.local.own_clients import own_client
from exchange.client import AsyncClient, ClientError, decimal_price, instrument
from exchange.client.messages import Instrument, MarginTier, Mark, PerpetualTerms
from exchange.model.units import NS_PER_S, PRICE_SCALE

SYMBOL, SPOT = "BTC-PERP", "BTC-USD"
DEALER, CUSTOMER, FUND = "mm4", "fund5", "insurance"
WALLETS = {DEALER: "100000000", CUSTOMER: "100000000", "alice": "10000", "bob": "10000"}
TIERS = (("250000", 50, "0.01"), ("2500000", 20, "0.025"), ("500000000", 10, "0.05"))
STEP_S, RETRY_S = 1.0, 3.0
INDEX_VALID_NS = 60 * NS_PER_S


async def list_perpetual(client: AsyncClient) -> None:
    """List the perpetual with funding every five minutes, and fill the fund and the wallets."""
    for member in (DEALER, CUSTOMER, FUND):
        await client.create_member(member)
        for shard in (await client.shard_clients()).values():
            await shard.adjust_cash(
                member, member, "USD", WALLETS.get(member, "1000000"), reason=REASON
            )
    row = instrument(
        SYMBOL, "future", currency="USD", mic=MIC, tick_size="0.1", lot_size="0.001", qty_decimals=3
    )
    row.reference_price = await _index(client) // row.tick_size * row.tick_size
    await client.create_instrument(row)
    terms = PerpetualTerms(
        symbol=SYMBOL,
        insurance_member=FUND,
        tiers=[
            MarginTier(notional_cap=cap, max_leverage=most, maintenance_rate=rate)
            for cap, most, rate in TIERS
        ],
        default_leverage=10,
        funding_interval_ns=300 * NS_PER_S,
        interest_rate="0.00001",
        impact_notional="10000",
    )
    await client.set_perpetual(terms)
    await client.open_session(SYMBOL)
    for member, amount in WALLETS.items():
        await client.move_margin(SYMBOL, amount, member=member, account=member)


async def trade_perpetual(endpoints: str, seed: int) -> None:
    """Once the demo has listed it, supply its index and trade it until canceled."""
    async with own_client(endpoints) as client:
        while True:
            try:
                if await _is_staged(client):
                    await _trade(endpoints, client, await client.get_instrument(SYMBOL), seed)
            except ClientError as error:
                log.warning("%s: %s", DEALER, error)
            await asyncio.sleep(RETRY_S)


async def _is_staged(client: AsyncClient) -> bool:
    if all(member.name != CUSTOMER for member in await client.list_members()):
        return False
    return bool((await client.perpetual_account(CUSTOMER, member=CUSTOMER)).wallets)


async def _trade(endpoints: str, operator: AsyncClient, row: Instrument, seed: int) -> None:
    chance = random.Random(seed)
    prices = FairPrices([row], chance)
    depth, taker = DepthMaker(prices, chance), RandomTaker(prices, chance)
    async with (
        own_client(endpoints, DEALER) as dealer,
        own_client(endpoints, CUSTOMER) as customer,
        dealer.order_session(cancel_on_disconnect=True) as quoting,
        customer.order_session() as taking,
    ):
        while True:
            index = await _index(operator)
            prices.follow(row, index / PRICE_SCALE)
            mark = Mark(symbol=SYMBOL, index_price=str(decimal_price(index)))
            await operator.set_marks([mark], INDEX_VALID_NS)
            depth.keep_only({order.cl_ord_id for order in await dealer.list_orders(live_only=True)})
            await quoting.send(depth())
            await taking.send(taker())
            await asyncio.sleep(STEP_S)


async def _index(client: AsyncClient) -> int:
    book = await client.order_book(SPOT, depth=1)
    if book.bids and book.asks:
        return (book.bids[0].price + book.asks[0].price) // 2
    spot = await client.get_instrument(SPOT)
    return spot.last_px or spot.reference_price
