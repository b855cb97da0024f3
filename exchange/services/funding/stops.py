"""The records that stop payouts: of an account after a reversal, and of an asset that is short."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec
from msgspec.structs import replace

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import ACCOUNT_STOPS, SHORTFALLS
from exchange.rpc.access.account_stops import stop_key
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.payment import Payment
from exchange.services.runtime import Context

UNASSIGNED = "unassigned"
"""In place of a custodian, for money that was booked by hand."""


class Shortfall(msgspec.Struct, frozen=True):
    """What a custodian lacked on a date. Once staff accept it, it stops nothing unless it grows."""

    amount: int = 0
    date: str = ""
    is_accepted: bool = False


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


def asset_stops(records: Records) -> Iterator[pb.PayoutStop]:
    """The shortfalls that staff have not accepted."""
    for key, record in records.items(SHORTFALLS):
        if (found := shortfall(records, key)) and not found.is_accepted:
            asset, _, rest = key.partition("/")
            name, amount = rest.partition("/")[0], f"{cash_text(found.amount)} {asset}"
            reason = f"custodian {name} lacks {amount}"
            if name == UNASSIGNED:
                reason = f"{amount} in custody:{name} was booked by hand and is at no custodian"
            yield pb.PayoutStop(target=asset, reason=reason, version=record.version)


def is_short(records: Records, asset: str) -> bool:
    """Whether the asset's automatic payouts are stopped."""
    return any(stop.target == asset for stop in asset_stops(records))


def all_stops(records: Records) -> Iterator[pb.PayoutStop]:
    """Those of assets, then those of accounts."""
    yield from asset_stops(records)
    for key, record in records.items(ACCOUNT_STOPS):
        reason = f"deposit {record.value.decode(errors='replace')} was reversed"
        yield pb.PayoutStop(target=key, reason=reason, version=record.version)


def to_release(records: Records, request: pb.ReleasePayoutsRequest) -> list[pb.PayoutStop]:
    """What a request lifts. Refuses if the target has a stop that its sender has not seen."""
    if not request.version:
        raise invalid("version", "is required; take it from the list of stops")
    target = request.target.strip()
    found = [
        x for x in all_stops(records) if x.target == (target if "/" in target else target.upper())
    ]
    for stop in found:
        if stop.version > request.version:
            message = f"{target} has a newer stop: {stop.reason}; check that, and release it again"
            raise ClientFault("CONFLICT", message)
    return found


async def release(ctx: Context[Any], request: pb.ReleasePayoutsRequest) -> list[pb.PayoutStop]:
    """Lift the stops of a target. Runs inside `Books.exclusively`."""
    await ctx.home.sync()
    found = to_release(ctx.records, request)
    keys = {record.version: key for key, record in ctx.records.items(SHORTFALLS)}
    for stop in found:
        if (key := keys.get(stop.version)) and (short := shortfall(ctx.records, key)):
            accepted = msgspec.json.encode(replace(short, is_accepted=True))
            await ctx.put_record(SHORTFALLS, key, accepted)
        else:
            await ctx.home.client.delete_record(ACCOUNT_STOPS, stop.target)
    await ctx.home.sync()
    return found
