"""Migration for a database of release 0.4.0 or older, which lacks each shard's own balances.

The books usually read them from the engines before any event depends on them. A restored backup
can be further behind than that. It gets an engine's balances, less the changes since the backup.
"""

from __future__ import annotations

from contextlib import aclosing
from itertools import groupby
from operator import attrgetter

from exchange.engine.port import Engine
from exchange.model import event as ev
from exchange.model.batches.batch import EventBatch
from exchange.model.money.perpetual import PerpetualChanged
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.services.clearing.assets.perpetuals import MarginPools
from exchange.services.clearing.books import engine_balances, shard_cash
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.shard_events import book_id, translated
from exchange.services.clearing.fold import KINDS, fees_in
from exchange.services.runtime import Position, Shard


async def count_changes(
    scratch: ClearingBooks, shard: Shard, after: Position, through: Position
) -> None:
    """Leave in a copy of the books only what a shard's balances change by between two positions."""
    for table in scratch.shard_cash, scratch.shard_margins:
        table.clear()
    if after.seq >= through.seq:
        return
    async with aclosing(shard.events(after, kinds=KINDS)) as pages:
        async for page in pages:
            for batch in page.batches:
                if batch.head.last_seq <= through.seq:
                    _count(scratch, shard.number, batch)
            if page.position.seq >= through.seq:
                return


def _count(scratch: ClearingBooks, shard: int, batch: EventBatch) -> None:
    fees = fees_in([batch])
    for _, command in groupby(batch.of_kinds(KINDS), attrgetter("command_no")):
        pools = MarginPools(scratch)
        for record in command:
            if own := translated(scratch, shard, record.event):
                _follow_terms_and_fees(scratch, shard, own, fees)
                pools.follow(own)
            shard_cash.follow(scratch, shard, record.event, (), fees)


def _follow_terms_and_fees(
    scratch: ClearingBooks, shard: int, event: ev.Event, fees: shard_cash.Fees
) -> None:
    """The fees of a trade in a perpetual are paid from its margin."""
    match event:
        case ev.InstrumentChanged(instrument=instrument):
            scratch.market.instruments.put(instrument.instrument_id, instrument)
        case PerpetualChanged(terms=terms):
            scratch.market.perpetuals.put(book_id(scratch, shard, terms.instrument_id), 0)
        case ev.Trade() | TradeBusted() | TradeCorrected():
            for key, buyer, seller, _, _, buy_fee, sell_fee in shard_cash.trades_of(event, fees):
                scratch.count_perpetual(buyer, key, 0, -buy_fee)
                scratch.count_perpetual(seller, key, 0, -sell_fee)


def take_balances(books: ClearingBooks, shard: int, engine: Engine, scratch: ClearingBooks) -> None:
    """Set a shard's balances to those of its engine, less the changes in `scratch`."""
    cash_changes, margin_changes = dict(scratch.shard_cash), dict(scratch.shard_margins)
    engine_balances.read_shards(scratch, {shard: engine})  # it knows the newer perpetuals
    for table, present, changes in (
        (books.shard_cash, scratch.shard_cash, cash_changes),
        (books.shard_margins, scratch.shard_margins, margin_changes),
    ):
        table.drop(*(key for key in table if key[0] == shard))
        for key in sorted({*present, *changes}):
            table.add(key, present.get(key, 0) - changes.get(key, 0))
