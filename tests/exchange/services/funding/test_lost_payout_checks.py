"""The checks of `--last-paid` and of `exctl funding book-lost`."""

from __future__ import annotations

import pytest

from exchange.model.store import namespaces as ns
from tests.exchange.services.funding.fakes import error
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import BOB, refuses, withdrawal_id

LOST, KNOWN = withdrawal_id("lost"), withdrawal_id("known")
PAYOUT = ANN | {"asset": "USD", "net_amount": "70"}
WATCH = "LostPayoutDetector.keep_watching"


def mistyped(key):
    return key[:-1] + ("1" if key.endswith("0") else "0")


async def book(sim, **fields):
    return (await sim.call("BookLostWithdrawal", **PAYOUT | fields)).payment


async def test_a_claim_names_a_payout_of_its_asset_and_custodian(sim):
    async def claim(last_paid):
        await sim.review(await sim.withdrawal("approved"), "claim", last_paid=last_paid)

    sim.configure(confirm_start=True)
    await sim.withdrawal("completed", asset="BTC", reference="tx")
    await claim("")
    await sim.withdrawal("completed", id=KNOWN, reference="wire")
    for last_paid, problem in (
        ("", "last_paid: is required"),
        ("tx", "no payout of USD has the reference 'tx'"),
        (mistyped(KNOWN), f"did you mean {KNOWN}\\?$"),
    ):
        with refuses(problem):
            await claim(last_paid)
    await claim("wire")
    await claim(KNOWN.lower())
    assert sim.alarms == {}


async def test_each_lost_payout_stops_all_until_it_is_booked(sim):
    first = await sim.withdrawal("approved")
    with refuses(f"no record of sending {LOST}, so it has paused all withdrawals"):
        await sim.review(first, "claim", last_paid=LOST)
    assert f"the paid withdrawals {LOST}." in sim.alarms["lost-payouts"]
    other, second = withdrawal_id("other"), await sim.withdrawal("approved")
    with refuses(f"no record of sending {other}, so all payouts are stopped"):
        await sim.review(second, "claim", last_paid=other)
    assert sim.keys(ns.ROLLBACKS) == [f"funding/{LOST}"]
    await book(sim, id=other)
    assert sim.keys(ns.LOST_PAYOUTS) == [LOST]
    await sim.withdrawal("completed", id=LOST)
    sim.home.failures[ns.LOST_PAYOUTS] = error("UNAVAILABLE")
    await sim.turn(WATCH)
    assert sim.alarms["lost-payouts"] == "a stop has not ended yet: it is down"
    sim.home.failures.clear()
    await sim.turn(WATCH)
    assert (sim.keys(ns.LOST_PAYOUTS), "lost-payouts" in sim.alarms) == ([], False)


async def test_a_released_payout_stops_nothing_again(sim):
    sim.put(ns.LOST_PAYOUTS, LOST, b"manual")
    await sim.turn(WATCH)
    assert list(sim.alarms) == ["lost-payouts"]
    await sim.release(LOST)
    assert sim.alarms == {}
    await sim.review(await sim.withdrawal("approved"), "claim", last_paid=LOST)


async def test_a_refunded_withdrawal_with_a_stop_can_be_settled_as_paid(sim):
    key = await sim.withdrawal("canceled")
    sim.put(ns.LOST_PAYOUTS, key, b"manual")
    await sim.settle(key, "completed")
    await sim.review(await sim.withdrawal("approved"), "claim")
    assert (sim.cash(), sim.keys(ns.LOST_PAYOUTS)) == ("980", [])


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"member": ""}, "member: is required"),
        ({"net_amount": "0"}, "must be above 0"),
        ({"id": "D" + LOST[1:]}, "is not a W with 24 hex digits"),
        ({"asset": "BTC"}, "take it from custodian vault"),
        ({}, "id: is required until W"),
        ({"id": KNOWN}, "the venue has it already"),
        ({"id": mistyped(KNOWN)}, "If that is the same payout, run `exctl funding release"),
        ({"id": mistyped(LOST)}, f"is nearly {LOST}, which has a stop"),
    ],
)
async def test_a_doubtful_booking_is_refused_before_and_after_its_approval(sim, fields, problem):
    await sim.withdrawal("completed", id=KNOWN)
    for key in (LOST, mistyped(KNOWN)):
        sim.put(ns.LOST_PAYOUTS, key, b"manual")
    for attempt in (sim.summary, sim.call):
        with refuses(problem):
            await attempt("BookLostWithdrawal", **PAYOUT | fields)


async def test_a_lost_payout_is_debited_once_with_its_fee_at_the_custodian_that_paid(sim):
    sim.terms("USD", withdrawal_fee="5")
    sim.put(ns.LOST_PAYOUTS, LOST, b"gone")
    assert await sim.summary("BookLostWithdrawal", id=LOST, **PAYOUT) == (
        f"Debit alice/ann with 70 USD that custodian gone has paid as withdrawal {LOST}, and a "
        "fee of 5 USD. This may overdraw the account."
    )
    for _ in range(2):
        booked = await book(sim, id=LOST, request_id="one")
        assert (booked.state, booked.custodian, sim.cash()) == ("completed", "gone", "925")
    assert (await sim.get(LOST)).is_unnoticed
    booked = await book(sim, net_amount="1000", fee="0")
    assert (booked.custodian, sim.cash()) == ("manual", "-75")


async def test_a_payout_like_a_recorded_one_needs_the_id_of_the_newest(sim):
    await sim.withdrawal("canceled", 70)
    await sim.withdrawal("completed", 70, **BOB)
    await sim.withdrawal("completed", 70, fee=1)
    older = await sim.withdrawal("review", 71, fee=1)
    newer = (await book(sim, id=LOST)).id
    for fields in ({}, {"differs_from": older}, {"id": KNOWN}):
        with refuses(f"by alice/ann number 2. .* add `--differs-from {newer}`"):
            await book(sim, **fields)
    text = await sim.summary("BookLostWithdrawal", differs_from=newer, **PAYOUT)
    assert "without a payment id" in text
    assert "Warning: this payout may be on record as" in text
    await book(sim, differs_from=newer)
    with refuses("number 3"):
        await book(sim, differs_from=newer)
