"""Pages of the execution stream, in the form in which FIX sessions take them."""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.orders.report_tail import Page, PlainPage
from exchange.client.shards.arrivals import split_at_arrivals
from exchange.client.shards.moved_symbols import without_moves
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.runtime import Shard

ReportRow = AnyReport | pb.MassCancelReport


class ReportStretch(NamedTuple):
    """Consecutive reports from a shard's execution stream, which FIX sessions take in one step.

    Sessions share the rows, so nobody may change them.

    Attributes:
        rows: the reports in order; their `exec_id` includes the shard's `id_base`.
        seq: the last event that it covers, without that base.
        epoch: the epoch of the primary that sent it.
        arrival_ns: if it begins with an order that has moved to this shard, the time of the move.
    """

    rows: list[ReportRow]
    seq: int
    epoch: int
    arrival_ns: int


def stretches(shard: Shard, page: Page) -> list[ReportStretch]:
    """Split a page where moved orders arrive. Its reports are changed, so it cannot be reused."""
    page_stretches = []
    parts: Sequence[tuple[int, Page]] = [(0, page)]
    if shard.name and not isinstance(page, PlainPage):
        parts = split_at_arrivals(page)
    for arrival_ns, part in parts:
        reports: Sequence[AnyReport] = part.reports
        order_reports = without_moves(reports) if shard.name else reports
        rows: list[ReportRow] = [*order_reports]
        if part.mass_cancel_reports:
            rows = sorted([*part.mass_cancel_reports, *rows], key=attrgetter("exec_id"))
        id_base = shard.id_base
        if id_base:
            for row in rows:
                row.exec_id += id_base
        page_stretches.append(ReportStretch(rows, part.seq, part.header.epoch, arrival_ns))
    return page_stretches
