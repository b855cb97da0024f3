"""Open-loop load generation: calls begin when they are due, even if earlier ones still run.

A latency counts from the time a call was due, so a stall is felt by all calls that were due in it
and not by one only (no coordinated omission).
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable

from exchange.cancellation import TaskGroup

NS_PER_S = 1_000_000_000


async def open_loop(call: Callable[[], Awaitable[object]], per_s: float, count: int) -> list[int]:
    """Nanoseconds from due to done of `count` calls, `per_s` a second. Raises what a call does."""
    samples: list[int] = []

    async def one(due_ns: int) -> None:
        await call()
        samples.append(time.perf_counter_ns() - due_ns)

    began = time.perf_counter_ns()
    try:
        async with TaskGroup() as group:
            for number in range(count):
                due_ns = began + int(number * NS_PER_S / per_s)
                if due_ns > time.perf_counter_ns():  # asyncio.sleep rounds up to a millisecond
                    await asyncio.to_thread(_sleep_until, due_ns)
                group.create_task(one(due_ns))
                await asyncio.sleep(0)
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
    return samples


def _sleep_until(due_ns: int) -> None:
    time.sleep(max(due_ns - time.perf_counter_ns(), 0) / NS_PER_S)
