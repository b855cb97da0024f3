"""A market on rules version 8 refuses by name what it cannot apply."""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.client import AsyncClient, ClientError, Terms
from exchange.config.node_config import NodeConfig
from exchange.errors import ClientFault
from exchange.model.versions.rules_version import ActivateRules
from exchange.model.wire.codec import encode_command
from exchange.node.market import active_rules
from exchange.node.market.active_rules import ActiveRules
from storage.journal import LmdbJournal
from tests.node_rig import STOCK, running, send
from tests.recorder import buy, with_terms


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


async def test_the_wal_may_grow_only_once_the_node_cannot_go_back(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 12)
    allow = mock.Mock()
    monkeypatch.setattr(LmdbJournal, "allow_wal_growth", allow)
    config = NodeConfig(data_dir=str(tmp_path), listen="127.0.0.1:0")
    async with running(config) as node, AsyncClient(node.endpoint, operator="ops") as ops:
        await send(node, *STOCK)
        allow.assert_not_called()
        await ops.upgrade_rules()
        allow.assert_called_with(config.limits.disk_reserve_bytes)
    allow.reset_mock()
    async with running(config):
        allow.assert_called()


def test_version_10_refuses_newer_terms_without_splitting_plain_orders(monkeypatch):
    rules, order = ActiveRules(10, peers=lambda: {"n2": 10}), buy(1, "a", 10, 100)
    plain = encode_command(order)
    rules.admit(plain + encode_command(with_terms(order, cash_qty=1)))

    with pytest.raises(ClientFault, match="uses fields of rules version 11"):
        rules.admit(plain + encode_command(with_terms(order, more_flags=1 << 16)))
    with pytest.raises(ClientFault, match="n2 supports only version 10"):
        rules.admit(plain + encode_command(ActivateRules(11, "r", "op")))
    monkeypatch.delattr(active_rules, "command_kinds")
    rules.admit(plain * 3)
