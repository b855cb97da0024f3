"""Access events as the trail stores and indexes them. Packed ones need no object per event."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any

from exchange.api.v1.runtime_service_pb2 import AccessEvent, PackedAccessEvents
from exchange.native.topics import FOLD
from exchange.rpc.access.access_log import ROW, numbers_in, unpacked

Access = AccessEvent | PackedAccessEvents


class AccessSummary:
    """A summary of a page of access events, for the audit trail's index and its end marker.

    Attributes:
        cursors: the last number by log id. The trail's own records have the id "".
    """

    def __init__(self, access: Iterable[Access]) -> None:
        self.log_indexes: set[int] = set()
        self.times: set[int] = set()
        self.cursors: dict[str, int] = {}
        for kind, run in _runs(access):
            if kind is AccessEvent:
                self.log_indexes |= {one.log_index for one in run}
                self.times |= {one.ts_ns for one in run}
                newest = {one.log_id: one for one in run}
                self.cursors |= {log_id: one.number for log_id, one in newest.items()}
                continue
            for page in run:
                rows, words = memoryview(page.rows), ROW.size // 8
                self.log_indexes.update(rows.cast("Q")[::words].tolist())
                self.times.update(rows.cast("q")[1::words].tolist())
                self.cursors[page.log_id] = numbers_in(page)[-1]


def records_of(access: Iterable[Access]) -> list[bytes]:
    """Each event, serialized."""
    records: list[bytes] = []
    for kind, run in _runs(access):
        if kind is AccessEvent:
            records += map(AccessEvent.SerializeToString, run)
            continue
        for page in run:
            parts = page.log_id.encode(), page.first_number, tuple(page.origins), page.rows
            made = FOLD and FOLD.access_records(*parts)
            records += made or map(AccessEvent.SerializeToString, unpacked(page))
    return records


def _runs(access: Iterable[Access]) -> Iterator[tuple[type, list[Any]]]:
    return ((kind, list(run)) for kind, run in groupby(access, type))
