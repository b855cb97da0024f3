"""Three voters of the register in one process, on real threads and a test clock."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest import mock

from replication.links.memory import MemoryNetwork
from replication.links.port import Links
from replication.raft.file import MirroredDiskFile
from replication.raft.register import RaftRegister, RaftSettings
from replication.register import RegisterValue
from tests.clock import Clock
from tests.waiting import until

NAMES = ("a1", "n1", "n2")
ARBITER = "a1"
STEP_S = 0.02
"""A quarter of Raft's heartbeat interval."""


class Trio:
    """The voters a1, n1, n2; each may be stopped and started again.

    Raft and the in-memory network read `clock` until `close`.
    """

    def __init__(
        self,
        folder: Path,
        links_of: Callable[[str], Links] | None = None,
        *,
        outcome_s: float = 5.0,
    ) -> None:
        self.folder = folder
        self.clock = Clock(longest_step_s=0.05)
        self._patches = ExitStack()
        for target, new in (
            ("pysyncobj.syncobj.monotonicTime", self.clock.monotonic),
            ("replication.raft.register.time", self.clock),
            ("replication.links.memory.time", self.clock),
        ):
            self._patches.enter_context(mock.patch(target, new))
        self.network = MemoryNetwork()
        self.registers: dict[str, RaftRegister] = {}
        self.halts: list[str] = []
        self._outcome_s = outcome_s
        self._links_of = links_of or self._memory_links
        if links_of is None:
            self.network.start_clock()

    def start(self, *names: str, watch: Callable[[RegisterValue], None] = lambda _: None) -> None:
        """Start the named voters, or all. `watch` receives each voter's changes."""
        for name in names or NAMES:
            settings = RaftSettings(
                name, NAMES, RegisterValue("c1"), preferred=ARBITER, outcome_s=self._outcome_s
            )
            file = MirroredDiskFile(self.folder / f"{name}.log")
            self.registers[name] = RaftRegister(
                settings, self._links_of(name), file, on_halt=self.halts.append
            )
            self.registers[name].watch(watch)
            self.registers[name].start()

    def stop(self, *names: str) -> None:
        """Stop the named voters, or all."""
        for name in names or tuple(self.registers):
            self.registers.pop(name).close()

    def close(self) -> None:
        """Stop everything."""
        self.stop()
        self.network.stop_clock()
        self._patches.close()

    def wait(self, condition: Callable[[], bool]) -> None:
        """Advance the clock until a condition of this trio holds."""
        until(lambda: condition() or self._step(), self.statuses, every=0.001)

    def skip(self, seconds: float) -> None:
        """Run the voters for that long on the clock."""
        end = self.clock.monotonic() + seconds
        self.wait(lambda: self.clock.monotonic() >= end)

    def fast_forward(self, call: Callable[..., Any], *arguments: object) -> Any:
        """Advance the clock until a blocking call ends, and return its result."""
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(call, *arguments)
            self.wait(future.done)
        return future.result()

    def statuses(self) -> Mapping[str, object]:
        """How every voter sees it; for messages of tests that fail."""
        return {name: register.status() for name, register in self.registers.items()}

    def leader(self) -> str:
        """The leader that all voters know, "" = they do not agree."""
        told = {register.status().leader for register in self.registers.values()}
        return told.pop() if len(told) == 1 else ""

    def _step(self) -> None:
        """Advance the clock, deliver the frames in flight, and give each voter a turn."""
        network_ns = self.network.now_ns
        self.clock.advance(STEP_S)
        self.network.advance(network_ns + int(STEP_S * 1e9))
        for register in self.registers.values():
            turn = threading.Event()
            register._put(turn.set, is_droppable=False)  # noqa: SLF001
            while not (register._closing.is_set() or turn.wait(0.01)):  # noqa: SLF001
                pass

    def _memory_links(self, name: str) -> Links:
        return self.network.links(name, [other for other in NAMES if other != name], "register")


def value(version: int, primary: str = "n1", epoch: int | None = None) -> RegisterValue:
    """A register value of that version."""
    return RegisterValue("c1", 1, version, version if epoch is None else epoch, primary, {"n1": 1})
