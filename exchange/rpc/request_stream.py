"""Read a client stream, and refuse it so that the client sees the reason.

gRPC's asyncio client reports INTERNAL if a status arrives while it writes. So the first message is
read before refusing.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import suppress
from typing import Self

HEAR_S = 1.0
"""For the first message of a stream that is refused."""


class RequestStream[Message]:
    """Iterates over a gRPC client stream, so that a refusal reaches the client with its reason."""

    def __init__(self, messages: AsyncIterator[Message]) -> None:
        self._messages = aiter(messages)
        self._is_read = False

    def __aiter__(self) -> Self:
        return self

    def __anext__(self) -> Awaitable[Message]:
        self._is_read = True
        return self._messages.__anext__()

    async def hear_first(self) -> None:
        """Return once the first message is there, or none comes, if nobody has read yet."""
        if self._is_read:
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(HEAR_S):
                await anext(self, None)
