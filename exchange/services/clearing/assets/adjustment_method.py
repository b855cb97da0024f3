"""Which method adjusts the options on a share: the rules' own, or else the edition's."""

from __future__ import annotations

from typing import cast

import msgspec
from msgspec.structs import replace

from exchange.feeds.refdata.records import read_record
from exchange.model.market.instrument import Instrument
from exchange.model.store.record_store import StoredRecord
from exchange.model.venue.editions import EDITIONS, default_of
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.rules import Adjustment

_RULE = "option_adjustment"


def method_of(books: ClearingBooks, share: Instrument) -> Adjustment:
    """The method for the options on a share."""
    return books.rules.of(share).option_adjustment or books.rules.option_adjustment


def is_occ(books: ClearingBooks, share: Instrument) -> bool:
    """Whether splits multiply their contracts, and spin-offs join what they deliver."""
    is_allowed = books.head.has_occ_edition and books.has_fences(share)
    return is_allowed and method_of(books, share) == "deliverable"


def follow_edition(books: ClearingBooks, record: StoredRecord) -> None:
    """The venue's edition was set. An unreadable one changes nothing."""
    edition, head = read_record(record.namespace, record.key, record.value, str), books.head
    if edition not in EDITIONS:
        return
    has_occ = bool(default_of(str(edition), "occ_adjustments"))
    if has_occ != head.has_occ_edition:
        head.has_occ_edition = has_occ
        _take_default(books)


def follow_patch(books: ClearingBooks, patch: str) -> None:
    """The rules were changed."""
    head = books.head
    head.states_adjustment = is_stated_after(patch, was_stated=bool(head.states_adjustment))
    _take_default(books)


def is_stated_after(patch: str, *, was_stated: bool) -> bool:
    """Whether the rules have their own method after an accepted change."""
    changes = msgspec.json.Decoder(dict, float_hook=str).decode(patch)
    return changes[_RULE] is not None if _RULE in changes else was_stated


def _default(books: ClearingBooks) -> Adjustment:
    edition = "0.5" if books.head.has_occ_edition else "0.4"
    return cast("Adjustment", default_of(edition, _RULE))


def _take_default(books: ClearingBooks) -> None:
    if not books.head.states_adjustment:
        books.head.rules = replace(books.rules, option_adjustment=_default(books))
