"""Mistakes in an order list that are refused before it is sent.

No check reads the market, so a retry passes whenever the first attempt did.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import combinations
from typing import TYPE_CHECKING

import click

from exchange.model.enums import OrdType, Side

if TYPE_CHECKING:
    from exchange.api.v1.order_service_pb2 import NewOrder

_ROLES = _STOP, _ENTRY, _PROFIT = "stop", "entry", "take-profit"
"""From the lowest price to the highest, if the exits sell."""
_TAKES_PROFIT: set[int] = {OrdType.LIMIT, OrdType.MARKET_IF_TOUCHED, OrdType.LIMIT_IF_TOUCHED}


def check_links(orders: Sequence[NewOrder]) -> None:
    """Refuse two exits of which the second does not name the first."""
    match orders:
        case [_, first, second] if second.terms.oco_cl_ord_id != first.cl_ord_id:
            raise click.UsageError(
                "the two exits are not linked: give the first `--cl-ord-id ID` and the second "
                "`--oco ID`, so that one cancels the other"
            )


def check_prices(orders: Sequence[NewOrder], show: Callable[[int], str]) -> None:
    """Refuse a stop or take-profit on the wrong side of the entry, or of the other."""
    side, first = orders[-1].side, orders[0]
    prices = [
        (_PROFIT if one.ord_type in _TAKES_PROFIT else _STOP, one.terms.stop_price or one.price)
        for one in orders
        if one.side == side
    ]
    if orders[-1].terms.parent_cl_ord_id and first.side != side:
        prices.append((_ENTRY, first.price or first.terms.stop_price))
    prices.sort(key=lambda one: _ROLES.index(one[0]))
    sign, where = (1, "below") if side == Side.SELL.value else (-1, "above")
    for (role, price), (other, bound) in combinations(prices, 2):
        if role != other and price and bound and sign * (bound - price) <= 0:
            raise click.UsageError(
                f"the {role} at {show(price)} must be {where} the {other} at {show(bound)}; "
                "are the prices swapped?"
            )
