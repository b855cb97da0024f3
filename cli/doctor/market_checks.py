"""The checks of `exctl doctor` on the venue's replicated settings, such as bands and limits."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from decimal import Decimal

from cli.doctor.process_checks import turned_off
from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.funding_service_pb2 import ListFundingAssetsRequest
from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_MARGIN
from exchange.client import AsyncClient
from exchange.model.venue.editions import DEFAULTS, EDITIONS, NEWEST_EDITION, default_of
from exchange.model.venue.findings import Finding, some_of
from exchange.model.venue.venue_settings import APPROVAL_KINDS, CRITICAL_APPROVAL_KINDS
from exchange.model.versions.rules_version import RULES_10, RULES_11
from exchange.venue.fields import dump
from exchange.venue.state import for_each

BOUNDS = ("account_type", "credit_limit", "max_position", "max_position_raw")
"""Limits on what an account can hold in all. A limit per order is none."""
RUNAWAY_BOUNDS = ("max_loss", "max_notional", "max_executions")


async def edition(client: AsyncClient) -> AsyncIterator[Finding]:
    """The venue's edition has every safeguard."""
    answer = await client.get_edition()
    if (name := answer.edition) in EDITIONS[:-1]:
        off = [
            key
            for key, row in DEFAULTS.items()
            if row.is_safeguard and default_of(name, key) != row.values[-1]
        ]
        state = f"the edition is {name}" if answer.is_named else "no edition is set"
        if off:
            yield Finding(
                "edition",
                f"{state}, so these safeguards are off unless set one by one: {some_of(off)}",
                f"exctl edition set {NEWEST_EDITION}; --dry-run shows what it changes",
                serious=True,
            )
    for finding in turned_off(answer.overrides, "set it to true in the venue file, and apply that"):
        yield finding


async def price_protection(client: AsyncClient) -> AsyncIterator[Finding]:
    """Each instrument has some band. A static one needs a reference price."""
    bare = {
        one.symbol
        for one in await _active(client)
        if not (one.static_band_bp and one.reference_price)
    }
    if await client.rules_version() >= RULES_10:
        bare -= {one.symbol for one in await client.perpetuals()}  # banded around the mark
        bare -= {one.symbol for one in await client.matching_rules() if one.rules.limit_band_bp}
    if await client.rules_version() >= RULES_11:
        bare -= {one.symbol for one in await client.valuations() if one.lowest_sale}

    async def read_rules(symbol: str) -> None:
        rules = (await client.trading_state(symbol)).rules
        if rules.dynamic_band_bp or rules.breaker_scope == api.BREAKER_SCOPE_MARKET:  # an index
            bare.discard(symbol)

    await for_each(sorted(bare), read_rules)
    if bare:
        yield Finding(
            "price-protection",
            f"an order can trade at any price in {some_of(bare)}",
            "exctl band set SYMBOL --dynamic-bp 500, or give each a reference_price and "
            "limit_band_bp under [[matching]] in the venue file",
            serious=True,
        )


async def margin_prices(client: AsyncClient) -> AsyncIterator[Finding]:
    """Where the venue lends, traders cannot walk the valuation price of a thin book."""
    limited = (await client.risk_settings()).account_limits
    lends = any(one.account_type == ACCOUNT_TYPE_MARGIN for one in limited)
    if not lends or await client.rules_version() < RULES_11:
        return
    bare = {x.symbol for x in await _active(client) if not (x.static_band_bp and x.reference_price)}
    bare -= {one.symbol for one in await client.perpetuals()}
    bare -= {x.symbol for x in await client.marks() if x.mark_price or x.index_price}

    async def skip_index(symbol: str) -> None:
        if (await client.trading_state(symbol)).rules.breaker_scope == api.BREAKER_SCOPE_MARKET:
            bare.discard(symbol)

    await for_each(sorted(bare), skip_index)
    if bare:
        yield Finding(
            "margin-prices",
            f"margin accounts are valued by this venue's own book alone in {some_of(bare)}",
            "supply their marks with the consolidator. A hard daily limit also bounds the loss, "
            "but stops trading after real news: exctl instrument update SYMBOL "
            "--static-band-bp 2000",
        )


async def second_approver(client: AsyncClient) -> AsyncIterator[Finding]:
    """Sensitive requests wait for a second person."""
    kinds = set((await client.list_approvals()).kinds.split(","))
    if missing := set(APPROVAL_KINDS) - kinds:
        yield Finding(
            "second-approver",
            f"no second approver is required for {some_of(missing)}",
            "add and invite a second admin, then: exctl approval require all",
            serious=bool(missing & CRITICAL_APPROVAL_KINDS),
        )


async def limits(client: AsyncClient) -> AsyncIterator[Finding]:
    """Accounts and members are bounded."""
    risk = await client.risk_settings()
    limited = {(one.member, one.account) for one in risk.account_limits if dump(one, only=BOUNDS)}
    members = {x.name for x in await client.list_members() if x.standing == api.STANDING_ACTIVE}
    unlimited = [
        f"{one.member}/{one.name}"
        for one in await client.list_accounts()
        if one.member in members
        and one.standing == api.STANDING_ACTIVE
        and (one.member, one.name) not in limited
    ]
    if unlimited:
        yield Finding(
            "account-limits",
            f"without a type or overall limit, {some_of(unlimited)} can trade any amount",
            "exctl limits set MEMBER ACCOUNT --type cash",
            serious=True,
        )
    if unbounded := members - {one.member for one in risk.member_limits if one.order_rate}:
        yield Finding(
            "order-rate",
            f"no order rate is set for {some_of(unbounded)}",
            "exctl limits set-member MEMBER --order-rate 100",
        )


async def runaway_limits(client: AsyncClient) -> AsyncIterator[Finding]:
    """A runaway limit bounds the trading of each member, or of each of its accounts."""
    if await client.rules_version() < RULES_10:
        return
    covered = {
        (row.limits.member, row.limits.account)
        for row in await client.runaway_limits()
        if dump(row.limits, only=RUNAWAY_BOUNDS)
    }
    funds = {
        (one.terms.insurance_member, one.terms.insurance_account)
        for one in await client.perpetuals()
    }
    members = {x.name for x in await client.list_members() if x.standing == api.STANDING_ACTIVE}
    unlimited = {
        one.member
        for one in await client.list_accounts()
        if one.member in members
        and one.standing == api.STANDING_ACTIVE
        and (one.member, one.name) not in funds
        and covered.isdisjoint((one.member, name) for name in ("", one.name, one.main_account))
    }
    if unlimited:
        yield Finding(
            "runaway-limits",
            f"no runaway limit would stop a faulty trading program of {some_of(unlimited)}",
            "exctl runaway set MEMBER [ACCOUNT] --window 1m --currency CODE --max-notional AMOUNT",
        )


async def day_ends(client: AsyncClient) -> AsyncIterator[Finding]:
    """The trading day ends by itself."""
    for shard in (await client.shard_clients()).values():
        for one in (await _active(shard))[:1]:
            if max((await shard.trading_state(one.symbol)).day_ends_ns, default=0) < time.time_ns():
                yield Finding(
                    "day-ends",
                    "no day end is scheduled, so the trading day lasts until an operator ends it",
                    "exctl schedule generate --from DAY --to DAY --out FILE with a --calendar or "
                    "--template, then: exctl schedule set FILE --skip-past",
                )


async def withdrawals(client: AsyncClient) -> AsyncIterator[Finding]:
    """A stolen login cannot empty an account at once."""
    if not any(x.name == "funding" and x.state == "running" for x in await client.services()):
        return
    assets = (await client.call(ListFundingAssetsRequest())).assets
    if unlimited := [one.asset for one in assets if not Decimal(one.daily_limit or 0)]:
        yield Finding(
            "withdrawals",
            f"withdrawals of {some_of(unlimited)} have no daily limit",
            "exctl funding set ASSET --daily-limit AMOUNT",
        )
    if anywhere := [one.asset for one in assets if not one.allow_list_only]:
        yield Finding(
            "withdrawals",
            f"withdrawals of {some_of(anywhere)} can go to an address that is on no allow-list",
            "exctl funding set ASSET --allow-list-only",
        )


async def _active(client: AsyncClient) -> list[api.Instrument]:
    return [x for x in await client.list_instruments() if x.status == api.INSTRUMENT_STATUS_ACTIVE]
