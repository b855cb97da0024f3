"""A login's cache of records or packets, into which native code fills token, shares and price."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from exchange.native._loop import OuchSession

TEMPLATES = 4096


class Templates(dict[bytes, bytes]):
    """An OUCH login's cache of records or packets, into which native code fills the values.

    It makes a template when it is first asked for, and starts again when it is full.
    """

    __call__ = dict.__getitem__

    def __init__(self, make: Callable[[bytes], bytes]) -> None:
        self._make = make

    def __missing__(self, key: bytes) -> bytes:
        if len(self) >= TEMPLATES:
            self.cache_clear()
        made = self[key] = self._make(key)
        return made

    def share(self, session: OuchSession, table: int) -> None:
        """Only clears the cache, since the native loop needs no templates. A released name."""
        self.cache_clear()

    def cache_clear(self) -> None:
        """Forget all, because reference data has changed."""
        self.clear()
