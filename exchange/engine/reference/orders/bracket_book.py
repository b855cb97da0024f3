"""The bracket exits that still follow their entries (R3.7); the rules are in `brackets.py`."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.book.order import Order


class BracketExit(msgspec.Struct, gc=False):
    """An exit order of a bracket, with its sibling and the entry's fills that it must cover.

    `limit_qty` is the most that it grows to; 0 = it follows every fill.
    """

    parent_id: int
    order_id: int
    sibling_id: int
    due_qty: int
    limit_qty: int = 0


class BracketBook:
    """The exit orders of all open brackets, by their entry order.

    `touched` maps the entries to revisit to whether an exit has executed.
    """

    def __init__(self) -> None:
        self.exits: dict[int, list[BracketExit]] = {}
        self.touched: dict[int, bool] = {}

    def add(self, order: Order, row: BracketExit) -> None:
        """Let an exit follow its entry."""
        order.parent_id = row.parent_id
        self.exits.setdefault(row.parent_id, []).append(row)

    def row_of(self, order: Order) -> BracketExit | None:
        """The row of an exit that follows its entry."""
        rows = self.exits.get(order.parent_id, ())
        return next((row for row in rows if row.order_id == order.order_id), None)

    def take_due(self, order: Order, qty: int) -> int:
        """The bracket's position has shrunk; return how much of that an exit had covered."""
        row = self.row_of(order)
        if row is None:
            return qty
        taken = min(row.due_qty, qty)
        row.due_qty -= taken
        return qty - taken

    def note(self, order: Order, executed_qty: int = 0) -> None:
        """Any order executed or changed; if it is part of a bracket, that must be revisited."""
        if order.parent_id:
            self.touched[order.parent_id] = self.touched.get(order.parent_id) or executed_qty > 0
        for row in self.exits.get(order.order_id, ()):
            row.due_qty += executed_qty
            self.touched.setdefault(order.order_id, False)
