"""Reports of ordinary acknowledgements, fills, cancels and replaces as fixed records.

They can be read like the API's messages. exchange/native/loop/gateway_link/fixed_records.hpp writes
them.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Any, ClassVar

import msgspec
from google.protobuf.timestamp_pb2 import Timestamp
from msgspec.structs import asdict

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.units import NS_PER_S

_HEAD = struct.Struct("<2x6Q8q2IH7B")
"""The record's size, and the numbers of a PlainReport. Its texts follow, with NUL between them."""

_COUNT = struct.Struct("<H")


class PlainReport(msgspec.Struct, gc=False):
    """An ordinary execution report as a fixed record of the gateway link.

    It is no rejection or duplicate, and its order is lit and has no expiry time.
    """

    exec_id: int
    order_id: int
    first_order_id: int
    trade_id: int
    log_index: int
    ts_ns: int
    order_qty: int
    cum_qty: int
    leaves_qty: int
    last_qty: int
    canceled_qty: int
    price: int
    last_px: int
    avg_px: int
    session_id: int
    id_scope: int
    flags: int
    exec_type: int
    ord_status: int
    side: int
    ord_type: int
    time_in_force: int
    liquidity: int
    cancel_reason: int
    cl_ord_id: str
    orig_cl_ord_id: str
    symbol: str
    account: str
    cum_notional: str
    commission: str
    commission_currency: str
    source: str
    tags: str

    reject_reason: ClassVar = api.REJECT_REASON_UNSPECIFIED
    book: ClassVar = api.BOOK_KIND_UNSPECIFIED
    text: ClassVar = ""
    poss_dup: ClassVar = False
    is_replace: ClassVar = False
    revised: ClassVar = False
    trigger_price: ClassVar = 0
    former_last_qty: ClassVar = 0
    former_last_px: ClassVar = 0

    @property
    def transact_time(self) -> Timestamp:
        """`ts_ns` as a message."""
        return Timestamp(seconds=self.ts_ns // NS_PER_S, nanos=self.ts_ns % NS_PER_S)

    @property
    def expire_time(self) -> Timestamp:
        """Empty."""
        return Timestamp()

    @property
    def terms(self) -> api.OrderTerms:
        """Empty; a change to it is not kept."""
        return api.OrderTerms()

    @property
    def former_terms(self) -> api.FormerTerms:
        """Empty."""
        return api.FormerTerms()

    def HasField(self, name: str) -> bool:  # noqa: N802
        """As a message answers it."""
        return name == "transact_time"

    def message(self) -> pb.ExecutionReport:
        fields = asdict(self)
        del fields["ts_ns"]
        return pb.ExecutionReport(transact_time=self.transact_time, **fields)


class PlainResult(msgspec.Struct, gc=False):
    """The successful result of one order command on the gateway link, like a CommandResult.

    It has no reports if they went to a report tail instead.
    """

    reports: Sequence[PlainReport]


AnyReport = PlainReport | pb.ExecutionReport
AnyResult = PlainResult | pb.CommandResult


def read_reports(raw: bytes, at: int = 0) -> tuple[list[PlainReport], int]:
    """A count and that many records, and where they end."""
    (count,) = _COUNT.unpack_from(raw, at)
    at += _COUNT.size
    reports, unpack, head = [], _HEAD.unpack_from, _HEAD.size
    for _ in range(count):
        end = at + raw[at] + (raw[at + 1] << 8)
        fields: tuple[Any, ...] = *unpack(raw, at), *raw[at + head : end].decode().split("\0")
        reports.append(PlainReport(*fields))
        at = end
    return reports, at


def read_results(raw: bytes) -> list[PlainResult]:
    """The reports of each of several commands."""
    results, at = [], 0
    while at < len(raw):
        reports, at = read_reports(raw, at)
        results.append(PlainResult(reports))
    return results
