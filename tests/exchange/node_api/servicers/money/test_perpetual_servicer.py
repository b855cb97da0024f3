"""PerpetualService on real nodes."""

from __future__ import annotations

from decimal import Decimal

import aiohttp
import pytest

from cli.local.ports import free_port
from exchange.api.v1.perpetual_service_pb2 import ListPerpetualIncomeRequest, ListPerpetualsRequest
from exchange.api.v1.policy_service_pb2 import (
    DecideApprovalRequest,
    ListApprovalsRequest,
    SetApprovalPolicyRequest,
)
from exchange.client import ClientError
from exchange.client.messages import FeeSchedule, Instrument, MarginTerms, Mark
from exchange.feeds.index import perpetual_history
from exchange.model.money.perpetual import IncomeKind
from exchange.node.market import perpetual_watch
from exchange.node_api.servicers.money import margin_requests
from tests.exchange.node.market.test_telemetry import scrape
from tests.exchange.services.consolidator.rig import folder, quote, settings
from tests.perpetual_rig import PERP, TIERS, list_perpetual, set_index, set_terms, trade
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually
from tests.web_rig import Http, web_venue


async def market(v, **options):
    """Two traders with 1,000 USD of their 5,000 in wallets. A taker pays 0.1 %."""
    await v.admin.create_member("fund")
    await list_perpetual(v.admin, **options)
    await v.admin.set_fee_schedule(FeeSchedule(symbol=PERP, taker_ppm=1000))
    for name in ("alice", "bob"):
        await v.admin.create_member(name)
        await v.admin.adjust_cash(name, name, "USD", "5000", reason="deposit")
        await v.client(name).move_margin(PERP, "1000", request_id="first")
    return v.client("alice"), v.client("bob")


def shown(income):
    return [(IncomeKind(row.kind).name, row.amount, row.trade_id) for row in income]


async def failure(call):
    with pytest.raises(ClientError) as caught:
        await call
    return caught.value.fault


async def test_income_adds_up_to_the_wallet_in_any_page_and_period(tmp_path, monkeypatch):
    monkeypatch.setattr(perpetual_history, "KEYS_AT_ONCE", 2)
    monkeypatch.setattr(perpetual_history, "KEYS_A_PAGE", 3)
    async with venue(tmp_path, demo=False) as v:
        alice, bob = await market(v)
        opened, closed = await trade(alice, bob, 10, "100"), await trade(bob, alice, 4, "102")
        await v.node.core.feeds.history.settle()
        await v.admin.bust_trade(busted := await trade(alice, bob, 3, "100"), "error")
        await alice.move_margin(PERP, "-7.5")
        rows = await alice.perpetual_income()
        assert shown(rows) == [
            ("TRANSFER", "1000", 0),
            ("FEE", "-1", opened),
            ("REALISED_PNL", "8", closed),
            ("FEE", "-0.3", busted),
            ("FEE", "0.3", busted),
            ("TRANSFER", "-7.5", 0),
        ]
        assert await alice.perpetual_income(kind="realised_pnl", symbol=PERP) == [rows[2]]
        period = {"start_ns": rows[1].time.ToNanoseconds(), "end_ns": rows[4].time.ToNanoseconds()}
        assert await alice.perpetual_income(**period) == rows[1:5]
        assert await alice.perpetual_income(**period, newest_first=True) == rows[4:0:-1]
        await v.admin.correct_trade(closed, "error", price="101")
        for one in (alice, bob):
            total = sum(Decimal(row.amount) for row in await one.perpetual_income())
            assert total == Decimal((await one.perpetual_account()).wallets[0].balance)
            assert total == Decimal((await one.portfolios())[0].balances[0].in_perpetuals)
        retired = Instrument(symbol=PERP, status="INSTRUMENT_STATUS_RETIRED")
        await v.admin.update_instrument(retired, ["status"])
        assert await bob.perpetuals() == []
        await bob.move_margin(PERP, -total)
        assert sum(Decimal(row.amount) for row in await bob.perpetual_income()) == 0


async def test_a_pruned_node_answers_completely_or_refuses(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        alice, bob = await market(v)
        await v.prune()
        await set_index(v.admin, "100")
        fee = [("FEE", "-1", await trade(alice, bob, 10, "100"))]
        await v.node.core.create_snapshot()
        await v.fork(v.fork_point())
        assert await refusal(alice.funding_rates(PERP)) == "BEYOND_RETENTION"
        oldest_ns = int((await failure(alice.perpetual_income())).metadata["oldest_ns"])
        assert shown(await alice.perpetual_income(start_ns=oldest_ns)) == fee
        assert shown(await alice.perpetual_income(newest_first=True, limit=1)) == fee
        await list_perpetual(v.admin, "NEW-PERP")
        assert await alice.perpetual_income(symbol="NEW-PERP") == []


async def test_refusals_name_the_value_and_the_fix(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        alice, bob = await market(v)
        await trade(alice, bob, 50, "100")
        tiers = (await bob.perpetuals())[0].terms.tiers
        assert [tier.maintenance_amount for tier in tiers] == ["0", "50", "1300"]
        for call, words in (
            (lambda: alice.set_leverage(PERP, 126), "leverage 126 is above the maximum of 125"),
            (lambda: alice.set_leverage(PERP, 1), "needs 4500.00 USD, 495.00 available"),
            (lambda: alice.set_leverage(PERP), "give a leverage"),
            (lambda: alice.move_margin(PERP, "0"), "must not be 0"),
            (lambda: alice.move_margin(PERP, "4001"), "4000.00 available"),
            (lambda: alice.move_margin(PERP, "1", isolated=True), "no isolated position"),
            (lambda: alice.perpetual_income(start_ns=5, end_ns=4), "5 must not be after"),
            (v.admin.perpetual_account, "names the owner"),
            (lambda: set_terms(v.admin, price_band="5"), "5 must be a fraction"),
            (lambda: set_terms(v.admin, funding_cap="-0.1"), "-0.1 must be a fraction"),
            (lambda: set_terms(v.admin, default_leverage=126), "126 must be at most"),
            (lambda: set_terms(v.admin, tiers=TIERS[::-1]), "250000 must be above 1000000"),
            (lambda: v.admin.set_marks([Mark(symbol=PERP, mark_price="9")], 1), "supply an index"),
            (lambda: v.admin.set_margin_terms([MarginTerms(symbol=PERP, scan_bp=1)]), "its tiers"),
            (
                lambda: v.admin.adjust_position("bob", "bob", PERP, 1, price=1, reason="x"),
                "by trading",
            ),
        ):
            assert words in (await failure(call())).message


async def test_callers_reach_only_their_own_account_and_ids(tmp_path, monkeypatch):
    monkeypatch.setattr(margin_requests, "CHANGES_PER_S", 0.001)
    async with venue(tmp_path, demo=False, secure=True) as v:
        alice, bob = await market(v)
        assert (await alice.move_margin(PERP, "1000", account="alice", request_id="first")).poss_dup
        await v.admin.create_account("alice", "ann", request_id="first")
        ann = v.client(token=await v.user_token("ann", "investor", member="alice", account="ann"))
        await ann.set_leverage(PERP, 3, request_id="first")
        assert (await alice.perpetual_account("ann")).positions[0].leverage == 3
        for caller, other in ((ann, {"account": "alice"}), (bob, {"member": "alice"})):
            assert await refusal(caller.set_leverage(PERP, 2, **other)) == "NOT_YOURS"
            assert await refusal(caller.move_margin(PERP, "1", **other)) == "NOT_YOURS"
            assert await refusal(caller.perpetual_account(**other)) == "NOT_YOURS"
            assert await refusal(caller.perpetual_income(**other)) == "NOT_YOURS"
        await v.admin.update_account("bob", "bob", "disabled")
        assert await refusal(bob.move_margin(PERP, "-1")) == "ACCOUNT_DISABLED"

        await v.admin.create_user("rita", "risk")
        rita = v.client(token=":".join(await v.api_key(user="rita")))
        await v.admin.call(SetApprovalPolicyRequest(kinds=["cash"]))
        await alice.move_margin(PERP, "1")
        assert await refusal(rita.move_margin(PERP, "-11", member="alice")) == "APPROVAL_REQUIRED"
        (held,) = await v.admin.rows(ListApprovalsRequest())
        assert "Move 11 from the margin of alice in X-PERP." in str(held)
        await v.admin.call(DecideApprovalRequest(id=held.id, approve=True))
        assert (await alice.perpetual_account()).wallets[0].balance == "990"

        monkeypatch.setattr(margin_requests, "BURST", 3)
        assert await refusal(alice.set_leverage(PERP, 2)) == "RATE_EXCEEDED"
        await ann.set_leverage(PERP, 2)


async def test_a_stale_index_and_an_empty_fund_raise_alarms(tmp_path, monkeypatch):
    monkeypatch.setattr(perpetual_watch, "PERIOD_S", 0.02)
    port = free_port()
    async with venue(tmp_path, demo=False, node={"metrics_listen": f"127.0.0.1:{port}"}) as v:
        alarm = v.node.core.alarms.text_of
        await trade(*await market(v), 10, "100")
        await set_index(v.admin, "")
        await eventually(
            lambda: PERP in alarm("perpetual-index") and "USD" in alarm("insurance-fund")
        )
        await set_index(v.admin, "100")
        await v.admin.adjust_cash("fund", "fund", "USD", "12.5", reason="capital")
        await eventually(lambda: not (alarm("perpetual-index") or alarm("insurance-fund")))
        found = await scrape(port)
        assert found['exchange_insurance_fund{currency="USD"}'] == 12.5
        assert found['exchange_perpetual_open_interest{symbol="X-PERP"}'] == 10


@pytest.mark.slow
async def test_wallets_and_income_on_two_shards(tmp_path):
    config = {"web": {"listen": "127.0.0.1:0"}}
    async with sharded(tmp_path, "shards", "web", config=config, demo=False, secure=True) as v:
        alice, bob = await market(v, shard="s2")
        await list_perpetual(v.admin, "HOME-PERP", shard="s1")
        assert (await alice.move_margin(PERP, "1000", request_id="first")).poss_dup
        await alice.move_margin("HOME-PERP", "20")
        await trade(alice, bob, 10, "100")
        await alice.move_margin(PERP, "-30")
        await alice.move_margin("HOME-PERP", "40")
        await v.admin.move_margin(PERP, "50", member="alice")
        assert await refusal(alice.move_margin(PERP, "9999")) == "INSUFFICIENT_BALANCE"
        wallets = (await alice.perpetual_account()).wallets
        assert [(*x.symbols, x.balance) for x in wallets] == [("HOME-PERP", "60"), (PERP, "1019")]
        assert (await alice.portfolios())[0].balances[0].cash == "4999"
        rows = await alice.rows(ListPerpetualIncomeRequest(page_size=2))
        assert sorted(int(row.amount) for row in rows) == [-30, -1, 20, 40, 50, 1000]
        assert rows == sorted(rows, key=lambda row: row.time.ToNanoseconds())
        assert await alice.perpetual_income(newest_first=True, limit=3) == rows[:2:-1]
        assert len((await alice.call(ListPerpetualsRequest())).perpetuals) == 2
        await alice.move_margin(PERP, "-100")
        with pytest.raises(ClientError, match=r"3920.* on shard s1, and 100.00 on the others"):
            await alice.move_margin("HOME-PERP", "4020.01")
        for is_retry in (False, True):
            told = await alice.move_margin("HOME-PERP", "4020", request_id="all")
            assert told.poss_dup == is_retry
        (balance,) = (await alice.portfolios())[0].balances
        assert (balance.cash, balance.in_perpetuals) == ("4999", "4999")
        await alice.move_margin(PERP, "-70")
        headers = {"Authorization": "Bearer alice-token"}
        async with aiohttp.ClientSession(v.endpoints["http"], headers=headers) as session:
            http = Http(session, "")
            body = {"asset": "usd", "amount": "30", "fromShard": "s2", "toShard": "s1"}
            await http.post("/shard-transfers", body | {"amount": "71"}, status=422)
            for _ in range(2):
                told = await http.post("/shard-transfers", body | {"requestId": "back"})
                assert told == {"credited": True}
            (home,) = (await http.get("/portfolio/alice?shard=s1"))["balances"]
            assert home["withdrawable"] == "30"


@pytest.mark.slow
async def test_an_outside_index_liquidates_a_position(tmp_path):
    async with venue(folder(tmp_path, "out")) as out:
        await quote(out.client("mm1"), "99.9", "100.1")
        config = settings({"name": "east", "address": out.endpoint}, perpetuals=[PERP])
        async with venue(tmp_path, "consolidator", demo=False, config=config) as v:
            alice, bob = await market(v)
            await v.admin.adjust_cash("fund", "fund", "USD", "100", reason="capital")
            await alice.set_leverage(PERP, 50, mode="isolated")
            await trade(alice, bob, 10, "100")
            await bob.submit_order(PERP, "buy", 10, "97")
            await quote(out.client("mm1"), "96.9", "97.1")
            await eventually(lambda: alice.perpetual_income(kind="insurance"))
            assert (await alice.perpetual_account()).wallets[0].balance == "979"
            assert (await alice.perpetuals())[0].insurance_fund == "90"
            assert "insurance" in {entry.reason for entry in await alice.ledger_entries()}


@pytest.mark.slow
async def test_the_rest_routes(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        await list_perpetual(v.admin, fund="mm1")
        await v.admin.adjust_cash("alice", "alice", "USD", "50", reason="deposit")
        send = (await v.http(token="alice-token")).request
        body = {"symbol": PERP, "amount": "50", "requestId": "fund-1"}
        for is_retry in (False, True):
            moved = await send("POST", "/perpetuals/margin", body)
            assert (moved["possDup"], int(moved["seq"]) == 0) == (is_retry, is_retry)
        await send(
            "POST", "/perpetuals/leverage", {"symbol": PERP, "leverage": 4, "mode": "isolated"}
        )
        assert (await send("GET", "/perpetuals/account"))["positions"][0]["leverage"] == 4
        assert (await send("GET", "/perpetuals/income?kind=transfer"))["income"][0][
            "amount"
        ] == "50"
        assert len((await send("GET", "/perpetuals"))["perpetuals"]) == 1
        assert (await send("GET", "/portfolio/alice"))["balances"][0]["inPerpetuals"] == "50"
