"""Events of auctions, schedules and market protection (RULEBOOK R2, R6, R7)."""

from __future__ import annotations

import msgspec

from exchange.model.market.trading_rules import TradingRules


class Indicative(msgspec.Struct, frozen=True, gc=False):
    """Event: an auction's indicative price, volume and imbalance; price 0 = none (R6.1).

    `imbalance_side` and `imbalance_qty`: what would be left at that price, 0 = none.
    """

    instrument_id: int
    price: int
    volume: int
    imbalance_side: int
    imbalance_qty: int


class AuctionExtended(msgspec.Struct, frozen=True, gc=False):
    """Event: an auction was extended to `until_ts_ns`, as its price is outside the band (R6.4).

    `price` 0 = because another node took the lead, so that members can come back (R9.2).
    """

    instrument_id: int
    price: int
    until_ts_ns: int


class Uncrossed(msgspec.Struct, frozen=True, gc=False):
    """Event: an auction has uncrossed; its trades come before. Price 0 = none was found (R6.2).

    `volume` is what was executed, `imbalance_*` what price determination left over.
    """

    instrument_id: int
    price: int
    volume: int
    imbalance_side: int
    imbalance_qty: int


class VolatilityInterrupted(msgspec.Struct, frozen=True, gc=False):
    """Event: a trade at `price` was about to print outside the dynamic band and did not (R7.2)."""

    instrument_id: int
    price: int
    reference_price: int
    until_ts_ns: int


class BreakerTripped(msgspec.Struct, frozen=True, gc=False):
    """Event: a circuit breaker tripped at `level` 1, 2 or 3 (R7.3).

    With `reopen_ts_ns` 0, trading is halted until the next day.
    """

    instrument_id: int
    level: int
    scope: int
    price: int
    reference_price: int
    reopen_ts_ns: int


class TradingRulesChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's bands, circuit breaker and auction rules have changed."""

    rules: TradingRules


class ScheduleChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's trading schedule changed: its steps to come and the next, or 0."""

    instrument_id: int
    step_count: int
    next_ts_ns: int
    next_phase: int


class DayEndsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: the scheduled ends of the trading day changed: their number and the next, or 0."""

    end_count: int
    next_ts_ns: int


class IndexChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a new value of an index instrument."""

    instrument_id: int
    price: int


class ClosingPrice(msgspec.Struct, frozen=True, gc=False):
    """Event: the closing price of the day; `source` is a ClosingPriceSource (R6.6)."""

    instrument_id: int
    price: int
    source: int
