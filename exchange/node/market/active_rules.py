"""The rules version that a node's market runs, and the checks before it changes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache

import msgspec

from exchange.errors import ClientFault
from exchange.model.command import Command, CommandKind
from exchange.model.store.namespaces import POLICIES
from exchange.model.store.record_store import PutRecord
from exchange.model.venue.editions import edition_under
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import (
    NEWEST_RULES,
    RULES_10,
    ActivateRules,
    rules_needed,
)
from exchange.model.wire.codec import command_kinds, extended_kinds
from exchange.model.wire.records import COMMANDS, RECORD_VERSION
from exchange.rpc.translate.newer_rules import refuse_newer_kind


@cache
def _newer_heads(version: int) -> list[bytes]:
    """Kind and record version of the commands that may need rules after `version`, 10 or later.

    Searching a body for these bytes is far quicker than splitting it into records.
    """
    return [
        bytes((kind, RECORD_VERSION))
        for kind, layout in (COMMANDS.items() if version < NEWEST_RULES else ())
        if max(rules_needed(kind), layout.extended_since) > version
        or kind == CommandKind.ACTIVATE_RULES
    ]


class ActiveRules:
    """Follows the engine's rules version and keeps commands out of the log that would split it.

    Args:
        version: of the recovered engine.
        record: stores a version in the data directory, so that older builds refuse it.
        announce: reports the active version to the other nodes.
        peers: newest version of each node that may apply the log; 0 = it is not connected.
        first_edition: of a new market; "" = none.
    """

    def __init__(
        self,
        version: int,
        record: Callable[[int], None] = lambda _: None,
        announce: Callable[[int], None] = lambda _: None,
        peers: Callable[[], Mapping[str, int]] = dict,
        first_edition: str = "",
    ) -> None:
        self.version = version
        self._record = record
        self._announce = announce
        self._peers = peers
        self._first_edition = first_edition

    def for_new_market(self) -> int:
        """The newest version that this node and every connected peer can run. Any thread."""
        return min([NEWEST_RULES, *filter(None, self._peers().values())])

    def opening(self) -> list[Command]:
        """The commands that give a new market its rules and edition. Any thread."""
        version = self.for_new_market()
        commands: list[Command] = [ActivateRules(version, "", "")]
        if self._first_edition and version >= RULES_10:
            name = msgspec.json.encode(edition_under(version, self._first_edition))
            commands.append(PutRecord(0, POLICIES, EDITION, name, "first-edition", ""))
        return commands

    def follow(self, version: int) -> None:
        """Take note of the engine's version after an entry."""
        if version != self.version:
            self.version = version
            self._record(version)
            self._announce(version)

    def admit(self, body: bytes) -> None:
        """Raise ClientFault for commands that the active version, or a peer, cannot apply."""
        if self.version >= RULES_10 and not any(map(body.__contains__, _newer_heads(self.version))):
            return
        kinds = command_kinds(body)
        for kind in kinds:
            refuse_newer_kind(kind, self.version)
        if extended := extended_kinds(body, self.version):
            kind, needed = min(extended.items())
            raise ClientFault(
                "RULES_VERSION_TOO_OLD",
                f"this {CommandKind(kind).name} uses fields of rules version {needed} "
                f"and this market runs version {self.version}: run `exctl cluster upgrade`",
            )
        if CommandKind.ACTIVATE_RULES in kinds:
            self._refuse_old_peers()
            # Before the log has the entry, which an older build would skip.
            self._record(NEWEST_RULES)

    def _refuse_old_peers(self) -> None:
        problems = [
            f"{name} supports only version {newest}" if newest else f"{name} is not connected"
            for name, newest in self._peers().items()
            if newest < NEWEST_RULES
        ]
        if problems:
            raise ClientFault(
                "NODE_TOO_OLD",
                f"cannot activate rules version {NEWEST_RULES}: {', '.join(problems)}. "
                "Start every node with the new build first",
            )
