"""A log of rules version 10 is replayed by the engine that wrote it."""

from __future__ import annotations

import pytest

from exchange.config.node_config import NodeConfig
from exchange.engine.build import BUILT_ENGINES
from exchange.model.command import SetPhase, UpdateInstrument
from exchange.model.enums import OrdType, Phase
from exchange.model.market.instrument import mask_of
from exchange.model.versions.rules_version import RULES_10
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import restore_node
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.engine.native.test_auction_band import ABOVE, NARROW
from tests.node_rig import STOCK, running, send
from tests.recorder import order


@pytest.mark.parametrize("engine", BUILT_ENGINES)
async def test_a_restore_repeats_an_auction_on_which_the_engines_differ(
    tmp_path, monkeypatch, engine
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    old, new = tmp_path / "old", tmp_path / "new"
    orders = [
        order(side, f"o{n}", side, qty, price, ord_type=OrdType.LIMIT if price else OrdType.MARKET)
        for n, (side, qty, price) in enumerate(ABOVE)
    ]
    async with running(NodeConfig(str(old), listen="127.0.0.1:0", engine=engine)) as node:
        await send(node, *STOCK, SetPhase(1, Phase.VOLATILITY_AUCTION, "call", "op"))
        await send(node, *orders, UpdateInstrument(NARROW, "b", "op", mask_of(["static_band_bp"])))
        last, digest = await node.core.query(lambda one: (one.applied_index, one.digest()))
        await send(node, order(1, "later", 1, 5, 1_000))
    backup = create_backup(old, tmp_path / "backup")

    assert restore_node(backup, new, last, cluster_id="new", key="").state_digest == digest.hex()
    async with running(NodeConfig(str(new), listen="127.0.0.1:0")) as node:
        assert node.core.applied_index >= last
