"""Plan and export the `[clearing]` table of a venue file: rules that the clearing service keeps."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from functools import partial

from exchange.client import AsyncClient, ClientError
from exchange.client.clearing_calls import Clearing
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan
from exchange.venue.fields import Values

_BY_EDITION = ("option_adjustment",)
"""Beside a new edition, even today's value is sent, so that it outlasts the change."""


async def plan_clearing(changes: VenuePlan, wanted: Values) -> None:
    """Merge the table into the rules, if the service runs. It checks them when they are sent."""
    if not any(one.name == "clearing" for one in await changes.client.services(absent=True)):
        changes.warnings.append(
            "the clearing service is not running, so [clearing] is skipped; "
            "apply the file again once it runs"
        )
        return
    clearing = Clearing(changes.client)
    old = _flat(json.loads((await clearing.call("GetClearingRules")).rules_json))
    patch = json.dumps(wanted, default=str)
    new = _flat(json.loads(patch))
    after = {k: value for k, value in new.items() if _plain(value) != _plain(old.get(k))}
    if any(change.stage == ApplyStage.EDITION for change in changes.items):
        after |= {key: new[key] for key in _BY_EDITION if key in new}
    if after:
        before = {key: old.get(key, "") for key in after}
        send = partial(clearing.call, "SetClearingRules", rules_json=patch)
        changes.items.append(
            PlannedChange(ApplyStage.SETTINGS, "clearing", "rules", before, after, send)
        )


async def export_clearing(client: AsyncClient, warn: Callable[[str], None]) -> Values:
    """The rules that are set; none if the venue has no clearing service or it does not answer."""
    if not any(one.name == "clearing" for one in await client.services(absent=True)):
        return {}
    try:
        rules = json.loads((await Clearing(client).call("GetClearingRules")).rules_json)
    except ClientError as error:
        warn(f"[clearing] is left out: {error}")
        return {}
    return {key: value for key, value in rules.items() if value not in ("", [], {})}


def _flat(table: Values, prefix: str = "") -> Values:
    found: Values = {}
    for key, value in table.items():
        found |= (
            _flat(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
        )
    return found


def _plain(value: object) -> object:
    """The service returns decimals as text."""
    with suppress(InvalidOperation):
        return Decimal(str(value))
    return value
