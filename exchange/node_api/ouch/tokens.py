"""What a login must know about tokens that the engine's client order ids no longer show."""

from __future__ import annotations

import re

from exchange.model.event import CancelRejected, OrderState

TOKENS_MAX = 100_000
ADOPTED_MAX = 200

Adoption = tuple[int, int, str]
"""An order id, the event from which another interface has renamed it, and its last id here."""


class ReplacedTokens:
    """The order tokens of an OUCH connection that may have been replaced.

    OUCH ignores a request under such a token, while the engine takes an order's earlier ids. Only
    these tokens need a look at the order first.

    Attributes:
        has_unseen: the login may have an order that this connection did not enter.
    """

    def __init__(self) -> None:
        self._doubtful: set[bytes] = set()
        self._present: set[bytes] = set()
        self._is_complete, self.has_unseen = True, False

    def is_doubtful(self, token: bytes) -> bool:
        """Whether a token could name an order that now has another."""
        return token in self._doubtful or not (self._is_complete or token in self._present)

    def doubt(self, *tokens: bytes) -> None:
        """Note the tokens of a replace, whose outcome is open."""
        if len(self._doubtful) >= TOKENS_MAX:
            self._doubtful.clear()
            self._is_complete = False
        self._doubtful.update(tokens)
        self._present.difference_update(tokens)

    def doubt_all(self) -> None:
        """Note that any token may have been replaced."""
        self._is_complete = False
        self._present.clear()

    def doubt_unseen(self) -> None:
        """Note that there is an order whose earlier tokens are not known."""
        self._is_complete, self.has_unseen = False, True

    def confirm(self, token: bytes) -> None:
        """Note an order's present token."""
        if len(self._present) >= TOKENS_MAX:
            self._present.clear()
        self._present.add(token)
        self._doubtful.discard(token)


class AdoptedOrders:
    """The OUCH orders that another interface has replaced. They keep their tokens in reports.

    Attributes:
        rows: oldest first. They are stored with the session, so that every replay is the same.
        since: replaces before this event were not reported, and a replay must not add them.
        ended: those that have been reported as finished. The next session drops them.
        pattern: finds the events that may be about these orders.
    """

    def __init__(self, rows: list[Adoption], since: int, ended: list[int]) -> None:
        self.rows, self.since, self.ended = rows, since, ended
        self._index()

    def add(self, order_id: int, seq: int, cl_ord_id: str) -> bool:
        """Follow an order from an event on. False if it has to leave the login instead."""
        row = order_id, seq, cl_ord_id
        if row not in self.rows and len(self.rows) < ADOPTED_MAX:
            self.rows.append(row)
            self._index()
        return row in self.rows

    def last_id(self, order: OrderState | CancelRejected, seq: int) -> str:
        """An order's last id in this login, as of an event; "" if it is not followed."""
        rows = self._by_order.get(order.order_id, ())
        return max((row for row in rows if row[1] <= seq), default=(0, 0, ""))[2]

    def note(self, order: OrderState) -> None:
        """Follow the state of one of the login's orders."""
        order_id = order.order_id
        if not order.leaves_qty and order_id in self._by_order and order_id not in self.ended:
            self.ended.append(order_id)

    def _index(self) -> None:
        self._by_order: dict[int, list[Adoption]] = {}
        for row in self.rows:
            self._by_order.setdefault(row[0], []).append(row)
        ids = b"|".join(re.escape(one.to_bytes(8, "little")) for one in self._by_order)
        self.pattern = re.compile(ids) if ids else None
