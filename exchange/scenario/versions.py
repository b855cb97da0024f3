"""The edition and rules version of a scenario, from the caller or the file's `venue` line."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from exchange.errors import OperatorFault
from exchange.model.command import Command
from exchange.model.store.namespaces import SETTINGS
from exchange.model.store.record_store import PutRecord
from exchange.model.venue.editions import library_edition, library_rules
from exchange.model.venue.venue_settings import SIM_EDITION
from exchange.scenario.faults import MalformedScenario
from exchange.scenario.statement import Scenario, StatementKind

VENUE = "venue"


class ScenarioVersions(NamedTuple):
    """What a scenario runs under. `edition` is None if neither caller nor file names one."""

    edition: str | None
    rules: int

    def opening_commands(self) -> list[Command]:
        """The record from which the engine reads the edition, as in a simulation."""
        if self.edition is None:
            return []
        name = msgspec.json.encode(self.edition)
        return [PutRecord(0, SETTINGS, SIM_EDITION, name, "venue-edition", "scenario")]


def versions_of(scenario: Scenario, edition: str | None, rules: int | None) -> ScenarioVersions:
    """Each of the caller's arguments wins over the same key of the file.

    Raises:
        MalformedScenario: the `venue` line is misplaced, or its versions cannot run.
        OperatorFault: the file has no such line, and the arguments cannot run.
    """
    first = scenario.statements[0]
    lines = [
        x for x in scenario.statements if (x.kind, x.words.word) == (StatementKind.SETUP, VENUE)
    ]
    for line in lines:
        if line is not first:
            detail = f"{VENUE!r} must be the first statement of the file"
            raise MalformedScenario(scenario.path, line.line_no, detail)
    stated = first.words.keys if lines else {}
    named = stated.get("edition") if edition is None else edition
    try:
        version = library_rules(named, stated.get("rules") if rules is None else rules)
    except ValueError as error:
        if lines:
            raise MalformedScenario(scenario.path, first.line_no, str(error)) from None
        raise OperatorFault(f"{scenario.path}: {error}") from None
    return ScenarioVersions(None if named is None else library_edition(named), version)
