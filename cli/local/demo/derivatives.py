"""The demo's future, option chain and bond, and the member that quotes them."""

from __future__ import annotations

import asyncio
import math
import random
import time
from datetime import UTC, datetime, timedelta
from functools import partial

from cli.local.demo.starter_market import MIC
from cli.local.demo.traders import SIDES, log
from cli.local.own_clients import own_client
from exchange.client import AsyncClient, ClientError, Command, cancel_order, instrument, new_order
from exchange.client.messages import AccountLimits, Instrument
from exchange.model.enums import OptionType
from exchange.model.units import DAY_NS, PRICE_SCALE
from exchange.services.clearing.risk.black import black_price

DEALER, CUSTOMER, STOCK = "mm3", "fund3", "DEF"
STRIKES = ("170", "180", "190")
VOLATILITY, CARRY = 0.25, 0.04
QUOTE_S, QUOTE_QTY = 10.0, 20


def mid_month(months: int) -> datetime:
    """A Wednesday of a later month that is no common holiday."""
    now = datetime.now(UTC)
    year, month = divmod(now.year * 12 + now.month - 1 + months, 12)
    day = datetime(year, month + 1, 12, 20, tzinfo=UTC)
    return day + timedelta((2 - day.weekday()) % 7)


async def list_derivatives(client: AsyncClient) -> None:
    """List the derivatives, and give the dealer, its customer and alice margin accounts."""
    for member, account in ((DEALER, DEALER), (CUSTOMER, CUSTOMER), ("alice", "margin")):
        await (
            client.create_member(member)
            if member == account
            else client.create_account(member, account)
        )
        limits = AccountLimits(
            account_type="ACCOUNT_TYPE_MARGIN", initial_margin_bp=5000, maintenance_margin_bp=2500
        )
        await client.set_account_limits(member, account, limits)
        for shard in (await client.shard_clients()).values():
            cash = "100000000" if member == account else "250000"
            await shard.adjust_cash(member, account, "USD", cash, reason="demo funding")
    expiry, spot = mid_month(3), await _spot(client)
    listed = partial(instrument, currency="USD", mic=MIC, tick_size="0.01")
    contract = partial(listed, contract_multiplier=100, expiry_time=expiry)
    rows = [
        contract(f"{STOCK}-FUT", "future"),
        listed(
            f"{STOCK}-BOND",
            "bond",
            face_value=1000,
            coupon="4.25",
            coupons_per_year=2,
            day_count="30/360",
            expiry_time=mid_month(62),
            reference_price="98.5",
        ),
    ]
    rows += [
        contract(
            f"{STOCK}-{kind[0].upper()}{strike}",
            "option",
            underlying=STOCK,
            strike_price=strike,
            option_type=kind,
        )
        for strike in STRIKES
        for kind in ("call", "put")
    ]
    for row in rows:
        row.reference_price = _fair(row, spot)
        await client.create_instrument(row)
        await client.open_session(row.symbol)


async def quote_derivatives(endpoints: str) -> None:
    """Quote around model prices, with a trade now and then, until cancelled."""
    async with (
        own_client(endpoints, DEALER) as dealer,
        own_client(endpoints, CUSTOMER) as customer,
    ):
        while True:
            try:
                if await _quoted(dealer):
                    await _quote(dealer, customer)
            except ClientError as error:
                log.warning("%s: %s", DEALER, error)
            await asyncio.sleep(QUOTE_S)


async def _quote(dealer: AsyncClient, customer: AsyncClient) -> None:
    quotes: list[Command] = []
    async with (
        dealer.order_session(cancel_on_disconnect=True) as quoting,
        customer.order_session() as taking,
    ):
        while rows := await _quoted(dealer):
            spot, cancels = await _spot(dealer), [cancel_order(one.cl_ord_id) for one in quotes]
            quotes = [
                new_order(row.symbol, side, QUOTE_QTY, _fair(row, spot, 2 * sign))
                for row in rows
                for side, sign in SIDES.items()
            ]
            await quoting.send(cancels + quotes)
            side, sign = random.choice(list(SIDES.items()))
            traded = [row for row in rows if not row.last_px] or random.choices(rows, k=2)
            await taking.send(
                new_order(x.symbol, side, 1, _fair(x, spot, -2 * sign), tif="IOC") for x in traded
            )
            await asyncio.sleep(QUOTE_S)


async def _quoted(client: AsyncClient) -> list[Instrument]:
    own = (row for row in await client.list_instruments() if row.symbol.startswith(f"{STOCK}-"))
    return [row for row in own if row.expiry_time.ToNanoseconds() > time.time_ns()]


async def _spot(client: AsyncClient) -> float:
    stock = await client.get_instrument(STOCK)
    return (stock.last_px or stock.reference_price) / PRICE_SCALE


def _fair(row: Instrument, spot: float, ticks: int = 0) -> int:
    """The forward price, or Black's formula on it, plus some ticks."""
    years = max(row.expiry_time.ToNanoseconds() - time.time_ns(), 1) / (365 * DAY_NS)
    price = (
        row.reference_price / PRICE_SCALE if row.HasField("bond") else spot * (1 + CARRY * years)
    )
    if row.HasField("option"):
        is_call = int(row.option.option_type) == OptionType.CALL
        price = black_price(
            price,
            row.option.strike_price / PRICE_SCALE,
            VOLATILITY * math.sqrt(years),
            is_call=is_call,
        )
    return (max(round(price * PRICE_SCALE / row.tick_size), 3) + ticks) * row.tick_size
