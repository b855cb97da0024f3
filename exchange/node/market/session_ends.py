"""The end of order sessions that the exchange itself closes (R9.3).

A session that its client ends is closed in the log afterwards, and nobody waits any more then.
Event loop thread only.
"""

from __future__ import annotations

import asyncio

from exchange.errors import NotServing
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import SessionChanged

_TOLD = kinds_of(SessionChanged)


class SessionEnds:
    """Lets an order session wait until the exchange itself closes it in the log."""

    def __init__(self) -> None:
        self._ends: dict[int, asyncio.Future[str]] = {}

    def on_batch(self, batch: EventBatch) -> None:
        """Take note of the sessions that began and ended."""
        for _, _, event in batch.of_kinds(_TOLD):
            if not isinstance(event, SessionChanged):
                continue
            if event.is_open:
                self._ends[event.session_id] = asyncio.get_running_loop().create_future()
            elif end := self._ends.pop(event.session_id, None):
                end.set_result(event.reason)

    async def until_closed(self, session_id: int) -> NotServing:
        """Return, once a session that was open here is closed, the error that ends its stream."""
        end = self._ends.get(session_id)
        why = f" ({await asyncio.shield(end)})" if end else ""
        return NotServing("SESSION_CLOSED", f"the exchange closed this session{why}; log on again")
