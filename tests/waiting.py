"""Poll for a condition: `until` blocks, and `eventually` is its async form."""

from __future__ import annotations

import asyncio
import inspect
import time

TIMEOUT_S = 60
"""How long a test waits for something that must happen. Only a failing test waits this long."""

FIRST_PAUSE_S = 0.002


def until(condition, what="", *, seconds=TIMEOUT_S, every=0.02):
    """Return the first true result of `condition`.

    `what` is text for the failure message, or a function that is called for it on failure.
    The pause between attempts doubles up to `every` seconds.
    """
    __tracebackhide__ = True
    deadline, pause = time.monotonic() + seconds, FIRST_PAUSE_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise _timed_out(condition, what, seconds, repr(result))
        time.sleep(pause)
        pause = min(2 * pause, every)
    return result


async def eventually(condition, what="", *, seconds=TIMEOUT_S, every=0.02):
    """As `until`. The condition may return a coroutine, which the deadline also limits."""
    __tracebackhide__ = True
    last, pause = "none, the first call did not return", FIRST_PAUSE_S
    try:
        async with asyncio.timeout(seconds) as deadline:
            while True:
                result = condition()
                if result := await result if inspect.iscoroutine(result) else result:
                    return result
                last = repr(result)
                await asyncio.sleep(pause)
                pause = min(2 * pause, every)
    except TimeoutError as error:
        if not deadline.expired():
            raise
        raise _timed_out(condition, what, seconds, last) from error


def _timed_out(condition, what, seconds, last):
    code = getattr(condition, "__code__", None)
    name = f"{code.co_name} at {code.co_filename}:{code.co_firstlineno}" if code else condition
    detail = what() if callable(what) else what
    return AssertionError(f"waited {seconds} s for {name}; last result: {last}\n{detail}".strip())
