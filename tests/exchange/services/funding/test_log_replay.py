"""What the service recovers if its store or the log has gone back, and what it then pauses."""

from __future__ import annotations

from functools import partial

import msgspec
import pytest
from msgspec.structs import replace

from exchange.client import ClientError
from exchange.client.feeds.events import Position
from exchange.model.money.payments import FUNDING_OPERATOR
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store import namespaces as ns
from exchange.model.store.histories import Fork
from exchange.model.store.record_store import RecordChanged, StoredRecord
from exchange.services.funding.log_replay import forget_lost
from exchange.services.funding.payment import RECOVERED, digest, save
from exchange.services.funding.schema import ADDRESSES
from exchange.services.runtime.state.rewinding import OtherLog, Rewind
from tests.exchange.services.funding.fakes import FakeStore, error, units
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import refuses

BANK = {"asset": "USD", "deposit_address": "Example Bank 1234"}
WATCH = "PauseAfterRestore.keep_watching"


async def test_an_emptied_store_gets_each_payment_back_without_its_personal_data(sim):
    sim.terms("BTC", {"network": "ETH"})
    keys = [
        await sim.deposit("completed", 100, fee=1, reference="wire"),
        await sim.withdrawal("completed", 20, "BTC", fee=2, is_approved=True),
        await sim.withdrawal("failed", undone_as="completed", custodian="gone"),
    ]
    before = [await sim.get(key) for key in keys]
    sim.store, events = FakeStore(), len(sim.home.log)
    await sim.restart()
    after = [await sim.get(key) for key in keys]
    assert [payment.entry for payment in after] == [payment.entry for payment in before]
    assert [payment.network for payment in after] == ["USD", "", "USD"]
    assert {(x.note, x.address, x.reference) for x in after} == {(RECOVERED, "", "")}
    assert len(sim.home.log) == events
    assert sim.ctx.notices[0].startswith("the funding database went back in time")


async def test_a_retry_finds_its_recovered_withdrawal(sim):
    key = (await sim.withdraw(10, request_id="rent")).id
    sim.store = FakeStore()
    await sim.restart()
    assert (await sim.withdraw(10, request_id="rent")).id == key


@pytest.mark.parametrize(
    ("stored", "logged", "state"),
    [
        ("approved", {"state": "sending"}, "sending"),
        ("completed", {"state": "sending"}, "completed"),
        ("completed", {"state": "failed", "undone_as": "completed"}, "failed"),
    ],
)
async def test_the_logs_step_is_adopted_unless_it_forgets_a_payout(sim, stored, logged, state):
    for _ in range(2):
        key = await sim.withdrawal(stored, reference="wire")
        sim.put(ns.POSTINGS, "payments", [replace(await sim.get(key), **logged).entry])
        await sim.books.catch_up()
        got = await sim.get(key)
        assert (got.state, got.reference) == (state, "wire")
    assert len(sim.ctx.notices) == 1


async def test_a_reference_is_dropped_if_the_log_has_another(sim):
    key = await sim.deposit("completed", reference="old")
    sim.put(ns.POSTINGS, "payments", [replace(await sim.get(key), reference="new").entry])
    await sim.books.catch_up()
    got = await sim.get(key)
    assert (got.reference, got.reference_key) == ("", digest("new"))


@pytest.mark.parametrize(
    ("stored", "bookings", "state", "amount"),
    [
        (None, {"deposit": 9}, "completed", 9),
        (None, {"withdrawal": -9}, "unknown", 9),
        (None, {"withdrawal": -9, "refund": 9}, "failed", 9),
        ("pending", {"deposit": 7}, "completed", 8),
    ],
)
async def test_the_bookings_of_release_0_3_restore_their_payment(
    sim, stored, bookings, state, amount
):
    if stored:
        await sim.store.write(partial(save, payment=sim.draft("deposit", stored, fee=1, id="P1")))
    sim.home.append(CashAdjusted(2, 5, 0, "USD", "root", "deposit P1"))
    for kind, booked in bookings.items():
        sim.home.append(CashAdjusted(2, units(booked), 0, "USD", FUNDING_OPERATOR, f"{kind} P1"))
    await sim.books.catch_up()
    got = await sim.get("P1")
    assert (got.state, got.amount, got.custodian) == (state, units(amount), "manual")
    assert (got.bookings, got.unbooked, len(sim.ctx.notices)) == (len(bookings), 0, 1)


async def test_a_fork_takes_back_only_the_later_bookings_and_entries(sim):
    kept = await sim.deposit("completed")
    refunded = await sim.withdrawal("review")
    seq = len(sim.home.log)
    last_kept = await sim.get(refunded)
    await sim.call("CancelWithdrawal", id=refunded)
    rewind = Rewind({0: seq}, {}, {0: sim.store.position}, 0, "")
    for _ in range(2):
        result = await sim.store.write(partial(forget_lost, rewind=rewind))
        got = await sim.get(refunded)
        assert (got.state, got.booked, got.bookings) == ("canceled", last_kept.booked, 1)
    assert result[1] == {0: Position(seq)}
    assert [(x.id, x.posted_seq) for x in await sim.books.where(is_unposted=True)] == [
        (refunded, 0)
    ]
    last = await sim.get(kept)
    await sim.store.write(partial(forget_lost, rewind=rewind._replace(kept={0: last.posted_seq})))
    assert await sim.get(kept) == last
    await sim.store.write(
        partial(forget_lost, rewind=rewind._replace(kept={0: last.posted_seq - 1}))
    )
    assert (await sim.get(kept)).booked == units(10)


@pytest.mark.parametrize(
    ("fork_seq", "stored_ns", "is_refused"),
    [(5, 99, True), (5, 1, True), (5, 100, False), (5, 0, False), (6, 99, False)],
)
async def test_a_store_older_than_the_restored_log_is_refused(sim, fork_seq, stored_ns, is_refused):
    fork = Fork(fork_seq, 0, 100, 0, 0, 0, 0)
    rewind = Rewind({0: 5}, {0: fork}, {0: Position(9, stored_ns)}, 0, "")
    if is_refused:
        with pytest.raises(OtherLog):
            await sim.store.write(partial(forget_lost, rewind=rewind))
    else:
        await sim.store.write(partial(forget_lost, rewind=rewind))


async def test_a_fork_doubts_unsent_withdrawals_once_and_detaches_lost_accounts(sim):
    keys = [await sim.withdrawal(x, is_approved=True) for x in ("review", "approved", "sending")]
    deposit = await sim.deposit("review")
    lost = await sim.deposit("pending", account="gone", account_id=3)
    await sim.call("AddWithdrawalAddress", asset="USD", address="home", **ANN)
    sim.put(ns.ROLLBACKS, "clearing", b"")
    await sim.restart()
    payments = [await sim.get(key) for key in (*keys, deposit, lost)]
    assert [(x.state, x.is_approved, x.account_id, x.is_unposted) for x in payments] == [
        ("unknown", False, 2, False),
        ("unknown", False, 2, False),
        ("sending", True, 2, False),
        ("review", False, 2, False),
        ("pending", False, 0, False),
    ]
    assert (await sim.call("ListWithdrawalAddresses", **ANN)).addresses
    await sim.settle(keys[0], "unsent")
    await sim.restart()
    assert await sim.state(keys[0]) == "review"


async def test_a_hand_over_of_release_0_3_doubts_only_that_releases_withdrawals(sim):
    old = [sim.draft("withdrawal", x, booked=units(-10)) for x in ("approved", "pending")]
    posted = await sim.withdrawal("approved")
    for payment in old:
        await sim.store.write(partial(save, payment=payment))
    await sim.review(await sim.withdrawal("approved"), "claim")
    await sim.payouts.recover()
    assert await sim.state(old[0].id) == "approved"
    sim.put(ns.MARKS, "handover", {"id": "W1", "previous": 0})
    await sim.payouts.recover()
    states = [await sim.state(key) for key in (old[0].id, old[1].id, posted)]
    assert states == ["unknown", "pending", "approved"]
    await sim.review(posted, "claim")
    assert sim.records.decoded(ns.MARKS, "handover", dict) == {"id": "", "previous": -1}


async def test_each_asset_stays_paused_after_a_fork_until_its_terms_are_set(sim):
    sim.terms("EUR", withdrawals_paused=True)
    for name in ("first", "second"):
        sim.put(ns.ROLLBACKS, name, b"")
        await sim.turn(WATCH)
        assert sim.alarms["reconcile"].startswith("withdrawals of BTC, EUR, USD are paused")
    assert sim.ctx.notices == ["the restored log already had withdrawals of EUR paused"]
    with refuses("BTC is paused after a restore"):
        await sim.call("SetAssetNetwork", asset="BTC", terms={"network": "ETH"})
    await sim.call("SetFundingAsset", terms=BANK)
    assert sim.alarms["reconcile"].startswith("withdrawals of BTC, EUR are paused")
    assert [sim.payouts.pause.is_open(x) for x in ("USD", "BTC", "GBP")] == [True, False, False]


@pytest.mark.parametrize(("assets", "end"), [(20, "USD"), (21, "BTC and 1 more")])
async def test_the_alarm_names_up_to_20_paused_assets(sim, assets, end):
    for number in range(assets - 2):
        sim.terms(f"A{number}")
    sim.put(ns.ROLLBACKS, "clearing", b"")
    await sim.turn(WATCH)
    assert f", {end} are paused" in sim.alarms["reconcile"]


async def test_unreadable_terms_are_paused_once_they_are_repaired(sim):
    sim.put(ns.ASSETS, "USD", b"damaged")
    sim.put(ns.ROLLBACKS, "clearing", b"")
    await sim.turn(WATCH)
    sim.terms("USD")
    assert not sim.payouts.pause.is_open("USD")
    await sim.turn(WATCH)
    assert sim.payouts.pause.waiting() == ["BTC", "USD"]
    with refuses("are paused"):
        await sim.withdraw(1)
    await sim.call("SetFundingAsset", terms=BANK)
    await sim.withdraw(1)


async def test_a_reversal_whose_entry_was_lost_stops_its_account_again(sim):
    key = await sim.deposit("completed")
    await sim.settle(key, "reversed")
    await sim.release("alice/ann")
    await sim.incoming("other", "1")
    assert sim.keys(ns.ACCOUNT_STOPS) == []
    await sim.store.write(partial(save, payment=replace(await sim.get(key), posted="")))
    await sim.turn("keep_booking")
    assert sim.keys(ns.ACCOUNT_STOPS) == ["alice/ann"]


async def test_a_fork_deletes_the_allow_list_of_a_lost_account(sim):
    await sim.store.execute(ADDRESSES.insert().values(id="1", owner="alice/gone"))
    sim.put(ns.ROLLBACKS, "clearing", b"")
    await sim.turn(WATCH)
    assert not await sim.store.rows(ADDRESSES.select())


async def test_a_retried_write_repeats_no_older_step(sim):
    key = await sim.withdrawal("review")
    older = sim.records.get(ns.POSTINGS, "payments")
    await sim.review(key, "approve")
    record = StoredRecord(older.version, 0, ns.POSTINGS, "payments", older.value, "", "")
    sim.home.append(RecordChanged(0, record))
    sim.put(ns.MARKS, "payments", older.value)
    await sim.books.catch_up()
    assert await sim.state(key) == "approved"


async def test_a_pause_is_retried_only_if_the_terms_have_changed(sim):
    terms, put = sim.terms("BTC"), sim.home.put_record

    async def change_first(*record, **options):
        del sim.home.put_record
        sim.home.write(ns.ASSETS, "BTC", msgspec.json.encode(replace(terms, auto_limit=7)))
        return await put(*record, **options)

    sim.put(ns.ROLLBACKS, "clearing", b"")
    sim.home.failures[ns.ASSETS] = error("UNAVAILABLE")
    with pytest.raises(ClientError):
        await sim.payouts.pause.enforce()
    sim.home.failures.clear()
    sim.home.put_record = change_first
    await sim.payouts.pause.enforce()
    expected = replace(terms, auto_limit=7, withdrawals_paused=True)
    assert sim.records.decoded(ns.ASSETS, "BTC", type(terms)) == expected


async def test_a_payout_that_was_never_sent_pauses_again_only_a_reopened_asset(sim):
    report = partial(sim.payouts.pause.on_unsent_payout, "vault")
    sim.home.write(ns.ROLLBACKS, "clearing", b"")
    await report("W1", "USD")
    await sim.call("SetFundingAsset", terms=BANK)
    for key, asset in (("W2", "BTC"), ("W3", ""), ("W4", "USD")):
        await report(key, asset)
    assert sim.keys(ns.ROLLBACKS) == ["clearing", "funding/W4"]
    await sim.call("SetFundingAsset", terms=BANK)
    await report("W4", "USD")
    assert sim.payouts.pause.is_open("USD")


async def test_a_debit_of_release_0_3_puts_a_withdrawal_that_looks_refunded_in_doubt(sim):
    stored = sim.draft("withdrawal", "failed")
    await sim.store.write(partial(save, payment=stored))
    reason = f"withdrawal {stored.id}"
    sim.home.append(CashAdjusted(2, units(-10), 0, "USD", FUNDING_OPERATOR, reason))
    await sim.books.catch_up()
    assert await sim.state(stored.id) == "unknown"


async def test_an_expected_debit_of_release_0_3_is_no_loss(sim):
    stored = sim.draft("withdrawal", "pending")
    await sim.store.write(partial(save, payment=stored))
    reason = f"withdrawal {stored.id}"
    sim.home.append(CashAdjusted(2, units(-10), 0, "USD", FUNDING_OPERATOR, reason))
    await sim.books.catch_up()
    assert (await sim.state(stored.id), sim.ctx.notices) == ("review", [])


async def test_a_booking_that_is_in_the_log_is_not_sent_again(sim):
    key = await sim.deposit("pending")
    sim.home.failures["cash"] = error("UNAVAILABLE")
    with pytest.raises(ClientError):
        await sim.settle(key, "completed")
    sim.home.append(CashAdjusted(2, units(10), 0, "USD", FUNDING_OPERATOR, f"deposit {key}"))
    assert (await sim.books.get(key)).booked == units(10)
