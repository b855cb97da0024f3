"""Four nodes in one process over real sockets, identities and disks: the rig.

Faults are collected instead of ending the process, and replication runs on `Cluster.clock`.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest import mock

from cli.local.cluster_files import lay_out
from exchange.config.node_config import load_config
from exchange.node.cluster.node import ClusterNode
from exchange.node.composition import AnyNode, build_node
from replication.replicator import TICK_S
from tests.clock import Clock
from tests.waiting import eventually


class Cluster:
    """Nodes of one layout; each can be started and stopped."""

    def __init__(self, path: Path, mode: str = "continue", **layout: Any) -> None:
        nodes = lay_out(path / "cluster", 0, on_single_copy=mode, **layout)
        self.layout = {node.name: node for node in nodes}
        self.clock = Clock(longest_step_s=2 * TICK_S)
        self.running: dict[str, AnyNode] = {}
        self.faults: dict[str, list[BaseException]] = {name: [] for name in self.layout}

    async def start(self, *names: str) -> None:
        """Start nodes; all of them by default."""
        for name in names or self.layout:
            config = load_config(self.layout[name].config)
            with mock.patch("exchange.node.cluster.node.monotonic_ns", self.clock.monotonic_ns):
                node = build_node(config, on_fault=self.faults[name].append)
                await node.start()
            self.running[name] = node

    async def skip(self, seconds: float) -> None:
        """Advance the clock, and give the nodes a tick before and after."""
        await asyncio.sleep(2 * TICK_S)
        self.clock.advance(seconds)
        await asyncio.sleep(2 * TICK_S)

    def other(self, than: ClusterNode) -> ClusterNode:
        """The other data node."""
        return self.data("n2" if than.config.node_name == "n1" else "n1")

    async def stop(self, name: str) -> None:
        """Stop one as an operator would."""
        await self.running.pop(name).stop()

    def data(self, name: str) -> ClusterNode:
        """A running node that keeps the log."""
        node = self.running[name]
        assert isinstance(node, ClusterNode)
        return node

    def leading(self) -> ClusterNode | None:
        """The running node that takes commands."""
        for node in self.running.values():
            if isinstance(node, ClusterNode) and node.core.leadership.may_trade:
                return node
        return None

    async def primary(self) -> ClusterNode:
        """The same; waits for one."""
        await self.until(lambda: self.leading() is not None, "a primary")
        found = self.leading()
        assert found is not None
        return found

    async def until(self, condition: Callable[[], bool], what: str) -> None:
        """Wait for a condition; a node's fault ends the wait."""

        def holds() -> bool:
            result = condition()
            assert result or not any(self.faults.values()), self.faults
            return result

        await eventually(holds, what, every=0.005)

    async def until_fault(self, name: str, code: str) -> None:
        """Wait until a node would have stopped itself for this reason."""
        await eventually(
            lambda: any(code in str(error) for error in self.faults[name]),
            lambda: f"{name} does not stop: {self.faults[name]}",
        )

    async def level(self, *names: str) -> None:
        """Wait until nodes have applied what the primary has."""
        primary = await self.primary()
        index = primary.core.applied_index
        for name in names:
            await self.until(
                lambda name=name: self.data(name).core.applied_index >= index,  # type: ignore[misc]
                f"{name} at {index}",
            )

    async def same_state(self, *names: str) -> None:
        """Wait until nodes have the same digests; the log may still be growing by itself."""
        digests = {}

        async def agree() -> bool:
            digests.update({name: await self.data(name).core.digest() for name in names})
            return len(set(digests.values())) == 1

        await eventually(agree, lambda: digests)

    async def in_sync(self, *names: str) -> None:
        """Wait until exactly these nodes are in sync."""
        primary = await self.primary()
        await self.until(
            lambda: set(primary.replicator.status().register.in_sync) == set(names),
            f"{names} in sync",
        )


@asynccontextmanager
async def clustered(
    tmp_path: Path, mode: str = "continue", **layout: Any
) -> AsyncIterator[Cluster]:
    """A cluster that serves; nothing in it may have failed in the end. `layout` is `lay_out`'s."""
    cluster = Cluster(tmp_path, mode, **layout)
    with mock.patch("pysyncobj.syncobj.monotonicTime", cluster.clock.monotonic):
        await cluster.start()
        try:
            yield cluster
        finally:
            for name in list(cluster.running):
                await cluster.stop(name)
    told = {name: errors for name, errors in cluster.faults.items() if errors}
    assert not told, told
