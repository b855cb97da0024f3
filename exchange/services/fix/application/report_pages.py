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

Row = AnyReport | pb.MassCancelReport


class Stretch(NamedTuple):
    """Reports up to an event. Sessions share the rows, so nobody may change them.

    Attributes:
        rows: in order; their `exec_id` includes the shard's `id_base`.
        seq: the last event that it covers, without that base.
        epoch: of the primary that sent it.
        arrival_ns: if it begins with an order that has moved here, the time of that.
    """

    rows: list[Row]
    seq: int
    epoch: int
    arrival_ns: int


def stretches(shard: Shard, page: Page) -> list[Stretch]:
    """A page, split where moved orders arrive. The page is used up."""
    found = []
    parts: Sequence[tuple[int, Page]] = [(0, page)]
    if shard.name and not isinstance(page, PlainPage):
        parts = split_at_arrivals(page)
    for arrival_ns, part in parts:
        reports: Sequence[AnyReport] = part.reports
        rows: list[Row] = [*(without_moves(reports) if shard.name else reports)]
        if part.mass_cancel_reports:
            rows = sorted([*part.mass_cancel_reports, *rows], key=attrgetter("exec_id"))
        if base := shard.id_base:
            for row in rows:
                row.exec_id += base
        found.append(Stretch(rows, part.seq, part.header.epoch, arrival_ns))
    return found
