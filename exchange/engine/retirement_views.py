"""What the engine reports about retired ids and the size of its tables."""

from __future__ import annotations

import msgspec

from exchange.model.command import UNKNOWN_ID
from exchange.model.layout import Layout
from exchange.model.orders.retirement import IdWindow
from exchange.model.store.record_store import record_limits
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.model.wire.records import ID_WINDOW


class RetiredId(msgspec.Struct, frozen=True, gc=False):
    """The compact record of a used client order id; 22 bytes in the native engine.

    Attributes:
        key: 64-bit hash of the member and the id.
        fingerprint: the low 32 bits of the command's fingerprint.
        outcome, reason: as in `Repeated`.
        ref: the order id, 0 = none; for a rejected new order the time in milliseconds.
        is_aged: the id was first used over a minute before its last activity.
        ord_status, instrument_id, is_day_trade: of the order if this was its last id, else 0.
    """

    key: int
    fingerprint: int
    outcome: int
    reason: int
    ref: int
    is_aged: int
    ord_status: int = 0
    instrument_id: int = 0
    is_day_trade: int = 0


class Usage(msgspec.Struct, frozen=True, gc=False):
    """How many rows the engine's tables hold, for capacity monitoring.

    Attributes:
        full_ids: client order ids kept in full.
        sessions: session ids given so far.
        busiest_member_id, busiest_ids: who has the most retired ids within the retry horizon.
        oldest_trade_id: the oldest trade that can be busted.
        first_recent_trade_id: trades below it are retired.
        day_start_ns: when the last trading day ended; 0 = none did under rules version 9.
    """

    window: IdWindow
    orders: int
    full_ids: int
    retired_ids: int
    trades: int
    requests: int
    records: int
    record_bytes: int
    sessions: int
    busiest_member_id: int
    busiest_ids: int
    oldest_trade_id: int
    first_recent_trade_id: int
    day_start_ns: int


def table_limits(usage: Usage, rules_version: int = NEWEST_RULES) -> list[tuple[str, int, int]]:
    """Name, use and limit of each table that can fill before memory does."""
    records_max, bytes_max = record_limits(rules_version)
    return [
        (
            "one member's ids within the retry horizon",
            usage.busiest_ids,
            usage.window.ids_per_member,
        ),
        ("records", usage.records, records_max),
        ("record bytes", usage.record_bytes, bytes_max),
        ("session ids", usage.sessions, UNKNOWN_ID - 1),
    ]


RETIRED_ID = Layout(
    RetiredId,
    "key u64, fingerprint u32, outcome u8, reason u16, ref u64, is_aged u8, ord_status u8,"
    "instrument_id u32, is_day_trade u8",
)
USAGE = Layout(
    Usage,
    "window record, orders u64, full_ids u64, retired_ids u64, trades u64, requests u64,"
    "records u64, record_bytes u64, sessions u64, busiest_member_id u32, busiest_ids u64,"
    "oldest_trade_id u64, first_recent_trade_id u64, day_start_ns u64",
    ID_WINDOW,
)
