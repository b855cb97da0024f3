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

_ORDERED, _WITH_TRADES = kinds_of(LiquidationOrdered), kinds_of(LiquidationOrdered, Trade)


def forced_orders(batches: Sequence[EventBatch]) -> dict[int, str]:
    """LIQUIDATION or DELEVERAGING by order id. Such an order ends in the batch where it begins."""
    found = {}
    for batch in having(batches, _ORDERED):
        for _, _, event in batch.of_kinds(_WITH_TRADES):
            if isinstance(event, LiquidationOrdered):
                found[event.order_id] = LIQUIDATION
            elif isinstance(event, Trade) and is_dark(event.buy.flags):
                ids = event.buy.order_id, event.sell.order_id
                if min(ids) in found:
                    found.setdefault(max(ids), DELEVERAGING)  # unless it offsets a hedge
    return found


def perpetual_closings(
    batch: EventBatch, directory: Directory | None = None
) -> Iterator[OrderState]:
    """The forced orders in perpetuals that traded, each as of its last fill.

    Without a `directory` it goes by their source, which from rules version 11 the liquidation of a
    margin account has too.
    """
    forced, last = forced_orders([batch]), {}
    for _, _, event in batch.of_kinds(_WITH_TRADES) if forced else ():
        if isinstance(event, Trade) and (
            directory is None or directory.perpetual(event.instrument_id)
        ):
            last.update({order.order_id: order for order in (event.buy, event.sell)})
    return (order for key, order in last.items() if key in forced and order.source)
