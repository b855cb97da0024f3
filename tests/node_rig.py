"""Nodes in the process of a test, and orders for them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from exchange.config.node_config import NodeConfig
from exchange.model.batches.batch import Outcome
from exchange.model.command import Command, CreateInstrument, CreateMember, OpenSession
from exchange.model.wire.codec import encode_command
from exchange.node.cluster.node import ClusterNode
from exchange.node.composition import Node
from tests.recorder import ABC, buy, sell
from tests.waiting import eventually

STOCK: tuple[Command, ...] = (
    CreateMember("m1", "r1", "op"),
    CreateMember("m2", "r2", "op"),
    CreateInstrument(ABC, "r3", "op"),
    OpenSession(0, "r4", "op"),
)


@asynccontextmanager
async def running(settings: NodeConfig) -> AsyncIterator[Node]:
    """A node that serves; it stops as an operator would stop it, and must not have failed."""
    faults: list[BaseException] = []
    node = Node(settings, on_fault=faults.append)
    await node.start()
    try:
        yield node
    finally:
        await node.stop()
    assert not faults, faults


async def send(node: Node | ClusterNode, *commands: Command) -> Outcome:
    """One submission; waits until it is committed and applied."""
    return await node.core.submit(b"".join(encode_command(c) for c in commands), len(commands))


async def trade(node: Node | ClusterNode, first: int = 0, rounds: int = 3) -> None:
    """Entries of two orders that trade."""
    for number in range(first, first + rounds):
        await eventually(lambda: node.core.leadership.may_trade)  # lost where a machine is busy
        await send(node, buy(1, f"b{number}", 20, 1000), sell(2, f"s{number}", 15, 1000))
