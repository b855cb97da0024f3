"""Turn one shard's events into the venue's. The books have one id for a symbol on all shards."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from exchange.errors import OperatorFault
from exchange.model import event as ev
from exchange.model.enums import InstrumentStatus
from exchange.model.market.auction_event import ClosingPrice
from exchange.model.market.instrument import Instrument
from exchange.model.money import risk_event as risk
from exchange.model.money.margin import MarginTermsChanged, MarkChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.model.store.record_store import RecordChanged
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.runtime.cluster.venue_directory import venue_id


def book_id(books: ClearingBooks, shard: int, instrument_id: int) -> int:
    """The books' id of a shard's instrument."""
    return books.market.aliases.get((shard, instrument_id)) or venue_id(shard, instrument_id)


def listing(books: ClearingBooks, shard: int, instrument: Instrument) -> Instrument | None:
    """A shard's instrument with the books' ids; None if it has moved away."""
    market, own = books.market, (shard, instrument.instrument_id)
    if book_id(books, *own) not in market.instruments:
        for key, known in market.instruments.items():
            if known.symbol == instrument.symbol:
                market.aliases.put(own, key)
    if instrument.status == InstrumentStatus.MOVED:
        return None
    key = book_id(books, *own)
    market.traded_on.put(key, shard)
    underlying = book_id(books, shard, instrument.option.underlying_id)
    option = replace(instrument.option, underlying_id=underlying)
    return replace(instrument, instrument_id=key, option=option)


def note_margin(books: ClearingBooks, shard: int, event: MarginTermsChanged | MarkChanged) -> None:
    """Keep a shard's margin terms or supplied mark under the books' ids."""
    if isinstance(event, MarginTermsChanged):
        terms = event.terms
        key, group = (
            book_id(books, shard, n) for n in (terms.instrument_id, terms.spread_group_id)
        )
        books.market.margin_terms.put(key, replace(terms, instrument_id=key, spread_group_id=group))
    elif (key := book_id(books, shard, event.mark.instrument_id)) in books.market.perpetuals:
        if event.until_ts_ns:
            books.market.perpetuals.put(key, event.mark.mark_price)
            books.market.lapsed.drop(key)
        else:
            books.market.lapsed.put(key, 1)
    elif event.until_ts_ns:
        books.market.supplied.put(key, event)
    else:
        books.market.supplied.drop(key)


def translated(books: ClearingBooks, shard: int, event: Any) -> ev.Event | None:
    """An event with the books' ids; None if it changes nothing for the venue as a whole."""
    market, key = books.market, book_id(books, shard, getattr(event, "instrument_id", 0))
    result = replace(event, instrument_id=key) if key else event
    is_news = True
    match event:
        case ev.InstrumentChanged():
            instrument = listing(books, shard, event.instrument)
            result, is_news = replace(event, instrument=instrument), instrument is not None
        case ev.PhaseChanged() | ClosingPrice() | ValuationChanged():
            is_news = market.traded_on.get(key, 0) == shard
        case ev.MemberChanged(member=member) if shard:
            is_news = member.member_id not in market.members
        case ev.AccountChanged(account=account) if shard:
            known = market.accounts.get(account.account_id)
            if known and (known.member_id, known.name) != (account.member_id, account.name):
                raise OperatorFault(f"account {account.account_id} differs on shard number {shard}")
            is_news = known is None
        case risk.AccountLimitsChanged() | RecordChanged():
            is_news = not shard
    return result if is_news else None
