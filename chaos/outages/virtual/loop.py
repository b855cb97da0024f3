"""An event loop that skips every wait and runs executor jobs on its own thread."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from exchange.model.units import NS_PER_S


class VirtualClock:
    """The simulated monotonic and wall clocks of the outage search.

    Monotonic time passes while the loop is idle. Wall time moves when the schedule sets it.

    The two are independent, so a night costs no heartbeats, and a restart delays no request.
    """

    def __init__(self, wall_ns: int) -> None:
        self.wall_ns = wall_ns
        self.elapsed_s = 1000.0

    def time_ns(self) -> int:
        """Unix time. Each reading is later than the last, which orders the shards' events."""
        self.wall_ns += 1
        return self.wall_ns

    def time(self) -> float:
        """Unix time in seconds."""
        return self.wall_ns / NS_PER_S

    def monotonic(self) -> float:
        """Monotonic time in seconds."""
        return self.elapsed_s

    def monotonic_ns(self) -> int:
        """Monotonic time in nanoseconds."""
        return int(self.elapsed_s * NS_PER_S)

    def select(self, timeout_s: float | None) -> list[object]:
        """As the loop's selector: jump to the next timer."""
        if timeout_s is None:
            raise RuntimeError("deadlock: every task waits, and no timer is set")
        self.elapsed_s += timeout_s
        return []


class Task(asyncio.Task[Any]):
    """An asyncio task whose hash can be made deterministic, unlike that of asyncio's own class."""


class VirtualLoop(asyncio.BaseEventLoop):
    """An asyncio event loop on simulated time that skips every wait.

    It has no I/O: opening a connection raises NotImplementedError.
    """

    def __init__(self, clock: VirtualClock) -> None:
        super().__init__()
        self._selector = clock
        self.set_task_factory(lambda loop, work, **options: Task(work, loop=loop, **options))

    def time(self) -> float:
        """The virtual monotonic time."""
        return self._selector.elapsed_s

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> Any:  # type: ignore[override]
        """Run a job in the loop's next turn."""
        future = self.create_future()

        def run() -> None:
            if future.cancelled():
                return
            try:
                future.set_result(func(*args))
            except Exception as error:  # outermost: whoever awaits the job raises it
                future.set_exception(error)

        self.call_soon(run)
        return future

    def _process_events(self, events: list[object]) -> None:
        """There are no file descriptors."""

    def _write_to_self(self) -> None:
        """There is no other thread that could wake the loop."""
