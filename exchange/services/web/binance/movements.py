"""What an account's execution reports do not show: its payments, and others' liquidations."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import OrderState, Trade
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.perpetual import LeverageChanged, MarginMoved, MarginWarning
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted, VariationSettled
from exchange.model.orders.forced import LIQUIDATION
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.peers.live_events import follow_live

SpotChange = CashAdjusted | PositionAdjusted | MarginMoved
FuturesChange = VariationSettled | MarginMoved | LeverageChanged | MarginWarning

EVERYONE = 0
_TRADES = kinds_of(Trade)


class Movement[Change](NamedTuple):
    """A change of an account that no execution report shows, such as a payment.

    `symbol` is that of a position.
    """

    ts_ns: int
    change: Change
    symbol: str


class _Reader(NamedTuple):
    """One stream's subscription to an account's payments: its start and its queue."""

    after: dict[Shard, int]
    queue: deque[Movement[Any]]


class Movements[Change]:
    """Feeds accounts' payments to Binance's user data streams.

    It follows every shard once for the whole process, from its first reader on.
    """

    def __init__(self, ctx: Context[Any], *events: type[Any]) -> None:
        self._ctx, self._kinds = ctx, kinds_of(*events)
        self._is_following = False
        self._readers: defaultdict[int, dict[object, _Reader]] = defaultdict(dict)

    @asynccontextmanager
    async def of(self, account_id: int) -> AsyncIterator[deque[Movement[Change]]]:
        """A queue that receives an account's movements from now on."""
        await self._ctx.sync()
        after = {shard: shard.directory_position.seq for shard in self._ctx.shards}
        if not self._is_following:
            self._is_following = True
            for shard, seq in after.items():
                self._ctx.spawn(follow_live(shard, seq, self._kinds, self._take))
        handle, reader = object(), _Reader(after, deque())
        self._readers[account_id][handle] = reader
        try:
            yield reader.queue
        finally:
            del self._readers[account_id][handle]
            if not self._readers[account_id]:
                del self._readers[account_id]

    def _take(self, shard: Shard, batch: EventBatch) -> None:
        event: Any
        for seq, _, event in batch.of_kinds(self._kinds):
            # What moves between shards stays in the account.
            if getattr(event, "operator", "") != SHARD_OPERATOR:
                symbol = shard.directory.symbol(getattr(event, "instrument_id", 0))
                self._deliver(
                    shard, seq, event.account_id, Movement(batch.head.ts_ns, event, symbol)
                )

    def _deliver(self, shard: Shard, seq: int, account_id: int, movement: Movement[Any]) -> None:
        for reader in self._readers.get(account_id, {}).values():
            if seq > reader.after[shard]:
                reader.queue.append(movement)


class Liquidations(Movements[tuple[OrderState, int, int]]):
    """Feeds all liquidation fills to Binance's public stream: order, price and quantity.

    They are published under EVERYONE.
    """

    def __init__(self, ctx: Context[Any]) -> None:
        super().__init__(ctx, LiquidationOrdered)

    def _take(self, shard: Shard, batch: EventBatch) -> None:
        trade: Any
        for seq, _, trade in batch.of_kinds(_TRADES):
            for order in (trade.buy, trade.sell):
                if order.source == LIQUIDATION:
                    fill, symbol = (
                        (order, trade.price, trade.qty),
                        shard.directory.symbol(trade.instrument_id),
                    )
                    self._deliver(shard, seq, EVERYONE, Movement(batch.head.ts_ns, fill, symbol))
