"""The trail's record of a fork, and the check that no event is missing or there twice."""

from __future__ import annotations

import time
from collections.abc import Iterable
from operator import attrgetter

import msgspec

from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.model.store.histories import Fork
from exchange.services.audit.blocks import SALT_BYTES, AuditBlock
from exchange.services.audit.heads import NotAuthentic

KIND = "fork"


class ForkRecord(msgspec.Struct, frozen=True):
    """The audit trail's record of a fork of the log, after a restore or DR promotion.

    The trail goes on after `kept_seq`, which is below `fork_seq` only after a second restore.
    """

    fork_seq: int
    first_seq: int
    kept_seq: int

    def takes_back(self, seq: int) -> bool:
        """Whether an event that the trail has before this record is lost."""
        return self.kept_seq < seq < self.first_seq


Forks = list[tuple[int, ForkRecord]]
"""With their leaf indexes."""


def fork_event(fork: Fork, kept_seq: int) -> AccessEvent:
    """A fork as a record of the trail."""
    detail = msgspec.json.encode(ForkRecord(fork.fork_seq, fork.first_seq, kept_seq)).decode()
    return AccessEvent(ts_ns=time.time_ns(), kind=KIND, detail=detail)


def _record(event: AccessEvent) -> ForkRecord | None:
    """Events from a node have a `log_id`, so no gateway can report a fork."""
    if event.kind != KIND or event.log_id:
        return None
    try:
        return msgspec.json.decode(event.detail, type=ForkRecord)
    except msgspec.DecodeError as error:
        raise NotAuthentic(f"the record of a fork is damaged: {error}") from error


def forks_in(block: AuditBlock, first: int) -> Forks:
    """The forks that an audit block records, given the leaf at which it starts."""
    if KIND not in map(attrgetter("kind"), block.access):
        return []
    start = first + sum(batch.head.event_count for batch in block.batches)
    return [(at, one) for at, event in enumerate(block.access, start) if (one := _record(event))]


def fork_in(leaf: bytes) -> ForkRecord:
    """What an authentic leaf says about a fork."""
    is_access = leaf[SALT_BYTES] == ord("A")
    if is_access and (record := _record(AccessEvent.FromString(leaf[SALT_BYTES + 1 :]))):
        return record
    raise NotAuthentic("the record is not about a fork")


def lost_at(
    forks: Iterable[tuple[int, ForkRecord]], index: int, seq: int
) -> tuple[int, ForkRecord] | None:
    """The fork that took back the event at a leaf."""
    return next(((at, one) for at, one in forks if index < at and one.takes_back(seq)), None)


class ContinuityCheck:
    """Checks that an audit trail omits no event and has none twice. It takes blocks in order.

    Attributes:
        problems: the events that are omitted, or stored again without a fork.
    """

    def __init__(self) -> None:
        self.forks: list[ForkRecord] = []
        self.problems: list[str] = []
        self._last = 0

    def take(self, block: AuditBlock) -> None:
        """Check the next block."""
        for batch in block.batches:
            previous = batch.previous_seq
            if previous > self._last:
                self.problems.append(f"events {self._last + 1} to {previous} are omitted")
            elif previous < self._last:
                self.problems.append(
                    f"events {previous + 1} to {self._last} were replaced without a fork record"
                )
            self._last = batch.head.last_seq
        for _, fork in forks_in(block, 0):
            self.forks.append(fork)
            if fork.takes_back(self._last):
                self._last = fork.kept_seq
