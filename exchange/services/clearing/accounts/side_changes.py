"""Finds which position sides the trades, transfers and busts of an engine command change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import permutations, takewhile

from exchange.model.event import Event, OrderState, Trade
from exchange.model.money.perpetual import PositionSideChanged
from exchange.model.money.risk_event import PositionAdjusted, TradeBusted, TradeCorrected
from exchange.services.clearing.accounts.forced_trades import stored_flags
from exchange.services.clearing.books.lot_sides import HEDGE_FLAG, SIDE_MOVE, trade_side
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.shard_events import book_id


class SideChanges:
    """Finds which hedge-mode positions, long or short, an engine command has changed.

    Only an account in hedge mode has `PositionSideChanged`, and it has one for every change.

    That also holds while the shards disagree on an account's mode.
    """

    def __init__(self, books: ClearingBooks, shard: int, events: Sequence[Event]) -> None:
        self._books, self._shard, self._events = books, shard, events
        keys = (self._key(x) for x in events if isinstance(x, PositionSideChanged))
        self._hedged = {key: books.sides_of(*key) for key in keys}  # before the command
        self._adjusted: dict[tuple[int, int], list[int]] = {}
        for place, event in enumerate(events if self._hedged else ()):
            if isinstance(event, PositionAdjusted) and self._key(event) in self._hedged:
                self._adjusted.setdefault(self._key(event), []).append(
                    self._side_beside(place, event)
                )

    def flags(self, order: OrderState, key: int) -> int:
        """The flags to store for an order that has traded an instrument."""
        return stored_flags(order) | (HEDGE_FLAG if (order.account_id, key) in self._hedged else 0)

    def next_adjusted(self, account: int, key: int) -> int:
        """The side of a position's next `PositionAdjusted`."""
        sides = self._adjusted.get((account, key))
        return sides.pop(0) if sides else 0

    def note_revision(self, event: TradeBusted | TradeCorrected) -> None:
        """Before a revision is booked: move lots where the engine changes another side.

        It does so if the trade's side has too little left, or if the mode has changed since.
        """
        books, key = self._books, event.instrument_id
        old = books.history.trade(event.trade_id) if key in books.market.perpetuals else None
        if old is None:
            return
        change = (event.qty if isinstance(event, TradeCorrected) else 0) - old.qty
        for account in sorted({old.buyer, old.seller}):
            lacking = Counter[int]()
            for party, sign in ((old.buyer, 1), (old.seller, -1)):
                if party == account:
                    lacking[trade_side(old, sign)] -= sign * change
            lacking.update(self._revised(account, key) or {0: -lacking.total()})
            for source, target in permutations(sorted(lacking), 2):
                if (qty := min(-lacking[source], lacking[target])) > 0:
                    lacking.update({source: qty, target: -qty})
                    leg = Leg(account, f"#{key}", 0)
                    cost = books.market.cost(leg.unit, qty, old.price)
                    books.record(SIDE_MOVE, f"{source} {target} {qty}", leg, cost)

    def _revised(self, account: int, key: int) -> dict[int, int]:
        """What a revision adds to each side. Trades that it sets off do not count."""
        before = self._hedged.get((account, key), {})
        return {
            x.position_side: x.qty - before.get(x.position_side, (0, 0))[0]
            for x in takewhile(lambda x: not isinstance(x, Trade), self._events)
            if isinstance(x, PositionSideChanged) and self._key(x) == (account, key)
        }

    def _side_beside(self, place: int, own: PositionAdjusted) -> int:
        """A transfer reports the side just before the position, a delisting just after."""
        for other in self._events[max(place - 1, 0) : place + 2]:
            if isinstance(other, PositionSideChanged) and self._key(other) == self._key(own):
                return other.position_side
        return 0

    def _key(self, event: PositionSideChanged | PositionAdjusted) -> tuple[int, int]:
        return event.account_id, book_id(self._books, self._shard, event.instrument_id)
