"""Follow what positions in perpetuals cost, and how much of each balance is their margin."""

from __future__ import annotations

from exchange.model.event import Event
from exchange.model.money.perpetual import (
    LeverageChanged,
    MarginMoved,
    MarginWarning,
    PaymentCause,
    PositionSideChanged,
)
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.services.clearing.accounting import pools
from exchange.services.clearing.amounts import value_at
from exchange.services.clearing.books import insured_losses
from exchange.services.clearing.books.open_state import ClearingBooks

PAYMENTS = {cause.value: cause.name.lower().replace("_", " ") for cause in PaymentCause}
"""The journal kind of each cause."""
_OF_POOLS = LeverageChanged, MarginMoved, MarginWarning


class MarginPools:
    """Follows the cost and margin of positions in perpetuals through one command's events.

    Trades are counted where they are cleared.
    """

    def __init__(self, books: ClearingBooks) -> None:
        self._books = books
        self._is_funds_turn = False
        self._pool_owner = 0

    def follow(self, event: Event) -> None:
        """Apply an event that has the books' ids."""
        books, market = self._books, self._books.market
        if isinstance(event, _OF_POOLS):
            pools.follow(books, event)
        match event:
            case PositionSideChanged(account_id=account, instrument_id=key):
                books.put_side(account, key, event.position_side, (event.qty, event.cost))
            case MarginMoved(isolated=0):
                books.add_margin(event.account_id, event.instrument_id, event.amount)
            case PositionAdjusted(instrument_id=key) if key in market.perpetuals:
                cost = event.qty * value_at(market.instruments[key], event.price)
                books.count_perpetual(event.account_id, key, cost, 0)
            case VariationSettled() if self._is_funds_turn:  # the fund is ordinary cash
                self._is_funds_turn = False
                if event.cause == PaymentCause.INSURANCE:
                    insured_losses.note(books, self._pool_owner, event)
            case VariationSettled(instrument_id=key, amount=amount):
                self._pool_owner = event.account_id
                self._is_funds_turn = event.cause not in {0, PaymentCause.FUNDING}
                books.count_perpetual(event.account_id, key, 0 if event.cause else amount, amount)
