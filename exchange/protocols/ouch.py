"""OUCH 4.2 layouts and codes, and how a token becomes a client order id."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from exchange.model.enums import CancelReason, OrderFlag, Side, TimeInForce
from exchange.model.orders.order_state import OrderState
from exchange.model.reject import RejectReason as R
from exchange.protocols.soupbintcp import SEQUENCED, SoupError, quoted

ENTER = Struct(">x14scI8sII4sccxIc")
"""The customer type that follows is optional and unused."""

REPLACE = Struct(">x14s14sIIIcxI")
CANCEL = Struct(">x14sI")
MODIFY = Struct(">x14scI")
SIZES = {b"O": (49, 48), b"U": (REPLACE.size,), b"X": (CANCEL.size,), b"M": (MODIFY.size,)}

_ORDER = "cI8sII4scQccIcc"
REPORTS = {
    kind: Struct(f">HccQ14s{fields}")
    for kind, fields in {
        b"A": f"{_ORDER}c",
        b"U": f"{_ORDER}14sc",
        b"C": "Ic",
        b"E": "IIcQ",
        b"B": "Qc",
        b"F": "IIcQc",
        b"J": "c",
        b"T": "IcQ",
        b"M": "cI",
        b"I": "",
    }.items()
}
"""Whole packets: length, packet type, message type, timestamp, token and the other fields."""

SYSTEM_EVENT = Struct(">HccQc")
START_OF_DAY, END_OF_DAY = b"S", b"E"

CANCEL_PREFIX = "ouch-"
"""Starts the request id of every full cancel."""

TOKEN_BYTES, FIRM_BYTES = 14, 4
MARKET_PRICE = 0x7FFF_FFFF
IMMEDIATE, MARKET_HOURS = 0, 99_998
DAY_NS = 86_400 * 10**9

SIDES = {
    b"T": (Side.SELL, OrderFlag.SHORT_SELL),
    b"E": (Side.SELL, OrderFlag.SHORT_EXEMPT),
    b"B": (Side.BUY, OrderFlag(0)),
    b"S": (Side.SELL, OrderFlag(0)),
}
DISPLAYS = {b"N": OrderFlag.HIDDEN, b"P": OrderFlag.POST_ONLY, b"Y": 0, b"A": 0}
CAPACITIES = {b"A": OrderFlag.AGENCY, b"P": OrderFlag.PRINCIPAL, b"R": OrderFlag.RISKLESS_PRINCIPAL}
CROSSES = {b"O": TimeInForce.AT_THE_OPENING, b"C": TimeInForce.AT_THE_CLOSE}

REJECT_CODES: dict[int, bytes] = {
    R[name]: code
    for code, names in {
        b"S": "UNKNOWN_SYMBOL INSTRUMENT_RETIRED INSTRUMENT_EXPIRED SYMBOL_MOVED",
        b"C": "EXCHANGE_CLOSED",
        b"H": "INSTRUMENT_HALTED HALTED_UNTIL_NEXT_DAY",
        b"X": "PRICE_REQUIRED INVALID_PRICE PRICE_NOT_A_TICK_MULTIPLE PRICE_OUT_OF_BAND "
        "PRICE_OUTSIDE_COLLAR PRICE_NOT_ALLOWED POST_ONLY_WOULD_TAKE",
        b"Z": "INVALID_QUANTITY QUANTITY_NOT_A_LOT_MULTIPLE BELOW_MIN_ORDER_QTY "
        "ABOVE_MAX_ORDER_QTY",
        b"N": "INVALID_MIN_QTY",
        b"D": "INSTRUCTION_NOT_SUPPORTED",
        b"L": "UNKNOWN_ACCOUNT ACCOUNT_DISABLED",
        b"R": "TIME_IN_FORCE_NOT_SUPPORTED TIME_IN_FORCE_NOT_IN_PHASE AUCTION_MISSED "
        "NO_CANCEL_PERIOD",
        b"a": "KILL_SWITCH_ENGAGED MEMBER_DISABLED",
        b"c": "RESTRICTED ACCOUNT_REDUCE_ONLY AWAITS_CLEARING",
        b"n": "ABOVE_MAX_ORDER_NOTIONAL CREDIT_LIMIT_EXCEEDED INSUFFICIENT_CASH "
        "INSUFFICIENT_MARGIN",
    }.items()
    for name in names.split()
}
CANCEL_CODES: dict[int, bytes] = {
    CancelReason[name]: code
    for code, names in {
        b"U": "REQUESTED MASS_CANCEL REPLACED_TO_CUM_QTY",
        b"I": "UNFILLED_REMAINDER MIN_QTY_NOT_FILLABLE AUCTION_UNEXECUTED",
        b"T": "END_OF_DAY GOOD_TILL_DATE",
        b"M": "MOVED",
        b"Q": "SELF_TRADE_PREVENTION",
        b"H": "CANCEL_ON_TRADING_HALT",
        b"S": "KILL_SWITCH CANCELED_BY_OPERATOR FORCED_LIQUIDATION EMERGENCY_CLOSE UNFUNDED "
        "STALE_PRICE ACCOUNT_REDUCE_ONLY",
    }.items()
    for name in names.split()
}


def system_event(ts_ns: int, code: bytes) -> bytes:
    """A whole packet."""
    return SYSTEM_EVENT.pack(SYSTEM_EVENT.size - 2, SEQUENCED, b"S", ts_ns % DAY_NS, code)


def side_code(order: OrderState) -> bytes:
    """The side with its short sale mark."""
    sides, flags = SIDES.items(), order.flags
    return next(code for code, (side, mark) in sides if side == order.side and flags & mark == mark)


class OuchPort(NamedTuple):
    """An OUCH login's order namespace, which maps its tokens to client order ids and back.

    Its orders are those of its member whose client order id has its prefix.

    An id is the prefix and the token. The engine renames an order that it reduces, while OUCH
    keeps the token, so such an id continues with the reply's type and the former quantity. The
    id of a request that the node refuses continues with the reply's type and its details.
    """

    member_id: int
    prefix: str

    def id_of(self, token: bytes) -> str:
        """The client order id of a token. Raises SoupError."""
        text = token.decode("latin-1").rstrip(" ")
        if not (text and text.isascii() and text.isprintable()):
            raise SoupError(
                f"order token {quoted(token)} must be printable ASCII, padded with spaces"
            )
        return self.prefix + text

    def reduced_id(self, token: bytes, reply: str, former_qty: int) -> str:
        """The id after a reduction that is reported as Canceled (C) or Modified (M)."""
        return f"{self.prefix}{token.decode()}{reply}{former_qty:08x}"

    def split(self, cl_ord_id: str) -> tuple[bytes, str]:
        """The padded token of an id, and what follows it."""
        rest = cl_ord_id[len(self.prefix) :]
        return rest[:TOKEN_BYTES].encode().ljust(TOKEN_BYTES), rest[TOKEN_BYTES:]

    def owns(self, member_id: int, cl_ord_id: str) -> bool:
        """Whether an order belongs to this login."""
        return member_id == self.member_id and cl_ord_id.startswith(self.prefix)
