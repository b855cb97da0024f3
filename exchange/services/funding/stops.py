"""The records that stop payouts: of an account after a reversal, and of an asset that is short."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import msgspec
from msgspec.structs import replace

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.records import Records
from exchange.model.money.payments import RESTORE, UNASSIGNED, Deficit, Shortfall, withdrawal_id_in
from exchange.model.store.namespaces import (
    ACCOUNT_STOPS,
    CAUSELESS,
    DEFICITS,
    LOST_PAYOUTS,
    SHORTFALLS,
    START_HOLDS,
)
from exchange.rpc.access.account_stops import stop_key
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.services.funding.payment import Payment
from exchange.services.runtime import Context

LIVE, STATEMENT = "custodian", "statement"
AssetStops = Iterable[pb.PayoutStop] | None
"""The stops of assets that are in force; None stands for `asset_stops`."""


async def stop_account(ctx: Context[Any], deposit: Payment) -> None:
    """Stop the withdrawals of a deposit's owner."""
    key, value = stop_key(ctx.records, deposit.member, deposit.account), deposit.id.encode()
    if not (old := ctx.records.get(ACCOUNT_STOPS, key)) or old.value != value:
        await ctx.put_record(ACCOUNT_STOPS, key, value)
        if key != stop_key(ctx.records, deposit.member, deposit.account):  # ported meanwhile
            await stop_account(ctx, deposit)


def shortfall(records: Records, key: str) -> Shortfall | None:
    """The one under ASSET/CUSTODIAN/SOURCE."""
    return records.decoded_or(SHORTFALLS, key, Shortfall, Shortfall())


def shortfalls_of(records: Records, asset: str) -> dict[str, Shortfall]:
    """Those of an asset, by key."""
    keys = [key for key, _ in records.items(SHORTFALLS) if key.startswith(f"{asset}/")]
    return {key: shortfall(records, key) or Shortfall() for key in keys}


def deficit(records: Records, asset: str) -> Deficit | None:
    """What the last solvency test found lacking."""
    return records.decoded_or(DEFICITS, asset, Deficit, Deficit())


def remedy(key: str, found: Shortfall) -> str:
    """What ends a shortfall's stop once the books are right."""
    if found.covered_by:
        return f"staff confirm the statement with `exctl funding release {key.partition('/')[0]}`"
    if found.is_insolvent:
        return "new capital covers the loss and is reconciled"
    if key.split("/")[1] == UNASSIGNED:
        move = f"exctl ledger move custody:{UNASSIGNED} custody:NAME"
        return f"`{move}` books it where it is, and `exctl funding reconcile` matches"
    if key.endswith(f"/{STATEMENT}"):
        day = found.date or "today"
        return f"`exctl funding reconcile FILE` matches a statement of {day} or later"
    return "`exctl funding reconcile` matches"


def stop_text(records: Records, key: str) -> str:
    """How the stop under a key stands, or "" without a shortfall."""
    if not (found := shortfall(records, key)):
        return ""
    return "released by staff" if found.is_accepted else f"stopped until {remedy(key, found)}"


def asset_stops(records: Records) -> Iterator[pb.PayoutStop]:
    """The shortfalls that staff have not accepted."""
    for key, record in records.items(SHORTFALLS):
        if (found := shortfall(records, key)) and not found.is_accepted:
            asset, _, rest = key.partition("/")
            name, amount = rest.partition("/")[0], f"{cash_text(found.amount)} {asset}"
            reason = f"custodian {name} lacks {amount}"
            if found.covered_by:
                reason = f"custodian {name} lacked {amount} before {found.covered_by}"
            elif found.is_insolvent:
                reason = f"custody:{name} is reconciled"
            elif name == UNASSIGNED:
                reason = f"{amount} was booked by hand or in the sandbox, and is at no custodian"
            if found.is_insolvent:
                reason += f", but the venue's equity in {asset} is negative"
            yield pb.PayoutStop(target=asset, reason=reason, version=record.version)


def deficit_stops(records: Records) -> Iterator[pb.PayoutStop]:
    """The deficits that staff have not accepted, each with the shortfalls behind it."""
    for asset, record in records.items(DEFICITS):
        if (found := deficit(records, asset)) and not found.is_accepted:
            causes = [stop for stop in asset_stops(records) if stop.target == asset]
            total = f"the venue owes {cash_text(found.amount)} {asset} more than it has"
            reason = " and ".join([*(stop.reason for stop in causes), total])
            version = max([record.version, *(stop.version for stop in causes)])
            yield pb.PayoutStop(target=asset, reason=reason, version=version)


def unapproved_statements(records: Records) -> list[pb.PayoutStop]:
    """The shortfalls whose end awaits a release, unless a deficit's stop includes them."""
    stopped = {stop.target for stop in deficit_stops(records)}
    versions = {
        record.version
        for key, record in records.items(SHORTFALLS)
        if (found := shortfall(records, key)) and found.covered_by
    }
    return [x for x in asset_stops(records) if x.version in versions and x.target not in stopped]


def restore_stops(records: Records) -> Iterator[pb.PayoutStop]:
    """Money that exists twice after a rollback. It can be traded, so these stop all assets."""
    for key, record in records.items(LOST_PAYOUTS):
        if name := record.value.decode(errors="replace"):
            reason = f"custodian {name} has paid withdrawal {key}, which the venue has not booked"
            yield pb.PayoutStop(target=key, reason=reason, version=record.version)
    for _, record in records.items(CAUSELESS):
        if record.value:
            reason = f"a shard has kept `{record.value.decode(errors='replace')}` without its cause"
            yield pb.PayoutStop(target=RESTORE, reason=reason, version=record.version)


def start_target(asset: str) -> str:
    """Start holds have a target of their own, so that their release accepts no deficit."""
    return f"{asset}:start"


def is_short(records: Records, asset: str) -> bool:
    """Whether the asset has a shortfall that staff have not accepted."""
    return any(stop.target == asset for stop in asset_stops(records))


def all_stops(records: Records, assets: AssetStops = None) -> Iterator[pb.PayoutStop]:
    """Those of the venue and of assets, then those of accounts."""
    yield from restore_stops(records)
    yield from asset_stops(records) if assets is None else assets
    for key, record in records.items(ACCOUNT_STOPS):
        reason = f"deposit {record.value.decode(errors='replace')} was reversed"
        yield pb.PayoutStop(target=key, reason=reason, version=record.version)


def stops_of(records: Records, target: str, assets: AssetStops = None) -> list[pb.PayoutStop]:
    """That of a lost payout, those of an asset, or else of an account by any of its names."""
    member, _, account = (target := target.strip()).partition("/")
    every = list(all_stops(records, assets))
    if records.get(LOST_PAYOUTS, key := withdrawal_id_in(target)):
        return [stop for stop in every if stop.target == key]
    if target.lower().endswith((":start", RESTORE)) and not account:
        return [stop for stop in every if stop.target.upper() == target.upper()]
    for name in (
        target if account else target.upper(),
        stop_key(records, member, account or member),
    ):
        if found := [stop for stop in every if stop.target == name]:
            return found
    return []


def to_release(
    records: Records, request: pb.ReleasePayoutsRequest, assets: AssetStops = None
) -> list[pb.PayoutStop]:
    """What a request lifts. Refuses if the target has a stop that its sender has not seen."""
    if not request.version:
        raise invalid("version", "is required; take it from the list of stops")
    found = stops_of(records, request.target, assets)
    deficits = [stop for stop in deficit_stops(records) if stop in found]
    if request.up_to and found:
        _check_limit(records, request, deficits)
    for stop in found:
        is_within_limit = request.up_to and stop in deficits
        if stop.version > request.version and not is_within_limit:
            message = (
                f"{stop.target} has a newer stop: {stop.reason}; check that, and release it again"
            )
            raise ClientFault("CONFLICT", message)
    return found


def _check_limit(
    records: Records, request: pb.ReleasePayoutsRequest, deficits: list[pb.PayoutStop]
) -> None:
    if not deficits:
        raise invalid("up_to", f"no deficit stops {request.target}; leave it out")
    found = deficit(records, deficits[0].target) or Deficit()
    if cash_bound(request.up_to, "up_to") < found.amount:
        raise invalid("up_to", f"{request.up_to} is below the deficit, {cash_text(found.amount)}")


async def release(
    ctx: Context[Any], request: pb.ReleasePayoutsRequest, assets: AssetStops = None
) -> list[pb.PayoutStop]:
    """Lift the stops of a target. Runs inside `Books.exclusively`."""
    await ctx.home.sync()
    found = to_release(ctx.records, request, assets)
    keys = {record.version: key for key, record in ctx.records.items(SHORTFALLS)}
    holds = {record.version: key for key, record in ctx.records.items(START_HOLDS)}
    kept = {
        record.version: (namespace, key)
        for namespace in (CAUSELESS, LOST_PAYOUTS)
        for key, record in ctx.records.items(namespace)
    }
    for stop in found:
        if stop.version in kept:
            await ctx.home.client.put_record(*kept[stop.version], b"")
        elif stop.version in holds:
            await ctx.home.client.delete_record(START_HOLDS, holds[stop.version])
        elif stop in deficit_stops(ctx.records):
            await _accept_deficit(ctx, stop.target, request)
        elif (key := keys.get(stop.version)) and (short := shortfall(ctx.records, key)):
            if short.is_covered:
                await ctx.home.client.delete_record(SHORTFALLS, key)
                continue
            accepted = msgspec.json.encode(replace(short, is_accepted=True))
            await ctx.put_record(SHORTFALLS, key, accepted)
        elif ctx.records.version(ACCOUNT_STOPS, stop.target):
            await ctx.home.client.delete_record(ACCOUNT_STOPS, stop.target)
        else:
            raise ClientFault("CONFLICT", f"the stop of {stop.target} has changed; check it again")
    await ctx.home.sync()
    return found


async def _accept_deficit(ctx: Context[Any], asset: str, request: pb.ReleasePayoutsRequest) -> None:
    """This also confirms the statements that waited for a second person."""
    found, version = deficit(ctx.records, asset) or Deficit(), ctx.records.version(DEFICITS, asset)
    accepted = replace(found, is_accepted=True, limit=cash_bound(request.up_to, "up_to"))
    await ctx.put_record(DEFICITS, asset, msgspec.json.encode(accepted), version)
    for key, short in shortfalls_of(ctx.records, asset).items():
        if short.is_covered and ctx.records.version(SHORTFALLS, key) <= request.version:
            await ctx.home.client.delete_record(SHORTFALLS, key)
