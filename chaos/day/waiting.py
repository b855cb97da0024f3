"""Wait for a condition. Only a failing run uses up its patience."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager

from chaos.faults.fault import ExpectationFailed
from exchange.client import OutcomeUnknownError, UnavailableError

PATIENCE_S = 180.0
LOOK_S, RETRY_S = 0.25, 0.1
Obstacles = Callable[[], Awaitable[Sequence[str]]]


async def obstacles(look: Obstacles) -> list[str]:
    """Look until nothing is in the way; else what still was when patience ran out."""
    deadline, found = time.monotonic() + PATIENCE_S, ["no answer"]
    while found and time.monotonic() < deadline:
        try:
            async with asyncio.timeout(PATIENCE_S):
                found = list(await look())
        except (UnavailableError, OutcomeUnknownError, TimeoutError) as error:
            found = [repr(error)]
        await asyncio.sleep(LOOK_S if found else 0)
    return found


async def until(what: str, look: Obstacles) -> None:
    """As `obstacles`, but raises Broken."""
    if found := await obstacles(look):
        raise ExpectationFailed(f"waited {PATIENCE_S:g} s until {what}: {'; '.join(found)}")


async def answer[T](what: str, ask: Callable[[], Awaitable[T]]) -> T:
    """Ask again while a service is down or behind. Raises Broken."""
    answers: list[T] = []

    async def look() -> list[str]:
        answers.append(await ask())
        return []

    await until(what, look)
    return answers[0]


@asynccontextmanager
async def step(what: str) -> AsyncIterator[None]:
    """Raises Broken unless the block ends in time."""
    try:
        async with asyncio.timeout(PATIENCE_S):
            yield
    except TimeoutError as error:
        raise ExpectationFailed(f"waited {PATIENCE_S:g} s until {what}") from error
