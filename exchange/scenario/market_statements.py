"""Scenario statements for auctions, schedules, bands and dark books (R2, R6, R7)."""

from __future__ import annotations

import re

import msgspec

from exchange.model.command import UNKNOWN_ID
from exchange.model.enums import AssetClass, BreakerScope, Phase
from exchange.model.event import Event
from exchange.model.market.auction_command import SetDayEnds, SetIndex, SetSchedule, SetTradingRules
from exchange.model.market.dark import SetDarkRules, default_dark_rules
from exchange.model.market.trading_rules import (
    DayEnd,
    ScheduleStep,
    SessionStep,
    TradingRules,
    default_rules,
)
from exchange.model.notation.price_scale import PriceScale
from exchange.scenario.decimals import nanoseconds, to_integer, to_price
from exchange.scenario.faults import StatementFault
from exchange.scenario.instrument_fields import basis_points, number_of
from exchange.scenario.names import OrderNames
from exchange.scenario.parties import OPERATOR
from exchange.scenario.statement import LineTokens
from exchange.scenario.venue import Venue

_SPANS = {
    "dynamic_window": "dynamic_window_ns",
    "volatility_call": "volatility_call_ns",
    "random_end": "random_end_max_ns",
    "breaker_halt": "breaker_halt_ns",
    "breaker_cutoff": "breaker_cutoff_ns",
}
_DARK_SWITCHES = {"continuous": "is_continuous", "side": "shows_side", "open": "is_open"}
_LEVELS = ("breaker_1_bp", "breaker_2_bp", "breaker_3_bp")


class MarketStatements:
    """Executes a scenario's statements for auctions, schedules, bands and dark books."""

    def __init__(self, venue: Venue, names: OrderNames) -> None:
        self._venue = venue
        self._names = names

    def rules(self, words: LineTokens) -> list[Event]:
        """`rules SYMBOL [dynamic_band=10%] [volatility_call=+5m] ...`: what is not named stays."""
        instrument_id = self._instrument_id(words.args[0])
        found = self._venue.engine.trading_rules(instrument_id)
        rules = _changed(found or default_rules(instrument_id), words)
        if "min_closing" in words.keys:
            qty = to_integer(words.keys["min_closing"], self._qty_decimals(words.args[0]))
            rules = msgspec.structs.replace(rules, min_closing_qty=qty)
        return self._venue.apply(SetTradingRules(rules, self._request(words), OPERATOR))

    def schedule(self, words: LineTokens) -> list[Event]:
        """`schedule SYMBOL|market|CLASS +10m:OPENING_AUCTION:+5m ...`: times from now."""
        scope, *entries = words.args
        steps = [text for text in entries if not _is_session(text)]
        instrument_id = asset_class = 0
        if scope.upper() in AssetClass.__members__:
            asset_class = AssetClass[scope.upper()].value
        elif scope != "market":
            instrument_id = self._instrument_id(scope)
        command = SetSchedule(
            instrument_id,
            asset_class,
            tuple(self._step(text) for text in steps),
            self._request(words),
            OPERATOR,
            tuple(self._session(text) for text in entries if _is_session(text)),
        )
        return self._venue.apply(command)

    def day_ends(self, words: LineTokens) -> list[Event]:
        """`day_ends +24h +48h`: when the trading day of the market ends, from now."""
        ends = tuple(DayEnd(self._at(text)) for text in words.args)
        return self._venue.apply(SetDayEnds(ends, self._request(words), OPERATOR))

    def index(self, words: LineTokens) -> list[Event]:
        """`index SYMBOL VALUE`: a new value of an index."""
        symbol, value = words.args
        price = to_price(value, PriceScale.of(self._venue.instrument(symbol)))
        number = self._instrument_id(symbol)
        return self._venue.apply(SetIndex(number, price, self._request(words), OPERATOR))

    def dark(self, words: LineTokens) -> list[Event]:
        """`dark SYMBOL [block=200] [cross=+15m] ...`: opens the book; what is not named stays."""
        instrument_id = self._instrument_id(words.args[0])
        view = self._venue.engine.dark(instrument_id)
        rules = view.rules if view else default_dark_rules(instrument_id)
        changes: dict[str, int] = {"is_open": 1}
        for key, text in words.keys.items():
            if key in _DARK_SWITCHES:
                changes[_DARK_SWITCHES[key]] = _switch(text)
            elif key == "block":
                changes["min_block_qty"] = to_integer(text, self._qty_decimals(words.args[0]))
            elif key == "cross":
                changes["cross_interval_ns"] = 0 if text == "none" else nanoseconds(text)
        rules = msgspec.structs.replace(rules, **changes)
        return self._venue.apply(SetDarkRules(rules, self._request(words), OPERATOR))

    def _step(self, text: str) -> ScheduleStep:
        at, _, rest = text.partition(":")
        name, _, length = rest.partition(":")
        if not rest:
            raise StatementFault(f"{text!r} is not a step; expected +10m:PHASE or +10m:PHASE:+5m")
        phase = number_of(Phase, name, "trading phase")
        return ScheduleStep(self._at(at), phase, nanoseconds(length) if length else 0)

    def _session(self, text: str) -> SessionStep:
        at, kind, *terms = text.lower().split(":")
        percent = 100
        for term in terms:
            if re.fullmatch(r"[0-9]{1,4}%", term):
                percent = int(term[:-1])
            elif term != "no_cancels":
                raise StatementFault(f"{term!r} in {text!r} must be no_cancels or a band like 200%")
        is_extended, no_cancels = kind == "extended", "no_cancels" in terms
        return SessionStep(self._at(at), int(is_extended), percent, int(no_cancels))

    def _at(self, span: str) -> int:
        return self._venue.now_ns + nanoseconds(span)

    def _instrument_id(self, symbol: str) -> int:
        instrument = self._venue.instrument(symbol)
        return instrument.instrument_id if instrument else UNKNOWN_ID

    def _qty_decimals(self, symbol: str) -> int:
        instrument = self._venue.instrument(symbol)
        return instrument.qty_decimals if instrument else 0

    def _request(self, words: LineTokens) -> str:
        given = words.keys.get("request_id")
        return self._names.fresh_request_id() if given is None else given


def _switch(text: str) -> int:
    if text not in ("yes", "no"):
        raise StatementFault(f"{text!r} is not a switch; expected yes or no")
    return int(text == "yes")


def _changed(rules: TradingRules, words: LineTokens) -> TradingRules:
    changes: dict[str, int] = {}
    for key, text in words.keys.items():
        if key in _SPANS:
            changes[_SPANS[key]] = nanoseconds(text)
        elif key == "dynamic_band":
            changes["dynamic_band_bp"] = basis_points(text)
        elif key == "breaker":
            changes["breaker_scope"] = number_of(BreakerScope, text, "breaker scope")
        elif key == "breaker_levels":
            levels = text.split(",")
            if len(levels) != len(_LEVELS):
                raise StatementFault(f"{text!r} are no levels; expected three like 7%,13%,20%")
            changes |= dict(zip(_LEVELS, map(basis_points, levels), strict=True))
    return msgspec.structs.replace(rules, **changes)


def _is_session(text: str) -> bool:
    return text.lower().split(":")[1:2] in (["regular"], ["extended"])
