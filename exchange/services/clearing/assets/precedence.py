"""Keep corporate actions and option expiries in the order of their dates (rules version 11).

After an outage, several fall due before the engine has applied the commands of the first.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.market.instrument import Instrument
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.books.records import Action
from exchange.services.clearing.calendars import date_at


def rank(books: Books, action: Action) -> tuple[str, int]:
    """Actions go by ex-date, and on one day in the order of their announcement."""
    is_dated = books.has_rules_11(books.market.instruments[action.instrument])
    return action.ex_date if is_dated else "", action.id


def action_waits(books: Books, action: Action) -> bool:
    """Whether an earlier action or expiry on one of its shares is still to be booked."""
    if not books.has_rules_11(books.market.instruments[action.instrument]):
        return False
    own = {action.instrument, action.acquirer} - {0}
    return any(
        rank(books, other) < rank(books, action) and own & {other.instrument, other.acquirer}
        for other in _unapplied(books)
    ) or any(
        as_adjusted(books, option).option.underlying_id in own
        and _last_day(books, option) < action.ex_date
        and ("expiry", option.instrument_id) not in books.price_waits
        for option in _late_options(books)
    )


def expiry_waits(books: Books, option: Instrument) -> bool:
    """Whether an action that precedes an option's expiry has yet to change its terms or price."""
    if not books.has_rules_11(option):
        return False
    key, last_day = option.option.underlying_id, _last_day(books, option)
    return (
        any(one.instrument == key and one.ex_date <= last_day for one in _unapplied(books))
        or as_adjusted(books, option) is not option
        or any(
            one.action == "reprice_unless_stale" and one.arguments["instrument"] == key
            for one in books.effects.values()
            if not one.error
        )
    )


def held_expiries(books: Books) -> set[int]:
    """The options that had to wait at their expiry, and still do."""
    return {one.instrument_id for one in _late_options(books) if expiry_waits(books, one)}


def as_adjusted(books: Books, option: Instrument) -> Instrument:
    """An option with the terms that its queued adjustments will give it."""
    queued = [
        one
        for one in books.effects.values()
        if one.action == "adjust_option" and one.arguments["instrument"] == option.instrument_id
    ]
    if not (queued and books.has_rules_11(option)):
        return option
    new = max(queued, key=lambda one: one.number).arguments
    terms = replace(option.option, underlying_id=new["underlying"], strike_price=new["strike"])
    return replace(option, option=terms, contract_multiplier=new["size"])


def _late_options(books: Books) -> list[Instrument]:
    sources = books.fixing_sources.items()
    return [books.market.instruments[key] for key, one in sources if one.is_provisional]


def _unapplied(books: Books) -> list[Action]:
    return [
        one
        for one in books.actions.values()
        if one.status in {"announced", "processing"} and one.kind != "symbol_change"
    ]


def _last_day(books: Books, option: Instrument) -> str:
    return date_at(option.expiry_ts_ns, books.rules.zone)
