"""What each position in a dated future has cost since its last settlement, as the engine has it.

A default needs that for the P&L at its declaration. Books of a release up to 0.4 did not follow it.
They learn it from the engines, or while they catch up from a future's next daily settlement.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from exchange.engine.port import Engine
from exchange.errors import OperatorFault
from exchange.model.enums import AssetClass
from exchange.model.event import Event
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.services.clearing.amounts import unit_of, value_at
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.shard_events import book_id


def is_dated(books: ClearingBooks, instrument: Instrument) -> bool:
    """Whether it is a future, and no perpetual."""
    is_future = instrument.asset_class == AssetClass.FUTURE
    return is_future and instrument.instrument_id not in books.market.perpetuals


def follow(books: ClearingBooks, event: Event) -> None:
    """Apply an event that has the books' ids. Trades are counted where they are cleared."""
    if not isinstance(event, PositionAdjusted | VariationSettled):
        return
    future = books.market.instruments[event.instrument_id]
    if not is_dated(books, future):
        return
    position, value = (event.account_id, event.instrument_id), value_at(future, event.price)
    if isinstance(event, PositionAdjusted):
        if event.operator != SHARD_OPERATOR:  # a move to another shard keeps the cost
            books.future_costs.add(position, event.qty * value)
    elif event.qty:
        if event.instrument_id in books.unread_futures:  # only open positions get such an event
            books.future_costs.drop(*(x for x in books.future_costs if x[1] == event.instrument_id))
            books.unread_futures.drop(event.instrument_id)
        books.future_costs.add(position, event.qty * value - books.future_costs.get(position, 0))
    else:
        books.future_costs.add(position, event.amount)


def after_queue(books: ClearingBooks, future: Instrument, account: int) -> int:
    """The cost of the position that the books show, which includes queued transfers."""
    key, unit = future.instrument_id, unit_of(future)
    if account in books.unread_futures.get(key, ()):
        raise OperatorFault(
            "this clearing database is from before release 0.5.0, and lacks the cost of "
            f"{future.symbol} for a default on the same trading day; restore a newer backup, or "
            "run `exctl service rebuild clearing`"
        )
    legs = (leg for effect in books.effects.values() for leg in effect.legs)
    queued = sum(x.amount * value_at(future, x.price) for x in legs if x[:2] == (account, unit))
    ahead = sum(x.booked_ahead.get(account, {}).get(key, 0) for x in books.default_cases.values())
    return books.future_costs.get((account, key), 0) + queued + ahead


def in_engines(
    books: ClearingBooks, engines: Mapping[int, Engine]
) -> Iterator[tuple[int, int, int]]:
    """Account, instrument and cost of the positions in dated futures."""
    for shard, engine in engines.items():
        listed = ((x, book_id(books, shard, x.instrument_id)) for x in engine.positions(0))
        holders = {
            x.account_id for x, key in listed if is_dated(books, books.market.instruments[key])
        }
        for account in sorted(holders):
            for held in view.holdings if (view := engine.portfolio(account)) else ():
                future = books.market.instruments[book_id(books, shard, held.instrument_id)]
                if held.qty and is_dated(books, future):
                    offset = held.qty * future.price_offset * future.cash_scale
                    yield account, future.instrument_id, held.cost - offset
