"""The bracket exits that still follow their entries (R3.7); the rules are in `brackets.py`."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.book.order import Order


class BracketExit(msgspec.Struct, gc=False):
    """An exit, the earlier exit that it is to be linked to, and the fills it has yet to cover."""

    parent_id: int
    order_id: int
    sibling_id: int
    due_qty: int


class BracketBook:
    """Exits by entry. `touched` maps the entries to revisit to whether an exit has executed."""

    def __init__(self) -> None:
        self.exits: dict[int, list[BracketExit]] = {}
        self.touched: dict[int, bool] = {}

    def add(self, order: Order, row: BracketExit) -> None:
        """Let an exit follow its entry."""
        order.parent_id = row.parent_id
        self.exits.setdefault(row.parent_id, []).append(row)

    def note(self, order: Order, executed_qty: int = 0) -> None:
        """Any order executed or changed; if it is part of a bracket, that must be revisited."""
        if order.parent_id:
            self.touched[order.parent_id] = self.touched.get(order.parent_id) or executed_qty > 0
        for row in self.exits.get(order.order_id, ()):
            row.due_qty += executed_qty
            self.touched.setdefault(order.order_id, False)
