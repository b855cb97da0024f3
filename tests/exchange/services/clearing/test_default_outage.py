"""A default takes effect at its declaration, wherever clearing stops. Values are worked by hand."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from datetime import timedelta
from unittest import mock

import pytest

from exchange.client import kill_target
from exchange.client.errors import Fault, UnavailableError
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import CLEARING_DUE, CLEARING_REQUESTS, DEFAULTERS
from exchange.services.clearing.agent import ClearingAgent
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.fields import refused
from exchange.services.clearing.sender import EngineCommandSender
from exchange.services.clearing.succession import fence
from tests.exchange.services.clearing.defaults.test_defaults import (
    AT_70,
    BOB,
    account,
    anywhere,  # noqa: F401
    assert_rebuilds,
    debts,
    exposed,
    on_shards,
    set_type,
)
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.exchange.services.clearing.risk.test_risk import post
from tests.exchange.services.clearing.test_fences import at, holds, order, waits_for
from tests.exchange.services.clearing.test_occ_adjustments import spin_off
from tests.exchange.services.clearing.test_occ_adjustments import terms as deliverable
from tests.exchange.services.clearing.test_outage import restart
from tests.shard_rig import sharded
from tests.waiting import eventually

CLOSE_OUT = "the close-out of a defaulter"
UNREACHED = UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", "interrupted"))


@asynccontextmanager
async def outage_after_declaring(desk, **terms):
    """Clearing accepts a default, and stops before it has sent any command for it."""
    with mock.patch.object(ClearingAgent, "_send", side_effect=UNREACHED):
        await desk.call("DeclareDefault", **terms)
        await desk.venue.stop("clearing")
    yield
    await restart(desk)
    await eventually(lambda: is_lifted(desk))


@asynccontextmanager
async def declaring(desk, **terms):
    """The same without an outage."""
    await desk.do("DeclareDefault", **terms)
    yield
    await desk.idle()


WITH_AND_WITHOUT_OUTAGE = [outage_after_declaring, pytest.param(declaring, marks=pytest.mark.slow)]


async def is_lifted(desk):
    return "default" not in [one.key for one in await desk.admin.list_records(CLEARING_DUE)]


@pytest.mark.promise("back-office/funding.md", "An outage does not change a close-out")
async def test_a_split_and_later_prices_do_not_change_a_close_out(desk):
    await exposed(desk)
    await account(desk, "ann", "50", independent=True)
    await desk.admin.adjust_position("bob", "ann", "S", 10, price="20", reason="delivery")
    await desk.announce("S", "split", 10, ratio="2:1")
    await desk.admin.set_marks([{"symbol": "S", "mark_price": "90"}], 10**12)
    async with outage_after_declaring(desk, **BOB):
        await desk.admin.set_marks([{"symbol": "S", "mark_price": "60"}], 10**12)
        await at(desk, 10)

    assert await holds(desk, "mm1") == {"S": 2000, "USD": -90_000}
    assert await holds(desk, "mm1", "ann") == {"S": 20, "USD": 50}
    fund = [f"survivors' fund {name} 2500 USD" for name in ("alice", "mm2")]
    assert await debts(desk) == ["house capital  5000 USD", *fund]
    await assert_rebuilds(desk)


@pytest.mark.promise("back-office/funding.md", "Nobody spends what a default is to take")
async def test_nobody_spends_what_a_default_is_to_take(desk, monkeypatch):
    monkeypatch.setattr("exchange.node.market.fence_watch.PERIOD_S", 0.01)
    await exposed(desk)
    await account(desk, "second", "2000")
    await set_type(desk, "CASH")
    await desk.cash("mm1", "70000")
    await desk.cash("mm2", "11500")
    await desk.admin.create_member("bystander")
    await desk.cash("bystander", "1")

    async def is_alarmed():
        return CLOSE_OUT in " ".join((await desk.admin.status()).nodes[0].alarms)

    async with outage_after_declaring(desk, **AT_70):
        await waits_for(CLOSE_OUT, desk.admin.adjust_cash("bob", "second", "USD", "-1", reason="x"))
        await waits_for(CLOSE_OUT, desk.shares("bob", "S", -1))
        for payer in ("mm1", "mm2"):
            await waits_for(CLOSE_OUT, desk.cash(payer, "-1"))
        assert await order(desk, "mm1", "buy 1 ABC 99") == R.AWAITS_CLEARING
        await desk.cash("bystander", "-1")
        await at(desk, 9, 15, 2)
        await eventually(is_alarmed)

    assert await holds(desk, "mm1") == {"S": 1000}
    assert (await debts(desk))[-1] == "assessment mm2 1500 USD"


@pytest.mark.slow
async def test_a_loss_on_futures_is_covered_at_the_rates_of_the_declaration(desk):
    await desk.add("F", "future", "50")
    await desk.add("BTCUSD", "crypto", "100", base_asset="BTC")
    await desk.cash("bob", "1", "BTC")
    await desk.do("PostCollateral", member="bob", currency="BTC", amount="1")
    await post(desk, "", "500", "capital")
    await desk.trade("bob alice 10 F 50")
    async with outage_after_declaring(desk, prices=["F=35"], **BOB):
        await desk.admin.set_marks([{"symbol": "BTCUSD", "mark_price": "40"}], 10**14)
        await at(desk, 10)

    assert await debts(desk) == ["house capital  50 USD"]
    assert await holds(desk, "mm1") == {"F": 10, "BTC": 1, "USD": -100}


async def test_a_declaration_that_was_not_logged_leaves_nothing(desk):
    await exposed(desk)
    terms = {"request_id": "once", **AT_70}
    with mock.patch.object(Bookkeeper, "submit", side_effect=refused("interrupted")):
        await desk.refused("interrupted", "DeclareDefault", **terms)
    await eventually(lambda: is_lifted(desk))
    await assert_untouched(desk)

    assert await desk.do("DeclareDefault", **terms) == await desk.do("DeclareDefault", **terms)
    assert await holds(desk, "mm1") == {"S": 1000, "USD": -70_000}


@pytest.mark.slow
@pytest.mark.parametrize("by_staff", [False, True])
async def test_a_restart_releases_the_kill_switch_unless_staff_engaged_it(anywhere, by_staff):  # noqa: F811
    desk = anywhere
    if by_staff:
        await desk.admin.engage_kill_switch(kill_target("member", member="bob"), "default of bob")
    with mock.patch.object(fence, "lift"), mock.patch.object(fence, "stop_payouts") as step:
        step.side_effect = refused("interrupted")
        await desk.refused("interrupted", "DeclareDefault", **BOB)
        await desk.venue.stop("clearing")
    assert len(await desk.admin.list_kill_switches()) == 1
    await restart(desk)
    await eventually(lambda: is_lifted(desk))
    assert len(await desk.admin.list_kill_switches()) == by_staff


@pytest.mark.slow
async def test_a_price_that_turns_doubtful_at_the_last_moment_refuses_a_default(desk):
    await exposed(desk)
    submit = Bookkeeper.submit

    async def after_thin_trade(self, request, *rest):
        if request.DESCRIPTOR.name == "ClearingDefault":
            await desk.trade("mm2 alice 1 S 85")
        return await submit(self, request, *rest)

    with mock.patch.object(Bookkeeper, "submit", after_thin_trade):
        await desk.refused("not in default, as .*thin trades", "DeclareDefault", **BOB)
    await eventually(lambda: is_lifted(desk))
    await assert_untouched(desk)


@pytest.mark.slow
async def test_a_failed_repeat_leaves_a_released_defaulter_released(desk):
    await exposed(desk)
    await desk.do("DeclareDefault", **AT_70)
    await desk.admin.release_kill_switch(kill_target("member", member="bob"), "it may trade")
    with mock.patch.object(Bookkeeper, "submit", side_effect=refused("interrupted")):
        await desk.refused("interrupted", "DeclareDefault", **BOB)
    await eventually(lambda: is_lifted(desk))
    assert not await desk.admin.list_kill_switches()
    assert len(await desk.admin.list_records(DEFAULTERS)) == 1


@pytest.mark.slow
async def test_a_declaration_that_arrives_after_its_fence_was_lifted_is_void(desk):
    await exposed(desk)
    with mock.patch.object(Bookkeeper, "submit", side_effect=refused("no answer")) as submit:
        await desk.refused("no answer", "DeclareDefault", **AT_70)
    await eventually(lambda: is_lifted(desk))
    (delayed,) = submit.call_args_list[0].args
    await desk.admin.put_record(CLEARING_REQUESTS, "ClearingDefault", delayed.SerializeToString())
    await desk.idle()
    assert await holds(desk, "bob") == {"S": 1000, "USD": -100_000}
    await assert_untouched(desk)


@pytest.mark.parametrize("default", WITH_AND_WITHOUT_OUTAGE)
async def test_options_on_a_basket_are_closed_out_at_the_value_of_all_its_shares(desk, default):
    """A call on 100 ABC at 75 and 100 XYZ at 25, for 9,000. XYZ splits during the outage."""
    await desk.option("C", "90")
    await post(desk, "", "5000", "capital")
    await account(desk, "ann", independent=True)
    await set_type(desk, "CASH", "bob", "ann")
    await desk.admin.adjust_position("bob", "ann", "ABC", 100, price="20", reason="delivery")
    await desk.trade("alice bob 2 C 3")
    await desk.client("bob").submit_order("C", "sell", 1, "3", account="ann")
    await desk.client("alice").submit_order("C", "buy", 1, "3")
    await spin_off(desk)
    await desk.announce("XYZ", "split", 10, ratio="2:1")
    async with default(desk, **BOB):
        await at(desk, 11)

    assert await deliverable(desk) == "100 ABC + 200 XYZ at 90"
    assert await debts(desk) == ["house capital  1400 USD"]
    assert await holds(desk, "mm1") == {"C": -2, "USD": 2000}
    assert await holds(desk, "mm1", "ann") == {"C": -1, "ABC": 100, "XYZ": 200, "USD": 300}
    await desk.go(20)
    assert await holds(desk, "mm1") == {"ABC": -200, "XYZ": -400, "USD": 20_000}
    assert await holds(desk, "mm1", "ann") == {"USD": 9300}
    await assert_rebuilds(desk)


@pytest.mark.slow
async def test_a_stated_price_replaces_a_thin_one_also_in_a_basket(desk):
    await desk.option("C", "90")
    await desk.trade("alice bob 2 C 3")
    await spin_off(desk)
    await desk.trade("mm2 alice 1 XYZ 28")
    await desk.refused("thin trades.*--price XYZ=PRICE", "DeclareDefault", **BOB)
    await desk.do("DeclareDefault", prices=["XYZ=20"], **BOB)  # 75 + 20 - 90
    assert await holds(desk, "mm1") == {"C": -2, "USD": 1000}


@pytest.mark.slow
async def test_a_successor_needs_every_share_of_a_basket_as_cover(desk):
    await desk.option("C", "100")
    await desk.trade("alice bob 1 C 3")
    await spin_off(desk)
    await set_type(desk, "CASH")
    await desk.shares("mm1", "ABC", 100)
    await desk.refused("the successor mm1/mm1", "DeclareDefault", **BOB)
    await desk.shares("mm1", "XYZ", 100)
    await desk.do("DeclareDefault", prices=["C=2"], **BOB)
    assert await holds(desk, "mm1") == {"C": -1, "ABC": 100, "XYZ": 100, "USD": 200}


async def assert_untouched(desk):
    assert await is_lifted(desk)
    assert not await desk.admin.list_kill_switches()
    assert not await desk.admin.list_records(DEFAULTERS)


async def test_a_default_without_a_trusted_price_is_refused(desk):
    await exposed(desk)
    await desk.trade("mm2 alice 1 S 85")
    await desk.refused("not stopped, as .*thin trades.*--price S=PRICE", "DeclareDefault", **BOB)
    await assert_untouched(desk)


@pytest.mark.slow
async def test_a_default_is_refused_while_a_shard_is_down(tmp_path):
    async with open_desk(tmp_path, start=sharded) as desk:
        await desk.venue.stop_shard("s2")
        await desk.refused("not stopped, as shard s2 is down", "DeclareDefault", **BOB)
        await desk.venue.start_shard("s2")
        await eventually(lambda: not desk.venue.context("clearing").shards[1].is_down)
        await assert_untouched(desk)


async def test_a_default_is_refused_while_an_expiry_is_queued(desk, monkeypatch):
    monkeypatch.setattr("exchange.services.clearing.bookkeeper.ROUND_WAIT_S", 0.01)
    await desk.add("F", "future", "50", expiry_time=january(9, 16))
    with mock.patch.object(ClearingAgent, "_send", side_effect=UNREACHED):
        await at(desk, 9, 17)
        await desk.refused("not stopped, as the engine has yet to apply", "DeclareDefault", **BOB)
    await assert_untouched(desk)


@pytest.mark.parametrize(
    "waiting", ["transfer", pytest.param("move_users", marks=pytest.mark.slow)]
)
async def test_a_successor_cannot_default_before_it_has_the_customers(desk, monkeypatch, waiting):
    monkeypatch.setattr("exchange.services.clearing.bookkeeper.ROUND_WAIT_S", 0.01)
    monkeypatch.setattr("exchange.services.clearing.agent.RETRY_S", 0.01)
    await exposed(desk)
    await account(desk, "ann", "50", independent=True)
    second = {"member": "mm1", "successor": "alice", "prices": ["S=70"]}
    send, is_held_up = vars(ClearingAgent)["_send"], asyncio.Event()

    async def until_then(self, key, effect):
        if effect.action == waiting:
            is_held_up.set()
            raise UNREACHED
        return await send(self, key, effect)

    with mock.patch.object(ClearingAgent, "_send", until_then):
        await desk.call("DeclareDefault", **AT_70)
        await is_held_up.wait()
        await desk.refused("not stopped, as the engine has yet to", "DeclareDefault", **second)
    await desk.idle()
    await desk.do("DeclareDefault", **second)
    assert await holds(desk, "alice", "ann") == {"USD": 50}
    assert not (await desk.call("GetClearingStatus")).waits


async def test_a_fence_that_fits_no_record_is_refused(desk, monkeypatch):
    monkeypatch.setattr("exchange.services.clearing.succession.fence.VALUE_BYTES_MAX", 28)
    await exposed(desk)
    await desk.refused("not stopped, as its fence would name 3 accounts", "DeclareDefault", **AT_70)
    await assert_untouched(desk)
    await post(desk, "", "5000", "capital")
    await desk.do("DeclareDefault", **AT_70)
    assert await holds(desk, "mm1") == {"S": 1000, "USD": -70_000}


async def settle_at(desk, price):
    await desk.admin.set_marks([{"symbol": "F", "mark_price": str(price)}], 10**14)
    await desk.admin.close_session()
    await desk.admin.open_session()


@pytest.mark.parametrize("is_calm", [False, pytest.param(True, marks=pytest.mark.slow)])
async def test_the_variation_after_a_default_is_the_successors(desk, is_calm):
    await desk.configure(interest={"USD": {"credit_bp": 3600, "debit_bp": 7200}})
    await desk.add("F", "future", "50")
    await account(desk, "ann", "100", independent=True)
    await post(desk, "", "500", "capital")
    await desk.trade("bob alice 100 F 50")
    await desk.trade("bob alice 100 F 50", "ann")
    await settle_at(desk, 50)
    async with (declaring if is_calm else outage_after_declaring)(desk, prices=["F=48"], **BOB):
        await settle_at(desk, 58)
        await at(desk, 10)

    assert await debts(desk) == ["house capital  300 USD"]
    assert await holds(desk, "mm1") == await holds(desk, "mm1", "ann") == {"F": 100, "USD": 1000}
    await desk.go(january(31) + timedelta(days=1))  # 23 days at 0.1 %
    assert await holds(desk, "mm1") == await holds(desk, "mm1", "ann") == {"F": 100, "USD": 1023}
    assert await holds(desk, "bob") == {}
    await assert_rebuilds(desk)


async def test_a_transfer_that_crosses_a_settlement_pays_the_variation_once(anywhere):  # noqa: F811
    desk = anywhere
    await desk.add("F", "future", "50")
    await desk.cash("bob", "500")
    await desk.trade("bob alice 100 F 50")
    await settle_at(desk, 50)
    transfer, prices = EngineCommandSender.transfer, [58]

    async def after_settlement(self, **terms):
        if prices:
            await settle_at(desk, prices.pop())
        await transfer(self, **terms)

    with mock.patch.object(EngineCommandSender, "transfer", after_settlement):
        await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    await desk.admin.close_session()
    assert await holds(desk, "mm1") == {"F": 100, "USD": 1000}
    assert await holds(desk, "bob") == {"USD": 300}


async def test_customers_pay_their_commission_and_the_successors_tax(desk):
    await desk.configure(commissions={"bob": {"bp": 100}}, withholding={"bob": 30, "mm1": 10})
    await desk.add("S", "equity", "100")
    await account(desk, "ann", "1010", independent=True)
    await set_type(desk, "CASH", "bob", "ann")
    await desk.trade("bob alice 10 S 100", "ann")
    terms = {"amount": "1", "withholding_percent": "35", "record_date": "2040-01-10"}
    await desk.announce("S", "cash_dividend", 10, pay_date="2040-01-10", **terms)
    async with outage_after_declaring(desk, prices=["S=100"], **BOB):
        await at(desk, 12)

    assert await holds(desk, "mm1", "ann") == {"S": 10, "USD": 9}
    assert await holds(desk, "bob") == {"USD": 10}


async def test_a_ported_customers_commission_reaches_its_broker(desk):
    await desk.configure(commissions={"bob": {"bp": 100}})
    await desk.add("S", "equity", "100")
    await account(desk, "ann", "1010", independent=True)
    await set_type(desk, "CASH", "bob", "ann")
    await desk.trade("bob alice 10 S 100", "ann")
    await desk.do("DeclareDefault", prices=["S=100"], **BOB)
    assert await holds(desk, "mm1", "ann") == {"S": 10}
    assert await holds(desk, "bob") == {"USD": 10}


async def test_a_customers_commission_is_paid_at_the_prices_of_the_default(desk):
    """The market's 80 leaves Ann no equity, but the stated 100 leaves her 100."""
    await desk.configure(commissions={"bob": {"bp": 100}})
    await desk.add("S", "equity", "100")
    await account(desk, "ann", "110", independent=True)
    await desk.trade("bob alice 10 S 100", "ann")
    await desk.trade("mm2 alice 1 S 80")
    await set_type(desk, "MARGIN", "bob", "ann")
    await desk.do("DeclareDefault", prices=["S=100"], **BOB)
    assert await holds(desk, "mm1", "ann") == {"S": 10, "USD": -900}
    assert await holds(desk, "bob") == {"USD": 10}
    assert not await desk.admin.amounts_owed()


@pytest.mark.slow
async def test_a_commission_that_a_customer_cannot_pay_ends_with_the_default(desk):
    await desk.configure(commissions={"bob": {"minimum": 10}})
    await account(desk, "ann", "210", independent=True)
    await set_type(desk, "CASH", "bob", "ann")
    for _ in range(2):
        await order(desk, "alice", "sell 1 ABC 100")
    await order(desk, "bob", "buy 2 ABC 100", account="ann")
    await desk.do("DeclareDefault", prices=["ABC=100"], **BOB)
    assert await holds(desk, "mm1", "ann") == {"ABC": 2}
    assert await holds(desk, "bob") == {"USD": 10}
    assert not await desk.admin.amounts_owed()


@pytest.mark.slow
@pytest.mark.parametrize("anywhere", [sharded], indirect=True)
@pytest.mark.parametrize("is_held", [False, True])
async def test_a_cash_successor_pays_from_another_shard_unless_that_is_held(anywhere, is_held):  # noqa: F811
    desk = anywhere
    await desk.configure(hold_unsettled=is_held)
    await exposed(desk)
    await desk.go(12)
    await desk.shares("mm1", "ABC", 700)
    await desk.trade("mm2 mm1 700 ABC 100")
    await set_type(desk, "CASH")
    if is_held:
        await desk.refused("lacks 70000 USD of cash.*70000 USD on hold", "DeclareDefault", **AT_70)
        await desk.cash("mm1", "70000")
    await desk.do("DeclareDefault", **AT_70)
    assert lines(await on_shards(desk, "mm1"), "cash") == ["70000"] * is_held


@pytest.mark.slow
@pytest.mark.parametrize("anywhere", [sharded], indirect=True)
async def test_cash_on_hold_on_another_shard_is_no_margin_for_a_close_out(anywhere):  # noqa: F811
    desk = anywhere
    await desk.configure(hold_unsettled=True)
    await exposed(desk)
    await desk.go(12)
    await desk.shares("mm1", "ABC", 700)
    await desk.trade("mm2 mm1 700 ABC 100")
    await set_type(desk, "MARGIN")
    # 1,000 shares at 70 are worth 100 each, so they bring 30,000 of their margin of 50,000.
    await desk.refused("lacks 20000 USD of .*70000 USD on hold", "DeclareDefault", **AT_70)


@pytest.mark.slow
@pytest.mark.parametrize("anywhere", [sharded], indirect=True)
async def test_cash_on_hold_is_still_margin_on_its_own_shard(anywhere):  # noqa: F811
    desk = anywhere
    await desk.configure(hold_unsettled=True)
    await exposed(desk)
    await desk.go(12)
    await desk.cash("mm1", "60000")
    await set_type(desk, "MARGIN")
    await desk.trade("mm2 mm1 700 ABC 100")  # the short needs 35,000, and the close-out 20,000
    await desk.whole_round()
    await desk.do("DeclareDefault", **AT_70)
    assert lines(await on_shards(desk, "mm1"), "equity initial_margin") == [
        "40000 35000",
        "50000 50000",
    ]


async def test_a_recovery_in_an_outage_repays_the_others_on_its_day(desk):
    await desk.configure(default_cycle="T+0", interest={"USD": {"debit_bp": 3600}})
    await exposed(desk)
    async with outage_after_declaring(desk, **AT_70):
        await desk.cash("bob", "5000")
        await at(desk, 11)

    entries = await desk.rows("ListClearingEntries")
    assert {one.date for one in entries if one.detail == "assessment repaid"} == {"2040-01-09"}
    assert await holds(desk, "mm2") == {}
