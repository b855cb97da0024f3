"""The compact records of retired client order ids: one queue per member, oldest first.

Records expire in runs of one second of log time. That only marks the run; `collect` frees a few
records per entry, which changes nothing that can be observed.
"""

from __future__ import annotations

from collections import Counter, deque
from itertools import islice, takewhile
from typing import Final

import msgspec
from sortedcontainers import SortedDict

from exchange.engine.retirement_views import RetiredId
from exchange.model.orders.identity import former_id_key, id_key

RUN_MAX: Final = 1024

_MASK: Final = (1 << 64) - 1


class Run(msgspec.Struct, eq=False):
    """The retired client order ids of one member that were last active in the same second.

    `is_released`: its aged ids, which an earlier trading day left behind, are free again.
    """

    member_id: int
    second: int
    is_released: bool = False
    is_expired: bool = False
    records: list[RetiredId] = []


_Place = tuple[Run, RetiredId]


def _visible(place: _Place | None, member_id: int) -> RetiredId | None:
    if place is None:
        return None
    run, record = place
    is_gone = run.is_expired or (run.is_released and record.is_aged)
    return None if is_gone or run.member_id != member_id else record


class RetiredIds:
    """The compact records of finished orders' client order ids, kept to detect retries.

    They are found by id and, for the last id of each order, by order id.

    Attributes:
        former_keys_before: under rules version 10, runs before this second may have keys of
            version 9; 0 = none has.
    """

    def __init__(self) -> None:
        self.runs: dict[int, deque[Run]] = {}
        self.counts: Counter[int] = Counter()
        self._by_key: dict[int, _Place] = {}
        self._by_order: SortedDict[int, _Place] = SortedDict()
        self._expired: list[Run] = []
        self.former_keys_before = 0

    def find(self, member_id: int, cl_ord_id: str) -> RetiredId | None:
        """The record of a client order id that has no scope, under either hash."""
        record = self.find_key(member_id, id_key(member_id, cl_ord_id))
        return record or self.find_key(member_id, former_id_key(member_id, cl_ord_id))

    def find_key(self, member_id: int, key: int) -> RetiredId | None:
        """The record under an `id_key`."""
        return _visible(self._by_key.get(member_id << 64 | key), member_id)

    def second_of(self, member_id: int, record: RetiredId) -> int:
        """When a record that was found by its key was last active."""
        return self._by_key[member_id << 64 | record.key][0].second

    def hide(self, member_id: int, key: int) -> None:
        """Free an id for another order. Its record stays, under an unused key."""
        if old := self.find_key(member_id, key):
            run, _ = self._by_key.pop(member_id << 64 | old.key)
            record = msgspec.structs.replace(old, key=old.key ^ old.ref ^ _MASK)
            run.records[run.records.index(old)] = record
            self._by_key[member_id << 64 | record.key] = run, record
            if record.ord_status:
                self._by_order[record.ref] = run, record

    def order(self, member_id: int, order_id: int) -> RetiredId | None:
        """The record of the last id of a member's order."""
        return _visible(self._by_order.get(order_id), member_id)

    def orders(self, member_id: int, instrument_id: int, after: int, limit: int) -> list[RetiredId]:
        """Records of orders by order id; 0 = any member or instrument."""
        places = (self._by_order[order_id] for order_id in self._by_order.irange(after + 1))
        records = (_visible(place, member_id or place[0].member_id) for place in places)
        wanted = (one for one in records if one and instrument_id in {0, one.instrument_id})
        return list(islice(wanted, max(limit, 0)))

    def add(
        self,
        member_id: int,
        second: int,
        record: RetiredId,
        *,
        released: bool = False,
        starts_run: bool = False,
    ) -> None:
        """Append a record to the member's queue."""
        runs = self.runs.setdefault(member_id, deque())
        is_same = runs and (runs[-1].second, runs[-1].is_released) == (second, released)
        if starts_run or not is_same or len(runs[-1].records) == RUN_MAX:
            runs.append(Run(member_id, second, released))
        runs[-1].records.append(record)
        self.counts[member_id] += 1
        self._by_key[member_id << 64 | record.key] = place = runs[-1], record
        if record.ord_status:
            self._by_order[record.ref] = place

    def expire(self, before_second: int, keep: int) -> None:
        """Expire the runs before a second, but leave each member at least `keep` ids."""
        for member_id, runs in self.runs.items():
            while runs and runs[0].second < before_second:
                left = self.counts[member_id] - len(runs[0].records)
                if left < keep:
                    break
                self.counts[member_id] = left
                runs[0].is_expired = True
                self._expired.append(runs.popleft())
        if not any(runs[0].second < self.former_keys_before for runs in self.runs.values() if runs):
            self.former_keys_before = 0

    def release_aged(self, through_second: int) -> None:
        """Free the aged ids up to a second for reuse."""
        for runs in self.runs.values():
            for run in takewhile(lambda run: run.second <= through_second, runs):
                run.is_released = True

    def busiest(self, since_second: int) -> tuple[int, int]:
        """The member with the most ids since a second, and their number; (0, 0) if none has any."""
        most = (0, 0)
        for member_id, runs in sorted(self.runs.items()):
            young = takewhile(lambda run: run.second >= since_second, reversed(runs))
            count = sum(len(run.records) for run in young)
            if count > most[1]:
                most = (member_id, count)
        return most

    def collect(self, budget: int) -> None:
        """Free about `budget` expired records."""
        while self._expired and budget > 0:
            run = self._expired.pop()
            budget -= len(run.records)
            for record in run.records:
                key = run.member_id << 64 | record.key
                if key in self._by_key and self._by_key[key][0] is run:
                    del self._by_key[key]
                if record.ord_status:
                    del self._by_order[record.ref]
