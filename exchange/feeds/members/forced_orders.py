"""Finds the orders that the venue entered to liquidate or deleverage an account."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import OrderState, Trade
from exchange.model.market.dark import is_dark
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.orders.forced import DELEVERAGING, LIQUIDATION

_ORDERED = kinds_of(LiquidationOrdered)
_WITH_TRADES = kinds_of(LiquidationOrdered, Trade)


def forced_orders(batches: Sequence[EventBatch]) -> dict[int, str]:
    """LIQUIDATION or DELEVERAGING by order id. Such an order ends in the batch where it begins."""
    reasons = {}
    for batch in having(batches, _ORDERED):
        for _, _, event in batch.of_kinds(_WITH_TRADES):
            if isinstance(event, LiquidationOrdered):
                reasons[event.order_id] = LIQUIDATION
            elif isinstance(event, Trade) and is_dark(event.buy.flags):
                order_ids = event.buy.order_id, event.sell.order_id
                if min(order_ids) in reasons:
                    # The other side is deleveraged, unless it is the liquidated leg of a hedge.
                    reasons.setdefault(max(order_ids), DELEVERAGING)
    return reasons


def perpetual_closings(
    batch: EventBatch, directory: Directory | None = None
) -> Iterator[OrderState]:
    """The forced orders in perpetuals that traded, each as of its last fill.

    Without a `directory` they are recognised by having a source. From rules version 11, that also
    matches the liquidation of a margin account.
    """
    forced = forced_orders([batch])
    last_states = {}
    if forced:
        for _, _, event in batch.of_kinds(_WITH_TRADES):
            if not isinstance(event, Trade):
                continue
            if directory is None or directory.perpetual(event.instrument_id):
                last_states[event.buy.order_id] = event.buy
                last_states[event.sell.order_id] = event.sell
    return (order for order in last_states.values() if order.order_id in forced and order.source)
