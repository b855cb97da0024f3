"""What a payment posts and books, how it is listed and announced, and how outages are made up."""

from __future__ import annotations

import hashlib

import pytest

from exchange.client import ClientError
from exchange.model.store import namespaces as ns
from exchange.services.funding import payment_books
from exchange.services.funding.payment import Payment, digest, payment_id
from exchange.services.runtime.lookups import timestamp
from tests.exchange.services.funding.fakes import error
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import ANNS_KEY, BOB, BROKER, HOUSE, refuses


@pytest.mark.parametrize(
    ("kind", "state", "booked", "unbooked", "custody", "earned"),
    [
        ("deposit", "pending", 0, 0, 0, 0),
        ("deposit", "review", 0, 0, 100, 0),
        ("deposit", "completed", 0, 95, 100, 0),
        ("deposit", "completed", 95, 0, 100, 5),
        ("deposit", "reversed", 95, -95, 0, 0),
        ("withdrawal", "pending", 0, -100, 0, 0),
        ("withdrawal", "sending", -100, 0, 0, 0),
        ("withdrawal", "completed", -100, 0, -95, 5),
        ("withdrawal", "failed", -100, 100, 0, 0),
    ],
)
def test_what_100_with_a_fee_of_5_moves(*, kind, state, booked, unbooked, custody, earned):
    payment = Payment("id", kind, "m", "a", 1, "USD", 100, 5, state, booked=booked)
    assert (payment.unbooked, payment.entry.custody, payment.entry.fee) == (
        unbooked,
        custody,
        earned,
    )


async def test_a_request_is_accepted_and_booked_later_if_the_engine_is_down(sim):
    sim.home.failures["cash"] = error("UNAVAILABLE")
    made = await sim.withdraw(10)
    assert made.state == "pending"
    await sim.turn("keep_booking")
    assert sim.alarms == {"booking": f"withdrawal {made.id} is not booked yet: it is down"}
    sim.home.failures.clear()
    await sim.turn("keep_booking")
    assert (await sim.state(made.id), sim.cash(), sim.alarms) == ("review", "990", {})


@pytest.mark.parametrize(
    ("state", "outcome"), [("pending", "completed"), ("completed", "reversed")]
)
async def test_staff_hear_of_a_credit_or_reversal_that_is_not_booked_yet(sim, state, outcome):
    key = await sim.deposit(state)
    sim.home.failures["cash"] = error("UNAVAILABLE")
    with pytest.raises(ClientError, match="it is down"):
        await sim.settle(key, outcome)
    shown = "pending" if outcome == "completed" else "reversed"
    for states, found in (([shown], [shown]), (["open"], [shown]), (["completed"], [])):
        listed = await sim.call("ListDeposits", states=states)
        assert [payment.state for payment in listed.payments] == found


async def test_a_backlog_is_posted_in_records_that_fit(sim, monkeypatch):
    monkeypatch.setattr(payment_books, "ENTRIES_MAX", 3)
    monkeypatch.setattr(payment_books, "VALUE_BYTES_MAX", 600)  # An entry has about 250.
    sim.home.failures[ns.POSTINGS] = error("UNAVAILABLE")
    for _ in range(5):
        await sim.deposit("pending")
    await sim.turn("keep_booking")
    assert sim.alarms == {"booking": "payments are not in the ledger yet: it is down"}
    sim.home.failures.clear()
    events = len(sim.home.log)
    await sim.turn("keep_booking")
    assert (len(sim.home.log) - events, sim.alarms) == (3, {})
    assert not await sim.books.where(is_unposted=True)


async def test_a_withdrawal_in_doubt_raises_an_alarm_until_it_is_settled(sim):
    key = await sim.withdrawal("unknown")
    await sim.turn("keep_booking")
    assert list(sim.alarms) == ["unknown"]
    await sim.settle(key, "failed")
    await sim.turn("keep_booking")
    assert sim.alarms == {}
    assert list(sim.home.bookings.values()) == [f"withdrawal {key}", f"refund {key}"]


async def test_a_list_has_only_the_payments_that_pass_all_filters(sim):
    async def listed(*by, **fields):
        page = await sim.call("ListDeposits", *by, **fields)
        return "".join(payment.note for payment in page.payments)

    await sim.deposit("completed", note="a", reference="wire")
    second_ns = sim.clock.ns
    await sim.deposit("pending", asset="BTC", note="b", request_id="mine")
    key = await sim.deposit("failed", note="c", **BOB)
    await sim.deposit("review", note="d", **HOUSE)
    await sim.deposit("failed", note="e", account_id=0)
    await sim.withdrawal("review", note="w")
    assert await listed() == "edcba"
    assert await listed(member="alice") == "ecba"
    assert await listed(BROKER) == "cba"
    assert await listed(ANNS_KEY, account="ann") == "ba"
    assert await listed(asset="btc") == "b"
    assert await listed(states=["open"]) == "db"
    assert await listed(states=["failed", "completed"]) == "eca"
    assert await listed(ids=["wire", "mine", key, *["other"] * 97]) == "cba"
    assert await listed(start_time=timestamp(second_ns)) == "edcb"
    assert await listed(end_time=timestamp(second_ns)) == "a"
    for fields, problem in (
        ({"ids": ["x"] * 101}, "101 given"),
        ({"states": ["paid"]}, "states"),
        ({"account": "ann"}, "member: is required"),
    ):
        with refuses(problem):
            await listed(**fields)
    first = await sim.call("ListDeposits", page_size=3)
    rest = await sim.call("ListDeposits", page_size=2, page_token=first.next_page_token)
    assert [payment.note for payment in (*first.payments, *rest.payments)] == list("edcba")
    assert not rest.next_page_token


async def test_an_erasure_waits_for_open_payments_and_spares_other_accounts(sim):
    own = await sim.withdrawal("review", memo="rent", note="called her")
    other = await sim.withdrawal("review", note="called him", **BOB)
    with refuses(f"{own} is in state review: finish or cancel it first"):
        await sim.call("ErasePaymentDetails", **ANN)
    await sim.review(own, "reject", note="she asked")
    assert sim.store.purges == 0
    assert (await sim.call("ErasePaymentDetails", **ANN)).payments == 1
    own, other = await sim.get(own), await sim.get(other)
    assert (own.address, own.memo, own.note, sim.store.purges) == ("", "", "", 1)
    assert (other.address, other.note) == ("home", "called him")


async def notices(sim):
    sim.services.requests.clear()
    await sim.turn("send_notices")
    return sim.services.sent("SendNotice")


async def test_a_withdrawal_is_announced_when_requested_and_when_it_ends(sim):
    key = (await sim.withdraw(10)).id
    (sent,) = await notices(sim)
    assert (sent.subject, sent.topic) == ("Withdrawal of 10 USD requested", "security")
    assert (sent.id, sent.always_mail) == (f"{key}/requested", True)
    assert sent.text.startswith(f"Account: alice/ann\nId: {key}\nAddress: home\n\nIf that was not")
    await sim.review(key, "approve")
    assert [row.id for row in await notices(sim)] == [sent.id]  # The id makes it a duplicate.
    await sim.review(key, "claim")
    assert not await notices(sim)
    await sim.settle(key, "failed")
    (sent,) = await notices(sim)
    assert (sent.id, sent.topic) == (f"{key}/failed", "funding")
    assert sent.text.endswith("Note: checked")


async def test_each_credit_and_reversal_of_a_deposit_is_announced(sim):
    sim.terms("BTC", deposit_min="11")
    key = (await sim.incoming("tx", "10")).id
    sent = await notices(sim)
    await sim.review(key, "approve")
    sent += await notices(sim)
    for outcome in ("reversed", "completed"):
        await sim.settle(key, outcome)
        sent += await notices(sim)
    steps = ["in-review", "completed", "reversed/2", "completed/3"]
    assert [row.id for row in sent] == [f"{key}/{step}" for step in steps]
    assert ["taken back" in row.text for row in sent] == [False, False, True, False]
    assert {(row.topic, row.always_mail) for row in sent} == {("funding", False)}


async def test_a_notice_is_sent_once_after_an_outage_of_the_identity_service(sim):
    await sim.call("AddWithdrawalAddress", asset="USD", address="home", **ANN)
    await sim.deposit("failed", account_id=0, is_unnoticed=True)
    sim.services.failures["SendNotice"] = error("UNAVAILABLE")
    assert await sim.turn("send_notices") == 15
    sim.services.failures.clear()
    (sent,) = await notices(sim)
    assert (sent.subject, sent.account) == ("New withdrawal address for USD", "ann")
    assert not await notices(sim)
    assert await sim.turn("send_notices") == 1


async def test_the_smallest_amounts_are_booked_under_their_own_kind(sim):
    least = "0.000000000000000001"
    deposit = await sim.deposit("completed", least)
    await sim.settle(await sim.withdrawal("sending", least), "failed")
    await sim.settle(deposit, "reversed")
    kinds = [reason.split()[0] for reason in sim.home.bookings.values()]
    assert kinds == ["deposit", "withdrawal", "refund", "reversal"]
    uncredited = sim.draft("deposit", "completed", least)
    assert uncredited.message(for_staff=False).state == "pending"


def test_a_payments_id_is_its_initial_and_24_digits_of_a_hash_of_its_cause():
    sha256 = hashlib.sha256(b'["alice/ann", "rent"]').hexdigest()
    assert payment_id("withdrawal", "alice/ann", "rent") == "W" + sha256[:24]


async def test_the_log_has_a_hash_of_only_a_deposits_reference(sim):
    entries = [
        sim.draft(kind, "completed", reference="tx").entry for kind in ("deposit", "withdrawal")
    ]
    assert [entry.reference_key for entry in entries] == [digest("tx"), ""]


async def test_an_erasure_among_other_events_purges_the_store(sim):
    sim.put(ns.REMOVALS, "newest", {"owner": "alice/bob", "prefix": "a"})
    await sim.call("ErasePaymentDetails", **ANN)
    assert sim.store.purges == 1


async def test_an_idle_stores_position_is_saved_only_when_far_behind_and_after_10_s(
    sim, monkeypatch
):
    async def is_saved_after(events, seconds):
        sim.clock.advance(seconds)
        for _ in range(events):
            sim.put(ns.MARKS, "other", b"")
        await sim.books.catch_up()
        return sim.store.position.seq == len(sim.home.log)

    monkeypatch.setattr(payment_books, "STEP_EVENTS", 3)
    await sim.deposit("pending")
    steps = ((2, 11), (1, 0), (3, 10), (1, 1))
    assert [await is_saved_after(*step) for step in steps] == [False, True, False, True]


async def test_an_outage_of_the_identity_service_is_logged_once(sim, caplog):
    await sim.withdraw(1)
    sim.services.failures["SendNotice"] = error("UNAVAILABLE")
    for _ in range(2):
        await sim.turn("send_notices")
    assert caplog.messages == ["notices of payments wait: it is down"]
