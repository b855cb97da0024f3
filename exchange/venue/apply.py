"""Validate a whole venue file against an exchange, then send the changes stage by stage."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from exchange.client import AsyncClient, ClientError
from exchange.files.tables import refuse
from exchange.model.money.margin import ROWS_MAX
from exchange.model.venue.findings import some_of
from exchange.model.versions.rules_version import RULES_9
from exchange.venue.approvals import plan_approvals
from exchange.venue.brand import plan_brand
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan
from exchange.venue.clearing import plan_clearing
from exchange.venue.document import LoadedVenueFile, Venue
from exchange.venue.edition import configured_overrides, plan_edition
from exchange.venue.fields import FieldError, Values
from exchange.venue.instruments import plan_fees, plan_instrument
from exchange.venue.listing_values import ListingValues
from exchange.venue.members import plan_account, plan_member, plan_restriction, warn_of_mistakes
from exchange.venue.perpetuals import plan_perpetual
from exchange.venue.risk import plan_margin, plan_matching, plan_runaway
from exchange.venue.schedules import plan_schedules
from exchange.venue.state import for_each, read_details, read_state

BATCH = 200


def _plan_entries(changes: VenuePlan, source: LoadedVenueFile, shard: str) -> None:
    venue = source.venue
    try:
        plan_edition(changes, venue)
    except FieldError as error:
        source.errors += [f"{key}: {why}" for key, why in error.problems.items()]
    sections: dict[str, Callable[[VenuePlan, Values], None]] = {
        "instruments": partial(
            plan_instrument, defaults=venue.instrument_defaults, default_shard=shard
        ),
        "fees": plan_fees,
        "members": plan_member,
        "accounts": plan_account,
        "restrictions": plan_restriction,
        "margins": plan_margin,
        "perpetuals": plan_perpetual,
        "matching": plan_matching,
        "runaway_limits": plan_runaway,
    }
    for section, plan_entry in sections.items():
        # Fees inherit from the general ones, and options need their underlying.
        entries = enumerate(getattr(venue, section))
        for index, entry in sorted(entries, key=lambda e: ("symbol" in e[1], "option" in e[1])):
            try:
                plan_entry(changes, entry)
            except FieldError as error:
                source.complain(section, index, error.problems)
    plan_schedules(changes, source, time.time_ns())


async def plan(
    client: AsyncClient,
    source: LoadedVenueFile,
    shard: str = "",
    *,
    reader: AsyncClient | None = None,
) -> VenuePlan:
    """What would change; nothing is sent. Raises OperatorFault listing the file's errors.

    `shard` is for the new instruments that name none. `reader` is for the venue's records, if
    `client` may not use them.
    """
    venue, state = source.venue, await read_state(client, reader)
    keys = {key for entry in (venue.instrument_defaults, *venue.instruments) for key in entry}
    if venue.schedules or venue.day_ends is not None or keys & {"rules", "dark"}:
        await read_details(client, state)
    if venue.edition not in (None, state.named_edition) and state.rules_version >= RULES_9:
        state.overrides |= await configured_overrides(client)
    changes = VenuePlan(client, state)
    if source.is_venue_file and venue.instruments and state.rules_version >= RULES_9:
        changes.listing_values = ListingValues(
            reader or client, venue.as_exported, source.path.name
        )
        await changes.listing_values.read()
    await asyncio.to_thread(_plan_entries, changes, source, shard)  # seconds for a large file
    if venue.brand:
        await plan_brand(changes, source, reader or client)
    if venue.approvals:
        await plan_approvals(changes, source)
    refuse(source.path, source.first_errors())
    if venue.clearing:
        await plan_clearing(changes, venue.clearing)
    warn_of_mistakes(changes)
    if changes.listing_values and (kept := changes.listing_values.in_doubt):
        changes.warnings.append(
            f"trading or a corporate action may have set these values, so they stay: "
            f"{some_of(kept)}. `exctl instrument update` changes them"
        )
    if changes.items and state.rules_version < RULES_9:
        changes.warnings.append(
            f"this market runs rules version {state.rules_version}, which refuses opening "
            "balances and newer terms; run `exctl cluster upgrade` first"
        )
    if venue == Venue():
        changes.warnings.append(f"{source.path} has no entries")
    return changes


async def send(changes: VenuePlan) -> None:
    """Carry out the changes. A ClientError names the one that failed; those before it stay.

    A change that is held for approval stops only the later stages, so an approver gets a whole one.
    """
    held: list[ClientError] = []

    async def send_one(change: PlannedChange) -> None:
        try:
            await change.send()
        except ClientError as error:
            message = f"{change.kind} {change.name}: {error.message}"
            error.fault = replace(error.fault, message=message)
            if error.reason != "APPROVAL_REQUIRED":
                raise
            held.append(error)
        else:
            change.is_done = True

    for stage in ApplyStage:
        due = [one for one in changes.items if one.stage is stage]
        listings = [one for one in due if one.kind == "instrument" and one.before is None]
        for start in range(0, len(listings), BATCH):
            await _list(changes, listings[start : start + BATCH])
        await _set_margins(changes, [one for one in due if one.kind == "margin"])
        await for_each((one for one in due if not one.is_done), send_one)
        if held:
            raise held[0]
    if changes.listing_values:
        await for_each(changes.listing_values.stores(), lambda store: store())


async def _list(changes: VenuePlan, batch: list[PlannedChange]) -> None:
    """Create instruments in one call. A refused one stays to be sent alone, which reports why."""
    new = [changes.state.instruments[one.name] for one in batch]
    for shard in {changes.shards.get(one.symbol, "") for one in new} - {""}:
        await changes.client.place([x for x in new if changes.shards.get(x.symbol) == shard], shard)
    refused = {row.symbol for row in await changes.client.create_instruments(new)}
    for one in batch:
        one.is_done = one.name not in refused


async def _set_margins(changes: VenuePlan, due: list[PlannedChange]) -> None:
    """Send the rows together. If they need several commands, the engine checks them all first."""
    terms, groups = changes.state.margins, defaultdict(list)
    for one in due:
        groups[terms[one.name].spread_group or one.name].append(one)
    batches: list[list[PlannedChange]] = []
    for group in groups.values():  # a spread group is checked as a whole
        if not batches or len(batches[-1]) + len(group) > ROWS_MAX:
            batches.append([])
        batches[-1] += group
    for batch in batches if len(batches) > 1 else ():
        rows = [terms[one.name] for one in batch]
        await changes.client.set_margin_terms(rows, validate_only=True)
    for batch in batches:
        await changes.client.set_margin_terms([terms[one.name] for one in batch])
        for one in batch:
            one.is_done = True
