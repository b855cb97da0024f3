"""Divide a close-out of perpetuals into parts that each bring the successor's margin with them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from exchange.api.v1.perpetual_service_pb2 import PerpetualTerms
from exchange.model.market.instrument import Instrument
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.succession.account_view import AccountView, margins

Sale = tuple[int, int]
"""An account, and its signed position."""


class SalePart(NamedTuple):
    """One part of the close-out of a defaulter's perpetuals to the successor.

    `margin` is what the successor's pool needs more after these sales; it can be negative.
    """

    listed: Instrument
    sellers: list[Sale]
    margin: int


def sale_parts(
    market: ClearingMarket,
    successor: AccountView,
    terms: Mapping[str, PerpetualTerms],
    sales: Mapping[int, list[Sale]],
    prices: Mapping[int, int],
    *,
    size: int,
) -> Iterator[SalePart]:
    """Parts of up to `size` sellers. `sales` and `prices` are by instrument."""
    bought = {key: (sum(qty for _, qty in sales[key]), prices[key]) for key in sales}
    for key, whole in margins(market, successor, terms, bought).items():
        sellers, paid = _offsetting(sales[key]), 0
        for end in range(size, len(sellers) + size, size):
            needed = whole.cash
            if end < len(sellers):
                so_far = sum(qty for _, qty in sellers[:end]), prices[key]
                needed = margins(market, successor, terms, bought | {key: so_far})[key].cash
            yield SalePart(market.instruments[key], sellers[end - size : end], needed - paid)
            paid = needed


def _offsetting(sales: list[Sale]) -> list[Sale]:
    """Longs and shorts in turns, as the successor was checked only for their sum."""
    longs, shorts = ([x for x in reversed(sales) if x[1] * sign > 0] for sign in (1, -1))
    ordered, net = [], 0
    while longs or shorts:
        ordered.append((shorts if shorts and (net > 0 or not longs) else longs).pop())
        net += ordered[-1][1]
    return ordered
