"""The tables of the snapshot: what one record of each section holds, and its bytes.

Row classes and their layouts (`exchange.model.layout`). A change here is a change of
`SNAPSHOT_FORMATS`.
"""

from __future__ import annotations

import msgspec

from exchange.model.event import OrderState
from exchange.model.layout import Layout
from exchange.model.market.instrument import Instrument
from exchange.model.orders.terms import ORDER_TERMS, OrderTerms
from exchange.model.wire.records import INSTRUMENT, ORDER_STATE


class HeadRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the engine's counters, clock and log position."""

    applied_index: int
    next_event_seq: int
    now_ns: int
    events_digest: int
    trading_day: int
    epoch: int
    last_instrument_id: int
    last_member_id: int
    last_account_id: int
    last_session_id: int
    last_order_id: int
    last_trade_id: int
    node: str


class ListingRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: an instrument with its phase and last trade."""

    instrument: Instrument
    phase: int
    last_price: int
    last_qty: int


class SessionRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: an open client session."""

    session_id: int
    member_id: int
    cancel_on_disconnect: int


class KillSwitchRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: an engaged kill switch."""

    scope: int
    target_id: int
    operator: str
    reason: str
    ts_ns: int


class OrderRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: an order of the day, live or done."""

    order: OrderState
    entry_ts_ns: int
    last_ts_ns: int


class TermsRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: what an order has besides the plain.

    Terms, iceberg tranche, OCO partner, waiting stop.
    """

    order_id: int
    shown_qty: int
    linked_id: int
    is_waiting: int
    terms: OrderTerms


class TriggeredRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a stop that was triggered and not released yet."""

    order_id: int
    passed: int
    trigger_price: int


class PegReferenceRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the bid and ask at which the pegs of an instrument were last priced."""

    instrument_id: int
    bid: int
    ask: int


class QueueRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: one order's place in the time queue of its price level."""

    order_id: int


class RememberedOrderRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a used cl_ord_id; `refused` is all zeros unless `is_refused` is 1."""

    member_id: int
    fingerprint: int
    outcome: int
    reason: int
    order_id: int
    ts_ns: int
    is_refused: int
    refused: OrderState
    cl_ord_id: str
    orig_cl_ord_id: str
    id_scope: int = 0


class RememberedRequestRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a used request_id."""

    owner: int
    fingerprint: int
    target_id: int
    reason: int
    ts_ns: int
    request_id: str
    detail: str


class TimerRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a scheduled timer."""

    ts_ns: int
    kind: int
    target_id: int


class PositionRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a position other than zero: sign (1 = short) and magnitude."""

    account_id: int
    instrument_id: int
    is_short: int
    qty: int


HEAD_ROW = Layout(
    HeadRow,
    "applied_index u64, next_event_seq u64, now_ns u64, events_digest u128, trading_day u32,"
    "epoch u64, last_instrument_id u32, last_member_id u32, last_account_id u32,"
    "last_session_id u32, last_order_id u64, last_trade_id u64, node name",
)
LISTING_ROW = Layout(
    ListingRow, "instrument record, phase u8, last_price i64, last_qty i64", INSTRUMENT
)
SESSION_ROW = Layout(SessionRow, "session_id u32, member_id u32, cancel_on_disconnect u8")
KILL_SWITCH_ROW = Layout(
    KillSwitchRow, "scope u8, target_id u32, operator name, reason text, ts_ns u64"
)
ORDER_ROW = Layout(OrderRow, "order record, entry_ts_ns u64, last_ts_ns u64", ORDER_STATE)
TERMS_ROW = Layout(
    TermsRow,
    "order_id u64, shown_qty i64, linked_id u64, is_waiting u8, terms record",
    ORDER_TERMS,
)
TRIGGERED_ROW = Layout(TriggeredRow, "order_id u64, passed i64, trigger_price i64")
PEG_REFERENCE_ROW = Layout(PegReferenceRow, "instrument_id u32, bid i64, ask i64")
QUEUE_ROW = Layout(QueueRow, "order_id u64")
REMEMBERED_ORDER_ROW = Layout(
    RememberedOrderRow,
    "member_id u32, fingerprint u128, outcome u8, reason u16, order_id u64, ts_ns u64,"
    "is_refused u8, refused record, cl_ord_id id, orig_cl_ord_id id || id_scope u32",
    ORDER_STATE,
)
REMEMBERED_REQUEST_ROW = Layout(
    RememberedRequestRow,
    "owner u32, fingerprint u128, target_id u32, reason u16, ts_ns u64, request_id id, detail text",
)
TIMER_ROW = Layout(TimerRow, "ts_ns u64, kind u8, target_id u64")
POSITION_ROW = Layout(PositionRow, "account_id u32, instrument_id u32, is_short u8, qty u128")


class RiskHeadRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the next margin sweep, and whether the market is in an emergency close."""

    sweep_ts_ns: int
    is_emergency: int


class CashRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a balance other than zero; account 0 is the venue."""

    account_id: int
    amount: int
    currency: str


class HoldingRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the cost and realised P&L of an account in an instrument."""

    account_id: int
    instrument_id: int
    cost: int
    realised: int
    opened_qty: int


class BucketRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the order rate's token bucket of a member (`of_session` 0) or a session (1)."""

    of_session: int
    target_id: int
    level: int
    ts_ns: int


class DayTradeRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: day trades of an account on one trading day."""

    account_id: int
    trading_day: int
    count: int


class CallRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: an open margin call."""

    account_id: int
    deadline_ts_ns: int
    currency: str


class WorstPriceRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a live order that has no price of its own: what it is reserved at."""

    order_id: int
    worst_price: int
    cap_price: int


RISK_HEAD_ROW = Layout(RiskHeadRow, "sweep_ts_ns u64, is_emergency u8")
CASH_ROW = Layout(CashRow, "account_id u32, amount i256, currency name")
HOLDING_ROW = Layout(
    HoldingRow,
    "account_id u32, instrument_id u32, cost i256, realised i256, opened_qty i256",
)
BUCKET_ROW = Layout(BucketRow, "of_session u8, target_id u32, level u64, ts_ns u64")
DAY_TRADE_ROW = Layout(DayTradeRow, "account_id u32, trading_day u32, count u64")
CALL_ROW = Layout(CallRow, "account_id u32, deadline_ts_ns u64, currency name")
WORST_PRICE_ROW = Layout(WorstPriceRow, "order_id u64, worst_price i64, cap_price i64")
