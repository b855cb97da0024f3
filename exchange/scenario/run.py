"""Runs a scenario: every statement in turn against one venue, expected against actual.

The course of a run and its outcome. At the end of each file, whether it asks or not, the digests
are checked (restored, replayed and restarted engines agree) and so is what must be true of every
run (`audit`). A run goes on after a difference: later ones may follow from it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from exchange.engine.port import REFERENCE
from exchange.model.event import Event
from exchange.scenario.audit import audit
from exchange.scenario.compare import holds, relevant
from exchange.scenario.faults import NotSupportedFault, StatementFault, located
from exchange.scenario.grammar import LISTED_ON_DEMAND
from exchange.scenario.limit_statements import LimitStatements
from exchange.scenario.margin_statements import MarginStatements
from exchange.scenario.market_statements import MarketStatements
from exchange.scenario.names import OrderNames
from exchange.scenario.operator_statements import OperatorStatements
from exchange.scenario.order_statements import OrderStatements
from exchange.scenario.parties import ScenarioParties
from exchange.scenario.perpetual_statements import PerpetualStatements
from exchange.scenario.render import EventRenderer, expectation_of, line_of
from exchange.scenario.rewrite import StatementEdit, rewritten
from exchange.scenario.risk_statements import RiskStatements
from exchange.scenario.state_checks import StateChecks
from exchange.scenario.statement import LineTokens, Scenario, Statement, StatementKind
from exchange.scenario.venue import Venue
from exchange.scenario.versions import VENUE, ScenarioVersions, versions_of

_NOT_SUPPORTED = "_NOT_SUPPORTED"


class Difference(NamedTuple):
    """A mismatch between a scenario file's expected events and the engine's actual ones.

    `expected` and `actual` are lines as a file has them; `text` is the statement they belong to.
    `rewritable` is whether other lines in the file would make it hold.
    """

    line_no: int
    text: str
    expected: list[str]
    actual: list[str]
    rewritable: bool = True


class ScenarioResult(NamedTuple):
    """The result of running a scenario. `text` is the file as it would pass."""

    differences: list[Difference]
    command_count: int
    text: str


def run(
    scenario: Scenario,
    engine_names: Sequence[str] = (REFERENCE,),
    *,
    edition: str | None = None,
    rules: int | None = None,
) -> ScenarioResult:
    """Run a scenario from genesis.

    Args:
        scenario: as parsed.
        engine_names: engines that must agree byte for byte; the first is the one compared.
        edition: as for a simulation; it wins over that of the file's `venue` line.
        rules: a rules version to run instead of the edition's or the file's.

    Raises:
        MalformedScenario: a statement cannot be carried out as it is written, or (its kind
            UnsupportedScenario) needs what the engine version does not have.
        OperatorFault: `edition` or `rules` is unknown, or they do not fit together.
    """
    return _ScenarioRun(scenario, engine_names, versions_of(scenario, edition, rules)).to_its_end()


class _ScenarioRun:
    """One execution of a scenario: it runs each statement and collects the mismatches."""

    def __init__(
        self, scenario: Scenario, engine_names: Sequence[str], versions: ScenarioVersions
    ) -> None:
        self._scenario = scenario
        self._venue = Venue(engine_names, rules=versions.rules)
        for command in versions.opening_commands():
            self._venue.apply(command)
        names = OrderNames()
        parties = ScenarioParties(self._venue, names)
        self._renderer = EventRenderer(self._venue, names, parties)
        self._checks = StateChecks(self._venue, names, parties, self._renderer)
        self._orders = orders = OrderStatements(self._venue, names, parties)
        market = MarketStatements(self._venue, names)
        risk = RiskStatements(self._venue, names, parties)
        limits = LimitStatements(self._venue, names, parties)
        margins = MarginStatements(self._venue, names, parties)
        operators = OperatorStatements(self._venue, names, parties, market)
        self._setup: dict[str, Callable[[LineTokens], list[Event]]] = {
            VENUE: lambda _: [],  # `versions_of` has read it
            "instrument": operators.instrument,
            "member": risk.member,
            "account": parties.set_account,
            "sub_account": parties.sub_account,
            "phase": operators.phase_setup,
            "time": operators.time,
        }
        self._commands: dict[str, Callable[[LineTokens], list[Event]]] = {
            "new": orders.new,
            "replace": orders.replace,
            "cancel": orders.cancel,
            "mass_cancel": orders.mass_cancel,
            "repeat": orders.repeat,
            "phase": operators.phase,
            "halt": operators.halt,
            "resume": operators.resume,
            "kill": operators.kill,
            "release": operators.release,
            "disconnect": parties.disconnect,
            "bust": operators.bust,
            "correct": operators.correct,
            "open_session": operators.open_session,
            "close_session": operators.close_session,
            "cancel_all": operators.cancel_all,
            "update": operators.update,
            "failover": operators.failover,
            "rules": market.rules,
            "schedule": market.schedule,
            "day_ends": market.day_ends,
            "index": market.index,
            "dark": market.dark,
            "deposit": risk.deposit,
            "transfer": risk.transfer,
            "hold": risk.hold,
            "protect": risk.protect,
            "deliver": risk.deliver,
            "fees": risk.fees,
            "emergency_close": risk.emergency_close,
            "split": operators.split,
            "limits": limits.limits,
            "restrict": limits.restrict,
            "unrestrict": limits.unrestrict,
            "adv": limits.volume,
            **margins.statements(),
            **PerpetualStatements(self._venue, names, parties).statements(),
        }
        self._differences: list[Difference] = []
        self._changes: list[StatementEdit] = []

    def to_its_end(self) -> ScenarioResult:
        statements = self._scenario.statements
        for statement in statements:
            try:
                if statement.kind is StatementKind.LOOK:
                    self._look(statement)
                else:
                    self._carry_out(statement)
            except StatementFault as fault:
                raise located(fault, self._scenario.path, statement.line_no) from fault
        problems = [*self._venue.verify(), *audit(self._venue)]
        if self._orders.unsent:
            problems.append("the last order has `more`, so its list was never sent")
        if problems:
            end = len(self._scenario.lines)
            difference = Difference(
                end, "end of file", ["digest equal"], problems, rewritable=False
            )
            self._differences.append(difference)
        commands = [one for one in statements if one.kind is StatementKind.COMMAND]
        text = rewritten(self._scenario, self._changes)
        return ScenarioResult(self._differences, len(commands), text)

    def _carry_out(self, statement: Statement) -> None:
        table = self._commands if statement.kind is StatementKind.COMMAND else self._setup
        reports = self._renderer.reports(table[statement.words.word](statement.words))
        actual = relevant(statement, reports)
        if holds(statement, actual):
            return
        if not _refused_as_unsupported([line.words for line in statement.expectations]):
            for reason in _refused_as_unsupported(actual):
                raise NotSupportedFault(f"{statement.text!r} ({reason})")
        expected = [f"< {line_of(line.words)}" for line in statement.expectations]
        shown = [f"< {_as_written(statement, at, report)}" for at, report in enumerate(actual)]
        self._note(statement, expected, shown)
        if not statement.attached_lines:
            # A list that is begun is whole: what was free while there was none belongs into it.
            actual = [report for report in reports if report.word not in LISTED_ON_DEMAND]
        self._changes.append(StatementEdit(statement, None, self._rewritten(statement, actual)))

    def _note(self, statement: Statement, expected: list[str], actual: list[str]) -> None:
        if statement.wildcard_line:
            expected = [*expected, "< ..."]
        elif not expected:
            expected = ["no trade, reject, cancel, expiry or trigger"]
        self._differences.append(
            Difference(statement.line_no, statement.text, expected, actual or ["nothing"])
        )

    def _rewritten(self, statement: Statement, actual: Sequence[LineTokens]) -> list[str]:
        lines = [expectation_of(report) for report in actual]
        if statement.wildcard_line:
            return [*lines[: len(statement.expectations)], "< ..."]
        return lines

    def _look(self, statement: Statement) -> None:
        finding = self._checks.look(statement)
        if finding.holds:
            return
        if finding.problems:
            actual = list(finding.problems)
            expected = [statement.text]
        elif finding.attached is not None:
            actual = finding.attached or ["an empty book"]
            rows = statement.levels
            expected = [f"{row.side} {row.price} {row.qty} x{row.order_count}" for row in rows]
            expected = expected or ["an empty book"]
            self._changes.append(StatementEdit(statement, None, finding.attached))
        else:
            actual, expected = [finding.own], [statement.text]
            self._changes.append(StatementEdit(statement, finding.own))
        rewritable = not finding.problems
        difference = Difference(statement.line_no, statement.text, expected, actual, rewritable)
        self._differences.append(difference)


def _refused_as_unsupported(reports: Sequence[LineTokens]) -> list[str]:
    """The *_NOT_SUPPORTED reasons among the reports."""
    reasons = (report.keys.get("reason", "") for report in reports)
    return [reason for reason in reasons if reason.endswith(_NOT_SUPPORTED)]


def _as_written(statement: Statement, position: int, report: LineTokens) -> str:
    """The report with the keys that the line in its place compares, and those always shown."""
    expected = statement.expectations
    asked = expected[position].words.keys if position < len(expected) else {}
    return line_of(report, [*asked, "reason", "detail"])
