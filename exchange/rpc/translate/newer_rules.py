"""The refusal of a command that the market's rules version does not know."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.model.command import CommandKind
from exchange.model.versions.rules_version import rules_needed


def refuse_newer_kind(kind: int, version: int) -> None:
    """Raise ClientFault if a kind of command needs a later rules version."""
    if rules_needed(kind) > version:
        raise ClientFault(
            "RULES_VERSION_TOO_OLD",
            f"{CommandKind(kind).name} needs rules version {rules_needed(kind)} and this "
            f"market runs version {version}: run `exctl cluster upgrade`",
        )
