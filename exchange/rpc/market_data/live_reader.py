"""Wait for a feed's next items or a heartbeat.

A heartbeat's seq is read before a last look at the queue, so it never covers an unsent item.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from exchange.rpc.heartbeats import heartbeat_period_s


class Idle(NamedTuple):
    """A stream's heartbeat: nothing came, and everything up to `seq` has been sent."""

    seq: int


async def next_or_idle[T](
    read: Callable[[], Awaitable[T]], last_seq: Callable[[], int], period_s: float
) -> T | Idle:
    """What `read` gives, or Idle after `period_s` without anything.

    Args:
        read: waits for the next items; gives what is there without suspending.
        last_seq: newest sequence number that was put into the queue, or is of no concern to it.
        period_s: seconds, unless the current stream has fast heartbeats.
    """
    try:
        async with asyncio.timeout(heartbeat_period_s(period_s)):
            return await read()
    except TimeoutError:
        seq = last_seq()
    try:
        async with asyncio.timeout(0):
            return await read()
    except TimeoutError:
        return Idle(seq)
