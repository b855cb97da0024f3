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
        self._session: OuchSession | None = None
        self._table = 0

    def __missing__(self, key: bytes) -> bytes:
        if len(self) >= TEMPLATES:
            self.cache_clear()
        made = self[key] = self._make(key)
        if self._session is not None:
            self._session.add_template(self._table, key, made)
        return made

    def share(self, session: OuchSession, table: int) -> None:
        """Keep a copy in a session of the native loop, which cannot call Python."""
        self._session, self._table = session, table
        self.cache_clear()

    def cache_clear(self) -> None:
        """Forget all, because reference data has changed."""
        self.clear()
        if self._session is not None:
            self._session.clear_templates(self._table)
