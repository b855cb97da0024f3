"""FIX rejections of orders, cancels, replaces, mass cancels and quotes, with their reason codes."""

from __future__ import annotations

import uuid

from exchange.model.reject import RejectReason as R
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.services.fix.application.fields.values import SENT_SYMBOL, STALE
from exchange.services.fix.application.peer import FixPeer

OTHER = 99
# The engine's reject reasons, by the OrdRejReason (103) that reports them.
_ORD_REJ_REASONS: dict[int, tuple[int, ...]] = {
    1: (R.UNKNOWN_SYMBOL, R.INSTRUMENT_RETIRED),
    2: (R.EXCHANGE_CLOSED, R.INSTRUMENT_HALTED, R.HALTED_UNTIL_NEXT_DAY),
    3: (
        R.ABOVE_MAX_ORDER_QTY,
        R.ABOVE_MAX_ORDER_NOTIONAL,
        R.POSITION_LIMIT_EXCEEDED,
        R.CREDIT_LIMIT_EXCEEDED,
        R.INSUFFICIENT_CASH,
        R.INSUFFICIENT_POSITION,
        R.INSUFFICIENT_MARGIN,
        R.CONCENTRATION_EXCEEDED,
        R.MARKET_IMPACT_TOO_LARGE,
    ),
    4: (R.AUCTION_MISSED,),
    5: (R.UNKNOWN_ORDER,),
    6: (R.DUPLICATE_CL_ORD_ID,),
    8: (STALE,),
    11: (
        R.INSTRUCTION_NOT_SUPPORTED,
        R.INVALID_COMBINATION,
        R.POSITION_SIDE_MISMATCH,
        R.TIME_IN_FORCE_NOT_IN_PHASE,
        R.NO_INDEX_PRICE,
        R.STALE_PRICE,
        R.ACCOUNT_REDUCE_ONLY,
    ),
    13: (R.INVALID_QUANTITY, R.QUANTITY_NOT_A_LOT_MULTIPLE, R.BELOW_MIN_ORDER_QTY),
    15: (R.UNKNOWN_ACCOUNT,),
}
ORD_REJ_REASON: dict[int, int] = {
    reason: code for code, reasons in _ORD_REJ_REASONS.items() for reason in reasons
}
_CXL_REJ_REASON: dict[int, int] = {
    R.TOO_LATE: 0,
    R.UNKNOWN_ORDER: 1,
    R.NO_CANCEL_PERIOD: 2,
    R.DUPLICATE_CL_ORD_ID: 6,
}
_MASS_REJ_REASON: dict[int, int] = {R.INSTRUCTION_NOT_SUPPORTED: 0, R.UNKNOWN_SYMBOL: 1}


def new_report_id() -> str:
    """A unique id for a report that no event of the exchange stands behind."""
    return f"G{uuid.uuid4().hex[1:]}"


def missing_order_fields(
    peer: FixPeer, request: FixMessage, exec_type: str, reason: int, text: str
) -> list[Field]:
    """The fields of an ExecutionReport about an order that does not exist."""
    get = request.get
    return [
        (37, "NONE"),  # OrderID
        (11, get(11)),  # ClOrdID
        (150, exec_type),
        (39, 8),  # OrdStatus: rejected
        (1, get(1)),  # Account
        (55, get(SENT_SYMBOL) or get(55, "[N/A]")),
        (54, get(54, 7)),  # Side, by default undisclosed
        (38, get(38)),  # OrderQty
        (44, get(44)),  # Price
        (151, 0),  # LeavesQty
        (14, 0),  # CumQty
        (6, 0),  # AvgPx
        (60, peer.timestamp()),
        (103, ORD_REJ_REASON.get(reason, OTHER)),
        (58, text),
    ]


def reject(
    peer: FixPeer,
    request: FixMessage,
    reason: int,
    text: str,
    *,
    event: int = 0,
    order_id: int = 0,
    status: str = "8",
) -> None:
    """Send the rejection of a request. `event` is its sequence number at the exchange, if any."""
    report_id = event or new_report_id()
    match request[35]:
        case "D":
            echoed = ((tag, request.get(tag)) for tag in peer.config.echo_tags)
            body = missing_order_fields(peer, request, "8", reason, text)
            peer.reply(request, "8", (17, report_id), *body, *echoed)
        case "F" | "G" as msg_type:
            peer.reply(
                request,
                "9",  # OrderCancelReject
                (37, order_id or "NONE"),
                (11, request[11]),
                (41, request.get(41, "NONE")),
                (39, status),
                (434, 1 if msg_type == "F" else 2),  # CxlRejResponseTo
                (102, _CXL_REJ_REASON.get(reason, OTHER)),
                (58, text),
            )
        case "q":
            peer.reply(
                request,
                "r",  # OrderMassCancelReport
                (11, request[11]),
                (37, "NONE"),
                (1369, None if peer.is_fix44 else report_id),  # MassActionReportID
                (530, request[530]),  # MassCancelRequestType
                (531, 0),  # MassCancelResponse: rejected
                (532, _MASS_REJ_REASON.get(reason, OTHER)),
                (58, text),
            )
        case _:
            peer.reply(
                request,
                "b",  # MassQuoteAcknowledgement
                (117, request.get(117)),  # QuoteID
                (297, 5),  # QuoteStatus: rejected
                (300, 1 if reason == R.UNKNOWN_SYMBOL else OTHER),  # QuoteRejectReason
                (58, text),
            )
