"""Event batches without the events that a reader does not want.

A filtered batch keeps its head, and each event its sequence number and command. `EventBatch` and
the scans read it like a whole one. `exchange.model.wire.codec` has the format.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from exchange.model.batches import event_scan
from exchange.model.batches.batch import EventBatch, raws_of
from exchange.model.batches.event_scan import Kinds
from exchange.model.event import EventKind
from exchange.model.wire.codec import filter_batch
from exchange.native.topics import SCAN


def kinds_numbered(numbers: Iterable[int]) -> Kinds:
    """The kinds with these numbers, each below 256."""
    wanted = set(numbers)
    return Kinds(bytes(kind in wanted for kind in range(256)), sum(1 << kind for kind in wanted))


def numbers_of(*kinds: Kinds | None) -> list[int]:
    """The numbers of the kinds that are in any of these sets."""
    return sorted({kind for one in kinds if one for kind, flag in enumerate(one.flags) if flag})


def filtered(batches: Sequence[EventBatch], wanted: Kinds) -> list[bytes]:
    """Each batch with only the wanted events and the start of a history. Raises CodecError."""
    flags = bytearray(wanted.flags)
    flags[EventKind.HISTORY_STARTED] = True
    raws, kept = raws_of(batches), bytes(flags)
    found = SCAN.filtered(raws, kept) if event_scan.NATIVE_SCAN else None
    return [filter_batch(raw, kept) for raw in raws] if found is None else found
