"""A market on rules version 8 refuses by name what it cannot apply."""

from __future__ import annotations

import pytest

from exchange.client import AsyncClient, ClientError, Terms
from exchange.config.node_config import NodeConfig
from exchange.node.market.active_rules import ActiveRules
from tests.node_rig import STOCK, running, send


async def test_new_commands_and_order_fields_wait_for_the_upgrade(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 8)
    async with (
        running(NodeConfig(data_dir=str(tmp_path), listen="127.0.0.1:0")) as node,
        AsyncClient(node.endpoint, operator="ops") as ops,
        AsyncClient(node.endpoint, member="m1") as member,
    ):
        await send(node, *STOCK)
        with pytest.raises(ClientError, match="exctl cluster upgrade"):
            await ops.set_id_window(recent=5)
        with pytest.raises(ClientError, match="exctl cluster upgrade"):
            await member.submit_order("ABC", "buy", 0, terms=Terms(cash_qty="100"))
        await ops.upgrade_rules()
        assert (await ops.set_id_window(recent=5)).window.recent == 5
        assert (await member.submit_order("ABC", "buy", 0, terms=Terms(cash_qty="100"))).reports
