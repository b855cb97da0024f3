"""Poll for a condition: `until` blocks, and `eventually` is its async form."""

from __future__ import annotations

import asyncio
import inspect
import time

TIMEOUT_S = 60
"""How long a test waits for something that must happen. Only a failing test waits this long."""

FIRST_PAUSE_S = 0.002


class _Pauses:
    """The pauses between attempts, which double up to `every` seconds.

    A slow attempt earns a longer one, up to a tenth of the time waited so far. On a busy machine,
    polling would otherwise take the CPU from the processes that the test waits for.
    """

    def __init__(self, every):
        self._every = every
        self._usual_s = FIRST_PAUSE_S
        self._began = self._attempt_began = time.monotonic()

    def next_s(self):
        now = time.monotonic()
        earned_s = min(4 * (now - self._attempt_began), (now - self._began) / 10, 0.5)
        pause_s = max(self._usual_s, earned_s)
        self._usual_s = min(2 * self._usual_s, self._every)
        self._attempt_began = now + pause_s
        return pause_s


def until(condition, what="", *, seconds=TIMEOUT_S, every=0.02):
    """Return the first true result of `condition`.

    `what` is text for the failure message, or a function that is called for it on failure.
    `every` is the usual pause between attempts, in seconds.
    """
    __tracebackhide__ = True
    deadline = time.monotonic() + seconds
    pauses = _Pauses(every)
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise _timed_out(condition, what, seconds, repr(result))
        time.sleep(pauses.next_s())
    return result


async def eventually(condition, what="", *, seconds=TIMEOUT_S, every=0.02):
    """As `until`. The condition may return a coroutine, which the deadline also limits."""
    __tracebackhide__ = True
    last = "none, the first call did not return"
    pauses = _Pauses(every)
    try:
        async with asyncio.timeout(seconds) as deadline:
            while True:
                result = condition()
                if result := await result if inspect.iscoroutine(result) else result:
                    return result
                last = repr(result)
                await asyncio.sleep(pauses.next_s())
    except TimeoutError as error:
        if not deadline.expired():
            raise
        raise _timed_out(condition, what, seconds, last) from error


def _timed_out(condition, what, seconds, last):
    code = getattr(condition, "__code__", None)
    name = f"{code.co_name} at {code.co_filename}:{code.co_firstlineno}" if code else condition
    detail = what() if callable(what) else what
    return AssertionError(f"waited {seconds} s for {name}; last result: {last}\n{detail}".strip())
