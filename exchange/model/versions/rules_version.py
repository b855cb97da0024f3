"""Rules versions: which meaning the entries of a log have, and the command that changes it.

Every difference between versions is a comparison with a constant such as `RULES_10` (`kRules10` in
C++), or follows from a command or field that older versions do not know.

A node's log opens with `EpochStarted` and runs under `RULES_8` until an `ActivateRules` record; a
new market has that record in its first entry. Any other log (scenarios, the engine as a library)
runs under `NEWEST_RULES` from the start.
"""

from __future__ import annotations

from typing import Final

import msgspec

RULES_8: Final = 8
"""The rules of release 0.1.0, the oldest that this build runs."""
RULES_9: Final = 9
"""The rules of release 0.2.0."""
RULES_10: Final = 10
"""The rules of release 0.3.0."""
RULES_11: Final = 11
"""The rules of release 0.4.0."""
RULES_12: Final = 12
NEWEST_RULES: Final = RULES_12

FIRST_KIND_OF_RULES_9: Final = 91
"""Command kinds from this number on are unknown under version 8."""
FIRST_KIND_OF_RULES_10: Final = 120
FIRST_KIND_OF_RULES_11: Final = 140
FIRST_KIND_OF_RULES_12: Final = 150


class ActivateRules(msgspec.Struct, frozen=True, gc=False):
    """Command to apply all later commands under another version of the market rules.

    In the first entry of a log it has no events.
    """

    version: int
    request_id: str
    operator: str


class RulesActivated(msgspec.Struct, frozen=True, gc=False):
    """Event: the market moved from rules version `previous` to `version`."""

    version: int
    previous: int


def rules_needed(command_kind: int) -> int:
    """The oldest rules version that knows a kind of command."""
    if command_kind >= FIRST_KIND_OF_RULES_12:
        return RULES_12
    if command_kind >= FIRST_KIND_OF_RULES_11:
        return RULES_11
    if command_kind >= FIRST_KIND_OF_RULES_10:
        return RULES_10
    return RULES_9 if command_kind >= FIRST_KIND_OF_RULES_9 else RULES_8
