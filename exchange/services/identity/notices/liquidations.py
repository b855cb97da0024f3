"""Notifies customers that the venue has closed their positions in perpetuals."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from exchange.feeds.members.forced_orders import perpetual_closings
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import Side
from exchange.model.orders.forced import DELEVERAGING, LIQUIDATION
from exchange.services.identity.notices.outbox import MARGIN, Notice
from exchange.services.runtime.lookups import account_names, price_text, qty_text

_WORDS = {
    LIQUIDATION: ("Position liquidated", "its equity was below the maintenance margin"),
    DELEVERAGING: ("Position deleveraged", "the market could not take a bankrupt position"),
}


def liquidation_notices(batch: EventBatch, directory: Directory) -> Iterator[tuple[int, Notice]]:
    """An account and its notice, for each position that a batch reduced by force."""
    closings = defaultdict(list)
    for order in perpetual_closings(batch, directory):
        closings[order.account_id, order.instrument_id, order.side, order.source].append(order)
    for (account_id, number, side, cause), orders in closings.items():
        qty, (subject, why) = sum(order.cum_qty for order in orders), _WORDS[cause]
        data = {
            "cause": cause,
            "symbol": directory.symbol(number),
            "side": Side(side).name.lower(),
            "qty": qty_text(directory, number, qty),
            "price": price_text(directory, number, sum(x.cum_notional for x in orders) // qty),
        }
        text = (
            f"The venue {'bought' if side == Side.BUY else 'sold'} {data['qty']} {data['symbol']} "
            f"at {data['price']} for account {account_names(directory, account_id)[1]}, because "
            f"{why}. Check your positions and open orders."
        )
        key = f"{cause}/{batch.head.ts_ns}/{orders[0].order_id}"
        yield account_id, Notice(MARGIN, subject, text, data, key)
