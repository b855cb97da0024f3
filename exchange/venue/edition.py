"""Plan the `edition` of a venue file, and the keys beside it that override its defaults."""

from __future__ import annotations

import json
from functools import partial

from exchange.client import AsyncClient
from exchange.model.store.namespaces import SETTINGS
from exchange.model.venue.editions import OLDEST_RULES, VENUE_KEYS, Value, default_of, parse_edition
from exchange.model.venue.venue_settings import BINANCE_STRICT, CASH_ACCOUNTS, EDITION
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan
from exchange.venue.document import Venue
from exchange.venue.fields import FieldError, Values


async def configured_overrides(client: AsyncClient) -> dict[str, Value]:
    """The settings of an edition that the primary and the running services set in their files."""
    found = [one.overrides for one in await client.services()]
    found.append((await client.status()).nodes[0].overrides)
    return {key: json.loads(text) for one in found for key, text in one.items()}


def plan_edition(changes: VenuePlan, venue: Venue) -> None:
    """Set them before any account is created. Raises FieldError."""
    _plan_overrides(changes, venue)
    if venue.edition is None:
        return
    try:
        new = parse_edition(venue.edition)
    except ValueError as error:
        raise FieldError({EDITION: str(error)}) from None
    state = changes.state
    if new == state.named_edition:
        return
    changes.needs_rules(OLDEST_RULES[new], EDITION)
    before: Values = {EDITION: state.named_edition or "none"}
    after: Values = {EDITION: new}
    for key in VENUE_KEYS:
        was, now = default_of(state.edition, key), default_of(new, key)
        if was != now and key not in state.overrides:
            before[key], after[key] = was, now
        elif was != now != state.overrides[key]:
            kept = json.dumps(state.overrides[key])
            changes.warnings.append(f"{key} stays {kept}, because it is set explicitly")
    state.edition = state.named_edition = new
    send = partial(changes.client.set_edition, new)
    changes.items.append(PlannedChange(ApplyStage.EDITION, EDITION, "venue", before, after, send))


def _plan_overrides(changes: VenuePlan, venue: Venue) -> None:
    state, client = changes.state, changes.client

    def is_due(key: str) -> bool:
        """Beside an edition, even today's value is stored, so that it outlasts a change."""
        present = state.setting(key) if venue.edition is None else state.overrides.get(key)
        return getattr(venue, key) not in {None, present}

    if is_due(CASH_ACCOUNTS):
        changes.needs_rules_10(CASH_ACCOUNTS)
        state.overrides[CASH_ACCOUNTS] = required = bool(venue.cash_accounts)
        require = partial(client.require_cash_accounts, required)
        changes.create(
            ApplyStage.POLICIES, "policy", "accounts", {CASH_ACCOUNTS: required}, require
        )
    if is_due(BINANCE_STRICT):
        state.overrides[BINANCE_STRICT] = is_strict = bool(venue.binance_strict)
        put = partial(client.put_record, SETTINGS, BINANCE_STRICT, json.dumps(is_strict).encode())
        changes.create(ApplyStage.POLICIES, "policy", "web", {BINANCE_STRICT: is_strict}, put)
