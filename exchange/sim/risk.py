"""Margin, marks, amounts owed, exercise, matching rules, IPOs and runaway limits of a market."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from typing import Any

from exchange.model.command import Command
from exchange.model.enums import KillScope
from exchange.model.market.corporate_action import ExerciseOption
from exchange.model.market.matching_rules import MatchingRules, SetIpo, SetMatchingRules
from exchange.model.market.runaway import RunawayLimits, SetRunawayLimits
from exchange.model.money.margin import (
    MarginTerms,
    ScenarioPrice,
    SetMarginTerms,
    SetMarks,
    SuppliedMark,
)
from exchange.model.money.transfer import Obligation, SetObligations
from exchange.model.money.valuation import SetPriceProtection
from exchange.scenario import lifecycle
from exchange.sim import arguments as a
from exchange.sim.log import OPERATOR, EngineDriver
from exchange.sim.results import CASH, Result


class RiskControls:
    """The methods of `Market` for margin, marks, exercise and matching rules.

    A command that the rules refuse raises ValueError.
    """

    _log: EngineDriver

    def set_margin(self, symbol: str, **terms: Any) -> Result:
        """Replace an instrument's margin terms with these fields of `MarginTerms`.

        `spread_group` is a symbol. Set the future that heads a group before its other contracts.
        """
        fields = self._fields(MarginTerms, terms, symbol)
        row = MarginTerms(self._log.directory.listing(symbol).instrument_id, **fields)
        return self._log.administer(SetMarginTerms((row,), "", OPERATOR))

    def set_mark(
        self,
        symbol: str,
        mark: a.Number | None = None,
        *,
        index: a.Number | None = None,
        scenarios: Iterable[a.Number] = (),
        valid: a.Duration = "1m",
    ) -> Result:
        """Supply mark and index prices for the duration `valid`. Without any, remove them."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        row = SuppliedMark(
            instrument_id,
            0 if mark is None else a.positive("mark", units.scale, mark),
            0 if index is None else a.positive("index", units.scale, index),
            tuple(
                ScenarioPrice(a.unsigned("scenarios", price, decimals=units.scale.decimals))
                for price in scenarios
            ),
        )
        return self._log.administer(SetMarks(a.nanoseconds(valid), (row,), "", OPERATOR))

    def mark(self, symbol: str) -> Decimal | None:
        """The price that positions are valued at."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        view = self._log.engine.instrument_risk(instrument_id)
        return units.scale.decimal(view.mark) if view and view.mark else None

    def set_obligation(
        self, member: str, name: str, amount: a.Number, asset: str = "USD", *, account: str = ""
    ) -> Result:
        """Record what an account will receive, or must pay if negative; 0 removes it."""
        units = a.scaled("amount", amount, CASH.decimals, 127)
        row = Obligation(self._log.ids_of(member, account)[1], units, str(asset).upper())
        command = SetObligations((row,), a.client_id("name", name), "", OPERATOR, OPERATOR)
        return self._log.administer(command)

    def exercise(
        self,
        member: str,
        symbol: str,
        qty: a.Number,
        *,
        cash_settled: bool = False,
        account: str = "",
    ) -> Result:
        """Exercise a long option and assign its writers."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        what = (self._log.ids_of(member, account)[1], instrument_id, units.qty(qty))
        how = int(bool(cash_settled))
        return self._log.administer(ExerciseOption(*what, how, "", OPERATOR, OPERATOR))

    def settle(self, symbol: str) -> Result:
        """Close the positions in an expired future or option, by the marks.

        Options in the money are exercised, and the others lapse.
        """
        return self._administer_all(lifecycle.settlement, symbol)

    def pay_dividend(self, symbol: str, amount: a.Number, *, adjust: bool = True) -> Result:
        """Pay an amount per share; shorts pay it. `adjust` lowers buy orders and prices by it."""
        units = a.positive("amount", self._log.directory.listing(symbol).units.scale.steps, amount)
        return self._administer_all(lifecycle.dividend, symbol, amount=units, adjust=adjust)

    def set_matching(self, symbol: str, **rules: Any) -> Result:
        """Replace an instrument's matching rules with these fields of `MatchingRules`.

        `lead_member` is a name; `limit_window` and `limit_state` are durations.
        """
        fields = self._fields(MatchingRules, rules, symbol)
        made = MatchingRules(self._log.directory.listing(symbol).instrument_id, **fields)
        return self._log.administer(SetMatchingRules(made, "", OPERATOR))

    def set_price_protection(self, symbol: str, protection_bp: int = 1_000) -> Result:
        """Let no incoming order trade further than this from the valuation price; 0 = any."""
        instrument_id = self._log.directory.listing(symbol).instrument_id
        width = a.unsigned("protection_bp", protection_bp, 31)
        return self._log.administer(SetPriceProtection(instrument_id, width, 1, "", OPERATOR))

    def limit_band(self, symbol: str) -> tuple[Decimal, Decimal] | None:
        """The limit down and limit up prices, if they apply."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        view = self._log.engine.instrument_risk(instrument_id)
        if view is None or not view.band.high:
            return None
        return units.scale.decimal(view.band.low), units.scale.decimal(view.band.high)

    def start_ipo(self, symbol: str) -> Result:
        """Collect orders in an instrument that was added with `phase="closed"`."""
        instrument_id = self._log.directory.listing(symbol).instrument_id
        return self._log.administer(SetIpo(instrument_id, 1, "", OPERATOR))

    def release_ipo(self, symbol: str) -> Result:
        """Uncross an IPO's call and start continuous trading."""
        instrument_id = self._log.directory.listing(symbol).instrument_id
        return self._log.administer(SetIpo(instrument_id, 0, "", OPERATOR))

    def indicative_price(self, symbol: str) -> Decimal | None:
        """The price at which a running call would uncross now."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        view = self._log.engine.auction(instrument_id)
        return units.scale.decimal(view.price) if view and view.price else None

    def set_runaway_limits(
        self, member: str, *, account: str = "", currency: str = "USD", **limits: Any
    ) -> Result:
        """Replace the limits of a member, or of one account, with fields of `RunawayLimits`.

        `window` is a duration.
        """
        fields = self._fields(RunawayLimits, limits)
        member_id, account_id = self._log.ids_of(member, account)
        target = (KillScope.ACCOUNT, account_id) if account else (KillScope.MEMBER, member_id)
        made = RunawayLimits(*target, currency=str(currency).upper(), **fields)
        return self._log.administer(SetRunawayLimits(made, "", OPERATOR))

    def _administer_all(
        self, plan: Callable[..., Iterable[Command]], symbol: str, **terms: Any
    ) -> Result:
        log = self._log
        view = log.engine.instrument(log.directory.listing(symbol).instrument_id)
        instrument = view and view.instrument
        commands = plan(log.engine, instrument, by=lambda: (log.next_id(), OPERATOR), **terms)
        return log.read((*(log.administer(one).batch.raw for one in commands), log.append(())))

    def _fields(self, kind: Any, given: Mapping[str, Any], symbol: str = "") -> dict[str, int]:
        """A record's fields from arguments that drop the suffixes `_id` and `_ns`."""
        own = {"instrument_id", "scope", "target_id", "currency"}
        names = [name for name in kind.__struct_fields__ if name not in own]
        known = {name.removesuffix("_id").removesuffix("_ns"): name for name in names}
        a.check_names("argument", given, known)
        return {known[key]: self._value(known[key], value, symbol) for key, value in given.items()}

    def _value(self, name: str, value: Any, symbol: str) -> int:
        directory = self._log.directory
        if name == "spread_group_id":
            return directory.listing(value).instrument_id
        if name == "lead_member_id":
            return self._log.ids_of(value)[0]
        if name.endswith("_ns"):
            return a.nanoseconds(value)
        if name.endswith("_qty"):
            return a.unsigned(name, value, decimals=directory.listing(symbol).units.qty_decimals)
        if name.endswith(("_amount", "_loss", "_notional")):
            return a.money(name, value)
        if name == "top_order":
            return int(bool(value))
        return a.unsigned(name, value, 32 if name.endswith("_bp") else 63)
