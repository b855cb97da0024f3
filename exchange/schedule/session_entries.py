"""Trading sessions as schedule files write them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from datetime import tzinfo

import msgspec

from exchange.model.market.trading_rules import BAND_PERCENT_MAX, SessionStep
from exchange.model.notation.spelling import choose
from exchange.schedule.faults import ScheduleFault, TimeFault
from exchange.schedule.moments import parse_moment, show_moment
from exchange.schedule.timeline import Sessions

KINDS = ("regular", "extended")
"""By `SessionStep.is_extended`."""


class SessionEntry(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A schedule file's entry for the trading session from `at` until the next entry."""

    at: str
    session: str
    band_factor: float | str = 1.0
    no_cancels: bool = False


def parse_kind(text: str) -> int:
    """1 for an extended session, 0 for a regular one. Raises ValueError."""
    try:
        return KINDS.index(choose(text, KINDS))
    except ValueError as error:
        raise ValueError(f"session {error}") from None


def band_percent(factor: float | str) -> int:
    """A band factor as a percentage. Raises ValueError."""
    try:
        factor = float(factor)
    except ValueError:
        raise ValueError(f"band_factor {factor!r} must be a number, such as 2") from None
    percent = factor * 100
    if not 0 <= percent <= BAND_PERCENT_MAX or not math.isclose(percent, round(percent)):
        raise ValueError(
            f"band_factor {factor:g} must be 0 to {BAND_PERCENT_MAX // 100}, in steps of 0.01; "
            "2 doubles the bands, and 0 turns them off"
        )
    return round(percent)


def parse_entries(entries: Sequence[SessionEntry], now_ns: int, zone: tzinfo | None) -> Sessions:
    """The timeline of a list. Raises ScheduleFault."""
    sessions: list[SessionStep] = []
    for number, entry in enumerate(entries, 1):
        try:
            ts_ns = parse_moment(entry.at, now_ns=now_ns, zone=zone)
            terms = parse_kind(entry.session), band_percent(entry.band_factor)
        except (ValueError, TimeFault) as fault:
            raise ScheduleFault("FILE_INVALID", f"session {number}: {fault}") from fault
        if sessions and ts_ns <= sessions[-1].ts_ns:
            why = f"{entry.at} is not after the session before it; list them in time order"
            raise ScheduleFault("FILE_INVALID", f"session {number}: {why}")
        sessions.append(SessionStep(ts_ns, *terms, int(entry.no_cancels)))
    return tuple(sessions)


def entries_of(sessions: Sessions, zone: tzinfo) -> list[SessionEntry]:
    """The list of a timeline."""
    entries = []
    for one in sessions:
        at, kind = show_moment(one.ts_ns, zone), KINDS[one.is_extended]
        factor = (
            {}
            if one.band_percent == SessionStep().band_percent
            else {"band_factor": one.band_percent / 100}
        )
        entries.append(SessionEntry(at, kind, no_cancels=bool(one.no_cancels), **factor))
    return entries
