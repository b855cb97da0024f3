"""Searches the trail, and joins each event to the origin of its command."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import cache, lru_cache, partial
from itertools import accumulate

from exchange.api.v1 import audit_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_columns import columns
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import EventKind, KillSwitchChanged
from exchange.model.market.runaway import RunawayLimitsChanged
from exchange.model.notation.spelling import one_of
from exchange.model.wire.records import EVENT_KIND
from exchange.services.audit.blocks import AuditBlock, mentions
from exchange.services.audit.forks import lost_at
from exchange.services.audit.lost_names import LostNames
from exchange.services.audit.records import access_record, event_records
from exchange.services.audit.schema import BLOCKS
from exchange.services.audit.trail import TrailReader, index_key, indexed
from exchange.services.runtime import lookups

SCAN_S = 1.0
"""After this long a page ends, even if it is empty."""

_CLASSES = {EventKind(kind).name.lower(): event for event, kind in EVENT_KIND.items()}
KINDS = (*_CLASSES, "login", "logout", "refusal", "action", "clock", "gap", "fork", "command")
_ON_REQUEST = frozenset(
    {"level_changed", "bbo_changed", "indicative", "trade_fees", "trades_retired", "command"}
    | {"mark_changed", "price_band_changed"}
)
_BY_TARGET = (KillSwitchChanged, RunawayLimitsChanged)
"""They name their member or account in `target_id`."""
_END = 1 << 62


class AuditSearch:
    """One search of the audit trail. Build it on the event loop, and run it on a thread."""

    def __init__(
        self, request: pb.SearchAuditTrailRequest, trail: TrailReader, directory: Directory
    ) -> None:
        self._request, self._trail, self._directory = request, trail, directory
        self._period = lookups.period(request)
        self._size, token = lookups.page(request)
        self._step = -1 if request.newest_first else 1
        self._leaves = range(_END)
        if token is not None:
            self._leaves = range(token) if request.newest_first else range(token, _END)
        self._kinds = {one_of(kind, KINDS, "kinds") for kind in request.kinds}
        self._classes = tuple(event for kind, event in _CLASSES.items() if self._wants(kind))
        self._member = lookups.member_id(directory, request.member)
        self._accounts = set(directory.account_ids(self._member) if self._member else ())
        instrument = lookups.instrument_id(directory, request.symbol)
        ids = {name: getattr(request, name) for name in ("order_id", "trade_id", "cl_ord_id")}
        self._ids = ids | {"instrument_id": instrument}
        self._equal = ids | {
            "member": request.member.strip(),
            "symbol": directory.symbol(instrument),
            "principal": request.principal,
        }
        self._origins = lru_cache(8)(self._read_origins)
        self._unpack = lru_cache(4)(AuditBlock.unpack)
        self._forks = cache(trail.forks)
        self._lost_names = cache(partial(LostNames, directory, trail))
        self._with_lost = request.include_lost or bool(request.order_id or request.trade_id)

    def page(self, scan_s: float = SCAN_S) -> pb.SearchAuditTrailResponse:
        """The next records."""
        backwards, deadline = self._request.newest_first, time.monotonic() + scan_s
        where = [BLOCKS.c.max_ns >= self._period.start, BLOCKS.c.min_ns < self._period.stop]
        given = filter(self._ids.get, ("order_id", "trade_id"))
        where += [indexed(index_key(field, self._ids[field])) for field in given]
        page = pb.SearchAuditTrailResponse()
        for row in self._trail.blocks(self._leaves, *where, backwards=backwards):
            block = self._unpack(row["data"])
            counts = (batch.head.event_count for batch in block.batches)
            starts = list(accumulate(counts, initial=row["first"]))
            parts = [self._events(block, starts), self._access(block, starts[-1])]
            for record in (one for part in parts[:: self._step] for one in part):
                if any(want and getattr(record, key) != want for key, want in self._equal.items()):
                    continue
                if len(page.records) >= self._size and record.index != page.records[-1].index:
                    page.next_page_token = str(record.index + backwards)
                    return page
                page.records.append(record)
            if time.monotonic() > deadline:
                end = starts[-1] + len(block.raw_access)
                if backwards or end > self._leaves.start:
                    page.next_page_token = str(starts[0] if backwards else end)
                    break
        return page

    def _wants(self, kind: str) -> bool:
        return kind in self._kinds if self._kinds else kind not in _ON_REQUEST

    def _access(self, block: AuditBlock, first: int) -> Iterator[pb.AuditRecord]:
        for index, event in list(enumerate(block.access, first))[:: self._step]:
            if self._wants(event.kind) and index in self._leaves and event.ts_ns in self._period:
                record = access_record(event)
                record.index = index
                yield record

    def _events(self, block: AuditBlock, starts: list[int]) -> Iterator[pb.AuditRecord]:
        if not self._classes or not (seqs := self._candidates(block.batches)):
            return
        kinds = kinds_of(*self._classes)
        for batch, start in list(zip(block.batches, starts, strict=False))[:: self._step]:
            head = batch.head
            if (
                head.ts_ns not in self._period
                or not self._leaves.start - head.event_count < start < self._leaves.stop
                or seqs.isdisjoint(range(head.first_seq, head.last_seq + 1))
            ):
                continue
            lost = lost_at(self._forks(), start, head.first_seq)
            if lost and not self._with_lost:
                continue
            names = self._lost_names(*lost) if lost else self._directory
            for seq, command_no, event in batch.of_kinds(kinds)[:: self._step]:
                if seq in seqs and (index := start + seq - head.first_seq) in self._leaves:
                    origin = self._origin(batch, command_no)
                    for record in list(event_records(event, origin, names))[:: self._step]:
                        record.index, record.seq, record.lost = index, seq, bool(lost)
                        record.time.FromNanoseconds(head.ts_ns)
                        yield record

    def _candidates(self, batches: list[EventBatch]) -> set[int]:
        """The events that may match, found without decoding any."""

        def having(field: str, wanted: Collection[object]) -> set[int]:
            pairs = (
                pair for found in mentions(batches, field) for pair in zip(*found, strict=True)
            )
            return {seq for seq, value in pairs if value in wanted}

        seqs = set(columns(batches, self._classes, "seq")["seq"])
        switches = seqs.intersection(columns(batches, _BY_TARGET, "seq")["seq"])
        for field, value in self._ids.items():
            if value and seqs:
                seqs &= having(field, {value})
        if self._member and seqs:
            seqs &= having("member_id", {self._member}) | having("account_id", self._accounts)
        return seqs | switches

    def _origin(self, batch: EventBatch, command_no: int) -> AccessEvent | None:
        entry = batch.head.log_index
        for origin in self._origins(index_key("log_index", entry)).get(entry, ()):
            is_inside = 0 <= command_no - origin.first_command_no < origin.command_count
            if is_inside and origin.ts_ns == batch.head.ts_ns:
                return origin
        return None

    def _read_origins(self, key: int) -> dict[int, list[AccessEvent]]:
        origins = defaultdict(list)
        for row in self._trail.blocks(range(_END), indexed(key)):
            for event in self._unpack(row["data"]).access:
                origins[event.log_index].append(event)
        return origins
