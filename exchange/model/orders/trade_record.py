"""What the engine needs to bust or correct a trade."""

from __future__ import annotations

from typing import Final

import msgspec

from exchange.model.layout import Layout

DARK_TRADE: Final = 4
"""Bit of `TradeRecord.day_trades` for a trade of the dark book, from rules version 9 on."""
FIRST_OF_BUY: Final = 8
FIRST_OF_SELL: Final = 16
"""Bits of the same field: that side paid its fee per order with this trade."""
FEE_IN_BASE: Final = 32
"""Bit of the same field: the buyer's fee was converted into the base asset."""


class TradeRecord(msgspec.Struct, gc=False):
    """A trade of this day as it stands after corrections; what a bust must undo.

    `status` is its `TradeStatus`, `scale` cash units per price unit and base unit, `realised` what
    the trade added to each side's result, fees what each side paid. `executed_price` and
    `executed_qty` are as it was made; `day_trades` says whose order made a day trade by it
    (`day_trades.py`).
    """

    trade_id: int
    instrument_id: int
    price: int
    qty: int
    aggressor: int
    status: int
    is_future: int
    day_trades: int
    executed_price: int
    executed_qty: int
    scale: int
    buy_order_id: int
    sell_order_id: int
    buy_account_id: int
    sell_account_id: int
    buy_realised: int
    sell_realised: int
    buy_fee: int
    sell_fee: int
    currency: str


TRADE_ROW = Layout(
    TradeRecord,
    "trade_id u64, instrument_id u32, price i64, qty i64, aggressor u8, status u8,"
    "is_future u8, day_trades u8, executed_price i64, executed_qty i64, scale u64,"
    "buy_order_id u64, sell_order_id u64, buy_account_id u32, sell_account_id u32,"
    "buy_realised i256, sell_realised i256, buy_fee i256, sell_fee i256, currency name",
)
