"""One client order id names an order in ABC on s1 and another in XYZ on s2."""

from __future__ import annotations

import pytest

from exchange.client import RefusedError, UnavailableError, cancel_order, new_order
from exchange.client.shards import orders as routing
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.test_order_life import WEB
from tests.exchange.services.test_sharded import ABC, XYZ, both, trader
from tests.web_rig import _http

FIX_IT = "name the symbol"


async def reuse(client, name="1"):
    for symbol, price in (("ABC", "99"), ("XYZ", "24")):
        assert not (await client.submit_order(symbol, "buy", 5, price, cl_ord_id=name)).is_rejected


async def open_symbols(client):
    return [order.symbol for order in await client.list_orders(live_only=True)]


@pytest.mark.parametrize("is_sender", [True, False])
async def test_the_client_needs_the_symbol(tmp_path, is_sender):
    async with both(tmp_path) as v:
        await reuse(alice := v.client("alice"))
        alice = alice if is_sender else v.client("alice")
        for call in (
            alice.get_order("1"),
            alice.cancel_order("1"),
            alice.replace_order("1", qty=4),
        ):
            with pytest.raises(RefusedError, match=f"{FIX_IT}: ABC or XYZ"):
                await call
        assert (await alice.get_order("1", symbol="XYZ")).symbol == "XYZ"
        assert not (await alice.replace_order("1", qty="4", symbol="XYZ")).is_rejected
        assert not (await alice.cancel_order("1", symbol="ABC")).is_rejected
        assert [(x.symbol, x.leaves_qty) for x in await alice.list_orders(live_only=True)] == [
            ("XYZ", 4)
        ]


async def test_an_id_of_a_finished_order_does_not_reach_the_other(tmp_path):
    async with both(tmp_path) as v:
        await reuse(alice := v.client("alice"))
        await v.client("bob").submit_order("ABC", "sell", 5, "99")
        for client in (alice, v.client("alice")):
            with pytest.raises(RefusedError, match=f"{FIX_IT}: ABC or XYZ"):
                await client.cancel_order("1")
        assert await open_symbols(alice) == ["XYZ"]


async def test_a_client_that_sent_one_of_the_two_reaches_only_that(tmp_path):
    async with both(tmp_path) as v:
        one, other = v.client("alice"), v.client("alice")
        await one.submit_order("ABC", "buy", 5, "99", cl_ord_id="1")
        await other.submit_order("XYZ", "buy", 5, "24", cl_ord_id="1")
        assert [(await one.cancel_order("1")).is_rejected for _ in range(2)] == [False, True]
        assert await open_symbols(one) == ["XYZ"]


async def test_while_a_shard_is_silent_an_id_needs_the_symbol(tmp_path, monkeypatch):
    async with both(tmp_path) as v:
        await reuse(sender := v.client("alice"))
        await sender.submit_order("ABC", "buy", 5, "98", cl_ord_id="2")
        await (alice := v.client("alice")).shards()
        await v.stop_shard("s2")
        monkeypatch.setattr(routing, "EARLIER_S", 0.05)
        with pytest.raises(UnavailableError, match="s2 does not answer; name the order's symbol"):
            await alice.cancel_order("1")
        assert not (await alice.cancel_order("1", symbol="ABC")).is_rejected
        assert (await sender.get_order("2")).leaves_qty == 5


async def test_an_older_edition_picks_an_order_as_release_0_4_did(tmp_path):
    async with both(tmp_path, edition="0.4") as v:
        await reuse(alice := v.client("alice"))
        assert not (await alice.cancel_order("1")).is_rejected
        assert await open_symbols(alice) == ["ABC"]
        await reuse(alice, "2")
        for _ in range(2):
            assert not (await v.client("alice").cancel_order("2")).is_rejected
        assert await open_symbols(alice) == ["ABC"]


async def test_a_session_refuses_only_the_ambiguous_command(tmp_path):
    async with both(tmp_path) as v, (alice := v.client("alice")).order_session() as session:
        orders = [new_order(x, "buy", 1, "25", cl_ord_id="1") for x in ("ABC", "XYZ")]
        results = await session.send([*orders, cancel_order("1"), cancel_order("1", symbol="ABC")])
        assert [x.fault.reason for x in results] == ["", "", "AMBIGUOUS_CL_ORD_ID", ""]
        assert await open_symbols(alice) == ["XYZ"]


@pytest.mark.slow
async def test_rest_and_the_order_store_need_the_symbol(tmp_path):
    async with both(tmp_path, "web", "orders", config=dict(WEB), secure=True) as v:
        v.url = v.endpoints["http"]
        await reuse(alice := v.client("alice"))
        web = await _http(v, "alice")
        assert FIX_IT in (await web.get("/orders?clientOrderId=1", status=422))["detail"]
        for symbol in ("ABC", "XYZ"):
            (found,) = (await web.get(f"/orders?clientOrderId=1&symbol={symbol}"))["orders"]
            assert found["symbol"] == symbol
        with pytest.raises(RefusedError, match=FIX_IT):
            await alice.order_record("1")


@pytest.mark.slow
async def test_exctl_needs_the_symbol(tmp_path):
    async with both(tmp_path, "orders") as v:
        await reuse(alice := v.client("alice"))
        for verb in (["show"], ["replace", "--qty", "4"], ["cancel"]):
            command = "order", *verb, "--member", "alice", "1"
            assert FIX_IT in await exctl(v, *command, code=1)
            assert "ABC" in await exctl(v, *command, "--symbol", "ABC")
        assert await open_symbols(alice) == ["XYZ"]


@pytest.mark.slow
async def test_fix_goes_by_the_symbol(tmp_path):
    async with both(tmp_path, "fix") as v:
        fix, alice = await trader(v), v.client("alice")
        await fix.ask(ABC + "1", "150=0")
        await v.stop("fix")
        await fix.ended()
        await v.restart("fix")  # so the first order is not cached
        await fix.logon()
        await fix.ask(XYZ + "1", "150=0")
        await fix.ask("35=H|11=1|55=ABC|54=1", "150=I|55=ABC")
        assert FIX_IT in (await fix.ask("35=F|11=b|41=1|54=1", "35=9"))[58]
        await fix.ask("35=G|11=c|41=1|55=ABC|54=1|40=2|38=20|44=100", "150=5|55=ABC|38=20")
        await fix.ask("35=F|11=d|41=1|55=XYZ|54=1", "150=4|55=XYZ")
        assert await open_symbols(alice) == ["ABC"]
