"""Indexes of open orders by owner and instrument, for mass cancels and queries.

An order is in all of them from the moment it rests until it is done, also while a replace has taken
it out of its queue. Order ids rise, so each index is in entry order.
"""

from __future__ import annotations

from collections.abc import Iterable

from exchange.engine.reference.book.order import Order


class OpenOrders:
    """The engine's open orders, indexed by id, member, account, instrument and session."""

    __slots__ = ("by_account", "by_id", "by_instrument", "by_member", "by_session")

    def __init__(self) -> None:
        self.by_id: dict[int, Order] = {}
        self.by_member: dict[int, dict[int, Order]] = {}
        self.by_account: dict[int, dict[int, Order]] = {}
        self.by_instrument: dict[int, dict[int, Order]] = {}
        self.by_session: dict[int, dict[int, Order]] = {}

    def add(self, order: Order) -> None:
        """Index an order that begins to rest."""
        order_id = order.order_id
        self.by_id[order_id] = order
        self.by_member.setdefault(order.member_id, {})[order_id] = order
        self.by_account.setdefault(order.account_id, {})[order_id] = order
        self.by_instrument.setdefault(order.instrument_id, {})[order_id] = order
        if order.session_id:
            self.by_session.setdefault(order.session_id, {})[order_id] = order

    def discard(self, order: Order) -> None:
        """Remove a finished order. One that never rested is not indexed, and is ignored."""
        order_id = order.order_id
        if self.by_id.pop(order_id, None) is None:
            return
        del self.by_member[order.member_id][order_id]
        del self.by_account[order.account_id][order_id]
        del self.by_instrument[order.instrument_id][order_id]
        if order.session_id:
            session_orders = self.by_session[order.session_id]
            del session_orders[order_id]
            if not session_orders:
                del self.by_session[order.session_id]

    def has_any(self, instrument_id: int) -> bool:
        return bool(self.by_instrument.get(instrument_id))

    def of_session(self, session_id: int) -> list[Order]:
        """Open orders entered over a session, by order_id."""
        return _by_order_id(self.by_session.get(session_id, {}).values())

    def of_instruments(self, instrument_ids: Iterable[int]) -> list[Order]:
        """Open orders of several instruments, by order_id."""
        no_orders: dict[int, Order] = {}
        return _by_order_id(
            order
            for instrument_id in instrument_ids
            for order in self.by_instrument.get(instrument_id, no_orders).values()
        )

    def select(
        self, *, member_id: int = 0, account_id: int = 0, instrument_id: int = 0, side: int = 0
    ) -> list[Order]:
        """Open orders that pass every filter (0 = any), by order_id.

        It walks the smallest index that a filter names, so only a call without filters visits all.
        """
        no_orders: dict[int, Order] = {}
        indexes = []
        if member_id:
            indexes.append(self.by_member.get(member_id, no_orders))
        if account_id:
            indexes.append(self.by_account.get(account_id, no_orders))
        if instrument_id:
            indexes.append(self.by_instrument.get(instrument_id, no_orders))
        candidates = min(indexes, key=len) if indexes else self.by_id
        return _by_order_id(
            order
            for order in candidates.values()
            if member_id in (0, order.member_id)
            and account_id in (0, order.account_id)
            and instrument_id in (0, order.instrument_id)
            and side in (0, order.side)
        )


def _by_order_id(orders: Iterable[Order]) -> list[Order]:
    return sorted(orders, key=lambda order: order.order_id)
