"""Commands about schedules, auctions and market protection (RULEBOOK R2, R6, R7)."""

from __future__ import annotations

import msgspec

from exchange.model.market.trading_rules import DayEnd, ScheduleStep, SessionStep, TradingRules


class SetTradingRules(msgspec.Struct, frozen=True, gc=False):
    """Command: replaces the trading rules of one instrument (R6, R7).

    They hold from the next command on.
    """

    rules: TradingRules
    request_id: str
    operator: str


class SetSchedule(msgspec.Struct, frozen=True, gc=False):
    """Command: replace what is still to come of a trading schedule; no steps end it (R2(a)).

    For one instrument, or every instrument of an asset class, or (both 0) all that are not retired.
    `sessions` rise in time, and need rules version 12. Of those in the past, the last applies at
    once. Without any such step, the present session goes on; without any at all, it is regular.
    """

    instrument_id: int
    asset_class: int
    steps: tuple[ScheduleStep, ...]
    request_id: str
    operator: str
    sessions: tuple[SessionStep, ...] = ()


class SetDayEnds(msgspec.Struct, frozen=True, gc=False):
    """Command: replace the times at which the trading day ends by itself; none = by hand."""

    ends: tuple[DayEnd, ...]
    request_id: str
    operator: str


class SetIndex(msgspec.Struct, frozen=True, gc=False):
    """Command: supply a new value of an index, which is calculated elsewhere (R7.3)."""

    instrument_id: int
    price: int
    request_id: str
    operator: str
