"""A budget that holds the readers of a feed to a share of the event loop's time.

Updates go out at once while the budget lasts. After that all readers wait for the same moment, so
they get the same, larger update and it is encoded once.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

NODE_SHARE = 0.05

MESSAGE_S = 150e-6
"""Charged per streamed message. gRPC spends most of it where it cannot be timed."""

BURST_S = 0.02
"""Budget that an idle feed saves up."""


class PublishThrottle:
    """Throttles a feed's publishing to a share of the event loop's time. Event loop thread only."""

    def __init__(self, share: float = NODE_SHARE) -> None:
        self._share = share
        self._next_publish_at = 0.0
        self._waiting: dict[Callable[[], None], None] = {}

    def charge(self, messages: int, seconds: float = 0.0) -> None:
        """Account for messages sent and for other work."""
        earliest = time.monotonic() - BURST_S / self._share
        cost_s = messages * MESSAGE_S + seconds
        self._next_publish_at = max(self._next_publish_at, earliest) + cost_s / self._share

    def request(self, publish: Callable[[], None]) -> None:
        """Call `publish` now if there is budget, otherwise once as soon as there is."""
        if not self._waiting:
            delay_s = self._next_publish_at - time.monotonic()
            if delay_s <= 0:
                publish()
                return
            asyncio.get_running_loop().call_later(delay_s, self._release)
        self._waiting[publish] = None

    async def sent(self, messages: int) -> None:
        """Account for one reader's messages and wait until it may send again."""
        self.charge(messages)
        may_send = asyncio.Event()
        self.request(may_send.set)
        await may_send.wait()

    def _release(self) -> None:
        waiting = self._waiting
        self._waiting = {}
        for publish in waiting:
            publish()
