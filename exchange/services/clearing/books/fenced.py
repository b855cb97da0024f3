"""Book an event whole at its due time, while the engine's fence keeps everything as it was (R20).

The books are then ahead of the engine until it has applied the event's commands. Its reports on the
instruments are out of date meanwhile, so they are set aside.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction

from msgspec.structs import replace

from exchange.model.event import Event, InstrumentChanged
from exchange.model.market.auction_event import ClosingPrice
from exchange.model.market.instrument import Instrument
from exchange.model.money.margin import MarkChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import EngineView, QueuedCommand
from exchange.services.clearing.books.shard_events import book_id


def can_wait(effect: QueuedCommand) -> bool:
    """Whether a refused command holds nothing up: no account waits for the marketdata service."""
    return bool(effect.error and effect.sequence) and effect.action == "merge_indices"


@contextmanager
def in_sequence(books: ClearingBooks, *keys: int) -> Iterator[None]:
    """The commands queued inside wait for earlier ones on these instruments. A key of 0 is none.

    Their cash moves on the shard of the first, which has the fence.
    """
    former = books.sequence, books.event_shard
    if books.has_fences(books.market.instruments[keys[0]]):
        books.sequence = tuple(sorted({*books.sequence, *keys} - {0}))
        books.event_shard = books.shard_of(keys[0])
    try:
        yield
    finally:
        books.sequence, books.event_shard = former


@contextmanager
def ahead_of(books: ClearingBooks, last_kept: int) -> Iterator[None]:
    """The commands queued inside go before those with a higher number than `last_kept`."""
    last_former = books.head.last_effect
    yield
    if books.head.last_effect == last_former:
        return
    moved = [(key, one) for key, one in books.effects.items() if one.number > last_kept]
    moved.sort(key=lambda item: (item[1].number <= last_former, item[1].number))
    for number, (key, effect) in enumerate(moved, last_kept + 1):
        books.effects.put(key, effect).number = number


def sendable(books: ClearingBooks) -> list[tuple[str, QueuedCommand]]:
    """The queue in order, without the refused commands and those in sequence behind them."""
    found, blocked = [], set[int]()
    for key, effect in sorted(books.effects.items(), key=lambda item: item[1].number):
        if not effect.error and blocked.isdisjoint(effect.sequence):
            found.append((key, effect))
        elif not can_wait(effect):
            blocked.update(effect.sequence)
    return found


def run_ahead(books: ClearingBooks, share: Instrument, options: list[Instrument]) -> None:
    """From now on, the books set the terms and prices of a share and its options."""
    market = books.market
    for instrument in (share, *options):
        key = instrument.instrument_id
        present = EngineView(0, instrument, market.valuations.get(key), market.supplied.get(key))
        view = books.engine_views.get(key, present)
        books.engine_views.put(key, view).share = share.instrument_id


def is_ahead(books: ClearingBooks, instrument: Instrument) -> bool:
    """Whether the books set an instrument's terms and prices."""
    return instrument.instrument_id in books.engine_views


def restate_prices(books: ClearingBooks, key: int, price: int, factor: Fraction) -> None:
    """Do what the engine will do on an ex-date: a new reference price, and a converted guard."""
    market = books.market
    market.instruments.put(key, replace(market.instruments[key], reference_price=price))
    market.set_mark(key, price, books.head)
    market.supplied.drop(key)
    if (guard := market.valuations.get(key)) and guard.price:
        below = int((guard.price - guard.low) * factor)
        above = int((guard.high - guard.price) * factor)
        low, high = max(price - below, 1), price + above
        market.valuations.put(key, replace(guard, price=price, low=low, high=high))


def set_aside(books: ClearingBooks, shard: int, event: Event) -> Event | None:
    """What the books should apply of an event; None if it is out of date."""
    match event:
        case InstrumentChanged():
            key = event.instrument.instrument_id
        case MarkChanged():
            key = book_id(books, shard, event.mark.instrument_id)
        case ValuationChanged() | ClosingPrice():
            key = event.instrument_id
        case _:
            return event
    if key not in books.engine_views:
        return event
    view = books.engine_views.put(key, books.engine_views[key])
    match event:
        case ValuationChanged():
            view.valuation = event
        case MarkChanged():
            view.supplied = event if event.until_ts_ns else None
        case InstrumentChanged(instrument=new):
            view.instrument, booked = new, books.market.instruments[key]
            if new.symbol != booked.symbol:  # later commands need it
                return replace(event, instrument=replace(booked, symbol=new.symbol))
    return None


def catch_up(books: ClearingBooks) -> None:
    """Follow the engine again where it has applied all commands."""
    if not books.engine_views:
        return
    market = books.market
    queued = {key for one in books.effects.values() if not can_wait(one) for key in one.sequence}
    for key, view in list(books.engine_views.items()):
        if view.share in queued:
            continue
        books.engine_views.drop(key)
        market.instruments.put(key, view.instrument)
        if view.valuation:
            market.valuations.put(key, view.valuation)
        if view.supplied:
            market.supplied.put(key, view.supplied)
        else:
            market.supplied.drop(key)


def retry_fenced(books: ClearingBooks) -> None:
    """A fence has been lifted: queue again what one has refused, such as a defaulter's porting."""
    for key, effect in list(books.effects.items()):
        if effect.error and effect.was_fenced:
            effect.attempt, effect.error = effect.attempt + 1, ""
            books.effects.put(key, effect)
