"""Helpers for the commands that change some fields of a setting and keep the others."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Message


clear_option = click.option("--clear", is_flag=True, help="Remove the current values first.")


def changed[M: "Message"](current: M, options: Mapping[str, Any], *, clear: bool = False) -> M:
    """A copy of a message with the options that were given. Raises UsageError if none was."""
    given = {name: value for name, value in options.items() if value is not None}
    if not (given or clear):
        raise click.UsageError("nothing to change; see --help for the options")
    wanted = type(current)()
    wanted.CopyFrom(current)
    for name in options if clear else ():
        wanted.ClearField(name)
    for name, value in given.items():
        setattr(wanted, name, value)
    return wanted


async def require_rules_10(client: AsyncClient, option: str) -> None:
    """Refuse a field of rules version 10 on an older venue."""
    from exchange.model.versions.rules_version import RULES_10

    await require_rules(client, RULES_10, option)


async def require_rules(client: AsyncClient, needed: int, option: str) -> None:
    """Refuse a newer field, which a node of an older release would silently ignore."""
    from exchange.client.errors import Fault, RefusedError

    if (version := await client.rules_version()) < needed:
        text = f"{option} needs rules version {needed} and this market runs version {version}"
        fix = "run `exctl cluster upgrade`"
        raise RefusedError(Fault("FAILED_PRECONDITION", "RULES_VERSION_TOO_OLD", f"{text}: {fix}"))
