"""Orders, fills and portfolios as clients see them."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated

import msgspec

from exchange.api.v1 import common_pb2, risk_service_pb2
from exchange.client import messages
from exchange.model.enums import (
    CancelReason,
    ExecType,
    OrdStatus,
    OrdType,
    Side,
    TimeInForce,
)
from exchange.model.orders import term_table
from exchange.model.orders.forced import forced_cause
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.services.web.decoding import View, one_of
from exchange.services.web.market.generated import ShownTerms
from exchange.services.web.market.triggered_stops import is_triggered
from exchange.services.web.market.units import Market, Markets, stamp_text, transact_text

SideName = Annotated[str, one_of(Side)]
TypeName = Annotated[str, one_of(OrdType)]
LifetimeName = Annotated[str, one_of(TimeInForce)]
Forced = Annotated[
    str, msgspec.Meta(description="LIQUIDATION or ADL, if the venue entered the order.")
]

FLAGS = {flag.rest: flag.bit.value for flag in term_table.FLAGS if flag.rest}
_NO_TERMS = ShownTerms()
TRADE_STATUSES: dict[int, str] = {
    ExecType.TRADE: "EXECUTED",
    ExecType.TRADE_CANCEL: "BUSTED",
    ExecType.TRADE_CORRECT: "CORRECTED",
}
LIQUIDITY: dict[int, str] = {
    common_pb2.LIQUIDITY_MAKER: "MAKER",
    common_pb2.LIQUIDITY_TAKER: "TAKER",
}
ACCOUNT_TYPES = {
    risk_service_pb2.ACCOUNT_TYPE_CASH: "CASH",
    risk_service_pb2.ACCOUNT_TYPE_MARGIN: "MARGIN",
}


class Fill(View):
    """One side of a trade. A bust or correction is a further fill with the same tradeId."""

    trade_id: str
    seq: str
    status: str
    order_id: str
    client_order_id: str
    account: str
    symbol: str
    side: SideName
    price: str
    quantity: str
    fee: str
    fee_currency: str
    liquidity: str | None
    time: str | None
    first_order_id: str | None = None
    forced: Forced | None = None


class Order(ShownTerms):
    """An order in a REST or WebSocket answer. `fills` has the trades that the request caused."""

    order_id: str
    client_order_id: str
    account: str
    symbol: str
    side: SideName
    order_type: TypeName
    time_in_force: LifetimeName
    status: Annotated[str, one_of(OrdStatus)]
    quantity: str
    filled_quantity: str
    remaining_quantity: str
    price: str | None
    average_price: str | None
    updated_at: str | None
    created_at: str | None = None
    expires_at: str | None = None
    cancel_reason: str | None = None
    fills: list[Fill] | None = None
    reject_reason: str | None = None
    detail: str = ""
    first_order_id: str | None = None
    forced: Forced | None = None
    triggered: Annotated[
        bool, msgspec.Meta(description="An open stop has triggered, and now rests at `price`.")
    ] = False


class Balance(View):
    """An account's cash, buying power and margin in one currency or asset."""

    currency: str
    cash: str
    reserved: str
    buying_power: str
    equity: str
    gross_value: str
    initial_margin: str
    maintenance_margin: str
    realised_pnl: str
    unrealised_pnl: str
    margin_call_deadline: str | None
    receivable: str
    payable: str
    withdrawable: str
    in_perpetuals: str


class Position(View):
    """An account's position in one instrument; a short position is negative.

    In hedge mode it is the sum of a long and a short, whose sizes are given too.
    """

    symbol: str
    currency: str
    quantity: str
    average_price: str | None
    mark_price: str | None
    market_value: str
    realised_pnl: str
    unrealised_pnl: str
    initial_margin: str
    maintenance_margin: str
    long_quantity: str | None = None
    short_quantity: str | None = None


class LimitsInForce(View):
    """An account's limits, with those of its main account. One that is not set is left out.

    `maxPosition` and `maxOrderQty` count smallest units, and their `Display` forms shares or coins.
    """

    credit_limit: str | None = None
    max_order_notional: str | None = None
    max_position: str | None = None
    max_position_display: str | None = None
    max_order_qty: str | None = None
    max_order_qty_display: str | None = None
    retail: bool = False
    collar_bp: int = 0
    concentration_bp: int = 0
    adv_bp: int = 0


class Portfolio(View):
    """One account's balances, positions and limits.

    Without an accountType its orders are not checked against its funds.
    """

    member: str
    account: str
    account_type: str | None
    balances: list[Balance]
    positions: list[Position]
    reduce_only: bool = False
    limits: LimitsInForce | None = None


@functools.cache
def _name(kind: type[IntEnum], number: int) -> str:
    return kind(number).name


def name_of(kind: type[IntEnum], number: int) -> str | None:
    """The name of an API enum's number; None for 0."""
    return _name(kind, number) if number else None


def client_order_id(row: messages.Order | AnyReport) -> str:
    """The order's own id, where a cancel report carries the request's."""
    if not isinstance(row, messages.Order) and row.exec_type == common_pb2.EXEC_TYPE_CANCELED:
        return row.orig_cl_ord_id or row.cl_ord_id
    return row.cl_ord_id


def order_view(market: Market, row: messages.Order | AnyReport) -> Order:
    """An order from a query or a report."""
    market = market.at(row)
    order = Order(
        order_id=str(row.order_id),
        client_order_id=client_order_id(row),
        account=row.account,
        symbol=row.symbol,
        side=_name(Side, row.side),
        order_type=_name(OrdType, row.ord_type),
        time_in_force=_name(TimeInForce, row.time_in_force),
        status=_name(OrdStatus, row.ord_status),
        quantity=market.quantity(row.order_qty),
        filled_quantity=market.quantity(row.cum_qty),
        remaining_quantity=market.quantity(row.leaves_qty),
        price=market.price_if(row.price),
        average_price=market.price_if(row.avg_px),
        updated_at=transact_text(row),
        first_order_id=str(row.first_order_id) if row.first_order_id else None,
        forced=forced_cause(row).upper() or None,
        triggered=is_triggered(row),
    )
    if isinstance(row, messages.Order):
        order.created_at = stamp_text(row.entry_time)
    elif row.canceled_qty:
        order.cancel_reason = name_of(CancelReason, row.cancel_reason)
    if row.flags:
        _add_flags(order, row.flags)
    if not isinstance(row, PlainReport):
        order.expires_at = stamp_text(row.expire_time)
        if row.HasField("terms"):
            _add_terms(order, market, row.terms)
    return order


def outcome_view(
    market: Market, reports: Sequence[AnyReport], *, was_triggered: bool = False
) -> Order:
    """An order after the reports of one command."""
    order = order_view(market, reports[-1])
    order.fills = [fill_view(market, report) for report in reports if report.trade_id]
    order.triggered = was_triggered
    for report in reports:
        order.triggered = is_triggered(report, was_triggered=order.triggered)
        if report.HasField("terms"):
            _add_terms(order, market, report.terms)
    return order


def _add_flags(order: Order, flags: int) -> None:
    for name, bit in FLAGS.items():
        if flags & bit:
            setattr(order, name, True)


def _add_terms(order: Order, market: Market, terms: common_pb2.OrderTerms) -> None:
    for term in term_table.NAMED_TERMS:
        value = getattr(terms, term.name)
        if value or (term.name == "peg_offset" and terms.peg):
            setattr(order, term.rest, term.shown(value, market.scale, market.qty_decimals))
        else:
            setattr(order, term.rest, getattr(_NO_TERMS, term.rest))
    if terms.trail_unit == common_pb2.TRAIL_UNIT_BASIS_POINTS:
        order.trail_amount, order.trail_basis_points = None, terms.trail
    _add_flags(order, terms.more_flags)


def fill_view(market: Market, report: AnyReport) -> Fill:
    """The fill of a report that has a trade id."""
    market = market.at(report)
    return Fill(
        trade_id=str(report.trade_id),
        seq=str(report.exec_id),
        status=TRADE_STATUSES[report.exec_type],
        order_id=str(report.order_id),
        client_order_id=report.cl_ord_id,
        account=report.account,
        symbol=report.symbol,
        side=_name(Side, report.side),
        price=market.price(report.last_px),
        quantity=market.quantity(report.last_qty),
        fee=report.commission or "0",
        fee_currency=report.commission_currency or market.instrument.currency,
        liquidity=LIQUIDITY.get(report.liquidity),
        time=transact_text(report),
        first_order_id=str(report.first_order_id) if report.first_order_id else None,
        forced=forced_cause(report).upper() or None,
    )


def balance_view(row: messages.Balance) -> Balance:
    """A balance, whose amounts are decimal text already."""
    return Balance(
        currency=row.currency,
        cash=row.cash,
        reserved=row.reserved,
        buying_power=row.buying_power,
        equity=row.equity,
        gross_value=row.gross_value,
        initial_margin=row.initial_margin,
        maintenance_margin=row.maintenance_margin,
        realised_pnl=row.realised,
        unrealised_pnl=row.unrealised,
        margin_call_deadline=stamp_text(row.call_deadline),
        receivable=row.receivable or "0",
        payable=row.payable or "0",
        withdrawable=row.withdrawable or "0",
        in_perpetuals=row.in_perpetuals or "0",
    )


async def portfolio_view(markets: Markets, row: messages.Portfolio) -> Portfolio:
    """An account with its open positions, and the closed ones that left a profit or loss."""
    held = [x for x in row.holdings if x.qty or x.long_qty or x.realised != "0"]
    return Portfolio(
        member=row.member,
        account=row.account,
        account_type=ACCOUNT_TYPES.get(row.limits.account_type),
        balances=[balance_view(balance) for balance in row.balances],
        positions=[_position(await markets.get(holding.symbol), holding) for holding in held],
        reduce_only=row.reduce_only,
        limits=_limits(row.limits),
    )


def _limits(row: messages.AccountLimits) -> LimitsInForce | None:
    def amount(value: int | str) -> str | None:
        return None if value in {0, "", "0"} else str(value)

    limits = LimitsInForce(
        credit_limit=amount(row.credit_limit),
        max_order_notional=amount(row.max_order_notional),
        max_position=amount(row.max_position),
        max_position_display=amount(row.max_position_display),
        max_order_qty=amount(row.max_order_qty),
        max_order_qty_display=amount(row.max_order_qty_display),
        retail=row.retail,
        collar_bp=row.collar_bp,
        concentration_bp=row.concentration_bp,
        adv_bp=row.adv_bp,
    )
    return None if limits == LimitsInForce() else limits


def _position(market: Market, row: messages.Holding) -> Position:
    is_hedged = row.long_qty or row.short_qty
    return Position(
        symbol=row.symbol,
        currency=row.currency,
        quantity=market.quantity(row.qty),
        average_price=market.price_if(row.average_px),
        mark_price=market.price_if(row.mark_px),
        market_value=row.market_value,
        initial_margin=row.initial_margin or "0",
        maintenance_margin=row.maintenance_margin or "0",
        realised_pnl=row.realised,
        unrealised_pnl=row.unrealised,
        long_quantity=market.quantity(row.long_qty) if is_hedged else None,
        short_quantity=market.quantity(row.short_qty) if is_hedged else None,
    )


def new_reports(rows: Sequence[object], account: str) -> list[messages.ExecutionReport]:
    """The execution reports of an account ("" = any), without the answers to retries."""
    reports = (row for row in rows if isinstance(row, messages.ExecutionReport))
    return [row for row in reports if account in {"", row.account} and not row.poss_dup]
