"""The constituents in an index's record, for readers that do not compute its value."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec


class IndexMembers(msgspec.Struct):
    """The constituents of a market index. The keys of `shares` are instrument ids."""

    shares: dict[int, object]


def indices_with(indices: Mapping[str, IndexMembers | None], instrument_id: int) -> list[str]:
    """The names of the indices that contain an instrument. None is an unreadable record."""
    return [name for name, index in indices.items() if index and instrument_id in index.shares]
