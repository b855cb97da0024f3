"""Read the day's trades from the log, the ITCH feed, and the services' stores."""

from __future__ import annotations

import asyncio
import io
from collections import Counter, defaultdict
from collections.abc import Coroutine, Sequence
from contextlib import aclosing, suppress
from decimal import Decimal
from typing import Any

import msgspec

from chaos.day.blotter import Blotter
from chaos.day.comparison import BUST, BUY, CORRECTION, SELL, TRADE, TradeSide
from chaos.day.venue import Shard
from chaos.day.waiting import RETRY_S
from exchange.api.v1 import audit_service_pb2 as audit
from exchange.api.v1.audit_service_pb2_grpc import AuditServiceStub
from exchange.api.v1.order_history_service_pb2 import FillRecord
from exchange.client import AsyncClient, decimal_price
from exchange.client.clearing_calls import Clearing
from exchange.client.messages import ExecutionReport
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import CancelReason, ExecType, Side
from exchange.model.event import Accepted, Canceled, OrderState, Restated, Trade
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.protocols.itch import decode
from exchange.services.audit.heads import KeyList
from exchange.services.audit.proofs import verify_trail
from exchange.services.history.sql import ViewFilter, database
from exchange.services.itch.receiver import FeedLost, Line, Receiver
from exchange.services.runtime.history.files import ServedFiles, history_api
from exchange.services.runtime.lookups import member_name

EVENT_KINDS = {Trade: TRADE, TradeBusted: BUST, TradeCorrected: CORRECTION}
AUDIT_KINDS = {"trade": TRADE, "trade_busted": BUST, "trade_corrected": CORRECTION}
REPORT_KINDS = {
    ExecType.TRADE: TRADE,
    ExecType.TRADE_CANCEL: BUST,
    ExecType.TRADE_CORRECT: CORRECTION,
}
ITCH_PRICE_UNITS = 10_000


class LogTrades:
    """Both sides of every trade in one replayed log, and its accepted orders.

    Attributes:
        accepted: how often each (member, client order id) was accepted.
        order_ids: of those orders.
        moved: for each order, how often it left for another shard, less how often it arrived.
    """

    def __init__(self) -> None:
        self.rows: list[TradeSide] = []
        self.accepted: Counter[tuple[str, str]] = Counter()
        self.order_ids: set[int] = set()
        self.moved: Counter[str] = Counter()
        self._directory = Directory()

    def on_batch(self, batch: EventBatch) -> None:
        """Take the next events."""
        directory = self._directory
        directory.on_batch(batch)
        for _, _, event in batch.events:
            if isinstance(event, Accepted):
                order = event.order
                self.accepted[member_name(directory, order.member_id), order.cl_ord_id] += 1
                self.order_ids.add(order.order_id)
            elif isinstance(event, Restated) and event.reason == CancelReason.MOVED:
                order = event.order  # its Accepted was the arrival from another shard
                self.accepted[member_name(directory, order.member_id), order.cl_ord_id] -= 1
                self.moved[self._terms(order, order.leaves_qty)] -= 1
            elif isinstance(event, Canceled) and event.reason == CancelReason.MOVED:
                self.moved[self._terms(event.order, event.canceled_qty)] += 1
            elif isinstance(event, Trade | TradeBusted | TradeCorrected):
                kind, symbol = EVENT_KINDS[type(event)], directory.symbol(event.instrument_id)
                terms = event.trade_id, Decimal(event.qty), decimal_price(event.price)
                for side, order in (BUY, event.buy), (SELL, event.sell):
                    member = member_name(directory, order.member_id)
                    self.rows.append(TradeSide(kind, symbol, *terms, side, member))

    def _terms(self, order: OrderState, open_qty: int) -> str:
        name = f"{member_name(self._directory, order.member_id)} {order.cl_ord_id}"
        return f"{name} at {decimal_price(order.price)}, {order.cum_qty} filled, {open_qty} open"


class ItchTape:
    """The trades of one ITCH line, received live from its first message.

    Attributes:
        crosses: (symbol, cross type) of each auction that traded.
        sessions: how many it has heard. Each fork starts one.
    """

    def __init__(self, line: Line, shard: int) -> None:
        self.blotter = Blotter()
        self.crosses: set[tuple[str, str]] = set()
        self.sessions = 0
        self._line, self._shard = line, shard
        self._symbols: dict[int, str] = {}
        self._prices: dict[int, int] = {}

    async def listen(self) -> None:
        """Until cancelled. After a long outage or a fork it reads the session from its start."""
        session, taken = "", 0
        while True:
            receiver, number = Receiver([self._line], start=1), 0
            with suppress(FeedLost):  # what never arrives shows as missing trades
                async with aclosing(receiver.messages()) as packets:
                    async for messages in packets:
                        if receiver.session != session:
                            session, taken = receiver.session, 0
                            self.sessions += 1
                            self.blotter.end_session(self._shard)
                        for message in messages[max(taken - number, 0) :]:
                            self._take(decode(message))
                        number += len(messages)
                        taken = max(taken, number)
            await asyncio.sleep(RETRY_S)

    def _take(self, message: dict[str, Any]) -> None:
        kind = message["type"]
        if kind == "R":
            self._symbols[message["locate"]] = message["symbol"]
        elif kind == "A":
            self._prices[message["reference"]] = message["price"]
        elif kind in "EPQB":
            symbol = self._symbols[message["locate"]]
            price = self._prices[message["reference"]] if kind == "E" else message.get("price", 0)
            terms = Decimal(message.get("shares", 0)), Decimal(price) / ITCH_PRICE_UNITS
            row = TradeSide(BUST if kind == "B" else TRADE, symbol, message["match"], *terms)
            self.blotter.add(row, message["time_ns"])
            if kind == "Q":
                self.crosses.add((symbol, message["cross"]))


async def history_rows(operator: AsyncClient) -> list[TradeSide]:
    """The `trades` view of one shard's Parquet files, as `exctl history query` reads it."""
    loop, sql = asyncio.get_running_loop(), "SELECT symbol, trade_id, qty, price FROM trades"

    def call(request: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(request, loop).result()

    def query(files: ServedFiles) -> list[TradeSide]:
        with database(files, sql, ViewFilter()) as db:
            return [TradeSide(TRADE, *row) for row in db.execute(sql).fetchall()]

    return await asyncio.to_thread(query, ServedFiles(await history_api(operator), call))


async def clearing_rows(operator: AsyncClient) -> list[TradeSide]:
    """The confirmations that stand."""
    return [
        TradeSide(TRADE, x.symbol, x.trade_id, Decimal(x.qty), Decimal(x.price), x.side, x.member)
        for x in await Clearing(operator).rows("ListClearedTrades")
        if x.status != "busted"
    ]


def report_row(report: ExecutionReport) -> TradeSide:
    """A fill, bust or correction as gRPC reports it."""
    kind, side = REPORT_KINDS[ExecType(report.exec_type)], Side(report.side).name.lower()
    terms = report.trade_id, Decimal(report.last_qty), decimal_price(report.last_px)
    return TradeSide(kind, report.symbol, *terms, side, report.account)


def stored_row(fill: FillRecord) -> TradeSide:
    """A fill, bust or correction as the order store has it."""
    return report_row(fill.report)._replace(member=fill.member)


async def stored_fills(operator: AsyncClient, members: Sequence[str]) -> list[TradeSide]:
    """The order store's fills, oldest first."""
    lists = [await operator.fills(member=member, oldest_first=True) for member in members]
    return [stored_row(fill) for fills in lists for fill in fills]


async def stored_orders(
    operator: AsyncClient, members: Sequence[str]
) -> dict[int, tuple[str, str]]:
    """The member and client order id of the order store's accepted orders, by first order id."""
    return {
        x.first_order_id or x.order.order_id: (member, x.first_cl_ord_id or x.order.cl_ord_id)
        for member in members
        for x in await operator.order_history(member=member)
        if x.order.order_id
    }


async def cash(shards: Sequence[Shard], currency: str) -> defaultdict[tuple[str, str], Decimal]:
    """What the engines hold, by member and shard name."""
    found: defaultdict[tuple[str, str], Decimal] = defaultdict(Decimal)
    for shard in shards:
        for member in await shard.operator.list_members():
            for account in await shard.operator.portfolios(member.name):
                own = (Decimal(x.cash) for x in account.balances if x.currency == currency)
                found[member.name, shard.name] += sum(own)
    return found


async def audit_rows(operator: AsyncClient, *, lost: bool = False) -> list[TradeSide]:
    """The trade records of one shard's trail: those that a search shows, or only the lost ones."""
    rows: list[TradeSide] = []
    request = audit.SearchAuditTrailRequest(kinds=AUDIT_KINDS, include_lost=lost)
    for x in await operator.rows(request):
        if x.lost or not lost:
            terms = x.trade_id, Decimal(x.qty), Decimal(x.price)
            rows.append(TradeSide(AUDIT_KINDS[x.kind], x.symbol, *terms, x.side.lower(), x.member))
    return rows


async def verify_audit(operator: AsyncClient) -> None:
    """Check every hash and the signature of one shard's trail. Raises NotAuthentic."""
    api = await operator.service("audit", AuditServiceStub)
    keys = await api.GetAuditKeys(audit.GetAuditKeysRequest())
    parts = [part.data async for part in api.ReadAuditTrail(audit.ReadAuditTrailRequest())]
    trusted = msgspec.json.decode(keys.document, type=KeyList).keys
    verify_trail(io.BytesIO(b"".join(parts)), trusted, None)
