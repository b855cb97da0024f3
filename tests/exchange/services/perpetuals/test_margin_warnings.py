"""A margin warning reaches the account's owner, and nobody else."""

from __future__ import annotations

import pytest

from exchange.client.messages import Mark
from exchange.model.units import DAY_NS
from tests.exchange.client.calls.test_margin_calls import fund as fund_margin_account
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index, trade
from tests.web_rig import pick, web_venue

pytestmark = pytest.mark.slow


async def test_warnings_and_calls_on_grpc_websocket_and_fix(tmp_path):
    async with web_venue(tmp_path, "fix", secure=True) as v:
        await list_perpetual(v.admin)
        sockets, sessions = {}, {}
        for name in ("alice", "bob"):
            await fund(v.admin, name, "100")
            sockets[name] = await (await v.http(name)).socket()
            assert (await sockets[name].subscribe("margin"))["data"] == []
            key = await v.api_key(name)
            sessions[name] = await Trader(v.endpoints["fix"], key, name.upper()).logon()
        await trade(v.client("alice"), v.client("bob"), 10, "100")
        refused = await sockets["bob"].ask("subscribe", channel="margin", member="alice")
        assert refused["code"] == "NOT_YOURS"

        for name, index, equity, needed in (
            ("alice", "95", "50", "47.5"),
            ("bob", "104", "60", "52"),
        ):
            await set_index(v.admin, index)
            (row,) = (await sockets[name].next())["data"]
            assert pick(row, "kind account equity requirement") == ["WARNING", name, equity, needed]
            news = await sessions[name].expect("35=B|148=Margin warning|61=1")
            figures = f"equity={equity} requirement={needed} currency=USD symbol={PERP} mode=cross"
            assert news.every(58) == [row["text"], f"account={name} {figures}"]
            (notice,) = await v.client(name).risk_notices()
            assert (notice.kind, notice.symbol, notice.text) == (
                "margin_warning",
                PERP,
                row["text"],
            )

        await fund_margin_account(v.admin, "alice", "5000")
        await trade(v.client("alice"), v.client("bob"), 100, "100", "ABC")
        await v.admin.set_marks([Mark(symbol="ABC", mark_price="60")], DAY_NS)
        (row,) = (await sockets["alice"].next())["data"]
        assert pick(row, "kind equity requirement") == ["CALLED", "1000", "1500"]
        await sessions["alice"].expect("35=B|148=Margin call")
