"""Options are adjusted as the OCC does. ABC is at 100 and XYZ at 25.

The 3:1 split of a 60 call is from the OCC's notice of 9 January 2006, the 1:1 spin-off from the
Options Industry Council's FAQ, and the threshold from the November 2012 supplement to the OCC's
disclosure document. The other values are worked by hand.
"""

from __future__ import annotations

import json
import sqlite3
from contextlib import closing
from datetime import timedelta
from decimal import Decimal
from unittest import mock

import pytest

from exchange.client import ClientError, SeqNotAvailableError
from exchange.client.errors import Fault
from exchange.client.messages import AccountLimits, Instrument
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import DELIVERABLES
from exchange.services.runtime import Shard
from tests.exchange.services.clearing.rig import Desk, january, open_desk
from tests.exchange.services.clearing.test_fences import at, holds, order, waits_for
from tests.exchange.services.clearing.test_operator_guards import run
from tests.exchange.services.clearing.test_outage import restart
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_risk_model import account, exercise
from tests.exchange.services.test_sharded import both

EXPIRY = january(19, 21)
slow = pytest.mark.slow


async def terms(desk, symbol="C"):
    listed = await desk.admin.get_instrument(symbol)
    option = listed.option
    shares = [f"{listed.contract_multiplier} {option.underlying}"]
    shares += [f"{one.qty} {one.symbol}" for one in option.also_delivers]
    return f"{' + '.join(shares)} at {option.strike_price / 10**9:g}"


async def covered_call(desk, strike="100", holder_cash="10300"):
    """Alice holds the call, and bob has nothing but its cover."""
    await desk.option("C", strike)
    await account(desk, "alice", "cash", holder_cash)
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 3")
    await desk.cash("bob", "-301")


async def spin_off(desk, day=9, ratio="1", share="ABC", new="XYZ"):
    await desk.announce(share, "spin_off", day, ratio=ratio, new_symbol=new)


async def test_a_whole_split_multiplies_contracts_limits_and_lots(desk):
    await desk.option("C", "60")
    limits = AccountLimits(account_type="ACCOUNT_TYPE_MARGIN", max_position=2)
    await desk.admin.set_account_limits("alice", "alice", limits)
    await desk.cash("alice", "9000")
    await desk.trade("alice bob 2 C 41")
    await desk.of("alice").call("ExerciseOption", symbol="C", qty="1", abandon=True)
    assert not await order(desk, "mm1", "buy 3 C 39", tif="GTC")
    await desk.announce("ABC", "split", 9, ratio="3:1")
    assert await terms(desk) == "100 ABC at 20"
    assert await holds(desk, "alice") == {"USD": 800, "C": 6}
    assert await desk.lots("alice") == ["C 6 8200"]
    assert await desk.obligations(member="alice") == ["alice C 6 -8200"]
    with pytest.raises(ClientError, match="final"):
        await desk.admin.bust_trade(1, "error")
    assert await order(desk, "alice", "buy 1 C 13") == R.POSITION_LIMIT_EXCEEDED
    assert not await order(desk, "alice", "sell 6 C 13")
    assert (await holds(desk, "alice"))["C"] == 6  # the bid was canceled
    await desk.go(20)
    assert await holds(desk, "alice") == {"USD": 800 - 6000, "ABC": 300}


async def test_an_old_call_hedges_new_standard_calls_after_a_split_by_hand(desk):
    await desk.option("C", "100")
    await account(desk, "alice", "margin", "700")
    await desk.trade("alice mm1 1 C 3")
    await desk.venue.stop("clearing")
    await desk.admin.close_session("ABC")
    await desk.admin.apply_ex_date("ABC", "by hand", ratio=(2, 1))
    await desk.admin.open_session("ABC")
    await restart(desk)
    await desk.option("NEW", "50")
    assert await order(desk, "alice", "sell 3 NEW 3") == R.INSUFFICIENT_MARGIN
    assert not await order(desk, "alice", "sell 2 NEW 3")


@slow
async def test_an_option_that_staff_have_retired_holds_up_no_split(desk):
    await desk.option("C", "100")
    await desk.trade("alice bob 1 C 3")
    retired = Instrument(symbol="C", status="INSTRUMENT_STATUS_RETIRED")
    await desk.admin.update_instrument(retired, ["status"])
    await desk.announce("ABC", "split", 9, ratio="2:1")
    assert not await order(desk, "alice", "buy 1 ABC 50")


@slow
async def test_a_split_in_the_expiry_delay_divides_the_fixed_value(desk):
    await desk.option("C", "50")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 2 C 50")
    await desk.of("alice").call("ExerciseOption", symbol="C", qty="1", abandon=True)
    await desk.trade("mm1 mm2 1000 ABC 102")
    await desk.go(EXPIRY + timedelta(minutes=1))
    await desk.announce("ABC", "split", 19, ratio="3:1")
    assert await terms(desk) == "100 ABC at 16.67"
    assert (await holds(desk, "alice"))["C"] == 6
    await desk.go(20)
    assert await holds(desk, "alice") == {"USD": -10_000 + 5200}


@slow
async def test_a_strike_is_not_rounded_beyond_the_cash_that_secures_it(desk):
    await desk.option("P", "110", "put")
    await account(desk, "bob", "cash", "11000")
    await desk.trade("alice bob 1 P 10")
    await desk.cash("bob", "-1000")
    await desk.announce("ABC", "split", 9, ratio="3:1")
    assert await terms(desk, "P") == "100 ABC at 36.66"
    await desk.go(20)
    assert await holds(desk, "bob") == {"ABC": 300}


@slow
@pytest.mark.parametrize(("ratio", "contracts", "paid"), [("2:1", 2, 0), ("5:4", 1, 200)])
async def test_a_multiplier_stays_within_what_prices_in_cents_allow(desk, ratio, contracts, paid):
    await desk.option("C", "90", price_decimals=2)
    await desk.trade("alice bob 1 C 10")
    await desk.announce("ABC", "split", 9, ratio=ratio)
    assert (await desk.admin.get_instrument("C")).contract_multiplier == 100
    assert await holds(desk, "alice") == {"C": contracts, "USD": paid - 1000}


async def test_a_spin_off_joins_the_deliverable(desk):
    await covered_call(desk)
    await spin_off(desk)
    assert await terms(desk) == "100 ABC + 100 XYZ at 100"
    assert await order(desk, "bob", "sell 1 XYZ 25") == R.INSUFFICIENT_POSITION
    await desk.trade("mm1 mm2 1000 XYZ 35")
    await desk.go(20)
    assert await holds(desk, "alice") == {"ABC": 100, "XYZ": 100}  # worth 1,000 more than it paid
    assert await holds(desk, "bob") == {"USD": 10_000}
    assert await desk.lots("alice") == ["ABC 100 6819", "XYZ 100 3181"]
    assert not await desk.admin.list_records(DELIVERABLES)
    await lose_database(desk)


@slow
@pytest.mark.parametrize("is_early", [False, True])
async def test_in_cash_it_pays_the_value_of_both_and_a_writer_sells_either(desk, is_early):
    await covered_call(desk, "10", "300")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await spin_off(desk)
    await desk.trade("mm1 mm2 1000 XYZ 50")
    await (exercise(desk, "alice", "C") if is_early else desk.go(20))
    await desk.idle()
    assert await holds(desk, "alice") == {"ABC": 100, "XYZ": 80}  # 7,500 + 5,000 - 1,000
    assert await holds(desk, "bob") == {"XYZ": 20}


@slow
async def test_a_put_needs_both_shares_early_and_at_expiry(desk):
    await desk.option("P", "110", "put")
    await account(desk, "alice", "cash", "3000")
    await desk.shares("alice", "ABC", 300)
    await desk.trade("alice bob 3 P 10")
    await spin_off(desk)
    await desk.shares("alice", "XYZ", -1)
    with pytest.raises(ClientError, match="needs 300 XYZ, 299 available"):
        await exercise(desk, "alice", "P", "3")
    await exercise(desk, "alice", "P")
    await desk.go(20)
    assert await holds(desk, "alice") == {"USD": 2 * 11_000 + 1000, "ABC": 100, "XYZ": 99}


@slow
async def test_the_deliverable_follows_later_actions_on_either_share(desk):
    for symbol, price in (("SUB", "6"), ("BIG", "50")):
        await desk.add(symbol, "equity", price)
    await covered_call(desk, "90")
    await spin_off(desk)
    assert "also delivers 100 XYZ" in await run(desk.venue, "instrument show C")
    steps = [
        ("XYZ split ratio=2:1", "100 ABC + 200 XYZ at 90"),
        ("XYZ spin_off ratio=1:3 new_symbol=SUB", "100 ABC + 200 XYZ + 66 SUB at 89.96"),
        ("ABC split ratio=2:1", "200 ABC + 200 XYZ + 66 SUB at 44.98"),
        ("XYZ special_dividend amount=0.5", "200 ABC + 200 XYZ + 66 SUB at 44.48"),
        ("XYZ merger ratio=1:5 new_symbol=BIG", "200 ABC + 66 SUB + 40 BIG at 44.48"),
        ("SUB write_off", "200 ABC + 40 BIG at 44.48"),
        ("ABC merger amount=40", "40 BIG at 22.4"),
    ]
    for step, wanted in steps:
        symbol, kind, *more = step.split()
        await desk.announce(symbol, kind, 9, **dict(one.split("=") for one in more))
        assert await terms(desk) == wanted, step
    await desk.go(20)
    assert await holds(desk, "bob") == {"USD": 9000}
    assert await holds(desk, "alice") == {"USD": 10_000 - 896, "BIG": 40}


@slow
async def test_an_event_on_the_new_share_fences_the_option(desk):
    await covered_call(desk, "90")
    await spin_off(desk, 10)
    await desk.announce("XYZ", "split", 11, ratio="1:4")
    await desk.go(10)
    await desk.venue.stop("clearing")
    await at(desk, 11)
    await waits_for("the corporate action on XYZ", desk.cash("alice", "-1"))
    assert await order(desk, "mm1", "buy 1 C 3", tif="IOC") == R.INSTRUMENT_HALTED
    await restart(desk)
    await desk.venue.stop("clearing")
    await desk.admin.close_session("XYZ")
    await desk.admin.apply_ex_date("XYZ", "by hand", ratio=(2, 1))
    await waits_for("the corporate action on C", desk.cash("alice", "-1"))
    await at(desk, 20)
    await restart(desk)
    assert await holds(desk, "alice") == {"USD": 1000, "ABC": 100, "XYZ": 50}


@slow
async def test_the_price_at_expiry_follows_each_share(desk):
    for symbol in "CD":
        await desk.option(symbol, "100")
        await desk.trade(f"alice bob 1 {symbol} 3")
    await desk.configure(instruments={name: {"cash_settled": True} for name in "CD"})
    await spin_off(desk)
    await desk.trade("mm1 mm2 1000 ABC 76")
    await desk.trade("mm1 mm2 1000 ABC 77")
    await desk.go(EXPIRY + timedelta(minutes=1))
    await desk.admin.set_phase("XYZ", "closing_auction")
    await desk.trade("mm1 mm2 1000 XYZ 27")
    await desk.admin.set_phase("XYZ", "closed")
    await desk.admin.bust_trade(4, "error")
    assert "its deliverable at 110" in await desk.do("SetFinalPrice", symbol="D", price="110")
    await desk.go(20)
    assert await holds(desk, "alice") == {"USD": -600 + 300 + 1000}


@pytest.mark.promise(
    "back-office/outages.md", "No corporate action leaves the covered writer of a call short"
)
@slow
@pytest.mark.parametrize(
    ("strike", "kind", "more", "wanted"),
    [
        ("90", "spin_off", {"ratio": "1", "new_symbol": "XYZ"}, "100 ABC at 65"),
        ("20", "spin_off", {"ratio": "1", "new_symbol": "XYZ"}, "100 ABC + 100 XYZ at 20"),
        ("90", "merger", {"ratio": "2", "new_symbol": "XYZ", "amount": "50"}, "200 XYZ at 20"),
        ("20", "special_dividend", {"amount": "30", "pay_date": "2040-01-10"}, "100 ABC at 0.01"),
    ],
)
async def test_the_ratio_method_leaves_a_cash_account_covered(desk, strike, kind, more, wanted):
    await desk.configure(option_adjustment="ratio")
    await covered_call(desk, strike)
    await desk.announce("ABC", kind, 9, **more)
    assert await terms(desk) == wanted
    await desk.go(20)
    left = await holds(desk, "bob")
    assert left.pop("USD") + 25 * left.pop("XYZ", 0) == 100 * int(strike)
    assert not left


async def test_a_special_dividend_under_the_threshold_changes_nothing(desk):
    for symbol, size in (("C", 100), ("MINI", 10), ("JUMBO", 1000)):
        await desk.option(symbol, "100", contract_multiplier=size)

    async def strikes():
        return [(await terms(desk, symbol)).split()[-1] for symbol in ("C", "MINI", "JUMBO")]

    await desk.announce("ABC", "special_dividend", 9, amount="0.10")
    assert await strikes() == ["100", "100", "99.9"]
    await desk.announce("ABC", "special_dividend", 10, amount="0.125")
    await desk.go(10)
    assert await strikes() == ["99.875", "99.875", "99.775"]


@slow
async def test_the_edition_chooses_the_method_unless_one_is_stated(tmp_path):
    async with open_desk(tmp_path, edition="0.4") as desk:
        await desk.option("C", "96")

        async def split(day):
            await desk.announce("ABC", "split", day, ratio="2:1")
            await desk.go(day)
            return await terms(desk)

        assert await split(10) == "200 ABC at 48"
        await run(desk.venue, "edition set 0.6 --yes")
        assert await split(11) == "200 ABC at 24"
        await desk.configure(option_adjustment="ratio")
        assert await split(12) == "400 ABC at 12"
        await desk.configure(option_adjustment=None)
        assert await split(13) == "400 ABC at 6"


def forget_what_was_stated(desk):
    """Make the books' head what release 0.4.0 stored."""
    with closing(sqlite3.connect(desk.path / "services/clearing/store.sqlite")) as db, db:
        db.execute(
            "UPDATE clearing_state SET body = json_remove(body, '$.states_adjustment') "
            "WHERE kind = 'head'"
        )


@slow
@pytest.mark.usefixtures("without_fences")
@pytest.mark.parametrize(
    ("stated", "store", "method"),
    [
        (["ratio"], "new", "ratio"),
        (["ratio"], "released", "ratio"),
        (["ratio", None], "released", "deliverable"),
        ([], "released", "deliverable"),
        ([], "pruned", "ratio"),
    ],
)
async def test_a_method_stated_under_rules_11_outlasts_the_edition(desk, stated, store, method):
    events = Shard.events

    def pruned(shard, after, **options):
        if after == 0 and store == "pruned":
            raise SeqNotAvailableError(Fault("OUT_OF_RANGE", "SEQ_NOT_AVAILABLE", "pruned"))
        return events(shard, after, **options)

    async def in_force():
        return json.loads((await desk.call("GetClearingRules")).rules_json)["option_adjustment"]

    for one in stated:
        await desk.configure(option_adjustment=one)
    await desk.configure(call_minutes=30)
    await desk.venue.stop("clearing")
    if store != "new":
        forget_what_was_stated(desk)
    await desk.admin.upgrade_rules()
    await desk.admin.set_edition("0.6")
    with mock.patch.object(Shard, "events", pruned):
        await restart(desk)
    assert await in_force() == method
    if store != "pruned":
        await lose_database(desk)
        assert await in_force() == method


@slow
async def test_a_venue_file_keeps_its_method_when_it_changes_the_edition(tmp_path):
    async with open_desk(tmp_path, edition="0.4") as desk:
        (file := tmp_path / "v.toml").write_text(
            'edition = "0.6"\n[clearing]\noption_adjustment = "ratio"\n'
        )
        await run(desk.venue, f"apply -f {file} --yes")
        await desk.option("C", "96")
        await desk.announce("ABC", "split", 9, ratio="2:1")
        assert await terms(desk) == "200 ABC at 48"


@slow
async def test_no_action_takes_open_options_to_another_shard(tmp_path):
    async with both(tmp_path, "clearing", each=["marketdata"]) as v:
        desk = Desk(tmp_path, v.admin, v.client)
        await desk.option("C", "90")
        await desk.trade("alice bob 2 C 3")
        for kind in ("merger", "spin_off"):
            with pytest.raises(ClientError, match="C cannot deliver XYZ, which is on another"):
                await desk.announce("ABC", kind, 1, new_symbol="XYZ", ratio="1")
        await v.admin.move_symbol("XYZ", "s1")
        await desk.announce("ABC", "spin_off", 1, ex_date="today", new_symbol="XYZ", ratio="1")
        assert await terms(desk) == "100 ABC + 100 XYZ at 90"
        with pytest.raises(ClientError, match="option C must stay"):
            await v.admin.move_symbol("XYZ", "s2")
        await desk.reconcile()


@slow
async def test_a_merger_waits_for_an_acquirer_that_has_left_the_shard(tmp_path):
    async with open_desk(tmp_path, start=both, each=["marketdata"]) as desk:
        await desk.announce("ABC", "merger", 10, new_symbol="XYZ", ratio="4")
        await desk.option("C", "90")
        await desk.trade("alice bob 2 C 3")
        await desk.go(10)
        assert "the merger of ABC, action 1 waits" in await run(desk.venue, "clearing status")
        await desk.admin.move_symbol("XYZ", "s1")
        await desk.do("RetryClearingCommands")
        assert await terms(desk) == "400 XYZ at 22.5"


@slow
async def test_a_close_out_in_the_expiry_delay_pays_what_was_cut_off_before(desk):
    await desk.configure(option_adjustment="ratio")
    await desk.option("C", "90")
    await desk.trade("alice bob 2 C 10")
    await desk.of("alice").call("ExerciseOption", symbol="C", qty="1", abandon=True)
    await desk.go(EXPIRY + timedelta(minutes=1))
    await desk.announce("ABC", "split", 19, ratio="1:8")
    await desk.announce("ABC", "merger", 19, new_symbol="XYZ", ratio="1:20", amount="0.000001")
    assert await holds(desk, "alice") == {"USD": -2000 + 1000}


@slow
async def test_a_writer_who_pays_in_shares_keeps_the_cash_for_its_commission(desk):
    await desk.option("C", "90")
    await desk.admin.create_account("bob", "client")
    await desk.admin.adjust_position("bob", "client", "ABC", 100, price="90", reason="delivery")
    await desk.configure(
        commissions={"bob": {"minimum": "5"}}, instruments={"C": {"cash_settled": True}}
    )
    await desk.go(19)
    await desk.admin.set_price_protection("C", 0)
    await desk.client("bob").submit_order("C", "sell", 1, "10", account="client")
    assert not await order(desk, "alice", "buy 1 C 10")
    await desk.go(20)
    assert await holds(desk, "bob", "client") == {"USD": 95, "ABC": 99}


@slow
@pytest.mark.parametrize("is_by_hand", [False, True])
async def test_a_false_close_does_not_set_cash_in_lieu(desk, is_by_hand):
    await desk.shares("alice", "ABC", 1)
    await desk.admin.set_phase("ABC", "closing_auction")
    for member, side in (("mm1", "buy"), ("mm2", "sell")):
        assert not await order(desk, member, f"{side} 1 ABC 109")
    await desk.admin.set_phase("ABC", "closed")
    (valuation,) = await desk.admin.valuations(["ABC"])
    assert Decimal(valuation.price) < 109
    if is_by_hand:
        await desk.admin.split_instrument("ABC", 1, 2, "by hand")
    else:
        await desk.announce("ABC", "split", 9, ratio="1:2")
    assert await holds(desk, "alice") == {"USD": Decimal(valuation.price)}
