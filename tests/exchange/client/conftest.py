"""A real node in this process, with two instruments, two members and trading open."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cli.local.ports import free_port
from exchange.client import AsyncClient, instrument
from exchange.client.transport import caller
from exchange.config.node_config import NodeConfig
from exchange.node.composition import Node
from exchange.tcp_relay import TcpRelay
from tests.clock import Clock, loop_clock
from tests.waiting import TIMEOUT_S

__all__ = ["loop_clock"]

MEMBERS = ("alice", "bob")


class Venue:
    """A node that can be stopped and started again on the same port and data."""

    def __init__(self, data: Path) -> None:
        self._data = data
        self.endpoint = f"127.0.0.1:{free_port()}"
        self.node: Node | None = None

    async def start(self) -> None:
        self.node = Node(NodeConfig(data_dir=str(self._data), listen=self.endpoint))
        await self.node.start()

    async def stop(self) -> None:
        if self.node is not None:
            await self.node.stop()
            self.node = None


async def order_count(client: AsyncClient, *, live_only: bool = False) -> int:
    return len(await client.list_orders(live_only=live_only))


@pytest.fixture
def long_attempts(monkeypatch: pytest.MonkeyPatch) -> None:
    """For tests that count attempts: gRPC times them in real time, so a stall would add one."""
    monkeypatch.setattr(caller, "ATTEMPT_S", TIMEOUT_S)
    monkeypatch.setattr(caller, "ATTEMPT_S_SEVERAL", TIMEOUT_S)


@pytest.fixture
async def venue(tmp_path: Path, loop_clock: Clock) -> AsyncIterator[Venue]:
    venue = Venue(tmp_path / "data")
    await venue.start()
    async with AsyncClient(venue.endpoint, operator="ops") as client:
        await client.create_instrument(
            instrument("ABC", "equity", currency="USD", mic="XLOC", tick_size="0.01")
        )
        await client.create_instrument(
            instrument(
                "BTC-USD", "crypto", currency="USD", mic="XLOC", tick_size="0.01", qty_decimals=8
            )
        )
        for member in MEMBERS:
            await client.create_member(member)
        await client.open_session()
    yield venue
    await venue.stop()


@pytest.fixture
async def proxy(venue: Venue) -> AsyncIterator[TcpRelay]:
    async with TcpRelay(venue.endpoint) as proxy:
        yield proxy


@pytest.fixture
async def alice(venue: Venue) -> AsyncIterator[AsyncClient]:
    async with AsyncClient(venue.endpoint, member="alice") as client:
        yield client


@pytest.fixture
async def bob(venue: Venue) -> AsyncIterator[AsyncClient]:
    async with AsyncClient(venue.endpoint, member="bob") as client:
        yield client


@pytest.fixture
async def ops(venue: Venue) -> AsyncIterator[AsyncClient]:
    async with AsyncClient(venue.endpoint, operator="ops") as client:
        yield client
