"""Alarms and refusals as a node fills, and a real process under a real cap."""

from __future__ import annotations

import resource

import psutil
import pytest

from chaos.clients.load import SYMBOLS, open_market
from chaos.rig.process import SERVE, NodeProcess
from exchange.client import AsyncClient, OverloadedError
from exchange.client.orders.commands import new_order
from exchange.config.node_config import NodeConfig
from exchange.errors import Overloaded
from exchange.model.orders.retirement import IdWindow, SetIdWindow
from exchange.model.wire.codec import encode_command
from exchange.node.market import capacity
from exchange.node.market.memory_gate import SPARE_COMMANDS, MemoryGate
from exchange.node.market.memory_limits import MemoryLimit
from tests.node_rig import STOCK, running, send
from tests.recorder import cancel
from tests.waiting import eventually


async def test_alarms_come_before_refusals_and_both_end(tmp_path, monkeypatch):
    used = 0
    monkeypatch.setattr(capacity, "PERIOD_S", 0.01)
    monkeypatch.setattr(
        capacity, "memory_limits", lambda _: [MemoryLimit("x", used << 20, 100 << 20)]
    )
    async with running(NodeConfig(data_dir=str(tmp_path), listen="127.0.0.1:0")) as node:
        core = node.core
        used = 81
        await eventually(lambda: "80% of x (100 MiB)" in core.alarms.text_of("memory"))
        assert not core.memory.is_closed
        used = 91
        await eventually(
            lambda: core.memory.is_closed and core.applied_index > 2
        )  # log time goes on
        used = 70
        await eventually(lambda: core.status()[0].healthy and not core.memory.is_closed)
        await send(node, *STOCK, SetIdWindow(IdWindow(10, 0, 1), "w", "op"))
        await send(node, *(cancel(1, "none", f"c{n}") for n in range(9)))
        await eventually(lambda: "retry horizon" in core.alarms.text_of("tables"))


def test_one_members_cancels_cannot_use_up_the_reserve_or_anothers_cancels():
    gate, body = MemoryGate(), encode_command(cancel(1, "a", "c"))
    gate.set(closed=True, orders=5)
    gate.admit(1, body, SPARE_COMMANDS + 5)
    gate.admit(2, body, 1)
    with pytest.raises(Overloaded, match="ask an operator"):
        gate.admit(1, body, 1)


async def fill(member):
    async with member.order_session(cancel_on_disconnect=False) as session:
        for no in range(1000):
            orders = [
                new_order(SYMBOLS[0], "buy", 1, 10**9, cl_ord_id=f"{no}-{n}") for n in range(1000)
            ]
            if not (await session.send(orders))[0].reports:
                return no * 1000
    raise AssertionError("the node never refused an order")


@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_a_capped_node_refuses_orders_takes_cancels_and_restarts(tmp_path):
    serve = list(SERVE)
    node = NodeProcess(tmp_path, serve=serve)
    node.start()
    try:
        async with (
            AsyncClient(node.endpoint, operator="ops", timeout=60) as ops,
            AsyncClient(node.endpoint, member="m1", timeout=60) as member,
        ):
            node.wait_serving()
            await open_market(ops, ["m1"])
            cap = psutil.Process(node.pid).memory_info().data + (200 << 20)
            resource.prlimit(node.pid, resource.RLIMIT_DATA, (cap, cap))
            serve[:0] = ["prlimit", f"--data={cap}"]
            count = await fill(member)
            with pytest.raises(OverloadedError) as refused:
                await member.submit_order(SYMBOLS[0], "buy", 1, "1.00")
            assert refused.value.reason == "MEMORY_FULL"
            assert "RLIMIT_DATA" in str((await ops.status()).nodes[0].alarms)
            assert not (await member.cancel_order("0-0")).is_rejected
            assert (await member.get_order("0-1")).leaves_qty == 1
            await ops.create_snapshot()
            for open_orders in (count - 1, 0):
                node.kill()
                node.start()
                node.wait_serving()
                assert (await ops.status()).nodes[0].open_orders == open_orders
                if open_orders:
                    await ops.close_session()
    finally:
        node.kill()
