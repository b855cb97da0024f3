"""A node as a process of its own, with members and one instrument, for what is measured on it.

Everything is the real thing: `exchange serve`, gRPC on loopback, fsync on, the public client.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from chaos.rig.process import NodeProcess
from exchange.client import AsyncClient, instrument, new_order
from exchange.model.enums import StpMode, TimeInForce

SYMBOL = "I1"
MEMBERS = tuple(f"m{n}" for n in range(1, 9))
TICK = 10_000_000
MID_TICKS = 10_000
PASSIVE_SHARE = 0.82
THROUGH_TICKS_MAX = 5
QTY_MAX = 100


@contextmanager
def served_node(directory: Path) -> Iterator[NodeProcess]:
    """A node that serves, set up; stopped at the end."""
    node = NodeProcess(directory)
    node.start()
    try:
        node.wait_serving()
        asyncio.run(set_up(node.endpoint))
        yield node
        node.stop()
    finally:
        node.kill()


async def set_up(endpoint: str, token: str | None = None) -> None:
    """Two members, one instrument, trading open; `token`: an operator's, where one is needed."""
    async with AsyncClient(endpoint, operator="bench", token=token) as client:
        for name in MEMBERS:
            await client.create_member(name)
        new = instrument(SYMBOL, "equity", currency="USD", mic="XLCK", tick_size=TICK)
        await client.create_instrument(new)
        await client.open_session()


class OrderFlow:
    """New orders of one member, in the shares and at the prices of the plain workload.

    Most rest, at a distance from the middle that follows a power law; the others take what they can
    and go.

    Args:
        name: prefix of the cl_ord_ids.
        seed: of sides, prices and quantities.
        sides: that the member trades on. With both it mostly meets itself, which is prevented.
        instruments: that it trades in, from I1 on.
    """

    def __init__(
        self, name: str, seed: int, sides: tuple[str, ...] = ("buy", "sell"), instruments: int = 1
    ) -> None:
        self._instruments = instruments
        self._name = name
        self._sides = sides
        self._chance = random.Random(seed)
        self._number = 0

    def next(self) -> Any:
        """One order."""
        self._number += 1
        chance = self._chance
        side = chance.choice(self._sides)
        rests = chance.random() < PASSIVE_SHARE
        distance = min(int(chance.paretovariate(1.2)), MID_TICKS // 2)
        away = distance if rests else -min(distance, THROUGH_TICKS_MAX)
        ticks = MID_TICKS - away if side == "buy" else MID_TICKS + away
        return new_order(
            f"I{1 + self._number % self._instruments}",
            side,
            chance.randrange(1, QTY_MAX),
            ticks * TICK,
            cl_ord_id=f"{self._name}{self._number}",
            tif=TimeInForce.DAY if rests else TimeInForce.IOC,
            stp_mode=StpMode.CANCEL_RESTING,
        )

    def take(self, count: int) -> list[Any]:
        """Several."""
        return [self.next() for _ in range(count)]
