"""The user data stream and its listen keys."""

from __future__ import annotations

from functools import partial

from exchange.model.money.perpetual import MarginMoved
from exchange.model.money.risk import FEE_OPERATOR
from exchange.model.money.risk_event import CashAdjusted
from exchange.rpc.translate.money import cash_text
from exchange.services.runtime import Permission
from exchange.services.runtime.shard import while_up
from exchange.services.web.binance import shapes
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.futures import user_events
from exchange.services.web.binance.movements import Movement, SpotChange
from exchange.services.web.binance.order_events import OrderEvents, orders_at_start
from exchange.services.web.binance.shapes import Updates
from exchange.services.web.binance.streams import new_events, topic_name
from exchange.services.web.decoding import Name, Params
from exchange.services.web.market import venue_reports
from exchange.services.web.market.account_views import new_reports
from exchange.services.web.streaming.topic import Topic, TopicSource, TopicUpdate
from exchange.services.web.streaming.upstream import within
from exchange.services.web.trading.account import account_of, own_account

BALANCE_POLL_S = 2.0
"""Deposits and transfers cause no execution report."""


class KeyRef(Params, frozen=True):
    """Parameters that name the listen key of a Binance user data stream."""

    listen_key: Name


@endpoint(
    "POST /fapi/v1/listenKey", "userDataStream.start", Permission.ACCOUNT_READ, is_signed=False
)
@endpoint("POST userDataStream", "userDataStream.start", Permission.ACCOUNT_READ, is_signed=False)
async def start(call: BinanceCall) -> Json:
    """Issue a listen key, or extend the one that this API key has."""
    key = await call.gateway.listen_keys.issue(call.principal, is_futures=call.style.is_futures)
    return {"listenKey": key}


@endpoint("PUT userDataStream", "userDataStream.ping", Permission.ACCOUNT_READ, is_signed=False)
async def keep_alive(call: BinanceCall, params: KeyRef) -> Json:
    """Extend a listen key."""
    await call.gateway.listen_keys.check(params.listen_key, call.principal)
    await call.gateway.listen_keys.issue(call.principal)
    return {}


@endpoint("DELETE userDataStream", "userDataStream.stop", Permission.ACCOUNT_READ, is_signed=False)
async def stop(call: BinanceCall, params: KeyRef) -> Json:
    """End a listen key and its connections."""
    await call.gateway.listen_keys.check(params.listen_key, call.principal)
    await call.gateway.listen_keys.end(params.listen_key)
    return {}


@endpoint("PUT /fapi/v1/listenKey", "userDataStream.ping", Permission.ACCOUNT_READ, is_signed=False)
async def keep_futures_alive(call: BinanceCall) -> Json:
    """Extend the caller's futures key."""
    await call.gateway.listen_keys.of_futures(call.principal)
    return await start(call)


@endpoint(
    "DELETE /fapi/v1/listenKey", "userDataStream.stop", Permission.ACCOUNT_READ, is_signed=False
)
async def stop_futures(call: BinanceCall) -> Json:
    """End the caller's futures key and its connections."""
    await call.gateway.listen_keys.end(await call.gateway.listen_keys.of_futures(call.principal))
    return {}


def user_source(call: BinanceCall, name: str = "@userData") -> TopicSource:
    """Order and balance changes of the caller's account."""
    call.admit(Permission.ACCOUNT_READ)
    return TopicSource(
        topic_name(call.pairs, name),
        partial(user_events.updates if call.style.is_futures else _events, call),
        new_events,
        conflate=False,
        scope=call.principal,
        owner=call.identity,
    )


async def _events(call: BinanceCall, topic: Topic) -> Updates:
    member, account, style = call.member(), own_account(call), call.style
    known: dict[str, Json] = {}
    async with (
        call.gateway.movements.of(account.account_id) as movements,
        topic.client.executions(topic.next_seq, member=member) as stream,
    ):
        rows = await stream.next_batch()
        orders = OrderEvents(call, await orders_at_start(call, topic))
        while True:
            reports = [
                venue_reports.make_unique(call.ctx, x) for x in new_reports(rows, account.name)
            ]
            events = await orders.events(reports)
            while movements:
                if await _is_spot(call, movement := movements.popleft()):
                    events.append(await _balance_update(call, movement))
            now = await _balances(call, topic, known)
            if changed := [row for asset, row in now.items() if known.get(asset) != row]:
                times = dict.fromkeys("Eu", style.now())
                events.append({"e": "outboundAccountPosition", **times, "B": changed})
            known = now
            yield TopicUpdate(events, stream.next_seq - 1)
            rows = await within(stream, BALANCE_POLL_S)


async def _is_spot(call: BinanceCall, movement: Movement[SpotChange]) -> bool:
    if isinstance(movement.change, MarginMoved):
        return not movement.change.isolated
    if isinstance(movement.change, CashAdjusted) and movement.change.operator == FEE_OPERATOR:
        return False  # the fill's event has that fee
    return not movement.symbol or bool(await call.pairs.served(movement.symbol))


async def _balance_update(call: BinanceCall, movement: Movement[SpotChange]) -> Json:
    change, style = movement.change, call.style
    if isinstance(change, CashAdjusted):
        asset, delta = change.currency, style.amount(cash_text(change.amount))
    elif isinstance(change, MarginMoved):
        asset, delta = change.currency, style.amount(cash_text(-change.amount))
    else:
        pair = await call.pairs.get(movement.symbol)
        asset, delta = pair.base_asset, pair.quantity(change.qty)
    times = {"E": style.now(), "T": style.time(movement.ts_ns)}
    return {"e": "balanceUpdate", **times, "a": asset, "d": delta}


async def _balances(call: BinanceCall, topic: Topic, known: dict[str, Json]) -> dict[str, Json]:
    """The known ones while a shard is down, so that the reports of the others go on."""
    found = await while_up(
        call.ctx.shards, topic.client.portfolios(call.member(), account_of(call))
    )
    if found is None:
        return known
    now = {asset: {"a": asset, **dict.fromkeys("fl", call.style.amount(""))} for asset in known}
    for row in await shapes.balances(call.pairs, found[0]):
        now[row["asset"]] = shapes.abbreviated(row, "a=asset f=free l=locked")
    return now
