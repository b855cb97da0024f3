"""Each instrument's present order limits, and the first event that they are known to hold for.

Former limits are not kept. A rejection from before a change, or from before the state that this
process started from, is reported without the limit rather than with a wrong one.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from exchange.model.market.instrument import Instrument
from exchange.model.market.order_limits import OrderLimits, limit_texts

UNKNOWN_SEQ = (1 << 64) - 1
"""For limits that were copied without their position: no event is known to have had them."""

_ROW_HEAD = struct.Struct("<HqH")


class _Version(NamedTuple):
    limits: OrderLimits
    since_seq: int
    revision: int


class PresentLimits:
    """The order limits of all instruments.

    Attributes:
        revision: grows with each change.
    """

    def __init__(self) -> None:
        self.revision = 0
        self._versions: dict[int, _Version] = {}  # in the order of their revisions

    def clear(self) -> None:
        self._versions.clear()

    def put(self, instrument: Instrument, seq: int) -> None:
        """Note an instrument as it is from an event on."""
        limits = OrderLimits.of(instrument)
        previous = self._versions.get(instrument.instrument_id)
        if previous and previous.limits == limits:
            return
        self.revision += 1
        self._versions.pop(instrument.instrument_id, None)
        self._versions[instrument.instrument_id] = _Version(limits, seq, self.revision)

    def at(self, instrument_id: int, seq: int) -> OrderLimits | None:
        """The limits in force at an event; None if they are not known."""
        version = self._versions.get(instrument_id)
        return version.limits if version and version.since_seq <= seq else None

    def packed_after(self, revision: int) -> Iterator[tuple[int, int, bytes]]:
        """The changes after a revision, for a native codec: instrument id, first event, texts."""
        for instrument_id, version in reversed(self._versions.items()):
            if version.revision <= revision:
                return
            yield instrument_id, version.since_seq, _packed(version.limits)


@lru_cache(maxsize=256)
def _packed(limits: OrderLimits) -> bytes:
    """The rows that `ReasonTexts` reads in exchange/native/auxiliary/codec/reason_texts.hpp."""
    parts = []
    for row in limit_texts(limits):
        text = row.text.encode()
        parts.append(_ROW_HEAD.pack(row.reason, row.from_price, len(text)) + text)
    return b"".join(parts)
