"""Find the recorded prices that affect no trader of a test venue, which a replay can skip."""

from __future__ import annotations

import math
from collections.abc import Collection
from decimal import Decimal

from exchange.backtest import messages as m
from exchange.backtest.live.quotes import guests_of
from exchange.backtest.mirror import MAKER
from exchange.client import AsyncClient
from exchange.client.messages import Order
from exchange.model.enums import OrdType, TimeInForce
from exchange.model.notation.price_scale import PriceScale

Ranges = dict[str, tuple[int, float]]
"""By symbol, the nearest prices below and above the market at which an order acts."""
_STOPS = {OrdType.STOP, OrdType.STOP_LIMIT, OrdType.MARKET_IF_TOUCHED, OrdType.LIMIT_IF_TOUCHED}


async def quiet_ranges(
    operator: AsyncClient, contracts: Collection[m.Contract], symbols: Collection[str]
) -> Ranges:
    """For each symbol, the price range in which no order acts.

    There are none while a position or an order depends on every price.
    """
    on_margin = {one.symbol for one in contracts if one.kind != "spot"}
    if on_margin and await _is_held(operator, on_margin):
        return {}
    orders = [x for x in await operator.list_orders(live_only=True) if x.member != MAKER]
    if not all(_is_fixed(one, has_mark=one.symbol in on_margin) for one in orders):
        return {}
    ranges: Ranges = dict.fromkeys(symbols, (0, math.inf))
    for symbol in sorted(ranges.keys() & {one.symbol for one in orders}):
        scale = PriceScale.of(await operator.get_instrument(symbol))
        guests = guests_of([one for one in orders if one.symbol == symbol], scale, Decimal(1))
        ranges[symbol] = (
            max((one.price for one in guests if one.awaits_fall), default=0),
            min((one.price for one in guests if not one.awaits_fall), default=math.inf),
        )
    return ranges


async def _is_held(operator: AsyncClient, symbols: Collection[str]) -> bool:
    for member in await operator.list_members():
        for own in await operator.portfolios(member.name) if member.name != MAKER else ():
            if any(row.symbol in symbols and (row.qty or row.long_qty) for row in own.holdings):
                return True
    return False


def _is_fixed(order: Order, *, has_mark: bool) -> bool:
    """Whether an order acts only at its own price. A stop may watch the mark instead of trades."""
    kind = int(order.ord_type)
    is_lasting = int(order.time_in_force) == TimeInForce.GTC
    return is_lasting and (kind == OrdType.LIMIT or (kind in _STOPS and not has_mark))
