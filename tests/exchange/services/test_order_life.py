"""One order has one identity and one state in every interface, whatever happens to it."""

from __future__ import annotations

from contextlib import AsyncExitStack
from decimal import Decimal
from functools import partial

import pytest

from cli.local.demo.starter_market import set_up
from exchange.api.v1 import common_pb2 as api
from exchange.client.shards.moved_symbols import newest_rows
from exchange.model.enums import OrdStatus
from exchange.model.reject import RejectReason
from exchange.services.history.sql import ViewFilter, database
from exchange.services.runtime.history.files import LocalFiles
from tests.e2e.cluster_rig import clustered
from tests.exchange.services.test_sharded import ABC, XYZ, both, trader
from tests.exchange.services.web.binance.test_binance import signed
from tests.service_rig import Venue, refusal
from tests.shard_rig import ShardedVenue
from tests.waiting import eventually
from tests.web_rig import _http, pick

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

WEB = {"web": {"listen": "127.0.0.1:0", "read_rate": 10_000}}


FIX_STATUS = {"0": "NEW", "1": "PARTIALLY_FILLED", "2": "FILLED", "4": "CANCELED"}
LAST_ROW = """
SELECT upper(ord_status), order_qty, cum_qty FROM orders WHERE first_order_id = ?
ORDER BY seq DESC LIMIT 1
"""


async def agree(shard, symbol, *state, v, web, fix, first):
    status, total, done = state
    alice, wanted = v.client("alice"), [status, str(total), str(done)]
    for order in (
        await alice.get_order(order_id=int(first)),
        await alice.get_order("a"),
        (await alice.order_record("a")).order,
    ):
        assert (OrdStatus(order.ord_status).name, order.order_qty, order.cum_qty) == state
        assert (order.first_order_id or order.order_id, order.symbol) == (
            int(first),
            symbol,
        )
    row = await web.get(f"/orders/{first}")
    assert pick(row, "status quantity filledQuantity") == wanted
    assert (row.get("firstOrderId", row["orderId"]), row["symbol"]) == (first, symbol)
    for name in (f"orderId={first}", "origClientOrderId=a"):
        row = await signed(web, "GET", "order", f"symbol={symbol}&{name}")
        assert pick(row, "status origQty executedQty orderId") == [*wanted, int(first)]
    for name in ("11=a", f"37={first}"):
        report = await fix.ask(f"35=H|{name}|55={symbol}|54=1", f"150=I|37={first}|55={symbol}")
        assert [FIX_STATUS[report[39]], report[38], report[14]] == wanted

    def is_in_history():
        files = LocalFiles(shard.context("history").data_dir)
        with database(files, LAST_ROW, ViewFilter()) as db:
            found = db.execute(LAST_ROW, [int(first)]).fetchone()
        return found == (status, Decimal(total), Decimal(done))

    await eventually(is_in_history)


async def test_one_order_has_one_state_everywhere_through_its_whole_life(tmp_path):
    async with AsyncExitStack() as cleanup:
        cluster = await cleanup.enter_async_context(clustered(tmp_path))
        await cluster.in_sync("n1", "n2")
        v, s2 = (
            ShardedVenue(tmp_path, cleanup, secure=False),
            Venue(tmp_path, cleanup, secure=False),
        )
        s2.endpoint = ",".join(cluster.data(name).endpoint for name in ("n1", "n2"))
        await v.start_cluster("s1")
        await v.admin.add_shard("s2", s2.endpoint)
        v.start_mirror()
        await set_up(v.admin)
        config = {**WEB, "fix": {"listen": "127.0.0.1:0"}, "history": {"flush_s": 0.05}}
        v.host = await v.start_services("web", "fix", "orders", "history", config=config)
        s2.host = await s2.start_services(
            "history", config={"data_dir": "services-s2", "history": config["history"]}
        )
        v.url, bob = v.endpoints["http"], v.client("bob")
        web, fix = await _http(v, "alice"), await trader(v)
        first = (await fix.ask(ABC + "a|59=1", "150=0"))[37]
        everywhere = partial(agree, v=v, web=web, fix=fix, first=first)

        await fix.ask("35=G|11=b|41=a|55=ABC|54=1|40=2|38=20|44=100", "150=5")
        await everywhere(v, "ABC", "NEW", 20, 0)
        for qty in (3, 4):
            await bob.submit_order("ABC", "sell", qty, "100")
            fill = await fix.expect("150=F")
        await everywhere(v, "ABC", "PARTIALLY_FILLED", 20, 7)
        await v.admin.bust_trade(int(fill[527]), "error")
        await fix.expect("150=H|14=3")
        await fix.expect("150=D|38=16")
        await everywhere(v, "ABC", "PARTIALLY_FILLED", 16, 3)
        await v.admin.move_symbol("ABC", "s2")
        await fix.expect(f"150=D|58=MOVED|37={first}|38=16|14=3")
        await everywhere(s2, "ABC", "PARTIALLY_FILLED", 16, 3)
        await v.admin.rename_instrument("ABC", "NEW")
        await everywhere(s2, "NEW", "PARTIALLY_FILLED", 16, 3)
        for _ in range(2):
            await v.admin.close_session()
            await v.admin.open_session()
        await everywhere(s2, "NEW", "PARTIALLY_FILLED", 16, 3)
        await cluster.stop((await cluster.primary()).config.node_name)
        await cluster.primary()
        await everywhere(s2, "NEW", "PARTIALLY_FILLED", 16, 3)

        changed = await v.client("alice").replace_order(order_id=int(first), qty=15)
        assert not changed.is_rejected
        await fix.expect(f"150=5|37={first}|38=15")
        await fix.ask(f"35=G|11=c|41=a|37={first}|55=NEW|54=1|40=2|38=14|44=100", "150=5|38=14")
        await bob.submit_order("NEW", "sell", 11, "100")
        await fix.expect(f"150=F|37={first}|39=2")
        await everywhere(s2, "NEW", "FILLED", 14, 14)
        problem = await web.delete(f"/orders/{first}", status=409)
        assert pick(problem, "code orderStatus filledQuantity") == ["TOO_LATE", "FILLED", "14"]
        await fix.ask("35=F|11=d|41=a|55=ABC|54=1", f"35=9|102=0|39=2|37={first}")


async def test_the_reports_of_a_moved_order_keep_their_order(tmp_path):
    async with both(tmp_path, "fix") as v:
        fix, alice, bob = await trader(v), v.client("alice"), v.client("bob")
        first = (await fix.ask(XYZ + "a", "150=0"))[37]
        await fix.logout()
        for qty, shard in ((1, "s1"), (2, "s2"), (3, "s1"), (4, "")):
            await bob.submit_order("XYZ", "sell", qty, "25")
            if shard:
                await v.admin.move_symbol("XYZ", shard)
        wanted = [1, 1, 3, 3, 6, 6, 10]
        await fix.logon()
        for done in wanted:
            await fix.expect(f"37={first}|14={done}")
        await fix.ask(f"35=F|11=b|37={first}", f"35=9|102=0|39=2|37={first}")
        async with alice.executions(1) as stream:
            assert [(await anext(stream)).cum_qty for _ in range(8)] == [0, *wanted]

        for shard in ("s1", "s2"):  # on s2 it last looked canceled
            if shard == "s2":
                await v.admin.move_symbol("XYZ", shard)
            fresh = v.client("alice")
            for order in (await fresh.get_order(order_id=int(first)), await fresh.get_order("a")):
                assert (order.ord_status, order.cum_qty) == (api.ORD_STATUS_FILLED, 10)
            outcome = await fresh.cancel_order(order_id=int(first))
            assert (outcome.reject_reason, outcome.ord_status) == (
                RejectReason.TOO_LATE,
                OrdStatus.FILLED,
            ), shard


async def test_a_broker_names_the_account_and_a_cancel_must_agree(tmp_path):
    async with both(tmp_path, "web", "orders", config=dict(WEB), secure=True) as v:
        v.url, alice, ids = v.endpoints["http"], v.client("alice"), {}
        web = await _http(v, "alice")

        async def is_copied():
            return not await v.admin.await_copies()

        await v.admin.require_cash_accounts(False)  # or each would need money on both shards
        for name, symbol, price in (("ann", "ABC", "99"), ("ben", "XYZ", "24")):
            await v.admin.create_account("alice", name)
            await v.admin.create_user(name, "investor", member="alice", account=name)
            await eventually(is_copied)
            placed = await alice.submit_order(symbol, "buy", 5, price, cl_ord_id="1", account=name)
            assert not placed.is_rejected, placed.reports
            ids[name] = placed.order_id
        assert await refusal(v.client("alice").cancel_order("1")) == "AMBIGUOUS_CL_ORD_ID"
        house = await signed(web, "DELETE", "order", "symbol=XYZ&origClientOrderId=1")
        assert house["code"] == -2011
        for name, order_id in ids.items():
            (found,) = (await web.get(f"/orders?clientOrderId=1&account={name}"))["orders"]
            assert found["orderId"] == str(order_id)
            changed = await alice.replace_order("1", qty="4", account=name, cl_ord_id="2")
            assert (changed.order_id, changed.is_rejected) == (order_id, False)
        path = f"/orders/{ids['ben']}"
        for wrong in ("symbol=ABC", "account=ann", "origClientOrderId=3"):
            assert (await web.delete(f"{path}?{wrong}", status=409))["code"] == "ORDER_MISMATCH"
        query = f"orderId={ids['ben']}&origClientOrderId="
        for wrong, code in ((f"symbol=XYZ&{query}3", -2039), (f"symbol=ABC&{query}2", -2011)):
            assert (await signed(web, "DELETE", "order", wrong))["code"] == code
        canceled = await web.delete(f"{path}?symbol=XYZ&account=ben&origClientOrderId=1")
        assert canceled["status"] == "CANCELED"
        assert (await alice.cancel_order("2", account="ann")).ord_status == OrdStatus.CANCELED


async def test_a_fix_cancel_never_reaches_another_sessions_or_customers_order(tmp_path):
    async with both(tmp_path, "fix") as v:
        await v.admin.require_cash_accounts(False)  # or each would need money on both shards
        for name in ("ann", "ben"):
            await v.admin.create_account("alice", name, independent=True)
        one, two = await trader(v), await trader(v, "TWO")
        first = (await one.ask("35=D|11=same|1=ann|55=ABC|54=1|38=5|40=2|44=95", "150=0"))[37]
        await two.ask("35=D|11=same|1=ben|55=XYZ|54=1|38=6|40=2|44=24", "150=0")
        await one.ask("35=F|11=c1|41=same|55=XYZ|54=1", f"35=9|37={first}|39=0")
        await one.ask("35=F|11=c2|41=same|1=ben|55=ABC|54=1", "35=9")
        await one.logout()
        await one.logon()  # nothing is cached now
        await one.ask("35=F|11=c3|41=same|55=XYZ|54=1", f"35=9|37={first}|39=0")
        await one.ask("35=F|11=c4|41=same|1=ann|55=ABC|54=1", f"150=4|37={first}")
        await one.ask("35=F|11=c5|41=same|55=XYZ|54=1", f"35=9|37={first}|39=4")
        assert [x.account for x in await v.client("alice").list_orders(live_only=True)] == ["ben"]

        one.send("35=D|11=fast|55=ABC|54=1|38=5|40=2|44=95")
        one.send("35=F|11=c6|41=fast|55=XYZ|54=1")
        await one.expect("11=fast|150=0")
        assert "Symbol (55)" in (await one.expect("35=9|11=c6|39=0"))[58]


async def test_retries_and_lists_show_a_moved_order_once_as_it_is_now(tmp_path):
    async with both(tmp_path, "web", "orders", config=dict(WEB), secure=True) as v:
        v.url, alice = v.endpoints["http"], v.client("alice")
        first = await alice.submit_order("ABC", "buy", 5, "93", cl_ord_id="a")
        await alice.replace_order("a", qty="9", cl_ord_id="b")
        await v.admin.move_symbol("ABC", "s2")
        (report,) = (await alice.submit_order("ABC", "buy", 5, "93", cl_ord_id="a")).reports
        assert (report.ord_status, report.leaves_qty) == (api.ORD_STATUS_NEW, 9)
        assert report.first_order_id == first.order_id

        await v.admin.move_symbol("ABC", "s1")
        listed = (await (await _http(v, "alice")).get("/orders"))["orders"]
        assert [(x["clientOrderId"], x["status"]) for x in listed] == [("b", "NEW")]
        assert [x.leaves_qty for x in newest_rows(await alice.list_orders())] == [9]
