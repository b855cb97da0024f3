"""The edition of a simulated market. It is part of the engine's state, so copies keep it."""

from __future__ import annotations

import msgspec

from exchange.engine.build import genesis_snapshot
from exchange.engine.port import Engine
from exchange.model.command import Command
from exchange.model.store.namespaces import SETTINGS
from exchange.model.store.record_store import PutRecord
from exchange.model.venue.editions import LIBRARY_EDITION, implied_edition, library_rules
from exchange.model.venue.venue_settings import SIM_EDITION
from exchange.model.versions.rules_version import RULES_11
from exchange.sim.log import OPERATOR


def select_rules(engine: Engine, edition: str | None, rules: int | None = None) -> None:
    """Give an unused engine the rules version that `library_rules` selects. Raises ValueError."""
    version = library_rules(edition, rules)
    if version != engine.rules_version:
        engine.restore(genesis_snapshot(version))


def opening_commands(engine: Engine, edition: str) -> list[Command]:
    """The first log entry.

    On their own rules, editions up to 0.4 need no record, so their events keep the released
    sequence numbers.
    """
    if edition == edition_of(engine):
        return []
    return [PutRecord(0, SETTINGS, SIM_EDITION, msgspec.json.encode(edition), "", OPERATOR)]


def edition_of(engine: Engine) -> str:
    """The recorded edition, or else the one that the rules version implies."""
    for record in engine.records(SETTINGS, SIM_EDITION, 1):
        if record.key == SIM_EDITION:
            return msgspec.json.decode(record.value, type=str)
    if engine.rules_version < RULES_11:
        return implied_edition(engine.rules_version)
    return LIBRARY_EDITION
