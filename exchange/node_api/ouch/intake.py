"""Submit the orders that all connections read in one turn of the event loop together."""

from __future__ import annotations

import asyncio
import time
from functools import partial
from typing import Protocol

from exchange.errors import ExchangeError
from exchange.model.batches.batch import Outcome
from exchange.rpc.access.access_log import RequestOrigin
from exchange.rpc.ports import Core, Orders


class Sender(Protocol):
    """An OUCH connection as the intake of orders sees it.

    Attributes:
        in_flight: its commands that are not answered; the intake lowers it.
        is_draining: it waits for `answered`.
        is_waiting: it has commands or other steps queued, which later ones must follow.
    """

    member_id: int
    origin: RequestOrigin
    in_flight: int
    is_draining: bool
    is_waiting: bool

    def submit_alone(self, body: bytes, count: int) -> None:
        """Submit commands that the intake could not, after any earlier ones."""

    def answered(self) -> None:
        """Some of its commands were answered."""

    def failed(self, error: ExchangeError) -> None:
        """Some of its commands will not be answered."""


class OrderIntake:
    """Submits the orders that all OUCH connections read in one loop turn together.

    Event loop thread only.

    Args:
        commands_max: of one submission.
    """

    def __init__(self, core: Core, commands_max: int) -> None:
        self._core, self._commands_max = core, commands_max
        self._call_soon = asyncio.get_running_loop().call_soon
        self._senders: list[Sender] = []
        self._bodies: list[bytes] = []
        self._counts: list[int] = []
        self._room = self._arrived_ns = 0

    def add(self, sender: Sender, body: bytes, count: int) -> None:
        """Take command records. They count as in flight from now on."""
        if count > self._room:
            self._begin()
            if sender.is_waiting:  # that flush has left its earlier commands for a retry
                sender.submit_alone(body, count)
                return
        self._room -= count
        sender.in_flight += count
        self._senders.append(sender)
        self._bodies.append(body)
        self._counts.append(count)

    def flush(self) -> None:
        """Submit what was taken."""
        senders, bodies, counts = self._senders, self._bodies, self._counts
        if not senders:
            return
        self._senders, self._bodies, self._counts, self._room = [], [], [], 0
        owners, origins = [one.member_id for one in senders], [one.origin for one in senders]
        orders = Orders(bodies, counts, owners, origins, self._arrived_ns)
        done, lost = partial(_answered, senders, counts), partial(_lost, senders, counts)
        if not self._core.submit_together(orders, done, lost):
            for sender, body, count in zip(senders, bodies, counts, strict=True):
                sender.submit_alone(body, count)
            _answered(senders, counts)

    def _begin(self) -> None:
        self.flush()
        self._room, self._arrived_ns = self._commands_max, time.monotonic_ns()
        self._call_soon(self.flush)


def _answered(senders: list[Sender], counts: list[int], _: Outcome | None = None) -> None:
    for sender, count in zip(senders, counts, strict=True):
        sender.in_flight -= count
        if sender.is_draining:
            sender.answered()


def _lost(senders: list[Sender], counts: list[int], error: ExchangeError) -> None:
    _answered(senders, counts)
    for sender in senders:
        sender.failed(error)
