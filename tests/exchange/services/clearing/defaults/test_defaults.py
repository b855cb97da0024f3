"""Defaults, with amounts worked out by hand. Each desk ends by reconciling with the engines."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.shard_service_pb2 import SymbolPlacement
from exchange.client import AsyncClient, ClientError, kill_target
from exchange.client.clearing_calls import Clearing
from exchange.client.errors import Fault, UnavailableError, ignoring
from exchange.client.messages import AccountLimits
from exchange.model.store.namespaces import CLEARING_REQUESTS, OWN_ACCOUNTS, SUB_ACCOUNTS
from exchange.model.versions.rules_version import RULES_10, RULES_11, RULES_12
from exchange.node.market.active_rules import ActiveRules
from exchange.services.clearing.succession.commands import DefaultCommands
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.exchange.services.clearing.risk.test_risk import post
from tests.exchange.services.clearing.test_operator_guards import run
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.perpetuals.rig import closed, fund, list_perpetual
from tests.perpetual_rig import PERP, set_index
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

slow = pytest.mark.slow
BOB = {"member": "bob", "successor": "mm1"}
AT_70 = {**BOB, "prices": ["S=70"]}
SHARE = "layer party amount currency"


@pytest.fixture(autouse=True)
def _repeat_commands(monkeypatch):
    """Send each twice, as after a crash before its outcome was logged."""

    def twice(send):
        async def repeated(self, **arguments):
            await send(self, **arguments)
            await send(self, **arguments)

        return repeated

    for name, send in list(vars(DefaultCommands).items()):
        if not name.startswith("_"):
            monkeypatch.setattr(DefaultCommands, name, twice(send))


@pytest.fixture(params=[venue, pytest.param(sharded, marks=slow)])
async def anywhere(request, tmp_path):
    """With two shards, the instruments are on the second, and deposits on the first."""
    async with open_desk(tmp_path, start=request.param) as desk:
        if request.param is sharded:
            desk.client = lambda member: desk.venue.client(member, routed=True)
            places = [SymbolPlacement(symbol=name, shard="s2") for name in ("S", "F", PERP)]
            await desk.admin.place_symbols(places)
        yield desk


async def exposed(desk):
    """Bob has bought 1,000 at 100. The house has 5,000, and alice and mm2 fund 10,000 each."""
    await desk.add("S", "equity", "100")
    await post(desk, "", "5000", "capital")
    for member in ("alice", "mm2"):
        await post(desk, member, "10000", "default_fund")
    await desk.shares("alice", "S", 2000)
    await desk.trade("bob alice 1000 S 100")


async def account(desk, name, cash="", **options):
    await desk.admin.create_account("bob", name, **options)
    with ignoring("NO_CHANGE"):
        await desk.admin.set_account_limits("bob", name, AccountLimits())
    if cash:
        await desk.admin.adjust_cash("bob", name, "USD", cash, reason="wire")


async def set_type(desk, kind, member="mm1", name="mm1"):
    limits = AccountLimits(account_type=f"ACCOUNT_TYPE_{kind}")
    await desk.admin.set_account_limits(member, name, limits)


async def shares(desk, **terms):
    return lines((await desk.call("PreviewDefault", **terms)).shares, SHARE)


async def debts(desk):
    await desk.idle()
    return lines((await desk.call("GetClearingStatus")).default_debts, SHARE)


async def waits(desk):
    await desk.idle()
    return " ".join((await desk.call("GetClearingStatus")).waits)


async def on_shards(desk, member, name=""):
    shards = desk.venue.context("clearing").shards
    held = [one for shard in shards for one in await shard.client.portfolios(member, name)]
    return [row for one in held for row in one.balances if row.cash != "0"]


async def assert_rebuilds(desk):
    async def state():
        await desk.reconcile()
        return await desk.rows("ListClearingEntries"), await debts(desk)

    before = await state()
    await lose_database(desk)
    assert await state() == before


async def test_all_own_money_goes_first_and_recoveries_repay_the_others(anywhere):
    desk, terms = anywhere, {**AT_70, "rates": ["eur/usd = 1.25"]}
    await desk.cash("bob", "800", "EUR")
    await desk.do("PostCollateral", member="bob", currency="EUR", amount="800")
    await exposed(desk)
    await account(desk, "second", "2000")
    others = [
        "house capital  5000 USD",
        "survivors' fund alice 10000 USD",
        "survivors' fund mm2 10000 USD",
        "assessment alice 1000 USD",
        "assessment mm2 1000 USD",
    ]
    assert await shares(desk, **terms) == [
        "loss bob 30000 USD",
        "defaulter's cash bob/second 2000 USD",
        "defaulter's margin bob 800 EUR",
        "sale of EUR bob 1000 USD",
        *others,
    ]
    assert await desk.entries("close-out") == await debts(desk) == []
    await desk.do("DeclareDefault", **terms)
    assert await debts(desk) == others
    assert await desk.balances("mm1") == {"S": "1000", "USD": "-71000", "EUR": "800"}
    assert await on_shards(desk, "bob") == []

    await desk.venue.restart("clearing")
    await desk.cash("bob", "6000")
    assert await debts(desk) == [row.replace("10000", "8000") for row in others[:3]]
    await desk.cash("bob", "21007")
    assert await debts(desk) == []
    assert await desk.balances("bob") == {"USD": "7"}
    assert lines(await desk.rows("ListExposures", member="mm2"), "default_fund") == ["10000"]
    await assert_rebuilds(desk)


@slow
async def test_without_a_rate_nobody_else_pays_and_nothing_leaves(desk):
    await exposed(desk)
    await desk.cash("bob", "80000", "EUR")
    await desk.do("DeclareDefault", **AT_70)
    assert "--rate EUR/USD=RATE" in await waits(desk)
    assert (await debts(desk), await desk.balances("bob")) == ([], {"USD": "-30000"})
    release = {"member": "bob", "currency": "EUR", "amount": "-56000"}
    await desk.refused("until its default is paid", "PostCollateral", **release)
    await desk.do("DeclareDefault", rates=["USD/EUR=0.8"], **BOB)
    await desk.do("PostCollateral", **release)
    assert (await waits(desk), await desk.balances("bob")) == ("", {"EUR": "56000"})


@slow
async def test_a_spot_pair_gives_the_rate(desk):
    await desk.cash("bob", "1", "BTC")
    await desk.do("PostCollateral", member="bob", currency="BTC", amount="1")
    await desk.add("BTCUSD", "crypto", "60000", base_asset="BTC")
    await exposed(desk)
    assert "rate 60000" in (await desk.call("PreviewDefault", rates=["BTC/USD=6000"], **BOB)).impact
    await desk.do("DeclareDefault", **AT_70)
    assert await desk.balances("mm1") == {"S": "1000", "BTC": "0.5", "USD": "-100000"}


@pytest.mark.parametrize("remedy", ["deposit", pytest.param("another", marks=slow)])
@pytest.mark.usefixtures("without_fences")
async def test_the_successor_is_checked_twice(desk, remedy):
    await exposed(desk)
    await set_type(desk, "CASH")
    await desk.cash("mm1", "70000")
    await desk.client("mm1").submit_order("ABC", "buy", 1, "99")
    await desk.refused("mm1/mm1 lacks 99 USD of cash", "DeclareDefault", **AT_70)
    assert not await desk.admin.list_kill_switches()
    await desk.cash("mm1", "15099")
    await desk.trade("mm2 alice 1 S 85")
    assert "thin trades" in await desk.do("DeclareDefault", **BOB)
    await desk.admin.set_marks([{"symbol": "S", "mark_price": "98"}], 10**12)
    assert "lacks 13000 USD of cash" in await waits(desk)
    assert await desk.entries("close-out") == []
    if remedy == "deposit":
        await desk.cash("mm1", "13000")
    else:
        await desk.do("DeclareDefault", member="bob", successor="alice")
    assert (await waits(desk), await debts(desk)) == ("", ["house capital  2000 USD"])


@slow
async def test_a_future_needs_initial_margin_where_it_trades(anywhere):
    desk, terms = anywhere, {**BOB, "prices": ["F=48"]}
    await desk.add("F", "future", "50")
    await desk.trade("bob alice 10 F 50")
    await set_type(desk, "CASH")
    await desk.refused("a margin account for F", "DeclareDefault", **terms)
    await set_type(desk, "MARGIN")  # half of 500, less the 20 that it gains
    await desk.refused("lacks 230 USD of initial margin", "DeclareDefault", **terms)
    await desk.cash("mm1", "230")
    assert await shares(desk, **terms) == ["loss bob 20 USD", "uncovered bob 20 USD"]
    await desk.do("DeclareDefault", **terms)
    assert await desk.balances("bob") == {"USD": "-20"}
    assert lines(await on_shards(desk, "mm1"), "equity initial_margin") == ["250 250"]


@slow
@pytest.mark.parametrize("mode", ["cross", "isolated"])
async def test_perpetuals_go_to_the_successor_and_their_margin_to_the_waterfall(anywhere, mode):
    desk, terms = anywhere, {**BOB, "prices": [f"{PERP}=80"]}
    await list_perpetual(desk.admin)
    await post(desk, "", "500", "capital")
    for member in ("bob", "mm1"):
        await desk.admin.set_leverage(PERP, 10, mode=mode, member=member)
    await fund(desk.admin, "bob", "130")
    await fund(desk.admin, "alice", "1000")
    await desk.trade(f"bob alice 10 {PERP} 100")
    await desk.refused("lacks 100 USD of cash", "DeclareDefault", **terms)
    await desk.cash("mm1", "100")
    assert await shares(desk, **terms) == ["loss bob 70 USD", "house capital  70 USD"]
    await desk.do("DeclareDefault", **terms)
    assert await debts(desk) == ["house capital  70 USD"]
    assert await on_shards(desk, "bob") == await desk.entries("insurance") == []
    held = (await desk.admin.perpetual_account(member="mm1")).positions
    assert lines(held, "qty entry_price") == ["10 80"]
    assert lines(await on_shards(desk, "mm1"), "cash in_perpetuals") == ["100 100"]


async def insured_loss(desk):
    """The fund, mm2, pays 30 for Bob's liquidation."""
    await list_perpetual(desk.admin)
    await desk.cash("mm2", "1000")
    await fund(desk.admin, "bob", "100")
    await fund(desk.admin, "alice", "1000")
    await desk.trade(f"bob alice 10 {PERP} 100")
    await desk.client("alice").submit_order(PERP, "buy", 10, "87")
    await set_index(desk.admin, "87")
    await closed(desk.admin, "bob")
    assert await desk.balances("mm2") == {"USD": "970"}


@slow
async def test_the_defaulter_repays_the_insurance_fund_and_nobody_else_does(desk):
    await insured_loss(desk)
    await post(desk, "", "500", "capital")
    await account(desk, "second", "20")
    assert await shares(desk, **BOB) == [
        "insurance fund mm2/mm2 30 USD",
        "defaulter's cash bob/second 20 USD",
        "insurance fund repaid mm2 20 USD",
    ]
    await desk.do("DeclareDefault", **BOB)
    assert await debts(desk) == ["insurance fund mm2 10 USD"]
    await desk.cash("bob", "15")
    assert await debts(desk) == []
    assert await desk.balances("mm2") == {"USD": "1000"}
    await assert_rebuilds(desk)


@slow
@pytest.mark.parametrize(("rules", "day"), [(RULES_11, 9), (RULES_12, 10)])
async def test_an_insured_loss_of_older_rules_or_days_stays_with_the_fund(
    tmp_path, monkeypatch, rules, day
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: rules)
    async with open_desk(tmp_path, edition=None) as desk:
        await insured_loss(desk)
        await desk.go(january(day, 16))
        assert await shares(desk, **BOB) == []


@slow
async def test_a_bond_is_sold_with_its_interest(desk):
    await desk.bond(january(9).replace(month=6))  # 30 days of 6 % on 1,000
    await desk.shares("bob", "BND", 1)
    await desk.do("DeclareDefault", **BOB)
    assert await desk.balances("bob") == {"USD": "995"}


@slow
async def test_a_ported_customer_keeps_its_dividend_and_its_covered_call(desk):
    await desk.option("C", "100")
    await account(desk, "ann", independent=True)
    await desk.admin.adjust_position("bob", "ann", "ABC", 100, price="20", reason="delivery")
    await desk.announce("ABC", "cash_dividend", 10, amount="1", pay_date="2040-01-13")
    await desk.go(10)
    await desk.client("bob").submit_order("C", "sell", 1, "3", account="ann")
    await desk.client("alice").submit_order("C", "buy", 1, "3")
    await desk.do("DeclareDefault", **BOB)
    assert lines(await on_shards(desk, "mm1", "ann"), "cash receivable") == ["300 100"]
    assert sorted(await desk.lots("mm1", account="ann")) == ["ABC 100 2000", "C -1 -300"]
    await desk.go(14)
    assert await desk.balances("mm1", account="ann") == {"ABC": "100", "C": "-1", "USD": "400"}


@slow
@pytest.mark.usefixtures("without_fences")
async def test_a_stale_index_waits(desk):
    await list_perpetual(desk.admin)
    for member in ("alice", "bob", "mm1"):
        await fund(desk.admin, member, "200")
    await desk.trade(f"bob alice 10 {PERP} 100")
    await desk.go(20)
    assert "is stale" in await desk.do("DeclareDefault", **BOB)
    await set_index(desk.admin, "97")
    assert (await waits(desk), await desk.balances("bob")) == ("", {"USD": "170"})


@slow
async def test_customers_move_with_all_that_they_have(anywhere):
    desk, admin = anywhere, anywhere.admin
    await exposed(desk)
    await desk.add("F", "future", "50")
    await list_perpetual(admin)
    await account(desk, "ann", "5000", independent=True)
    await account(desk, "ann.bot")
    await desk.venue.context("clearing").put_record(SUB_ACCOUNTS, "bob/ann", b'["ann.bot"]')
    await admin.create_account("mm1", "ann")
    await admin.adjust_position("bob", "ann", "S", 100, price="20", reason="delivery")
    await admin.set_leverage(PERP, 5, mode="isolated", member="bob", account="ann.bot")
    await fund(admin, "bob", "300", account="ann.bot")
    await fund(admin, "alice", "1000")
    await desk.trade("bob alice 10 S 100", "ann")
    await desk.trade("bob alice 2 F 50", "ann")
    await desk.trade(f"bob alice 10 {PERP} 100", "ann.bot")
    await set_index(admin, "95")
    pools = await admin.perpetual_account("ann.bot", member="bob")
    moves = (await desk.call("PreviewDefault", **AT_70)).customers
    assert moves == {"ann": "ann-2", "ann.bot": "ann-2.bot"}

    await desk.do("DeclareDefault", prices=["S=70", "F=51"], **BOB)
    assert await desk.balances("mm1", account="ann-2") == {"S": "110", "F": "2", "USD": "4002"}
    assert (await desk.lots("mm1", account="ann-2"))[:2] == ["S 100 2000", "S 10 1000"]
    assert await desk.obligations(member="mm1") == ["mm1 S 1010 -71000"]
    ported = await admin.perpetual_account("ann-2.bot", member="mm1")
    assert (ported.wallets, ported.positions) == (pools.wallets, pools.positions)
    assert (await debts(desk))[-1] == "assessment mm2 2500 USD"
    assert await desk.balances("bob") == {}

    await admin.adjust_cash("bob", "ann", "USD", "8", reason="to the old address")
    await desk.idle()
    assert (await desk.balances("mm1", account="ann-2"))["USD"] == "4010"
    assert await on_shards(desk, "bob") == []
    await assert_rebuilds(desk)


@slow
async def test_the_member_pays_a_customers_deficit_and_other_customers_do_not(desk):
    await desk.add("S", "equity", "100")
    await desk.cash("bob", "500")
    await account(desk, "ann", "100", independent=True)
    await account(desk, "ben", "900", independent=True)
    await desk.trade("bob alice 10 S 100", "ann")
    assert (await shares(desk, **AT_70))[0] == "customer's deficit bob/ann 200 USD"
    await desk.do("DeclareDefault", **AT_70)
    assert await desk.balances("mm1", account="ann") == {"S": "10", "USD": "-700"}
    assert await desk.balances("mm1", account="ben") == {"USD": "900"}
    assert await desk.balances("bob") == {"USD": "300"}


@slow
async def test_a_second_approver_sees_the_preview_and_customers_keep_their_access(tmp_path):
    async with open_desk(tmp_path, secure=True) as desk:
        v, admin, tokens = desk.venue, desk.admin, {}
        for name in ("ann", "killed", "suspended"):
            await account(desk, name, "500", independent=True)
            await set_type(desk, "CASH", "bob", name)
            tokens[name] = await v.user_token(name, "investor", member="bob", account=name)
        await admin.engage_kill_switch(kill_target("account", member="bob", account="killed"), "x")
        await v.context("clearing").client.call(
            SetKycStatusRequest(member="bob", account="suspended", status="suspended")
        )
        await admin.set_withdrawal_hold("bob", "USD", "450", account="ann")
        await admin.require_kyc()
        await desk.shares("bob", "ABC", 10)
        first, second = [v.client(token=await v.user_token(name, "risk")) for name in ("r1", "r2")]
        await admin.require_approval(["clearing"])
        with pytest.raises(ClientError, match="second person"):
            await Clearing(first).call("DeclareDefault", prices=["ABC=10"], **BOB)
        (held,) = (await second.list_approvals()).approvals
        assert "90 % below the valuation price 100. Customer accounts that move: 3" in held.summary
        await second.decide_approval(held.id, approve=True)
        await eventually(lambda: desk.entries("close-out"))
        await desk.idle()

        ann = v.client(token=tokens["ann"])
        assert "REJECTED" not in str(await ann.submit_order("ABC", "buy", 1, "99"))
        (own,) = await ann.portfolios()
        assert (own.member, lines(own.balances, "cash withdrawable")) == ("mm1", ["500 50"])
        for name, why in (("ann", "CASH"), ("killed", "KILL"), ("suspended", "DISABLED")):
            assert why in str(
                await v.client(token=tokens[name]).submit_order("ABC", "buy", 5, "99")
            )


@slow
@pytest.mark.usefixtures("without_fences")
async def test_only_the_members_money_pays_and_it_cannot_be_hidden(desk):
    await exposed(desk)
    await account(desk, "second", "1500")
    await account(desk, "treasury", "9000")
    key = (await desk.admin.list_accounts("bob"))[-1].account_id
    await desk.admin.put_record(OWN_ACCOUNTS, str(key), b"1")
    await desk.trade("mm2 alice 1 S 85")
    await desk.do("DeclareDefault", **BOB)
    await desk.admin.set_independent("bob", "second")
    await desk.do("DeclareDefault", prices=["S=98"], **BOB)
    assert await debts(desk) == ["house capital  500 USD"]


@slow
@pytest.mark.usefixtures("without_fences")
async def test_with_a_shard_down_the_member_is_stopped_and_the_close_out_waits(tmp_path):
    async with open_desk(tmp_path, start=sharded, edition="0.4") as desk:
        await desk.shares("bob", "ABC", 10)
        await desk.venue.stop_shard("s2")
        assert "shard s2 is down" in (await desk.call("PreviewDefault", **BOB)).summary
        why = "waits, as shard s2 is down"
        assert why in (await desk.call("DeclareDefault", **BOB)).summary
        assert (await desk.call("GetClearingStatus")).waits == [f"the close-out of bob {why}"]
        await eventually(desk.venue.context("clearing").home.client.list_kill_switches)
        assert await desk.entries("close-out") == []
        await desk.venue.start_shard("s2")
        await eventually(lambda: not desk.venue.context("clearing").shards[1].is_down)
        await desk.idle()
        await desk.go(january(9, 16))
        assert await desk.balances("bob") == {"USD": "1000"}


@slow
async def test_the_command_line(desk):
    await exposed(desk)
    v, line = desk.venue, "clearing default bob --successor mm1 --price s=70"
    assert "assessment mm2 2500 USD" in (await run(v, f"{line} --preview")).replace(",", "")
    said = await run(v, line, 6)
    assert "30 % below the valuation price 100. Loss (bob) 30000 USD; house capital 5000" in said
    for _ in range(2):
        await run(v, f"{line} --yes --request-id once")
    await desk.idle()
    assert "bob owes the house 5000 USD" in await run(v, "clearing status")


async def test_bad_terms_are_refused(desk):
    for field, values, error in (
        ("prices", ["ABC"], "must be SYMBOL=PRICE"),
        ("prices", ["NOPE=1"], "NOPE"),
        ("prices", ["ABC=0"], "outside the range"),
        ("prices", ["ABC=1", "abc=2"], "two values"),
        ("rates", ["EUR=1"], "not two currencies"),
        ("rates", ["EUR/USD=0"], "above 0"),
        ("rates", ["EUR/USD=2", "USD/EUR=2"], "either"),
        ("rates", ["UDS/USD=1"], "the venue has no UDS; it has USD"),
    ):
        await desk.refused(error, "DeclareDefault", **BOB, **{field: values})


@slow
@pytest.mark.usefixtures("without_fences")
async def test_stated_prices_end_with_their_day(desk):
    await exposed(desk)
    await desk.trade("mm2 alice 1 S 85")
    await desk.do("DeclareDefault", prices=["ABC=99"], **BOB)
    await desk.go(january(10))
    await desk.do("RunSettlement")
    assert "stated on 2040-01-09" in await waits(desk)


@pytest.fixture
async def desk_10(tmp_path, monkeypatch):
    """Bob is short 10 perpetuals with 1,000 in his wallet, owes 950, and has 70 elsewhere."""
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    async with open_desk(tmp_path, edition=None) as desk:
        await list_perpetual(desk.admin)
        for member in ("alice", "bob"):
            await fund(desk.admin, member, "1000")
        await desk.trade(f"alice bob 10 {PERP} 100")
        legs = [{"member": "bob", "amount": "-950"}, {"amount": "950"}]
        await desk.admin.transfer([x | {"asset": "USD"} for x in legs], "x", allow_overdraft=True)
        await account(desk, "second", "70")
        await post(desk, "", "500", "capital")
        yield desk


@slow
async def test_under_rules_10_perpetuals_stay_on_their_initial_margin(desk_10):
    assert "need rules version 11" in (await desk_10.call("PreviewDefault", **BOB)).summary
    await desk_10.do("DeclareDefault", **BOB)
    assert await desk_10.balances("bob", account="bob") == {PERP: "-10", "USD": "100"}
    assert await desk_10.balances("bob", account="second") == {"USD": "20"}


async def test_a_default_that_a_release_logged_is_replayed_as_it_ran(desk_10):
    logged = pb.DeclareDefaultRequest(request_id="r", **BOB).SerializeToString()
    await desk_10.admin.put_record(CLEARING_REQUESTS, "DeclareDefaultRequest", logged)
    await desk_10.idle()
    assert await desk_10.entries("default") == ["bob 50", "capital -50"]
    await assert_rebuilds(desk_10)


async def three_perpetuals(desk, name, modes):
    """An account of Bob's has 400 of margin, and 10 of each: one gains 30, and one loses 20."""
    for number, (mode, index) in enumerate(zip(modes.split(), ("103", "98", "100"), strict=True)):
        symbol = f"P{number}"
        await list_perpetual(desk.admin, symbol)
        if not number:
            await fund(desk.admin, "bob", "400", symbol, name)
            await fund(desk.admin, "alice", "1000", symbol)
        await desk.admin.set_leverage(symbol, 10, mode=mode, member="bob", account=name)
        await desk.trade(f"bob alice 10 {symbol} 100", name)
        await set_index(desk.admin, index, symbol)


def interrupt_transfers(monkeypatch, legs_max):
    """Lose the answer to each transfer, so that its command starts over as after a crash."""
    transfer = AsyncClient.transfer

    async def interrupted(*arguments, **options):
        answer = await transfer(*arguments, **options)
        if not answer.poss_dup:
            raise UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", "interrupted"))
        return answer

    monkeypatch.setattr("exchange.services.clearing.succession.commands.LEGS_MAX", legs_max)
    monkeypatch.setattr(AsyncClient, "transfer", interrupted)


@slow
@pytest.mark.parametrize("modes", ["isolated isolated isolated", "cross cross isolated"])
async def test_a_crash_between_the_transfers_of_a_large_customer_doubles_no_margin(
    desk, monkeypatch, modes
):
    await account(desk, "ann", "50", independent=True)
    await desk.admin.adjust_position("bob", "ann", "ABC", 1, price="20", reason="delivery")
    await three_perpetuals(desk, "ann", modes)
    pools = await desk.admin.perpetual_account("ann", member="bob")
    interrupt_transfers(monkeypatch, 9)
    await desk.do("DeclareDefault", **BOB)
    assert lines(await on_shards(desk, "mm1", "ann"), "cash in_perpetuals") == ["450 400"]
    ported = await desk.admin.perpetual_account("ann", member="mm1")
    assert (ported.wallets, ported.positions) == (pools.wallets, pools.positions)


@slow
@pytest.mark.usefixtures("without_fences")
async def test_a_crash_in_the_close_out_leaves_no_position_without_margin(desk, monkeypatch):
    await three_perpetuals(desk, "bob", "cross cross isolated")
    await desk.cash("mm1", "500")
    interrupt_transfers(monkeypatch, 4)
    await desk.do("DeclareDefault", **BOB)
    assert lines(await on_shards(desk, "mm1"), "cash in_perpetuals") == ["500 301"]
    assert await desk.balances("bob") == {"USD": "410"}


@slow
@pytest.mark.parametrize("mode", ["cross", "isolated"])
@pytest.mark.usefixtures("without_fences")
async def test_a_crash_between_many_own_accounts_leaves_the_successor_its_margin(
    desk, monkeypatch, mode
):
    await list_perpetual(desk.admin)
    await desk.admin.set_leverage(PERP, 10, mode=mode, member="mm1")
    await fund(desk.admin, "alice", "1000")
    for name in ("one", "two", "three"):
        await account(desk, name)
        await fund(desk.admin, "bob", "200", account=name)
        await desk.trade(f"bob alice 10 {PERP} 100", name)
    await desk.cash("mm1", "500")
    interrupt_transfers(monkeypatch, 4)
    await desk.do("DeclareDefault", **BOB)
    assert lines(await on_shards(desk, "mm1"), "cash in_perpetuals") == ["500 300"]
    assert lines((await desk.admin.perpetual_account(member="mm1")).positions, "qty") == ["30"]


@slow
async def test_controls_that_are_set_after_the_new_account_is_opened_move_too(desk, monkeypatch):
    await account(desk, "ann", "500", independent=True)
    copy = DefaultCommands.copy_controls

    async def hold_once_copied(self, **accounts):
        await copy(self, **accounts)
        with ignoring("NO_CHANGE"):
            await desk.admin.set_withdrawal_hold("bob", "USD", "450", account="ann")

    monkeypatch.setattr(DefaultCommands, "copy_controls", hold_once_copied)
    await desk.do("DeclareDefault", **BOB)
    assert lines(await on_shards(desk, "mm1", "ann"), "cash withdrawable") == ["500 50"]


@slow
async def test_an_investor_makes_a_customer_also_of_an_account_that_is_not_independent(tmp_path):
    async with open_desk(tmp_path, secure=True) as desk:
        await account(desk, "ann", "500")
        await desk.admin.adjust_position("bob", "ann", "ABC", 5, price="20", reason="delivery")
        for name in ("ann", "bob"):
            await desk.admin.create_user(f"{name}1", "investor", member="bob", account=name)
        await desk.admin.set_independent("bob", "ann", independent=False)
        found = await desk.call("PreviewDefault", **BOB)
        assert found.customers == {"ann": "ann"}
        assert "bob/bob has an investor" in found.shortfall
        await desk.refused("not stopped, as bob/bob has an investor", "DeclareDefault", **BOB)
        await desk.admin.update_user("bob1", role="trader", member="bob")
        await desk.do("DeclareDefault", **BOB)
        assert await desk.balances("mm1", account="ann") == {"ABC": "5", "USD": "500"}
        assert await desk.lots("mm1", account="ann") == ["ABC 5 100"]
        await assert_rebuilds(desk)


@slow
@pytest.mark.parametrize("pays_first", [True, False])
async def test_a_member_that_has_paid_and_is_released_is_a_survivor_again(anywhere, pays_first):
    desk, back = anywhere, {"member": "mm1", "successor": "bob", "prices": ["S=62"]}
    await exposed(desk)
    await account(desk, "ann", independent=True)
    await desk.do("DeclareDefault", **AT_70)
    steps = [
        lambda: desk.cash("bob", "40000"),
        lambda: desk.admin.release_kill_switch(kill_target("member", member="bob"), "paid"),
    ]
    for step in steps if pays_first else reversed(steps):
        await desk.refused("must be a surviving member", "DeclareDefault", **back)
        await step()
        await desk.idle()
    await post(desk, "bob", "10000", "default_fund")
    assert lines(await desk.rows("ListExposures", member="bob"), "status") == ["covered"]
    await desk.admin.adjust_cash("bob", "ann", "USD", "8", reason="to the old address")
    await desk.idle()
    assert await desk.balances("mm1", account="ann") == {"USD": "8"}
    await desk.trade("bob alice 1 S 100")
    await desk.do("DeclareDefault", **back)  # 8,000 less the house's 5,000, among three
    assert "survivors' fund bob 1000 USD" in await debts(desk)
    assert (await desk.balances("bob", account="bob"))["S"] == "1001"
    assert await desk.balances("bob", account="ann-2") == {"USD": "8"}
    await assert_rebuilds(desk)
