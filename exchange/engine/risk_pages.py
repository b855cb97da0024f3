"""Paging of risk settings, shared by both engines."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from exchange.engine.risk_views import RiskView
from exchange.model.money.risk import (
    AccountLimits,
    FeeSchedule,
    MemberLimits,
    Restriction,
    RiskReference,
)

Ids = tuple[int, int, int]

NO_IDS: Ids = (0, 0, 0)
_LAST_ID = 2**32 - 1


class RiskPlace(NamedTuple):
    """A paging position in the list of risk settings: the last row's list and its ids.

    The list is one of `RiskView`.
    """

    part: str = RiskView._fields[0]
    ids: Ids = NO_IDS


BEGINNING = RiskPlace()

ReadPart = Callable[[str, Ids, int], list[Any]]
"""Reads a list by name: the rows behind some ids, at most so many, 0 = all."""


def read_settings(read: ReadPart, after: RiskPlace, limit: int) -> RiskView:
    """At most `limit` rows behind a place, over all lists together; 0 = all."""
    view = RiskView([], [], [], [], [])
    left = limit
    for part in RiskView._fields[RiskView._fields.index(after.part) :]:
        rows = read(part, after.ids if part == after.part else NO_IDS, left)
        view = view._replace(**{part: rows})
        if limit:
            left -= len(rows)
            if not left:
                break
    return view


def stated_limits(read: Callable[[RiskPlace, int], RiskView], account_id: int) -> AccountLimits:
    """The limits that were set on an account."""
    rows = read(RiskPlace("account_limits", (account_id - 1, 0, 0)), 1).account_limits
    return next((x for x in rows if x.account_id == account_id), AccountLimits(account_id))


def account_restrictions(
    read: Callable[[RiskPlace, int], RiskView], account_id: int, first_instrument: int, limit: int
) -> RiskView:
    """At most `limit` restrictions that name an account, from an instrument id on."""
    before = (account_id, first_instrument - 1) if first_instrument else (account_id - 1, _LAST_ID)
    view = read(RiskPlace("restrictions", (0, *before)), limit)
    return view._replace(restrictions=[x for x in view.restrictions if x.account_id == account_id])


def next_place(view: RiskView, limit: int) -> RiskPlace | None:
    """Where to go on behind a page of `limit` rows; None if it has fewer, and so is the last."""
    rows = [(part, row) for part in RiskView._fields for row in getattr(view, part)]
    if len(rows) < limit:
        return None
    part, row = rows[-1]
    return RiskPlace(part, ids_of(row))


def ids_of(
    row: AccountLimits | MemberLimits | FeeSchedule | RiskReference | Restriction,
) -> Ids:
    """The ids of a row, in the order of its list; of no row are they all 0."""
    match row:
        case AccountLimits():
            return row.account_id, 0, 0
        case MemberLimits():
            return row.member_id, 0, 0
        case FeeSchedule():
            return row.instrument_id, row.tier + 1, 0  # both are 0 in the fees of everybody
        case RiskReference():
            return row.instrument_id, 0, 0
        case Restriction():
            return row.member_id, row.account_id, row.instrument_id
