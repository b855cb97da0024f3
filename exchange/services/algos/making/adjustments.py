"""What changes a hosted maker's position or profit, other than its fills."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from exchange.model.batches.event_scan import kinds_of
from exchange.model.command import CommandKind
from exchange.model.event import AdminAccepted
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.money.risk_event import (
    CashAdjusted,
    PositionAdjusted,
    TradeBusted,
    TradeCorrected,
    VariationSettled,
)
from exchange.services.algos.making.quoter import Quoter
from exchange.services.algos.venues.retries import POLL_S
from exchange.services.runtime import Shard
from exchange.services.runtime.cluster.connections import PRIMARY
from exchange.services.runtime.cluster.reference_data import QUIET_MS
from exchange.services.runtime.cluster.venue_directory import local_id

_KINDS = kinds_of(
    CashAdjusted, InstrumentSplit, PositionAdjusted, TradeBusted, TradeCorrected, VariationSettled
)
_MOVES = frozenset({CommandKind.EXPORT_SYMBOL, CommandKind.IMPORT_SYMBOL})


class MakerAdjustments:
    """Applies changes of position or profit other than fills to one account's hosted makers."""

    def __init__(self, shard: Shard, account_id: int, quoters: Iterable[Quoter]) -> None:
        self._shard, self._account_id = shard, account_id
        self._quoters = {local_id(each.instrument.instrument_id)[1]: each for each in quoters}
        self._dust = dict.fromkeys(self._quoters, 0)  # of a pair's asset, below one base unit

    async def load(self, least_seq: int) -> int:
        """Give the quoters their positions. Returns the last event that those include."""
        engine, position = await self._shard.snapshot()
        while position.seq < least_seq:  # from a standby that lags
            await asyncio.sleep(POLL_S)
            engine, position = await self._shard.snapshot()
        if portfolio := engine.portfolio(self._account_id):
            for holding in portfolio.holdings:
                if quoter := self._quoters.get(holding.instrument_id):
                    quoter.inventory += holding.qty
            for balance in portfolio.balances:
                self._add_asset(balance.currency, balance.cash)
        return position.seq

    async def follow(self, after: int) -> None:
        """Apply later events until cancelled. A symbol's move changes nobody's position."""
        pages = self._shard.events(after, kinds=_KINDS, quiet_ms=QUIET_MS, prefer=PRIMARY)
        async for page in pages:
            for batch in page.batches:
                moves = {
                    command_no
                    for _, command_no, event in batch.events
                    if isinstance(event, AdminAccepted) and event.command_kind in _MOVES
                }
                for record in batch.events:
                    if record.command_no not in moves:
                        self._apply(record.event)

    def _apply(self, event: object) -> None:
        quoter = self._quoters.get(getattr(event, "instrument_id", 0))
        match event:
            case InstrumentSplit():
                self._stop_at(event)
            case CashAdjusted(account_id=self._account_id):
                self._add_asset(event.currency, event.amount)
            case PositionAdjusted(account_id=self._account_id) if quoter:
                quoter.inventory += event.qty
            case VariationSettled(account_id=self._account_id) if quoter and event.cause:
                quoter.receive(event.amount)
            case TradeBusted() | TradeCorrected() if quoter:
                self._revise(quoter, event)

    def _stop_at(self, split: InstrumentSplit) -> None:
        """Sizes and limits are in the old units, and so is the strike of an option."""
        symbol = self._shard.directory.symbol(split.instrument_id)
        for number, quoter in self._quoters.items():
            if split.instrument_id in {number, local_id(quoter.instrument.option.underlying_id)[1]}:
                quoter.breach = f"{symbol} was split {split.num} for {split.den}"

    def _add_asset(self, asset: str, amount: int) -> None:
        for number, quoter in self._quoters.items():
            listed = self._shard.directory.instrument(number)  # it may have become a pair
            if listed and listed.base_asset == asset:
                qty, self._dust[number] = divmod(self._dust[number] + amount, listed.base_scale)
                quoter.inventory += qty

    def _revise(self, quoter: Quoter, trade: TradeBusted | TradeCorrected) -> None:
        for sign, order, fee in ((1, trade.buy, trade.buy_fee), (-1, trade.sell, trade.sell_fee)):
            if order.account_id != self._account_id:
                continue
            if isinstance(trade, TradeBusted):
                quoter.fill(-sign * trade.qty, trade.price, -fee)
            else:
                former_fee = trade.former_buy_fee if sign > 0 else trade.former_sell_fee
                quoter.fill(-sign * trade.former_qty, trade.former_price, -former_fee)
                quoter.fill(sign * trade.qty, trade.price, fee)
