"""`exctl` on the order store, and the store on PostgreSQL."""

from __future__ import annotations

import asyncio
import json

import aiohttp
import pytest

from tests.cli.conftest import run
from tests.conformance.postgres import postgres
from tests.exchange.services.algos.rig import process
from tests.exchange.services.orders.test_order_history import follow_one_order, trade
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def exctl(v, *words):
    """The output of a command."""
    done = await asyncio.to_thread(run, "--endpoints", v.endpoint, "--operator", "root", *words)
    assert done.exit_code == 0, done.output
    return done.stdout


def order(v, *words):
    return exctl(v, "order", *words)


async def test_exctl_lists_the_past_and_shows_why_an_order_ended(tmp_path, monkeypatch):
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    async with venue(tmp_path, "orders") as v:
        await trade(v, "0.5", "60000", "BTC-USD")
        await v.client("alice").submit_order("ABC", "buy", 1, "99", cl_ord_id="day")
        await v.admin.close_session()

        shown = json.loads(await order(v, "show", "--member", "alice", "day", "-o", "json"))
        assert shown["ord_status"] == "ORD_STATUS_EXPIRED"
        assert shown["cancel_reason"] == "CANCEL_REASON_END_OF_DAY"
        assert "reason     end_of_day\n" in await order(v, "show", "--order-id", "3")
        listed = await order(v, "history", "--member", "alice", "--since", "-1h", "-o", "csv")
        assert [line.split(",")[3] for line in listed.splitlines()] == ["symbol", "ABC", "BTC-USD"]
        assert ",BTC-USD,buy,0.5,60000," in await order(
            v, "fills", "--member", "alice", "-o", "csv"
        )
        assert "1,BTC-USD,60000,0.5,buy," in await order(v, "trades", "BTC-USD", "-o", "csv")
        assert json.loads(await order(v, "lost", "-o", "json")) == {"lost": []}


async def test_the_store_works_on_postgresql(tmp_path):
    with postgres() as url:
        config = {"orders": {"database": url}}
        async with venue(tmp_path, "orders", secure=True, config=config) as v:
            await follow_one_order(v)


@pytest.mark.parametrize(("settings", "status"), [((), 200), (("--set=companions=false",), 503)])
async def test_a_gateway_that_is_started_by_name_still_lists_fills(tmp_path, settings, status):
    listed = tmp_path / "web" / "services.json"
    async with venue(tmp_path) as v:
        await trade(v, "5", "100", "ABC")
        where = "--endpoints", v.endpoint, "--data", listed.parent, "--set=web.listen=127.0.0.1:0"
        with process("service", "run", "web", *where, *settings):
            await eventually(listed.exists)
            url = json.loads(listed.read_text())["http"] + "/api/v1/trades"
            key = {"Authorization": "Bearer " + ":".join(await v.api_key("alice"))}
            async with aiohttp.request("GET", url, headers=key) as answer:
                assert answer.status == status, await answer.text()
                assert len((await answer.json()).get("trades", ())) == (status == 200)
