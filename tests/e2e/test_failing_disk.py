"""A node whose disk refuses: it stops itself, says why, and what it acknowledged is there.

Without root: RLIMIT_FSIZE makes writes beyond an offset fail with EFBIG on a running process, and a
small `log_map_bytes` makes LMDB refuse the next page. Both are final for the process (a
failed flush is never tried again); afterwards there is room again and the same directory must hold
every acknowledged order.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest

from chaos.checks.checker import HistoryChecker
from chaos.checks.facts import fact_of_report
from chaos.checks.history import ClientHistory, CommandKey
from chaos.checks.journal_reader import entries
from chaos.rig.process import NodeProcess, Settings
from exchange.client import (
    AsyncClient,
    OutcomeUnknownError,
    OverloadedError,
    instrument,
    new_order,
)

FAIL_STOP = 70
TICK = 10_000_000
SMALL: dict[str, Settings] = {
    "log map full": {"log_map_bytes": 256 << 10, "limits": {"disk_reserve_bytes": 0}},
    "index map full": {"index_map_bytes": 96 << 10, "limits": {"disk_reserve_bytes": 0}},
    "no file may grow": {},
}
ORDERS_MAX = 100_000
MESSAGE = 50


async def set_up(endpoint: str) -> None:
    async with AsyncClient(endpoint, operator="disk") as client:
        await client.create_member("alice")
        await client.create_instrument(
            instrument("ABC", "equity", currency="USD", mic="XLCK", tick_size=TICK)
        )
        await client.open_session()


async def trade_until_it_stops(endpoint: str, history: ClientHistory) -> list[Any]:
    """Enter orders until the node is gone; the commands of unknown outcome."""
    async with (
        AsyncClient(endpoint, member="alice", timeout=2) as client,
        client.order_session() as session,
    ):
        for first in range(0, ORDERS_MAX, MESSAGE):
            commands = [
                new_order("ABC", "buy", 1, TICK * (1 + n % 90), cl_ord_id=f"a{n}")
                for n in range(first, first + MESSAGE)
            ]
            for command in commands:
                history.sent(CommandKey("alice", command.cl_ord_id), "submit")
            try:
                results = await session.send(commands)
            except OutcomeUnknownError:
                for command in commands:
                    history.unknown(CommandKey("alice", command.cl_ord_id))
                return commands
            for command, result in zip(commands, results, strict=True):
                facts = [fact_of_report(report) for report in result.reports]
                history.acknowledged(CommandKey("alice", command.cl_ord_id), facts)
    raise AssertionError(f"the disk took {ORDERS_MAX} orders")


async def send_again(endpoint: str, history: ClientHistory, commands: list[Any]) -> None:
    async with AsyncClient(endpoint, member="alice") as client:
        for command in commands:
            key = CommandKey("alice", command.cl_ord_id)
            history.sent(key, "submit")
            outcome = await client.send(command)
            history.acknowledged(key, [fact_of_report(report) for report in outcome.reports])


async def digest_of(endpoint: str) -> Any:
    async with AsyncClient(endpoint, operator="disk") as client:
        return await client.digest()


def check(node: NodeProcess, history: ClientHistory) -> None:
    """Everything acknowledged is in the journal, and the node is where its replay is."""
    digest = asyncio.run(digest_of(node.endpoint))
    checker = HistoryChecker()
    checker.replay(entries(node.data_dir, 1, digest.log_index))
    checker.check_digest(digest.log_index, digest.state_digest, digest.events_digest)
    checker.check_acknowledged(history.since(0))
    assert checker.violations == []


def started(directory: Path, settings: Settings) -> NodeProcess:
    node = NodeProcess(directory, settings)
    node.start()
    node.wait_serving()
    asyncio.run(set_up(node.endpoint))
    return node


@pytest.mark.timeout(120)
@pytest.mark.parametrize("fault", SMALL)
@pytest.mark.slow
def test_a_node_whose_disk_cannot_be_written_stops_and_loses_nothing(
    tmp_path: Path, fault: str
) -> None:
    node = started(tmp_path, SMALL[fault])
    history = ClientHistory()
    try:
        if fault == "no file may grow":
            largest = max(file.stat().st_size for file in (node.data_dir / "log").iterdir())
            node.limit_file_size(largest + (64 << 10))  # the write-ahead log has its size already
        unknown = asyncio.run(trade_until_it_stops(node.endpoint, history))

        assert node.wait() == FAIL_STOP, node.last_output()
        (text,) = node.faults()
        assert "DiskFaultError" in text
        whose = fault.split(maxsplit=1)[0]
        assert str(node.data_dir / ("" if whose == "no" else whose)) in text
        assert history.acknowledged_count >= MESSAGE, "it did work before"

        node.reconfigure({})
        node.start()
        node.wait_serving()
        check(node, history)
        asyncio.run(send_again(node.endpoint, history, unknown))
        check(node, history)
        assert node.stop() == 0
    finally:
        node.kill()


@pytest.mark.timeout(120)
def test_below_the_disk_reserve_new_commands_are_refused_and_nothing_else(tmp_path: Path) -> None:
    node = started(tmp_path, {})
    history = ClientHistory()
    try:
        order = new_order("ABC", "buy", 1, TICK, cl_ord_id="before")
        asyncio.run(send_again(node.endpoint, history, [order]))
        assert node.stop() == 0
        node.reconfigure({"limits": {"disk_reserve_bytes": 1 << 60}})
        node.start()
        node.wait_serving()

        code, reason, alarms = asyncio.run(refused_order(node.endpoint))

        assert (code, reason) == ("RESOURCE_EXHAUSTED", "DISK_NEARLY_FULL")
        assert "disk_reserve_bytes" in alarms[0]
        node.reconfigure({})
        assert node.stop() == 0
        node.start()
        node.wait_serving()
        order = new_order("ABC", "buy", 1, TICK, cl_ord_id="after")
        asyncio.run(send_again(node.endpoint, history, [order]))
        check(node, history)
    finally:
        node.kill()


async def refused_order(endpoint: str) -> tuple[str, str, list[str]]:
    """Code and reason of the refusal, and the alarms; queries still answer."""
    async with AsyncClient(endpoint, member="alice", timeout=3) as client:
        with pytest.raises(OverloadedError) as refusal:
            await client.submit_order("ABC", "buy", 1, TICK)
        assert (await client.get_order("before")).leaves_qty == 1
        status = await client.status()
        fault = refusal.value.fault
        return fault.code, fault.reason, list(status.nodes[0].alarms)
