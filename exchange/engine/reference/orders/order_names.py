"""The other names under which an order is found: across scopes, moves and days (R10.3, R10.4)."""

from __future__ import annotations

from exchange.engine.reference.book.order import IdKey
from exchange.model.orders.identity import EARLIER_IDS_MAX


class OrderNames:
    """Finds orders by other ids: across id scopes, moves between shards and trading days.

    Attributes:
        scopes: by member and text, the scopes other than 0 whose recent id of that text was
            accepted for an order.
        moved: by first order id, the ids that an order got here. Some may have left the engine.
        earlier: by order id, the `id_key` of each earlier id that outlived the window.
    """

    def __init__(self) -> None:
        self.scopes: dict[tuple[int, str], dict[int, None]] = {}
        self.moved: dict[int, list[int]] = {}
        self.earlier: dict[int, list[int]] = {}
        self._by_key: dict[int, int] = {}

    def add_scoped(self, key: IdKey) -> None:
        """An id was accepted for an order."""
        if key[2]:
            self.scopes.setdefault(key[:2], {})[key[2]] = None

    def drop_scoped(self, key: IdKey) -> None:
        """An id has left the recent ones."""
        if key[2] in (scopes := self.scopes.get(key[:2], {})):
            del scopes[key[2]]
            if not scopes:
                del self.scopes[key[:2]]

    def add_earlier(self, order_id: int, key: int) -> None:
        """Keep an earlier id of an order, unless it has enough. It leaves any other order."""
        if len(self.earlier.get(order_id, ())) >= EARLIER_IDS_MAX:
            return
        if former := self._by_key.get(key):
            self.earlier[former].remove(key)
        self.earlier.setdefault(order_id, []).append(key)
        self._by_key[key] = order_id

    def by_earlier(self, key: int) -> int:
        """The order of an earlier id; 0 if none."""
        return self._by_key.get(key, 0)

    def forget(self, order_id: int) -> None:
        """An order has left the engine."""
        for key in self.earlier.pop(order_id, ()):
            del self._by_key[key]
