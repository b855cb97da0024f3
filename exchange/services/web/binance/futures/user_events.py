"""The user data stream of the futures API."""

from __future__ import annotations

import time
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.perpetual_service_pb2 import MARGIN_MODE_CROSS
from exchange.client.messages import ExecutionReport
from exchange.model.money.perpetual import LeverageChanged, MarginMoved, MarginWarning, PaymentCause
from exchange.model.money.risk_event import VariationSettled
from exchange.model.orders.forced import LIQUIDATION
from exchange.rpc.translate.money import cash_text
from exchange.services.runtime.shard import while_up
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.futures.contracts import asset_view, position_view
from exchange.services.web.binance.futures.order_views import algo_view, is_algo, order_view
from exchange.services.web.binance.futures.records import Profits, realised
from exchange.services.web.binance.movements import FuturesChange, Movement
from exchange.services.web.binance.order_events import EXECUTIONS, OrderEvents, orders_at_start
from exchange.services.web.binance.order_shapes import fill_fields, forced_field
from exchange.services.web.binance.pairs import Pair, Style
from exchange.services.web.binance.shapes import Updates, abbreviated
from exchange.services.web.market.account_views import new_reports
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.streaming.upstream import within
from exchange.services.web.trading.account import account_of, own_account

POLL_S = 0.2
"""How often the queue of payments is read while no report arrives."""

TERMS = (
    "s=symbol S=side ps=positionSide f=timeInForce p=price R=reduceOnly wt=workingType "
    "cp=closePosition pP=priceProtect V=selfTradePreventionMode pm=priceMatch gtd=goodTillDate"
)
ORDER = (
    f"{TERMS} c=clientOrderId o=type q=origQty ap=avgPrice sp=stopPrice X=status i=orderId "
    "z=executedQty T=updateTime ot=origType"
)
ALGO = (
    f"{TERMS} caid=clientAlgoId aid=algoId at=algoType o=orderType q=quantity X=algoStatus "
    "ai=actualOrderId ap=actualPrice aq=actualQty tp=triggerPrice"
)
FILL = "l=qty L=price n=commission N=commissionAsset m=isMaker t=id"
BALANCE = "a=asset wb=walletBalance cw=crossWalletBalance"
POSITION = (
    "s=symbol pa=positionAmt ep=entryPrice bep=breakEvenPrice up=unrealizedProfit mt=marginType "
    "iw=isolatedWallet ps=positionSide"
)
AT_RISK = (
    "s=symbol ps=positionSide pa=positionAmt iw=isolatedWallet mp=markPrice up=unrealizedProfit "
    "mm=maintMargin"
)


class _Cause(NamedTuple):
    """Why Binance's futures user data stream is due an ACCOUNT_UPDATE.

    `symbol` "" is all; `amount` is without P&L and fees.
    """

    reason: str
    symbol: str
    ts_ns: int
    amount: int = 0


def _event(style: Style, kind: str, ts_ns: int, **body: Json) -> Json:
    return {"e": kind, "E": style.now(), "T": style.time(ts_ns), **body}


async def updates(call: BinanceCall, topic: Topic) -> Updates:
    """Orders, balances, positions and settings. After an outage, all balances are sent again."""
    account = own_account(call)
    causes = [_Cause("ADJUSTMENT", "", time.time_ns())] if topic.last else []
    async with (
        call.gateway.futures_movements.of(account.account_id) as movements,
        topic.client.executions(topic.next_seq, member=call.member()) as stream,
    ):
        rows = await stream.next_batch()
        followed = OrderEvents(call, await orders_at_start(call, topic))
        while True:
            reports = _sized(new_reports(rows, account.name))
            traded, profits = await _trades(call, topic, reports)
            causes += traded
            events: list[Json] = []
            async for pair, report, known in followed.changes(reports):
                events += _order_events(pair, report, known.working_ns, profits)
            while movements:
                movement = movements.popleft()
                if isinstance(movement.change, MarginWarning):
                    events += await _margin_calls(call, movement.change, movement.symbol)
                elif moved := await call.pairs.served(movement.symbol):
                    events += _setting_events(moved, movement)
                    causes += _causes(movement)
            if causes and (changes := await _account_events(call, topic, causes)) is not None:
                events, causes = changes + events, []
            yield TopicUpdate(events, stream.next_seq - 1)
            rows = await within(stream, POLL_S)


def _sized(reports: list[ExecutionReport]) -> list[ExecutionReport]:
    """The engine lowers a stop to the position after releasing it. Clients get only the result."""
    kept: list[ExecutionReport] = []
    releases: dict[tuple[int, int], ExecutionReport] = {}
    for report in reports:
        release = releases.pop(key := (report.order_id, report.log_index), None)
        is_lowered = report.cancel_reason == api.CANCEL_REASON_REDUCE_ONLY_POSITION
        if release and is_lowered and report.leaves_qty:
            release.order_qty, release.leaves_qty = report.order_qty, report.leaves_qty
            continue
        if report.exec_type == api.EXEC_TYPE_TRIGGERED:
            releases[key] = report
        kept.append(report)
    return kept


async def _trades(
    call: BinanceCall, topic: Topic, reports: list[ExecutionReport]
) -> tuple[list[_Cause], Profits]:
    """One cause for each perpetual with fills, busts or corrections, and the P&L."""
    causes: list[_Cause] = []
    profits: Profits = {}
    for symbol in dict.fromkeys(report.symbol for report in reports if report.trade_id):
        if await call.pairs.served(symbol):
            fills = [x for x in reports if x.trade_id and x.symbol == symbol]
            causes.append(_Cause("ORDER", symbol, fills[-1].transact_time.ToNanoseconds()))
            new = [x for x in fills if x.exec_type == api.EXEC_TYPE_TRADE]
            profits |= await realised(call, topic.client, new, symbol)
    return causes, profits


def _order_events(
    pair: Pair, report: ExecutionReport, working_ns: int, profits: Profits
) -> list[Json]:
    """An algo order has order events only from its release on."""
    style, ts_ns, events = pair.style, report.transact_time.ToNanoseconds(), []
    is_release = report.exec_type == api.EXEC_TYPE_TRIGGERED
    is_working = bool(working_ns or report.cum_qty) or not is_algo(report)
    if is_working:
        order = abbreviated(order_view(pair, report), ORDER)
        kind = EXECUTIONS[report.exec_type].replace("REPLACED", "AMENDMENT")
        order |= abbreviated(fill_fields(pair, report), FILL) | forced_field(report)
        order["x"] = order["X"].removesuffix("_IN_MATCH") if kind == "CANCELED" else kind
        order["rp"] = style.amount(profits.get((report.trade_id, report.side), ""))
        if report.source == LIQUIDATION and report.trade_id:  # clients count each such event
            order["o"] = "LIQUIDATION"
        events.append(_event(style, "ORDER_TRADE_UPDATE", ts_ns, o=order))
    if is_algo(report) and (is_release or not is_working or not report.leaves_qty):
        algo = abbreviated(algo_view(pair, report, is_triggered=is_working), ALGO)
        algo["tt"] = style.time(working_ns)
        events.insert(0, _event(style, "ALGO_UPDATE", ts_ns, o=algo))
    return events


async def _margin_calls(call: BinanceCall, warning: MarginWarning, symbol: str) -> list[Json]:
    """The event with a pool's present positions, unless they are closed by now."""
    shard = call.ctx.shard_of(symbol)  # each has its own wallets
    state = await shard.if_up(
        shard.client.perpetual_account(account_of(call), member=call.member())
    )
    if state is None:
        return []
    mode, rows = "ISOLATED" if warning.is_isolated else "CROSSED", []
    for row in state.positions:
        is_in_wallet = row.mode == MARGIN_MODE_CROSS and row.currency == warning.currency
        is_named = (row.symbol, row.position_side) == (symbol, warning.position_side)
        is_in_pool = is_named if warning.is_isolated else is_in_wallet
        if is_in_pool and row.qty != "0" and (pair := await call.pairs.served(row.symbol)):
            rows.append(abbreviated(position_view(pair, row), AT_RISK) | {"mt": mode})
    event: Json = {"e": "MARGIN_CALL", "E": call.style.now()}
    if not warning.is_isolated:
        event["cw"] = asset_view(call.style, state, warning.currency)["crossWalletBalance"]
    return [event | {"p": rows}] if rows else []


def _setting_events(pair: Pair, movement: Movement[FuturesChange]) -> list[Json]:
    if not isinstance(movement.change, LeverageChanged):
        return []
    setting = {"s": pair.name, "l": movement.change.leverage}
    return [_event(pair.style, "ACCOUNT_CONFIG_UPDATE", movement.ts_ns, ac=setting)]


def _causes(movement: Movement[FuturesChange]) -> list[_Cause]:
    reason, amount = "MARGIN_TYPE_CHANGE", 0  # for LeverageChanged
    match movement.change:
        case MarginMoved(isolated=0, amount=amount):
            reason = "DEPOSIT" if amount > 0 else "WITHDRAW"
        case MarginMoved():
            reason, amount = "MARGIN_TRANSFER", 0
        case VariationSettled(cause=0, qty=0):  # the fill's report has caused an update
            return []
        case VariationSettled(cause=0):  # the perpetual was retired
            reason, amount = "ADJUSTMENT", 0
        case VariationSettled(cause=cause, amount=amount):
            reason = "FUNDING_FEE" if cause == PaymentCause.FUNDING else "INSURANCE_CLEAR"
    return [_Cause(reason, movement.symbol, movement.ts_ns, amount)]


async def _account_events(
    call: BinanceCall, topic: Topic, causes: list[_Cause]
) -> list[Json] | None:
    """Each cause with the present balance and position. None while a shard is down."""
    reading = topic.client.perpetual_account(account_of(call), member=call.member())
    if (state := await while_up(call.ctx.shards, reading)) is None:
        return None
    style, events = call.style, []
    for cause in sorted(causes, key=lambda one: one.ts_ns):
        assets = {wallet.currency for wallet in state.wallets}
        body: Json = {"m": cause.reason}
        if cause.symbol:
            pair = await call.pairs.get(cause.symbol)
            assets = {pair.instrument.currency}
            body |= {"S": pair.name} if cause.reason == "FUNDING_FEE" else {}
        change = {"bc": style.amount(cash_text(cause.amount))}
        body["B"] = [
            abbreviated(asset_view(style, state, x), BALANCE) | change for x in sorted(assets)
        ]
        body["P"] = [
            abbreviated(position_view(await call.pairs.get(row.symbol), row), POSITION)
            for row in state.positions
            if cause.symbol in {"", row.symbol}
        ]
        events.append(_event(style, "ACCOUNT_UPDATE", cause.ts_ns, a=body))
    return events
