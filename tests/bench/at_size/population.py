"""The instruments, customers and orders of a venue of a given size."""

from __future__ import annotations

import random
import uuid
from typing import NamedTuple

from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.client import new_order

BROKERS = tuple(f"broker{number}" for number in range(10))
PRICE = 100
MESSAGE = 500
"""Orders per message."""

READER = "c0"
"""The account whose pages are read. It is the first broker's, and holds the first instrument."""

_SELL, _BUY = (new_order("I", side, 1, str(PRICE)) for side in ("sell", "buy"))
_RESTS, _MISSES = (new_order("I", "buy", 1, str(PRICE - 1), tif=tif) for tif in ("day", "ioc"))
_MIX = (_SELL, _BUY, _RESTS, *[_MISSES] * 7)


class Size(NamedTuple):
    """Each instrument is held by ten accounts of each broker."""

    instruments: int

    @property
    def accounts(self):
        return 100 * self.instruments

    @property
    def users(self):
        """One for every second account."""
        return self.accounts // 2

    @property
    def orders(self):
        return 1000 * self.instruments


def broker_of(account):
    return BROKERS[account % 10]


def symbol_of(account):
    return f"I{account // 100}"


def message(size, number):
    """Orders of random accounts of one broker. Of ten, two trade, one rests and seven expire."""
    chance, orders = random.Random(number), []
    while len(orders) < MESSAGE:
        first = 100 * chance.randrange(1, size.instruments) + number % 10
        accounts = chance.sample(range(first, first + 100, 10), 10)
        orders += map(_order, _MIX, accounts, strict=False)
    return orders


def readers_trade():
    return [_order(_SELL, 10), _order(_BUY, 0)]


def _order(template, account):
    order = NewOrder()
    order.CopyFrom(template)
    order.symbol, order.account = symbol_of(account), f"c{account}"
    order.cl_ord_id = uuid.uuid4().hex
    return order
