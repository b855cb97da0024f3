"""R18.13: in hedge mode, an order's side and position side say whether it opens or closes."""

from __future__ import annotations

from exchange.model.enums import OrderFlag, PositionSide, Side


def closes(side: int, position_side: int) -> bool:
    """Whether an order sells the long or buys the short."""
    return position_side == (PositionSide.SHORT if side == Side.BUY else PositionSide.LONG)


def position_side_of(side: int, flags: int) -> int:
    """The position side of an order in hedge mode, where all closing ones are reduce-only."""
    is_long = (side == Side.BUY) != bool(flags & OrderFlag.REDUCE_ONLY)
    return (PositionSide.LONG if is_long else PositionSide.SHORT).value


def side_holding(qty: int) -> int:
    """The position side that holds quantities of this sign."""
    return (PositionSide.LONG if qty > 0 else PositionSide.SHORT).value
