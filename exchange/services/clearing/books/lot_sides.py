"""The position side of stored trades and journal rows. Each side has its own tax lots.

Side 0 is one-way mode. A row keeps the side of its time, whatever the account's mode is later.
"""

from __future__ import annotations

from exchange.model.enums import Side
from exchange.model.orders.position_side import position_side_of
from exchange.services.clearing.books.records import AccountJournalRow, TradeRow

HEDGE_FLAG = 1 << 28
"""Among the stored flags of an order in hedge mode. It is below the marks of forced orders."""

SIDE_MOVE = "lot side"
"""The journal kind that moves lots between sides. Its detail is "SOURCE TARGET QUANTITY"."""


def trade_side(trade: TradeRow, sign: int) -> int:
    """The position side of the buyer (1) or the seller (-1)."""
    side, flags = (Side.BUY, trade.buy_flags) if sign > 0 else (Side.SELL, trade.sell_flags)
    return position_side_of(side, flags) if flags and flags & HEDGE_FLAG else 0


def instruction(side: int) -> str:
    """The `AccountJournalRow.lots` of a row that changes a position side."""
    return f"side {side:d}" if side else ""


def entry_side(entry: AccountJournalRow) -> int:
    """The position side that a journal row changes."""
    word, _, side = (entry.lots or "").partition(" ")
    return int(side) if word == "side" else 0
