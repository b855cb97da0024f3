"""Reservations (R8): the quantity and value of open orders, per account and instrument.

An order reserves its open quantity, and the notional of that quantity in cash units. The notional
is at the order's limit, or at its protection price if it has no limit or its price may move. `hold`
is called wherever an order's open quantity or price changes. Each order remembers what it has
reserved, so the totals move by the difference. They are always exactly those of the live orders,
and a finished order reserves nothing.

Only one order of an OCO on one side can execute (R3.3), so the two together reserve the larger
quantity and the larger notional. The earlier order reserves its own, and the later one its excess.

`pre_trade.py` checks whether the account can afford them, and `valuation.py` adds the fees.
"""

from __future__ import annotations

import msgspec

from exchange.engine.reference.book.order import Order
from exchange.model.enums import Side

_BUY = Side.BUY.value


class OpenOrderTotals(msgspec.Struct, gc=False):
    """The totals of one account's open orders in one instrument, in base units and cash units."""

    buy_qty: int = 0
    sell_qty: int = 0
    buy_value: int = 0
    sell_value: int = 0


NO_EXPOSURE = OpenOrderTotals()
"""The shared totals of an account without open orders in an instrument. Never change it."""

_NO_INSTRUMENTS: dict[int, OpenOrderTotals] = {}


class OrderReservations:
    """What all accounts' open orders reserve, by account and instrument. Zeros are not stored."""

    __slots__ = ("by_account",)

    def __init__(self) -> None:
        self.by_account: dict[int, dict[int, OpenOrderTotals]] = {}

    def of(self, account_id: int, instrument_id: int) -> OpenOrderTotals:
        """An account's totals in one instrument. The caller must not change them."""
        return self.by_account.get(account_id, _NO_INSTRUMENTS).get(instrument_id, NO_EXPOSURE)

    def of_account(self, account_id: int) -> dict[int, OpenOrderTotals]:
        """An account's totals by instrument. The caller must not change them."""
        return self.by_account.get(account_id, _NO_INSTRUMENTS)

    def hold(self, order: Order, twin: Order | None, scale: int) -> None:
        """Bring an order's reservation up to date with its open quantity and price.

        Args:
            order: the order as it is now. A `leaves_qty` of 0 releases everything.
            twin: the other order of its OCO, if that is on the same side.
            scale: the instrument's cash units per price unit and base unit.
        """
        qty = value = 0
        if not order.is_suspended:
            qty = order.leaves_qty
            value = order.open_value()
        if twin is not None and twin.order_id < order.order_id:
            qty = max(qty - twin.leaves_qty, 0)
            value = max(value - twin.open_value(), 0)
        added_qty = qty - order.held_qty
        added_value = (value - order.held_value) * scale
        order.held_qty = qty
        order.held_value = value
        if not added_qty and not added_value:
            return
        by_instrument = self.by_account.setdefault(order.account_id, {})
        exposure = by_instrument.get(order.instrument_id)
        if exposure is None:
            exposure = OpenOrderTotals()
            by_instrument[order.instrument_id] = exposure
        if order.side == _BUY:
            exposure.buy_qty += added_qty
            exposure.buy_value += added_value
        else:
            exposure.sell_qty += added_qty
            exposure.sell_value += added_value
        if exposure == NO_EXPOSURE:
            del by_instrument[order.instrument_id]
            if not by_instrument:
                del self.by_account[order.account_id]
