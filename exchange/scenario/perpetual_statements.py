"""Scenario statements for perpetual futures (R18)."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from exchange.model.command import UNKNOWN_ID
from exchange.model.enums import PositionSide
from exchange.model.event import Event
from exchange.model.money.perpetual import (
    MarginMode,
    MarginTier,
    MoveMargin,
    PerpetualTerms,
    PositionMode,
    SetLeverage,
    SetPerpetual,
    SetPositionMode,
)
from exchange.model.units import CASH_DECIMALS
from exchange.scenario.decimals import nanoseconds, to_integer, to_rate
from exchange.scenario.faults import StatementFault
from exchange.scenario.instrument_fields import number_of
from exchange.scenario.names import OrderNames
from exchange.scenario.parties import OPERATOR, ScenarioParties
from exchange.scenario.risk_statements import whole
from exchange.scenario.statement import LineTokens
from exchange.scenario.venue import Venue

_cash = partial(to_integer, decimals=CASH_DECIMALS)


def _tier(text: str) -> MarginTier:
    match text.split(":"):
        case [cap, leverage, rate]:
            return MarginTier(_cash(cap), whole(leverage), to_rate(rate))
        case _:
            raise StatementFault(f"{text!r} is not a tier; expected one like 50000:20:1%")


_TERMS: dict[str, tuple[str, Callable[[str], object]]] = {
    "tiers": ("tiers", lambda text: tuple(map(_tier, text.split(",")))),
    "leverage": ("default_leverage", whole),
    "interval": ("funding_interval_ns", nanoseconds),
    "interest": ("interest_rate", to_rate),
    "interest_clamp": ("interest_clamp", to_rate),
    "funding_cap": ("funding_cap", to_rate),
    "impact": ("impact_notional", _cash),
    "basis_window": ("basis_window_ns", nanoseconds),
    "basis_cap": ("basis_cap", to_rate),
    "price_band": ("price_band", to_rate),
    "liquidation_fee": ("liquidation_fee", to_rate),
    "premium_period": ("premium_period_ns", nanoseconds),
    "open_interest_cap": ("open_interest_cap", _cash),
    "fund_budget": ("fund_budget", _cash),
    "backstop": ("backstop_ns", nanoseconds),
}


def position_side(words: LineTokens) -> int:
    """The side that a statement names; 0 = none."""
    name = words.keys.get("position_side")
    return number_of(PositionSide, name, "position side") if name else 0


class PerpetualStatements:
    """Executes a scenario's statements for perpetuals: terms, leverage and margin transfers."""

    def __init__(self, venue: Venue, names: OrderNames, parties: ScenarioParties) -> None:
        self._venue = venue
        self._names = names
        self._parties = parties

    def statements(self) -> dict[str, Callable[[LineTokens], list[Event]]]:
        """The commands by their word."""
        return {
            "perpetual": self.perpetual,
            "leverage": self.leverage,
            "move_margin": self.move_margin,
            "position_mode": self.position_mode,
        }

    def perpetual(self, words: LineTokens) -> list[Event]:
        """`perpetual SYMBOL [fund=MEMBER] [tiers=50000:20:1%,...] ...`: what is not named stays."""
        number, keys = self._instrument_id(words.args[0]), words.keys
        view = self._venue.engine.perpetual(number)
        changes = {field: read(keys[key]) for key, (field, read) in _TERMS.items() if key in keys}
        if "fund" in keys:
            changes["insurance_account_id"] = self._parties.account_id(keys["fund"], keys["fund"])
        terms = replace(view.terms if view else PerpetualTerms(number, 0, ()), **changes)
        return self._venue.apply(SetPerpetual(terms, *self._by(words)))

    def leverage(self, words: LineTokens) -> list[Event]:
        """`leverage MEMBER SYMBOL LEVERAGE [mode=cross|isolated]`."""
        keys = words.keys
        mode = number_of(MarginMode, keys["mode"], "margin mode") if "mode" in keys else 0
        command = SetLeverage(*self._target(words), whole(words.args[2]), mode, *self._by(words))
        return self._venue.apply(command)

    def move_margin(self, words: LineTokens) -> list[Event]:
        """`move_margin MEMBER SYMBOL AMOUNT [isolated] [position_side=long|short]`."""
        what = int("isolated" in words.flags), _cash(words.args[2])
        command = MoveMargin(*self._target(words), *what, *self._by(words), position_side(words))
        return self._venue.apply(command)

    def position_mode(self, words: LineTokens) -> list[Event]:
        """`position_mode MEMBER hedge|one_way`."""
        member, mode = words.args
        account_id = self._parties.account_id(member, words.keys.get("account", member))
        hedges = number_of(PositionMode, mode, "position mode") == PositionMode.HEDGE
        return self._venue.apply(SetPositionMode(account_id, int(hedges), *self._by(words)))

    def _target(self, words: LineTokens) -> tuple[int, int]:
        member, symbol, _ = words.args
        account_id = self._parties.account_id(member, words.keys.get("account", member))
        return account_id, self._instrument_id(symbol)

    def _instrument_id(self, symbol: str) -> int:
        instrument = self._venue.instrument(symbol)
        return instrument.instrument_id if instrument else UNKNOWN_ID

    def _by(self, words: LineTokens) -> tuple[str, str]:
        return words.keys.get("request_id") or self._names.fresh_request_id(), OPERATOR
