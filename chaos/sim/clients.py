"""Simulated traders that retry one order at a time until its outcome is known (R10.1)."""

from __future__ import annotations

from typing import NamedTuple

from chaos.sim.checks import Acknowledged, InvariantChecks
from chaos.sim.node import SimNode
from chaos.sim.world import MS, World
from exchange.model.batches.batch import Outcome
from exchange.model.command import NewOrder
from exchange.model.enums import OrdType, Side, TimeInForce
from exchange.model.event import Accepted, Rejected, Repeated
from exchange.model.wire.codec import encode_command, encode_event

BURST_PERCENT = 75


class Order(NamedTuple):
    """A simulated client's order, which it retries until the outcome is known."""

    cl_ord_id: str
    body: bytes
    number: int


class Client:
    """A trader of one member in the replication simulator.

    With `bursts`, most orders follow the last answer at once.
    """

    def __init__(
        self, world: World, member_id: int, nodes: list[SimNode], *, bursts: bool = False
    ) -> None:
        self._bursts = bursts
        self._world = world
        self._member_id = member_id
        self._nodes = nodes
        self._target = nodes[0]
        self._count = 0
        self._order: Order | None = None
        self._tries = 0
        self.acknowledged = 0
        self.repeated = 0
        self.resent = 0

    def start(self) -> None:
        """Begin to trade."""
        self._world.after(self._world.between(1, 200) * MS, self._next)

    def _next(self) -> None:
        world = self._world
        self._count += 1
        cl_ord_id = f"{self._member_id}-{self._count}"
        command = NewOrder(
            member_id=self._member_id,
            account_id=self._member_id,
            instrument_id=1,
            side=world.rng.choice((Side.BUY, Side.SELL)),
            ord_type=OrdType.LIMIT,
            time_in_force=world.rng.choice((TimeInForce.DAY, TimeInForce.IOC)),
            stp=0,
            flags=0,
            order_qty=world.between(1, 20),
            price=world.between(990, 1_010),
            expire_ts_ns=0,
            cl_ord_id=cl_ord_id,
        )
        self._order = Order(cl_ord_id, encode_command(command), self._count)
        self._tries = 0
        self._send(self._count)

    def _send(self, number: int) -> None:
        order = self._order
        if order is None or order.number != number:
            return
        world = self._world
        self._tries += 1
        if self._tries > 1:
            self.resent += 1
            self._target = world.rng.choice(self._nodes)
        target, boot = self._target, self._target.boot

        def done(outcome: Outcome) -> None:
            if not world.odds(5):  # some answers are lost
                # Of the generation in which it was said: the node may be in another one by then.
                book = target.checks if boot == target.boot else None
                world.after(world.between(0, 3) * MS, lambda: self._answered(number, outcome, book))

        def arrive() -> None:
            if target.is_up and boot == target.boot:
                target.submit(order.body, done)

        if not world.odds(3):
            world.after(world.between(0, 3) * MS, arrive)
        patience = world.between(100, 400) if self._tries > 1 else world.between(300, 900)
        world.after(patience * MS, lambda: self._send(number))

    def _answered(self, number: int, outcome: Outcome, book: InvariantChecks | None) -> None:
        order = self._order
        if order is None or order.number != number or book is None:
            return
        record = next(
            r for r in outcome.of(0) if isinstance(r.event, Accepted | Rejected | Repeated)
        )
        repeated = isinstance(record.event, Repeated)
        told = encode_event(record.event, record.command_no)
        log_index = outcome.batch.head.log_index
        key = (self._member_id, order.cl_ord_id)
        book.acknowledgements.append(Acknowledged(key, log_index, told))
        self._world.note(f"told {key} at {log_index}")
        self.acknowledged += 1
        self.repeated += repeated
        self._order = None
        is_burst = self._bursts and self._world.odds(BURST_PERCENT)
        self._world.after(0 if is_burst else self._world.between(10, 150) * MS, self._next)
