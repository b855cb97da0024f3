"""What the venue sends an automatic custodian, when, and what it makes of the answers."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from exchange.model.enums import InstrumentStatus
from exchange.model.money.payments import Shortfall
from exchange.model.store import namespaces as ns
from exchange.model.store.shard_moves import MoveDrift, TransferTotal
from exchange.services.funding.custodian_clients import SandboxCustodian, WithdrawalOutcome
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import refuses, withdrawal_id

SUSPENDED = b'{"status":"suspended"}'
MISTYPED = "DE89370400440532013001"


def pause(sim):
    sim.terms("BTC", withdrawals_paused=True)


def lose_money(sim):
    sim.put(ns.SHORTFALLS, "BTC/vault/custodian", Shortfall(1))


def block(sim):
    sim.put(ns.GATES, "2", SUSPENDED)


def stop(sim):
    sim.put(ns.ACCOUNT_STOPS, "alice/ann", b"D1")


@pytest.mark.parametrize(
    ("before", "status", "after", "reference", "cash"),
    [
        ({"state": "sending"}, "completed", "completed", "new", "990"),
        ({"state": "sending"}, "pending", "sending", "new", "990"),
        ({"state": "sending"}, "failed", "failed", "", "1000"),
        ({"state": "sending"}, "absent", "sending", "", "990"),
        ({"state": "unknown"}, "pending", "unknown", "", "990"),
        ({"state": "unknown"}, "absent", "review", "", "990"),
        ({"state": "unknown", "is_approved": True}, "absent", "approved", "", "990"),
        ({"state": "unknown", "address": ""}, "absent", "unknown", "", "990"),
        ({"state": "completed"}, "completed", "completed", "new", "990"),
        ({"state": "completed", "reference": "old"}, "completed", "completed", "old", "990"),
        ({"state": "completed"}, "pending", "completed", "", "990"),
        ({"state": "canceled"}, "failed", "canceled", "", "1000"),
        ({"state": "canceled"}, "completed", "completed", "new", "990"),
    ],
)
async def test_a_custodians_status_moves_a_withdrawal(
    sim, *, before, status, after, reference, cash
):
    key = await sim.withdrawal(asset="BTC", **before)
    got = await sim.books.exclusively(
        partial(sim.payouts.apply, WithdrawalOutcome(key, status, "new"))
    )
    assert (got.state, got.reference, sim.cash("BTC")) == (after, reference, cash)
    is_debited_again = (before["state"], after) == ("canceled", "completed")
    assert len(sim.ctx.notices) == is_debited_again


async def test_an_answer_without_a_reference_keeps_the_earlier_one(sim):
    key = await sim.withdrawal("sending", asset="BTC", reference="old")
    for status in ("pending", "completed"):
        await sim.report({"type": "withdrawal", "id": key, "status": status})
        assert (await sim.get(key)).reference == "old"


@pytest.mark.parametrize(
    ("cause", "fields", "verbs", "state"),
    [
        (None, {}, ["send"], "completed"),
        (None, {"state": "unknown"}, ["status"], "review"),
        (pause, {}, ["status"], "sending"),
        (lose_money, {}, ["status"], "sending"),
        (block, {}, ["status"], "sending"),
        (stop, {}, ["cancel"], "failed"),
        (lambda sim: sim.home.write(ns.ROLLBACKS, "x", b""), {}, ["status"], "sending"),
        (None, {"address": ""}, ["status", "cancel"], "failed"),
        (None, {"address": MISTYPED}, ["status", "cancel"], "failed"),
    ],
)
async def test_the_instruction_for_a_withdrawal_that_never_arrived(
    sim, cause, fields, verbs, state
):
    key = await sim.withdrawal(**{"state": "sending", "asset": "BTC"} | fields)
    if cause:
        cause(sim)
    await sim.turn("keep_sending")
    assert (sim.wallet.verbs, await sim.state(key)) == (verbs, state)
    assert ("custody-vault" in sim.alarms) == (cause is block)


async def test_a_withdrawal_that_its_custodian_has_is_only_polled(sim):
    blocked = await sim.withdrawal("sending", asset="BTC")
    lost_address = await sim.withdrawal("sending", asset="BTC", address="")
    sim.wallet.states = dict.fromkeys([blocked, lost_address], "pending")
    block(sim)
    await sim.turn("keep_sending")
    assert (sim.wallet.verbs, sim.alarms) == (["status", "status"], {})


async def test_a_pause_of_one_network_holds_only_its_instructions(sim):
    sim.terms("BTC", {"network": "ETH", "withdrawals_paused": True})
    for network in ("BTC", "ETH"):
        await sim.withdrawal("sending", asset="BTC", network=network)
    await sim.turn("keep_sending")
    assert sim.wallet.verbs == ["send", "status"]


@pytest.mark.parametrize(
    ("cause", "note"),
    [
        (pause, "withdrawals of BTC are paused"),
        (lose_money, "wait until the venue has reconciled custody"),
        (block, "KYC status is suspended"),
        (stop, "was reversed"),
        (lambda sim: sim.put(ns.START_HOLDS, "BTC/vault", b""), "after the venue's restart"),
        (lambda sim: sim.put(ns.CAUSELESS, "x", b"dividend"), "after a restore"),
    ],
)
async def test_a_refused_hand_over_becomes_the_withdrawals_note(sim, cause, note):
    key = await sim.withdrawal("approved", asset="BTC")
    cause(sim)
    await sim.turn("keep_sending")
    noted = await sim.get(key)
    assert (noted.state, sim.wallet.verbs) == ("approved", ["status"])
    assert note in noted.note
    await sim.turn("keep_sending")
    assert await sim.get(key) == noted


async def test_a_removed_or_invalid_address_is_not_paid(sim):
    added = await sim.call("AddWithdrawalAddress", asset="USD", address="home", **ANN)
    removed, other = [await sim.withdrawal("approved", address=x) for x in ("home", MISTYPED)]
    await sim.call("RemoveWithdrawalAddress", id=added.address.id, **ANN)
    for key, problem in ((removed, "was removed from the allow-list"), (other, "is not valid")):
        with refuses(f"{key} is not paid: its address {problem}"):
            await sim.review(key, "claim")


async def test_an_unfinished_withdrawal_is_sent_again_every_30_s_or_once_it_is_stopped(sim):
    sim.wallet.first_status = "pending"
    await sim.withdrawal("sending", asset="BTC")
    for seconds, sends in ((0, 1), (29, 1), (1, 2)):
        sim.clock.advance(seconds)
        assert await sim.turn("keep_sending") == 0.5
        assert sim.wallet.verbs == ["send"] * sends
    stop(sim)
    await sim.turn("keep_sending")
    assert sim.wallet.verbs[2:] == ["cancel"]


@pytest.mark.parametrize(
    ("namespace", "key", "value"),
    [(ns.START_HOLDS, "BTC/vault", b""), (ns.SHORTFALLS, "BTC/vault/custodian", Shortfall(1))],
)
async def test_a_withdrawal_is_paid_as_soon_as_its_hold_ends(sim, namespace, key, value):
    withdrawal = await sim.withdrawal("approved", asset="BTC")
    sim.put(namespace, key, value)
    for _ in range(2):
        await sim.turn("keep_sending")
    sim.put(namespace, key, None)
    await sim.turn("keep_sending")
    assert await sim.state(withdrawal) == "completed"


async def test_a_silent_custodian_raises_an_alarm_until_it_answers(sim):
    sim.wallet.first_status, sim.wallet.is_down = "pending", True
    first, second = [await sim.withdrawal("sending", asset="BTC") for _ in range(2)]
    await sim.turn("keep_sending")
    assert sim.alarms["custody-vault"].startswith(f"withdrawal {first} waits: custodian vault")
    await sim.settle(first, "completed")
    await sim.turn("keep_sending")
    assert sim.alarms["custody-vault"].startswith(f"withdrawal {second} waits")
    sim.wallet.is_down = False
    sim.clock.advance(30)
    await sim.turn("keep_sending")
    assert sim.alarms == {}


async def test_only_confirm_start_makes_a_refund_wait_for_the_custodian(sim):
    key, manual = await sim.withdrawal("review", asset="BTC"), await sim.withdrawal("review")
    sim.configure(confirm_start=True)
    sim.wallet.is_down = True
    for request in (sim.call("CancelWithdrawal", id=key), sim.review(key, "reject", note="no")):
        with refuses("is not refunded until its custodian confirms that it is unpaid"):
            await request
    await sim.call("CancelWithdrawal", id=manual)
    sim.configure(confirm_start=False)
    await sim.call("CancelWithdrawal", id=key)
    assert sim.cash("BTC") == sim.cash() == "1000"


@pytest.mark.parametrize(("status", "state"), [("completed", "completed"), ("pending", "unknown")])
async def test_an_unsent_withdrawal_that_its_custodian_knows_is_not_refunded(sim, status, state):
    for _ in range(2):  # The second is found while the first has paused withdrawals.
        key = await sim.withdrawal("review", asset="BTC")
        sim.wallet.states[key] = status
        with refuses("can no longer be canceled"):
            await sim.call("CancelWithdrawal", id=key)
        assert await sim.state(key) == state
    assert sim.alarms["reconcile"].startswith("withdrawals of BTC, USD are paused")
    assert (sim.cash("BTC"), len(sim.ctx.notices)) == ("980", 1)


async def test_the_log_notes_a_custodian_that_lists_no_recent_withdrawals(sim):
    for recent, is_marked in ((None, True), ((), False)):
        sim.wallet.recent = recent
        await sim.withdrawal("approved", asset="BTC")
        await sim.turn("keep_sending")
        assert ("unlisted/vault" in sim.keys(ns.MARKS)) == is_marked


async def test_a_recent_withdrawal_that_the_venue_lacks_stops_the_next(sim):
    known, key = await sim.withdrawal("completed"), await sim.withdrawal("approved", asset="BTC")
    sim.wallet.recent = (known, withdrawal_id("lost"))
    await sim.turn("keep_sending")
    assert sim.keys(ns.LOST_PAYOUTS) == [withdrawal_id("lost")]
    assert "send" not in sim.wallet.verbs
    assert await sim.state(key) == "review"


@pytest.mark.parametrize(
    ("verb", "address", "status"),
    [
        ("send", "home", "completed"),
        ("send", "failing", "failed"),
        ("send", "stuck", "pending"),
        ("cancel", "stuck", "failed"),
        ("status", "home", "absent"),
    ],
)
async def test_the_sandbox_answers_as_the_address_says(sim, verb, address, status):
    payment = sim.draft("withdrawal", "sending", address=address)
    assert (await SandboxCustodian().withdrawal(verb, payment)).status == status


async def test_nothing_is_paid_while_a_shard_has_received_more_than_was_sent(sim):
    async def claim():
        await sim.review(await sim.withdrawal("approved"), "claim")

    east, received = sim.add_shard("east"), "home/alice/ann/BTC"
    sim.put(ns.SENT, "east/alice/ann/BTC", TransferTotal("5"))
    sim.put(ns.RECEIVED, received, TransferTotal("5"), east)
    await claim()
    sim.put(ns.RECEIVED, received, TransferTotal("6"), east)
    for _ in range(2):
        with refuses("difference between its shards; `exctl funding stops`"):
            await claim()
    sim.put(ns.SENT, "east/alice/ann/BTC", TransferTotal("6"))
    await claim()
    sim.put(ns.DRIFT, "ABC/1/alice/ann/BTC", MoveDrift("home", "east", "1"))
    with refuses("difference between its shards"):
        await claim()
    sim.put(ns.DRIFT, "ABC/1/alice/ann/BTC", None)
    sim.put(ns.SENT, "east/alice/ann/BTC", TransferTotal("5"))
    sim.home.loads += 1
    with refuses("difference between its shards"):
        await claim()
    sim.put(ns.RECEIVED, "west/alice/ann/BTC", TransferTotal("1"))
    with refuses("has reached shard west"):
        await claim()
    east.is_stale = True
    with refuses("shard east is down"):
        await claim()


async def test_a_removal_cancels_an_instruction_that_never_arrived(sim):
    added = await sim.call("AddWithdrawalAddress", asset="BTC", address="home", **ANN)
    key = await sim.withdrawal("sending", asset="BTC")
    await sim.call("RemoveWithdrawalAddress", id=added.address.id, **ANN)
    await sim.turn("keep_sending")
    assert sim.wallet.verbs == ["status", "cancel"]
    assert (await sim.get(key)).note == "its address was removed from the allow-list"


async def test_a_stop_under_a_customers_later_name_cancels_the_instruction(sim):
    await sim.withdrawal("sending", asset="BTC")
    sim.put(ns.PORTED_TO, "alice/ann", "venue/ann")
    sim.put(ns.ACCOUNT_STOPS, "venue/ann", b"D1")
    await sim.turn("keep_sending")
    assert sim.wallet.verbs == ["cancel"]


async def test_a_claim_yields_to_a_later_step_in_the_log(sim):
    key = await sim.withdrawal("approved")
    canceled = replace(await sim.get(key), state="canceled")
    sim.put(ns.POSTINGS, "payments", [canceled.entry])
    with refuses("in state canceled: the log had a later step"):
        await sim.review(key, "claim")
    assert sim.cash() == "1000"


async def test_a_hand_over_during_a_look_up_is_no_sign_of_a_rollback(sim):
    key, look_up = await sim.withdrawal("approved", asset="BTC"), sim.wallet.withdrawal

    async def pay_first(verb, payment):
        del sim.wallet.withdrawal
        await sim.turn("keep_sending")
        return await look_up(verb, payment)

    sim.wallet.withdrawal = pay_first
    with refuses("can no longer be canceled"):
        await sim.call("CancelWithdrawal", id=key)
    assert (sim.keys(ns.ROLLBACKS), sim.cash("BTC")) == ([], "990")


async def test_an_automatic_payout_is_tested_for_solvency(sim):
    sim.configure(check_solvency=True)
    for equity, state in ((0, "completed"), (-1, "approved")):
        sim.services.equity["BTC"] = equity
        key = await sim.withdrawal("approved", asset="BTC")
        await sim.turn("keep_sending")
        assert await sim.state(key) == state


async def test_nothing_is_paid_while_a_symbol_is_on_two_shards(sim, monkeypatch):
    def lists(shard, status):
        listed = [SimpleNamespace(symbol="ABC", status=status)]
        monkeypatch.setattr(shard.directory, "instruments", lambda: listed)

    key, east = await sim.withdrawal("approved"), sim.add_shard("east")
    for shard in sim.shards:
        lists(shard, InstrumentStatus.ACTIVE)
    with refuses("difference between its shards"):
        await sim.review(key, "claim")
    lists(east, InstrumentStatus.MOVED)
    await sim.review(key, "claim")


async def test_a_stale_copy_of_the_sending_shard_stops_nothing(sim):
    key, east, ask = await sim.withdrawal("approved"), sim.add_shard("east"), sim.home.portfolios

    async def transfer_meanwhile(*args, **options):
        east.write(ns.SENT, "home/alice/ann/BTC", b'{"amount":"5"}')
        sim.put(ns.RECEIVED, "east/alice/ann/BTC", TransferTotal("5"))
        return await ask(*args, **options)

    sim.home.portfolios = transfer_meanwhile
    assert (await sim.review(key, "claim")).state == "sending"


async def test_a_claim_sees_a_fork_that_was_just_logged(sim):
    key = await sim.withdrawal("approved")
    sim.home.write(ns.ROLLBACKS, "clearing", b"")
    with refuses("withdrawals of USD are paused"):
        await sim.review(key, "claim")
    assert await sim.state(key) == "unknown"


async def test_an_instruction_without_a_look_up_leaves_the_note_on_recent_withdrawals(sim):
    for mark in (None, b""):
        sim.put(ns.MARKS, "unlisted/vault", mark)
        await sim.withdrawal("sending", asset="BTC")
        await sim.turn("keep_sending")
        assert ("unlisted/vault" in sim.keys(ns.MARKS)) == (mark is not None)
