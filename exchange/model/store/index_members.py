"""The constituents in an index's record, for readers that do not compute its value."""

from __future__ import annotations

import msgspec


class IndexMembers(msgspec.Struct):
    """The keys of `shares` are instrument ids."""

    shares: dict[int, object]
