"""Cancel an account's orders in a perpetual when its heartbeats stop.

A countdown is a replicated record on the perpetual's shard, so any web process can renew or end it.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import Annotated

import msgspec

from exchange.client import ClientError, NotFoundError
from exchange.errors import ClientFault
from exchange.model.store.namespaces import COUNTDOWNS as NAMESPACE
from exchange.model.units import NS_PER_MS
from exchange.rpc.translate.named import named_instrument
from exchange.services.runtime import Permission, Principal, Shard
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.futures.order_entry import cancel_live
from exchange.services.web.binance.gateway import DialectGateway
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.problems import RETRIED, Problem, problem_of
from exchange.services.web.trading.account import own_account

COUNTDOWN_MAX_MS = 86_400_000
CHECK_S = 0.25
RETRY_MS = 5000
AT_ONCE = 20


class Countdown(OneSymbol, frozen=True):
    """Parameters of Binance's countdown to cancel all orders: milliseconds, or 0 to stop it."""

    countdown_time: Annotated[int, msgspec.Meta(ge=0, le=COUNTDOWN_MAX_MS)]


class CancelDeadline(msgspec.Struct, frozen=True):
    """The stored time at which a countdown cancels an account's orders in one perpetual.

    The record under the key "MEMBER ACCOUNT INSTRUMENT_ID", which a rename keeps.
    """

    due_ns: int = 0


def _after(wait_ms: int) -> bytes:
    return msgspec.json.encode(CancelDeadline(time.time_ns() + wait_ms * NS_PER_MS))


@endpoint("POST /fapi/v1/countdownCancelAll", "", Permission.TRADE)
async def set_countdown(call: BinanceCall, params: Countdown) -> Json:
    """Start, renew or stop the countdown of one perpetual."""
    pair, owner = await call.pairs.get(params.symbol), f"{call.member()} {own_account(call).name}"
    call.gateway.countdowns.take(owner)
    shard = call.ctx.shard_of(pair.symbol)
    number = named_instrument(shard.directory, pair.symbol).instrument_id
    client, key = shard.client, f"{owner} {number}"
    if params.countdown_time:
        await client.put_record(NAMESPACE, key, _after(params.countdown_time))
    else:
        with suppress(NotFoundError):  # none was running
            await client.delete_record(NAMESPACE, key)
    return {"symbol": pair.name, "countdownTime": str(params.countdown_time)}


async def watch(gateway: DialectGateway, shard: Shard) -> None:
    """End a shard's countdowns as they run out. One that cannot be read has run out."""
    while True:
        await asyncio.sleep(CHECK_S)
        records, now_ns = shard.directory.records, time.time_ns()
        due = [
            (key, record.version)
            for key, record in records.items(NAMESPACE)
            if (deadline := records.decoded_or(NAMESPACE, key, CancelDeadline, CancelDeadline()))
            and deadline.due_ns <= now_ns
        ]
        while due and not shard.is_down:
            await asyncio.gather(*(_end(gateway, shard, *one) for one in due[:AT_ONCE]))
            del due[:AT_ONCE]


async def _end(gateway: DialectGateway, shard: Shard, key: str, version: int) -> None:
    """Postponing it first keeps other processes away, and brings it back if this one fails."""
    client = shard.client
    try:
        version = await client.put_record(
            NAMESPACE, key, _after(RETRY_MS), expected_version=version
        )
        await _cancel(gateway, shard, key)
        await client.delete_record(NAMESPACE, key, expected_version=version)
    except (Problem, ClientError, ClientFault) as error:
        if problem_of(error).code != "VERSION_MISMATCH":  # else it was renewed or taken over
            gateway.ctx.log.warning("countdown %r is not finished yet: %s", key, error)


async def _cancel(gateway: DialectGateway, shard: Shard, key: str) -> None:
    """It acts as the member, because the key or user that set it may be disabled by now."""
    member, _, rest = key.partition(" ")
    account, _, number = rest.partition(" ")
    symbol = shard.directory.symbol(int(number) if number.isdecimal() else 0)
    try:
        pairs = gateway.spellings.current("", is_futures=True)
        call = BinanceCall(gateway, Principal(member), "", pairs, chosen_account=account)
        await cancel_live(call, symbol, released=True)
    except (Problem, ClientError, ClientFault) as error:
        if problem_of(error).status in RETRIED:
            raise
        await gateway.ctx.notice(f"countdown {key!r} could not cancel its orders: {error}")
