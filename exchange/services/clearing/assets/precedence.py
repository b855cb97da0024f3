"""Keep corporate actions and option expiries in the order of their dates (rules version 11).

Without fences, an outage lets several fall due before the engine has applied the first. With them,
each is booked at its due time, and only an action whose hold is not in force yet makes others wait.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import CorporateActionRecord
from exchange.services.clearing.calendars import date_at


def rank(books: ClearingBooks, action: CorporateActionRecord) -> tuple[str, int]:
    """Actions go by ex-date, and on one day in the order of their announcement."""
    is_dated = books.has_rules_11(books.market.instruments[action.instrument])
    return action.ex_date if is_dated else "", action.id


def action_waits(books: ClearingBooks, action: CorporateActionRecord) -> bool:
    """Whether an earlier action or expiry on one of its shares is still to be booked."""
    if not books.has_rules_11(books.market.instruments[action.instrument]):
        return False
    own = {action.instrument, action.acquirer} - {0}
    return any(
        rank(books, other) < rank(books, action) and own & {other.instrument, other.acquirer}
        for other in _unapplied(books)
    ) or any(
        own.intersection(books.market.delivered(option))
        and _last_day(books, option) < action.ex_date
        for option in as_adjusted(books, _late_options(books))
    )


def waiting(books: ClearingBooks, options: list[Instrument]) -> set[int]:
    """The options whose terms or price an action before their settlement has yet to change."""
    if not options:
        return set()
    latest_first = sorted(_unapplied(books), key=lambda one: one.ex_date, reverse=True)
    ex_dates = {one.instrument: one.ex_date for one in latest_first}
    changing = {
        one.arguments["instrument"]
        for one in books.effects.values()
        if one.action in {"adjust_option", "reprice_unless_stale"} and not one.sequence
    }

    def waits(option: Instrument) -> bool:
        keys = books.market.delivered(option)
        if changing & {*keys, option.instrument_id}:
            return True
        return any(key in ex_dates and ex_dates[key] <= _last_day(books, option) for key in keys)

    return {one.instrument_id for one in options if waits(one) and books.has_rules_11(one)}


def held_expiries(books: ClearingBooks) -> set[int]:
    """The expired options that wait. Their share can still be split during the delay."""
    return waiting(books, [books.market.instruments[key] for key in books.fixing_sources])


def delay_ns(books: ClearingBooks) -> int:
    """From an expiry to its settlement."""
    return books.rules.expiry_delay_minutes * 60 * NS_PER_S


def as_adjusted(books: ClearingBooks, options: list[Instrument]) -> list[Instrument]:
    """Options with the terms that their queued adjustments will give them."""
    found = {one.instrument_id: one for one in options}
    queued = (
        one for one in books.effects.values() if one.action == "adjust_option" and not one.sequence
    )
    for effect in sorted(queued, key=lambda one: one.number) if found else ():
        new = effect.arguments
        if (old := found.get(new["instrument"])) and books.has_rules_11(old):
            terms = replace(old.option, underlying_id=new["underlying"], strike_price=new["strike"])
            found[old.instrument_id] = replace(old, option=terms, contract_multiplier=new["size"])
    return list(found.values())


def _late_options(books: ClearingBooks) -> list[Instrument]:
    """The options whose price or settlement is overdue, unless an operator must state it."""
    instruments, due_ns = books.market.instruments, books.now_ns - delay_ns(books)
    return [
        instruments[key]
        for key, source in books.fixing_sources.items()
        if source.is_provisional
        or (instruments[key].expiry_ts_ns < due_ns and ("expiry", key) not in books.price_waits)
    ]


def _unapplied(books: ClearingBooks) -> list[CorporateActionRecord]:
    return [
        one
        for one in books.actions.values()
        if one.status in {"announced", "processing"} and one.kind != "symbol_change"
    ]


def _last_day(books: ClearingBooks, option: Instrument) -> str:
    """The date of its next step: the fixing of its price, or else its settlement."""
    source = books.fixing_sources.get(option.instrument_id)
    delay = delay_ns(books) if source and not source.is_provisional else 0
    return date_at(option.expiry_ts_ns + delay, books.rules.zone)
