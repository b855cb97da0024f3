"""Keep a FIX session's requests about parent orders in order, apart from its other requests.

They wait through an outage of the algos service, since they may have been carried out. Orders and
cancels that do not need that service must not wait with them.
"""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import Awaitable, Callable

from exchange.protocols.fix.codec import FixMessage
from exchange.services.fix.application.peer import FixPeer

PATIENCE_S = 2.0
"""The session's other requests keep their order behind a parent's for this long."""
WAITING_MAX = 1000
"""Every commit of the session stores all its unanswered requests."""


class ParentRequestQueue:
    """Passes requests to `answer`, one at a time."""

    def __init__(self, peer: FixPeer, answer: Callable[[FixMessage], Awaitable[None]]) -> None:
        self._peer = peer
        self._answer = answer
        self._requests: deque[FixMessage] = deque()
        self._counts: Counter[str | None] = Counter()  # by ClOrdID

    @property
    def is_full(self) -> bool:
        """Whether new requests must be refused."""
        return len(self._requests) >= WAITING_MAX

    def has(self, cl_ord_id: str) -> bool:
        """Whether a request with this ClOrdID awaits its answer."""
        return cl_ord_id in self._counts

    async def add(self, request: FixMessage) -> None:
        """Queue a request, and return when the session's next request may be handled."""
        self._requests.append(request)
        self._counts[request.get(11)] += 1
        if len(self._requests) == 1:
            worker = self._peer.spawn(self._answer_all())
            _, late = await asyncio.wait([worker], timeout=PATIENCE_S)
            if late:
                text = "parent orders of FIX session %s wait for the algos service or the exchange"
                self._peer.ctx.log.warning(text, self._peer.session.identity.remote)

    async def _answer_all(self) -> None:
        while self._requests:
            await self._answer(self._requests[0])
            cl_ord_id = self._requests.popleft().get(11)
            self._counts[cl_ord_id] -= 1
            if not self._counts[cl_ord_id]:
                del self._counts[cl_ord_id]
