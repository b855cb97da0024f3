"""Task cancellation that cannot get lost.

asyncio delivers a cancellation once. An error from a `finally` block replaces it, and grpc.aio
drops it if the call ends at that moment. A retry loop then runs on, and shutdown waits forever.
`tests/test_tidy_cancellation.py` requires these forms in place of asyncio's.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Coroutine
from typing import Any, Self

from exchange.redaction import describe

CLEANUP_S = 10.0
"""How long a cancelled task may clean up before it is cancelled again."""

log = logging.getLogger("lockstep.tasks")


def cancel_until_done(task: asyncio.Future[Any], cleanup_s: float | None = None) -> bool:
    """Cancel a task now, and again every `cleanup_s` until it ends. False if it had ended."""
    if not task.cancel():
        return False
    delay_s = CLEANUP_S if cleanup_s is None else cleanup_s
    timer = task.get_loop().call_later(delay_s, _cancel_again, task, delay_s)
    task.add_done_callback(lambda _: timer.cancel())
    return True


def _cancel_again(task: asyncio.Future[Any], cleanup_s: float) -> None:
    if cancel_until_done(task, cleanup_s):
        log.warning("a task still runs %g s after it was cancelled: %r", cleanup_s, task)


async def end_other_tasks() -> None:
    """Cancel all other tasks of the event loop, and wait for them."""
    while others := asyncio.all_tasks() - {asyncio.current_task()}:
        for task in others:
            cancel_until_done(task)
        await asyncio.wait(others)


async def leaving_no_tasks[Result](main: Awaitable[Result]) -> Result:
    """Wrap a server's main coroutine: `asyncio.run` cancels the remaining tasks only once."""
    try:
        return await main
    finally:
        await end_other_tasks()


class TaskGroup:
    """An asyncio task group in which a cancellation wins over errors, which are then logged.

    asyncio's group raises the errors instead.
    """

    def __init__(self) -> None:
        self._children: set[asyncio.Task[Any]] = set()
        self._errors: list[BaseException] = []
        self._is_in_body = False
        self._is_closed = False
        self._interruptions = 0
        self._next_interruption: asyncio.TimerHandle | None = None

    async def __aenter__(self) -> Self:
        parent = asyncio.current_task()
        if parent is None:
            raise RuntimeError("a task group must be entered in a task")
        self._parent = parent
        self._earlier_cancellations = parent.cancelling()
        self._is_in_body = True
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._leave_body()
        if error is not None:
            self._close()
        was_cancelled = await self._wait_for_children()
        self._close()
        if isinstance(error, KeyboardInterrupt | SystemExit | GeneratorExit):
            self._log_errors()
            return
        if error is not None and not isinstance(error, asyncio.CancelledError):
            self._errors.append(error)
        is_cancelling = self._parent.cancelling() > self._earlier_cancellations
        if was_cancelled or (is_cancelling and self._errors):
            self._log_errors()
            raise asyncio.CancelledError
        if self._errors:
            raise BaseExceptionGroup("unhandled errors in a TaskGroup", self._errors) from None

    def create_task[Result](
        self, work: Coroutine[Any, Any, Result], *, name: str | None = None
    ) -> asyncio.Task[Result]:
        """Start a child. Its failure cancels the other children and the body."""
        if self._is_closed:
            work.close()
            raise RuntimeError("the task group has ended or is shutting down")
        child = asyncio.create_task(work, name=name)
        self._children.add(child)
        child.add_done_callback(self._on_child_done)
        return child

    def _on_child_done(self, child: asyncio.Task[Any]) -> None:
        self._children.discard(child)
        if child.cancelled() or (error := child.exception()) is None:
            return
        self._errors.append(error)
        self._close()
        if self._is_in_body and not self._interruptions:
            self._interrupt_body()

    def _interrupt_body(self) -> None:
        self._interruptions += 1
        self._parent.cancel()
        loop = self._parent.get_loop()
        self._next_interruption = loop.call_later(CLEANUP_S, self._interrupt_body)

    def _leave_body(self) -> None:
        """Withdraw the group's own cancellations, so that only those from outside count."""
        self._is_in_body = False
        if self._next_interruption is not None:
            self._next_interruption.cancel()
        for _ in range(self._interruptions):
            self._parent.uncancel()

    async def _wait_for_children(self) -> bool:
        """Return whether the parent was cancelled meanwhile."""
        was_cancelled = False
        while self._children:
            try:
                await asyncio.wait(self._children)
            except asyncio.CancelledError:
                was_cancelled = True
                self._close()
        return was_cancelled

    def _close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            for child in self._children:
                cancel_until_done(child)

    def _log_errors(self) -> None:
        for error in self._errors:
            name = self._parent.get_name()
            log.warning("task %s failed while stopping: %s", name, describe(error))
