"""Scenario statements for margin terms, marks, obligations, exercise and matching rules."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from exchange.model.command import Command
from exchange.model.enums import KillScope
from exchange.model.event import AdminRejected, Event
from exchange.model.market.corporate_action import ApplyExDate, ExerciseOption
from exchange.model.market.instrument import Instrument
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
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_DECIMALS
from exchange.scenario import lifecycle
from exchange.scenario.decimals import nanoseconds, to_integer, to_price
from exchange.scenario.faults import StatementFault
from exchange.scenario.names import OrderNames
from exchange.scenario.parties import OPERATOR, ScenarioParties
from exchange.scenario.risk_statements import basis_points, is_yes, whole
from exchange.scenario.statement import LineTokens
from exchange.scenario.venue import Venue

_REASON = "scenario"


class MarginStatements:
    """Executes a scenario's statements for margin, marks, exercise and matching rules.

    They are those of R16, and of R4.10, R6.7, R7.6 and R9.5.
    """

    def __init__(self, venue: Venue, names: OrderNames, parties: ScenarioParties) -> None:
        self._venue = venue
        self._names = names
        self._parties = parties

    def statements(self) -> dict[str, Callable[[LineTokens], list[Event]]]:
        """The commands by their word."""
        return {
            "margin": self.margin,
            "mark": self.mark,
            "owe": self.owe,
            "exercise": self.exercise,
            "settle": self.settle,
            "dividend": self.dividend,
            "ex_date": self.ex_date,
            "matching": self.matching,
            "price_protection": self.price_protection,
            "ipo": self.ipo,
            "runaway": self.runaway,
        }

    def margin(self, words: LineTokens) -> list[Event]:
        """`margin SYMBOL [initial=50%] [maintenance=25%] [initial_amount=500] ...`."""
        keys = words.keys
        terms = MarginTerms(
            self._instrument(words.args[0]).instrument_id,
            *_values(keys, "initial maintenance", basis_points),
            *_values(keys, "initial_amount maintenance_amount", _cash),
            *_values(keys, "group", lambda symbol: self._instrument(symbol).instrument_id),
            *_values(keys, "spread_initial spread_maintenance", _cash),
            *_values(keys, "option option_floor scan", basis_points),
        )
        return self._venue.apply(SetMarginTerms((terms,), *self._by()))

    def mark(self, words: LineTokens) -> list[Event]:
        """`mark SYMBOL [price=10.00] [index=10.00] [scenarios=1,2,...] [valid=+1m]`."""
        instrument, keys = self._instrument(words.args[0]), words.keys
        scale = PriceScale.of(instrument)
        prices = _values(keys, "price index", lambda text: to_price(text, scale))
        texts = keys["scenarios"].split(",") if "scenarios" in keys else []
        grid = tuple(ScenarioPrice(to_price(text, scale)) for text in texts)
        row = SuppliedMark(instrument.instrument_id, prices[0], prices[1], grid)
        return self._venue.apply(
            SetMarks(nanoseconds(keys.get("valid", "+1m")), (row,), *self._by())
        )

    def owe(self, words: LineTokens) -> list[Event]:
        """`owe MEMBER NAME CURRENCY AMOUNT`; a negative amount is owed to the member."""
        member, name, currency, text = words.args
        row = Obligation(self._account_id(member, words), -_cash(text), currency)
        return self._venue.apply(SetObligations((row,), name, *self._by(), _REASON))

    def exercise(self, words: LineTokens) -> list[Event]:
        """`exercise MEMBER SYMBOL QTY [cash]`."""
        member, symbol, text = words.args
        option = self._instrument(symbol)
        command = ExerciseOption(
            self._account_id(member, words),
            option.instrument_id,
            to_integer(text, option.qty_decimals),
            int("cash" in words.flags),
            *self._by(),
            _REASON,
        )
        return self._venue.apply(command)

    def ex_date(self, words: LineTokens) -> list[Event]:
        """`ex_date SYMBOL dividend=0.25|split=2:1`."""
        instrument = self._instrument(words.args[0])
        num, _, den = words.keys.get("split", "1:1").partition(":")
        dividend = to_integer(words.keys.get("dividend", "0"), instrument.price_decimals)
        terms = (instrument.instrument_id, whole(num), whole(den), dividend)
        return self._venue.apply(ApplyExDate(*terms, *self._by(), _REASON))

    def settle(self, words: LineTokens) -> list[Event]:
        """`settle SYMBOL`."""
        expired = self._instrument(words.args[0])
        try:
            return self._apply_all(lifecycle.settlement(self._venue.engine, expired, self._by))
        except ValueError as error:
            raise StatementFault(str(error)) from error

    def dividend(self, words: LineTokens) -> list[Event]:
        """`dividend SYMBOL AMOUNT`."""
        share = self._instrument(words.args[0])
        amount = to_integer(words.args[1], share.price_decimals)
        return self._apply_all(lifecycle.dividend(self._venue.engine, share, amount, self._by))

    def _apply_all(self, commands: Iterable[Command]) -> list[Event]:
        """Apply commands until one is rejected."""
        events: list[Event] = []
        for command in commands:
            events += self._venue.apply(command)
            if any(isinstance(event, AdminRejected) for event in events):
                break
        return events

    def matching(self, words: LineTokens) -> list[Event]:
        """`matching SYMBOL [limit_band=5%] [top_order=yes] [lead=MEMBER lead_share=40%] ...`."""
        instrument, keys = self._instrument(words.args[0]), words.keys
        rules = MatchingRules(
            instrument.instrument_id,
            *_values(keys, "limit_band", basis_points),
            *_values(keys, "limit_window limit_state", nanoseconds),
            *_values(keys, "top_order", is_yes),
            *_values(
                keys,
                "top_min top_max min_allocation",
                lambda text: to_integer(text, instrument.qty_decimals),
            ),
            *_values(keys, "lead", self._parties.member_id),
            *_values(keys, "lead_share", basis_points),
        )
        return self._venue.apply(SetMatchingRules(rules, *self._by()))

    def price_protection(self, words: LineTokens) -> list[Event]:
        """`price_protection SYMBOL 10%`."""
        number, bp = self._instrument(words.args[0]).instrument_id, basis_points(words.args[1])
        return self._venue.apply(SetPriceProtection(number, bp, 1, *self._by()))

    def ipo(self, words: LineTokens) -> list[Event]:
        """`ipo SYMBOL start|release`."""
        symbol, step = words.args
        if step not in {"start", "release"}:
            raise StatementFault(f"expected start or release, not {step!r}")
        number = self._instrument(symbol).instrument_id
        return self._venue.apply(SetIpo(number, int(step == "start"), *self._by()))

    def runaway(self, words: LineTokens) -> list[Event]:
        """`runaway MEMBER [account=NAME] [window=+1m] [loss=1000] [executions=50] ...`."""
        (member,), keys = words.args, words.keys
        is_account = "account" in keys
        loss, notional = _values(keys, "loss notional", _cash)
        executions, rejections = _values(keys, "executions rejections", whole)
        limits = RunawayLimits(
            (KillScope.ACCOUNT if is_account else KillScope.MEMBER).value,
            self._account_id(member, words) if is_account else self._parties.member_id(member),
            nanoseconds(keys.get("window", "+1m")),
            *(loss, notional, executions, rejections),
            basis_points(keys.get("warning", "0%")),
            keys.get("currency", "USD"),
        )
        return self._venue.apply(SetRunawayLimits(limits, *self._by()))

    def _account_id(self, member: str, words: LineTokens) -> int:
        return self._parties.account_id(member, words.keys.get("account", member))

    def _instrument(self, symbol: str) -> Instrument:
        instrument = self._venue.instrument(symbol)
        if instrument is None:
            raise StatementFault(f"no instrument {symbol!r} so far")
        return instrument

    def _by(self) -> tuple[str, str]:
        return self._names.fresh_request_id(), OPERATOR


def _values(keys: Mapping[str, str], names: str, read: Callable[[str], int]) -> list[int]:
    """The values of some keys, 0 for each that is not written."""
    return [int(read(keys[name])) if name in keys else 0 for name in names.split()]


def _cash(text: str) -> int:
    return to_integer(text, CASH_DECIMALS)
