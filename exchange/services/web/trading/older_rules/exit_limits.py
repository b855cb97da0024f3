"""Predict the engine's checks of exits that are sent only after their entry."""

from __future__ import annotations

import asyncio

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.money.risk import BASIS_POINTS, MARKET_COLLAR_BP, RETAIL_COLLAR_BP
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS, notional
from exchange.rpc.translate.risk import account_limits_of
from exchange.services.web.gateway import Call
from exchange.services.web.market.units import Market
from exchange.services.web.problems import Problem
from exchange.services.web.trading.account import account_of


async def check_exits(
    call: Call, market: Market, entry: pb.NewOrder, exits: list[pb.NewOrder]
) -> None:
    """Raise the Problem of the first exit that the engine would reject at the present prices.

    The engine sees an exit only after the entry, and then applies RULEBOOK R8.6 and R8.7 itself.
    """
    row, client = market.instrument, call.client_on(call.ctx.shard_of(market.symbol))
    (portfolio,), (mark, touch) = await asyncio.gather(
        client.portfolios(call.member(), account_of(call)), _prices_after(call, market, entry)
    )
    limits = account_limits_of(portfolio.limits, 0)
    collar = limits.collar_bp or RETAIL_COLLAR_BP * portfolio.limits.retail
    is_bounded = limits.account_type or limits.credit_limit or collar
    reach = (collar or row.static_band_bp or MARKET_COLLAR_BP) if is_bounded else 0
    for order in exits:
        price, stop, qty = order.price, order.terms.stop_price, order.order_qty
        name = f"the exit at {market.price(price or stop)}"
        if order.side == api.SIDE_BUY:
            anchor, valued = max(mark, stop), price or max(mark, stop)
            worst = price or max(touch or mark, stop) * (BASIS_POINTS + reach) // BASIS_POINTS
            beyond = (price or touch or anchor) - anchor
        else:
            anchor, valued = min(mark or stop, stop or mark), max(price or stop, mark)
            worst = max(price, touch or mark) or stop
            beyond = anchor - (price or touch or anchor)
        if 0 < row.max_order_notional < notional(valued, qty, row.contract_multiplier):
            detail = f"{name} would be worth more than an order in {market.symbol} may be"
            raise Problem(422, "ABOVE_MAX_ORDER_NOTIONAL", detail)
        if 0 < limits.max_order_notional < (value := worst * qty * row.cash_scale):
            detail = (
                f"{name} could be worth {decimal_text(value, CASH_DECIMALS)} {row.currency}, "
                f"but the account's limit for one order is {portfolio.limits.max_order_notional}"
            )
            raise Problem(422, "ABOVE_MAX_ORDER_NOTIONAL", detail)
        if 0 < anchor * collar < beyond * BASIS_POINTS:
            detail = (
                f"an exit could trade at {market.price(price or touch)}, outside the account's "
                f"collar of {collar} bp around {market.price(anchor)}"
            )
            raise Problem(422, "PRICE_OUTSIDE_COLLAR", detail)


async def _prices_after(call: Call, market: Market, entry: pb.NewOrder) -> tuple[int, int]:
    """The last price once the entry is in, and the best price that an exit meets; 0 for none."""
    client = call.ctx.client
    row, book = await asyncio.gather(
        client.get_instrument(market.symbol), client.order_book(market.symbol, depth=1)
    )
    mark = row.last_px or row.reference_price
    if row.phase != api.PHASE_CONTINUOUS:
        return mark, 0
    bid, ask = (side[0].price if side else 0 for side in (book.bids, book.asks))
    best, own, other = (max, bid, ask) if entry.side == api.SIDE_BUY else (min, ask, bid)
    if entry.terms.stop_price:
        return mark, own
    if other and entry.price in {0, best(entry.price, other)}:
        return other, own
    return mark, best(filter(None, (own, entry.price)), default=0)
