"""The checks of a customer's request, each at its limit and one step beyond."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH, ACCOUNT_TYPE_MARGIN, Portfolio
from exchange.client import ClientError
from exchange.model.enums import KillScope, Standing
from exchange.model.market.instrument import Member
from exchange.model.money.clearing_holds import EXERCISED_PREFIX, HELD_THROUGH
from exchange.model.money.payments import Shortfall
from exchange.model.reject import TEXT, RejectReason
from exchange.model.store import namespaces as ns
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.rpc.access.credential_rule import CredentialChange
from exchange.rpc.catalogue import request_for
from exchange.services.funding import customer_requests
from exchange.services.funding.custodian_clients import SandboxCustodian
from exchange.services.funding.removal_and_erasure import unique_prefix
from tests.exchange.services.funding.fakes import error, units
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import (
    ACCOUNTS,
    ANNS_KEY,
    ANNS_SESSION,
    BOB,
    BROKER,
    HOUSE,
    ROOT,
    START_S,
    refuses,
)

HOME = ANN | {"asset": "USD", "address": "home"}


async def announce(sim, amount, **more):
    fields = ANN | {"asset": "USD", "amount": amount} | more
    return (await sim.call("CreateDeposit", ANNS_KEY, **fields)).payment


async def test_a_withdrawal_is_debited_audited_and_shown_with_its_fee(sim):
    sim.terms("USD", withdrawal_fee="5", deposit_fee="1", withdrawal_min="20")
    with refuses("max_fee: the fee is now 5 USD"):
        await sim.withdraw(100, max_fee="4.99")
    with refuses("below the minimum, 20 USD"):
        await sim.withdraw("19.99")
    with refuses("address: is required"):
        await sim.withdraw(100, address=" ")
    with refuses("request_id: is required"):
        await sim.withdraw(100, request_id="")
    with refuses("USD is paid on USD, not 'SEPA'"):
        await sim.withdraw(100, network="SEPA")
    with refuses("fails its IBAN checksum"):
        await sim.withdraw(100, address="DE89370400440532013001")
    made = await sim.withdraw(100, max_fee="5")
    assert (made.state, made.amount, made.fee, made.net_amount) == ("review", "100", "5", "95")
    assert sim.cash() == "900"
    assert sim.ctx.audited == [("withdrawal", f"{made.id} of alice/ann: review")]


async def test_the_whole_balance_can_leave_and_no_more(sim):
    with refuses("cannot withdraw 1000.01 USD: 1000 USD is available$"):
        await sim.withdraw("1000.01")
    await sim.withdraw(1000)
    held = [
        {"currency": "BTC", "withdrawal_hold": "1"},
        {"currency": "USD", "withdrawal_hold": "7"},
    ]
    sim.home.portfolio = Portfolio(balances=held)
    with refuses("0 USD is available, and 7 USD is on hold"):
        await sim.withdraw(1)


async def test_the_daily_limit_counts_live_withdrawals_of_the_asset_for_24_hours(sim):
    sim.terms("USD", daily_limit="100")
    first_ns = sim.clock.ns
    await sim.withdrawal("review", 60)
    await sim.withdrawal("completed", 10)
    await sim.withdrawal("canceled", 50)
    await sim.withdrawal("completed", 50, "BTC")
    await sim.withdrawal("completed", 50, **BOB)
    await announce(sim, "500")
    with refuses("amount: 30 USD is left of the limit of 100 USD"):
        await sim.withdraw("30.01")
    await sim.withdraw(30)
    sim.terms("USD", daily_limit="99")
    sim.clock.ns = first_ns + DAY_NS - 1
    with refuses("amount: 0 USD is left"):
        await sim.withdraw(59)
    sim.clock.ns = first_ns + DAY_NS
    await sim.withdraw(59)


async def test_open_and_daily_requests_are_limited_by_count(sim, monkeypatch):
    monkeypatch.setattr(customer_requests, "OPEN_MAX", 2)
    monkeypatch.setattr(customer_requests, "DAILY_MAX", 3)
    first_ns = sim.clock.ns
    first, second = await announce(sim, "1"), await announce(sim, "1")
    with refuses("at most 2 open deposits"):
        await announce(sim, "1")
    for payment in (first, second):
        await sim.call("CancelDeposit", id=payment.id)
    await announce(sim, "1")
    sim.clock.ns = first_ns + DAY_NS - 1
    with refuses("3 in 24 hours"):
        await announce(sim, "1")
    sim.clock.ns = first_ns + DAY_NS
    await announce(sim, "1")
    sim.clock.ns += 2 * DAY_NS
    with refuses("at most 2 open deposits"):
        await announce(sim, "1")


async def test_only_the_owners_verified_request_within_the_auto_limit_skips_review(sim):
    sim.terms("USD", auto_limit="30")
    for account in ("ann", "alice"):
        await sim.call("AddWithdrawalAddress", **HOME | {"account": account})
    sim.put(ns.CREDENTIAL_CHANGES, "alice/ann", None)
    sim.home.cash["alice/alice", "USD"] = sim.home.cash["venue/venue", "USD"] = units(100)
    assert (await sim.withdraw(1, BROKER, account="alice")).state == "approved"
    assert (await sim.withdraw(1, BROKER)).state == "review"
    assert (await sim.withdraw(1, ROOT)).state == "review"
    house = {"member": "venue", "account": "venue"}
    assert (await sim.withdraw(1, ANNS_SESSION._replace(**house), **house)).state == "review"
    sim.services.failures["VerifySecondFactor"] = error("FAILED_PRECONDITION")
    assert (await sim.withdraw(1)).state == "review"
    sim.services.failures["VerifySecondFactor"] = error("INVALID_CODE", "wrong code")
    with pytest.raises(ClientError, match="wrong code"):
        await sim.withdraw(1)
    assert (await sim.withdraw(27, ANNS_KEY)).state == "approved"
    assert (await sim.withdraw("0.01", ANNS_KEY)).state == "review"


@pytest.mark.parametrize(("asset", "state"), [("USD", "review"), ("BTC", "approved")])
async def test_during_a_stop_only_manual_withdrawals_go_to_review(sim, asset, state):
    sim.terms(asset, auto_limit="30")
    sim.put(ns.SHORTFALLS, f"{asset}/vault/custodian", Shortfall(1))
    assert (await sim.withdraw(1, asset=asset)).state == state


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (lambda sim: sim.terms("USD", withdrawals_paused=True), "are paused"),
        (lambda sim: sim.terms("USD", daily_limit="9"), "is left of the limit"),
        (lambda sim: sim.terms("USD", allow_list_only=True), "not on the allow-list"),
        (lambda sim: sim.terms("USD", network="SEPA"), "have just changed"),
        (lambda sim: sim.home.write(ns.ROLLBACKS, "clearing", b""), "are paused"),
    ],
)
async def test_a_change_during_the_check_of_the_code_still_applies(sim, change, problem):
    async def verify(_request):
        change(sim)

    sim.services.call = verify
    with refuses(problem):
        await sim.withdraw(10)
    assert sim.cash() == "1000"


async def test_a_refused_request_does_not_use_up_the_code(sim):
    for terms in ({"daily_limit": "9"}, {"allow_list_only": True}):
        sim.terms("USD", **terms)
        with refuses("limit|allow-list"):
            await sim.withdraw(10)
    assert not sim.services.sent("VerifySecondFactor")


async def test_a_retry_gets_the_original_unless_its_terms_differ(sim):
    sim.terms("USD", {"network": "ACH"})
    first = await sim.withdraw(1000, request_id="rent")
    assert await sim.withdraw(1000, request_id="rent") == first
    assert sim.cash() == "0"
    for change in ({"amount": 9}, {"asset": "BTC"}, {"address": "x"}, {"memo": "x"}):
        with refuses(f"was used for {first.id}, with other terms"):
            await sim.withdraw(**{"amount": 1000, "request_id": "rent"} | change)
    with refuses("with other terms"):
        await sim.withdraw(1000, request_id="rent", network="ACH")
    await sim.call("CancelWithdrawal", id=first.id)
    await sim.call("ErasePaymentDetails", **ANN)
    sim.terms("USD", network="SEPA")
    assert (await sim.withdraw(1000, request_id="rent", network="USD")).id == first.id


async def test_a_deposit_is_announced_once_and_only_to_the_manual_custodian(sim):
    sim.terms("USD", deposit_min="10", deposit_fee="1", withdrawal_fee="2")
    for fields, problem in (
        ({"amount": "9.99"}, "below the minimum"),
        ({"amount": "10", "asset": "BTC"}, "need no request"),
        ({"amount": "10", "asset": "BTC", "network": "ETH"}, "is paid on BTC"),
    ):
        with refuses(problem):
            await announce(sim, **fields)
    made = await announce(sim, "10", request_id="wire")
    assert (made.state, made.fee, sim.cash()) == ("pending", "1", "1000")
    sim.terms("USD", deposits_paused=True)
    assert await announce(sim, "10", request_id="wire") == made
    with refuses("deposits of USD are paused"):
        await announce(sim, "10")
    with refuses("deposits of USD are paused"):
        await sim.call("GetDepositAddress", asset="USD", **ANN)
    sim.terms("USD", custodian="gone")
    with refuses("gone, is not configured"):
        await sim.withdraw(1)


@pytest.mark.parametrize(
    ("table", "row", "problem"),
    [
        ("accounts", replace(ACCOUNTS[1], standing=Standing.DISABLED), "is disabled"),
        ("members", Member(1, "alice", Standing.DISABLED), "is disabled"),
        ("kill_switches", (KillScope.ACCOUNT, 2), "its kill switch"),
        ("kill_switches", (KillScope.MEMBER, 1), "its kill switch"),
        ("kill_switches", (KillScope.MARKET, 0), "the market's kill switch"),
        ("records", (ns.GATES, "2", b'{"status":"suspended"}', 1), "KYC status is suspended"),
        ("records", (ns.ACCOUNT_STOPS, "alice/ann", b"D1", 1), "was reversed"),
        ("records", (ns.DEFAULTERS, "alice", b"{}", 1), "until its default is paid"),
    ],
)
async def test_a_blocked_account_gets_no_request_or_claim_through(sim, table, row, problem):
    approved = await sim.withdrawal("approved")
    parts = list(sim.home.directory.parts())
    sim.home.directory.restore([*parts, replace(parts[0], **{table: [row]})])
    with refuses(problem):
        await sim.withdraw(1)
    with refuses(problem):
        await sim.review(approved, "claim")


async def test_a_request_names_the_callers_own_member(sim):
    with refuses("a member can name only itself"):
        await sim.withdraw(1, BROKER, **{key: HOUSE[key] for key in ANN})
    with refuses("member: is required"):
        await sim.withdraw(1, ROOT, member="")
    assert (await sim.withdraw(1, member="")).member == "alice"


async def test_a_change_of_credentials_holds_withdrawals_for_24_hours(sim):
    approved = await sim.withdrawal("approved")
    sim.put(ns.CREDENTIAL_CHANGES, "alice/ann", CredentialChange(START_S, "password", "", "ann"))
    listed = await sim.call("ListWithdrawalAddresses", **ANN)
    assert (listed.hold_end_time.seconds, listed.hold_reason) == (START_S + 86_400, "password")
    await announce(sim, "1")
    sim.clock.ns = (START_S + 86_399) * NS_PER_S
    for request in (sim.withdraw(1), sim.review(approved, "claim")):
        with refuses("until 2027-01-16 08:00 UTC, after a change of the account's password"):
            await request
    sim.clock.ns = (START_S + 86_400) * NS_PER_S
    await sim.withdraw(1)


@pytest.mark.parametrize(
    ("account_type", "debt", "owed"),
    [
        (0, {"balances": [{"currency": "EUR", "cash": "-1"}]}, "EUR"),
        (ACCOUNT_TYPE_CASH, {"balances": [{"currency": "EUR", "cash": "-1"}]}, "EUR"),
        (ACCOUNT_TYPE_MARGIN, {"balances": [{"currency": "EUR", "cash": "-1"}]}, ""),
        (ACCOUNT_TYPE_MARGIN, {"balances": [{"currency": "EUR", "call_deadline": {}}]}, "EUR"),
        (0, {"holdings": [{"symbol": "FLAT"}, {"symbol": "ABC", "qty": -1}]}, "ABC"),
        (ACCOUNT_TYPE_CASH, {"holdings": [{"symbol": "ABC", "qty": -1}]}, ""),
    ],
)
async def test_a_debt_on_any_shard_bars_withdrawals(sim, account_type, debt, owed):
    sim.add_shard("east").portfolio = Portfolio(limits={"account_type": account_type}, **debt)
    if owed:
        with refuses(f"alice/ann owes {owed}; cover that first"):
            await sim.withdraw(1)
    else:
        await sim.withdraw(1)


async def test_only_what_the_home_shard_lacks_is_moved_there(sim):
    for name, cash in (("empty", 0), ("east", 30), ("west", 30), ("south", 30)):
        sim.add_shard(name).cash["alice/ann", "USD"] = units(cash)
    made = await sim.withdraw(1040)
    assert sim.services.transfers == [("east", "home", "30", "USD"), ("west", "home", "10", "USD")]
    # The fake moves nothing, as if the money had been spent meanwhile.
    assert (made.state, made.note) == ("failed", "the funds were no longer available")
    sim.shards[1].is_down = True
    with refuses("shard empty is down"):
        await sim.withdraw(1)


@pytest.mark.parametrize(
    ("reason", "text"),
    [("AWAITS_CLEARING", ""), ("INSUFFICIENT_BALANCE", ": clearing has yet to see trade 7")],
)
async def test_a_debit_that_waits_for_clearing_is_an_error(sim, reason, text):
    sim.home.failures["cash"] = error(reason, TEXT[RejectReason[reason]] + text)
    with refuses("has failed, so ask again with a new request_id") as caught:
        await sim.withdraw(1)
    assert caught.value.reason == reason


@pytest.mark.parametrize(("trade", "exercise", "seconds"), [(7, 0, 0), (8, 0, 3), (7, 1, 3)])
async def test_a_request_waits_up_to_3_s_for_clearing(sim, trade, exercise, seconds):
    east = sim.add_shard("east")
    east.last_trade_id = trade
    sim.put(ns.CLEARING_PROGRESS, HELD_THROUGH, b"7", east)
    if exercise:
        sim.put(ns.CLEARING_PROGRESS, f"{EXERCISED_PREFIX}1", b"1", east)
    before = sim.clock.monotonic()
    await sim.withdraw(1)
    assert sim.clock.monotonic() - before == pytest.approx(seconds, abs=0.05)


async def test_a_new_address_works_after_its_delay_which_a_repeat_does_not_restart(sim):
    sim.terms("USD", address_delay_hours=2)
    usable_ns = sim.clock.ns + 7200 * NS_PER_S
    for _ in range(2):
        added = (await sim.call("AddWithdrawalAddress", ANNS_SESSION, label="me", **HOME)).address
        assert added.usable_time.ToNanoseconds() == usable_ns
    assert (added.network, added.label) == ("USD", "me")
    sim.clock.ns = usable_ns - 1
    with refuses("is new, and can be used after 2027-01-15 10:00 UTC"):
        await sim.withdraw(1, ANNS_KEY)
    sim.clock.ns = usable_ns
    await sim.withdraw(1, ANNS_KEY)
    with refuses("not on the allow-list"):
        await sim.withdraw(1, ANNS_KEY, memo="other")


async def test_who_may_add_an_address_and_how_many(sim, monkeypatch):
    monkeypatch.setattr(customer_requests, "ADDRESSES_MAX", 1)
    with refuses("an API key cannot add"):
        await sim.call("AddWithdrawalAddress", ANNS_KEY, **HOME)
    with refuses("only the owner of alice/ann"):
        await sim.call("AddWithdrawalAddress", BROKER._replace(credential="session"), **HOME)
    sim.services.failures["VerifySecondFactor"] = error("FAILED_PRECONDITION")
    with refuses("needs an authenticator"):
        await sim.call("AddWithdrawalAddress", ANNS_SESSION, **HOME)
    added = await sim.call("AddWithdrawalAddress", ROOT._replace(credential="session"), **HOME)
    assert not added.address.HasField("usable_time")
    with refuses("holds 1 addresses"):
        await sim.call("AddWithdrawalAddress", **HOME | {"address": "second"})
    with refuses("has no entry"):
        await sim.call("RemoveWithdrawalAddress", id=added.address.id, member="alice")


async def test_staff_hold_withdrawals_by_adding_a_new_address_for_a_customer(sim):
    await sim.call("AddWithdrawalAddress", ANNS_SESSION, **HOME)
    await sim.call("AddWithdrawalAddress", **HOME)
    await sim.call("AddWithdrawalAddress", **HOME | {"account": "alice"})
    assert sim.keys(ns.CREDENTIAL_CHANGES) == []
    await sim.call("AddWithdrawalAddress", **HOME | {"address": "new"})
    assert sim.keys(ns.CREDENTIAL_CHANGES) == ["alice/ann"]
    concerns = sim.servicer.concerns_customer
    assert concerns(request_for("AddWithdrawalAddress", **ANN))
    assert not concerns(request_for("AddWithdrawalAddress", member="alice"))
    with refuses("member: is required"):
        concerns(request_for("AddWithdrawalAddress"))


async def test_a_customer_cancels_only_an_own_payment_that_has_not_left(sim):
    for key, rpc, account in (
        (await sim.withdrawal("review", **HOUSE), "CancelWithdrawal", ""),
        (await sim.withdrawal("review", **BOB), "CancelWithdrawal", "ann"),
        (await sim.deposit("pending", account_id=0), "CancelDeposit", "ann"),
        (await sim.deposit("pending"), "CancelWithdrawal", "ann"),
        ("\0", "CancelWithdrawal", "ann"),
    ):
        with refuses("there is no payment"):
            await sim.call(rpc, ANNS_KEY, id=key, account=account)
    for key, rpc in (
        (await sim.withdrawal("sending"), "CancelWithdrawal"),
        (await sim.deposit("review"), "CancelDeposit"),
        (await sim.deposit("pending", reference="tx"), "CancelDeposit"),
    ):
        with refuses("can no longer be canceled"):
            await sim.call(rpc, ANNS_KEY, id=key)
    key = await sim.withdrawal("approved", 100, fee=5, note="waits", handler="rita")
    for _ in range(2):
        canceled = (await sim.call("CancelWithdrawal", ANNS_KEY, id=key, **ANN)).payment
        assert (canceled.state, canceled.note, canceled.handler) == ("canceled", "", "")
        assert sim.cash() == "990"


async def test_two_concurrent_requests_with_one_id_make_one_withdrawal(sim):
    async def retry_during_the_check(_request):
        del sim.services.call
        await sim.review((await sim.withdraw(10, request_id="rent")).id, "approve")

    sim.services.call = retry_during_the_check
    assert (await sim.withdraw(10, request_id="rent")).state == "approved"
    assert sim.cash() == "990"


async def test_the_sandbox_credits_a_deposit_at_once(sim):
    sim.payouts.custodians["sandbox"] = SandboxCustodian()
    sim.terms("USD", custodian="sandbox")
    made = await announce(sim, "5")
    assert (made.state, made.address, sim.cash()) == ("completed", "", "1005")


async def test_a_sub_account_makes_no_payments(sim):
    sim.put(ns.SUB_ACCOUNTS, "alice/ann", ["ann.bot"])
    parts = list(sim.home.directory.parts())
    added = replace(parts[0], accounts=[replace(ACCOUNTS[1], account_id=5, name="ann.bot")])
    sim.home.directory.restore([*parts, added])
    with refuses("ann.bot is a sub-account; use the main account, ann"):
        await announce(sim, "5", account="ann.bot")


async def test_a_request_sees_terms_that_were_just_logged(sim):
    terms = sim.terms("USD")
    sim.home.write(ns.ASSETS, "USD", msgspec.json.encode(replace(terms, deposits_paused=True)))
    with refuses("are paused"):
        await announce(sim, "5")


async def test_an_address_is_checked_before_it_is_listed_and_removed_alone(sim):
    with refuses("fails its IBAN checksum"):
        await sim.call("AddWithdrawalAddress", **HOME | {"address": "DE89370400440532013001"})
    for name in ("home", "work"):
        added = await sim.call("AddWithdrawalAddress", **HOME | {"address": name})
    await sim.call("RemoveWithdrawalAddress", id=added.address.id, **ANN)
    listed = await sim.call("ListWithdrawalAddresses", **ANN)
    assert [row.address for row in listed.addresses] == ["home"]
    assert (sim.ctx.notices, sim.store.purges) == ([], 0)


def test_the_log_gets_the_shortest_unique_prefix_of_an_address_id():
    ids = ["abc", "abd", "axy", "bcd"]
    assert [unique_prefix(key, ids) for key in ids] == ["abc", "abd", "ax", "b"]


async def test_the_smallest_unit_counts_in_a_limit_and_between_shards(sim):
    least = "0.000000000000000001"
    sim.terms("BTC", decimals=18, daily_limit=least)
    with refuses("is left of the limit"):
        await sim.withdraw(1, asset="BTC")
    sim.home.cash["alice/ann", "BTC"], sim.add_shard("east").cash["alice/ann", "BTC"] = 0, 1
    await sim.withdraw(least, asset="BTC")
    assert sim.services.transfers == [("east", "home", least, "BTC")]
