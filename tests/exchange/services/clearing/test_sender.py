"""Each queued command becomes the right engine calls, on the right shard."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace
from unittest.mock import call

import pytest

from exchange.api.v1 import common_pb2
from exchange.api.v1.asset_service_pb2 import (
    AmountOwed,
    ApplyExerciseRequest,
    TransferCondition,
    TransferLeg,
    TransferResponse,
)
from exchange.api.v1.risk_service_pb2 import MemberLimits
from exchange.client import kill_target
from exchange.feeds.market.adjustments import adjustment_record
from exchange.model.enums import InstrumentStatus
from exchange.model.store.namespaces import DELIVERABLES, EX_DATES, INDICES
from exchange.services.clearing import sender
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import Leg, QueuedCommand
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CLIENT, XYZ, FakeVenue

ID = {"request_id": "clr-1.2"}
OF_ALICE = {"member": "alice", "account": "alice"}
OF_BOB = {"member": "bob", "account": "bob"}
PAYMENT = [Leg(ALICE, "USD", -5 * ONE), Leg(BOB, "USD", 5 * ONE)]


@pytest.fixture
def venue(monkeypatch):
    venue = FakeVenue(shards=2)
    for name in ("cover_debits", "cover_overdraft"):
        monkeypatch.setattr(sender, name, venue.calls.stub(name))
    return venue


def sender_of(venue, legs=()):
    effect = QueuedCommand(1, "transfer", "why", legs=list(legs), attempt=2)
    return sender.EngineCommandSender(venue.ctx, venue.market, "clr-1", effect)


def update(mask, **values):
    return call.client.update_instrument(common_pb2.Instrument(symbol="ABC", **values), mask, **ID)


async def test_the_outside_takes_what_does_not_net_at_each_price():
    venue = FakeVenue()
    legs = [*PAYMENT, Leg(ALICE, "EUR", 2 * ONE), Leg(ALICE, "#1", 3, 70), Leg(BOB, "#1", -3, 80)]
    await sender_of(venue, legs).transfer("dividend 1")
    sent = [
        TransferLeg(asset="USD", amount="-5", **OF_ALICE),
        TransferLeg(asset="USD", amount="5", **OF_BOB),
        TransferLeg(asset="EUR", amount="2", **OF_ALICE),
        TransferLeg(symbol="ABC", qty=3, price=70, **OF_ALICE),
        TransferLeg(symbol="ABC", qty=-3, price=80, **OF_BOB),
        TransferLeg(asset="EUR", amount="-2"),
        TransferLeg(symbol="ABC", qty=-3, price=70),
        TransferLeg(symbol="ABC", qty=3, price=80),
    ]
    terms = {"allow_overdraft": True, "settles": "dividend 1", "if_unchanged": None}
    assert venue.calls.take() == [call.home.transfer(sent, "why", **terms, **ID)]


@pytest.mark.parametrize(
    ("legs", "arguments", "shard"),
    [
        (PAYMENT, {}, "home"),
        (PAYMENT, {"shard": 1}, "east"),
        (PAYMENT, {"option": XYZ}, "east"),
        ([*PAYMENT, Leg(ALICE, "#2", 1)], {}, "east"),
        ([*PAYMENT, Leg(ALICE, "#1", 1)], {"shard": 1}, "home"),
    ],
)
async def test_a_transfer_goes_to_the_shard_of_its_security(venue, legs, arguments, shard):
    await sender_of(venue, legs).transfer(**arguments)
    assert venue.calls.take_names() == ["cover_debits", f"{shard}.transfer"]


@pytest.mark.parametrize(
    ("edition", "arguments", "fetches"),
    [
        ("0.5", {}, True),
        ("0.5", {"is_funded": True}, False),
        ("0.5", {"is_local": True}, False),
        ("0.4", {"is_local": True}, True),
    ],
)
async def test_which_debits_draw_on_other_shards(venue, edition, arguments, fetches):
    venue.home.directory.edition = edition
    await sender_of(venue, PAYMENT).transfer(**arguments)
    fetch = call.cover_debits(venue.ctx, venue.market, venue.home, PAYMENT, "why")
    assert venue.calls.take("cover_debits") == [fetch] * fetches


async def test_margins_follow_the_legs_and_count_as_debits(venue):
    await sender_of(venue, PAYMENT).transfer(margins=[(BOB, XYZ, 3 * ONE)])
    fetch, transfer = venue.calls.take()
    assert fetch.args[3] == [*PAYMENT, Leg(BOB, "USD", -3 * ONE)]
    assert transfer.args[0] == [
        TransferLeg(asset="USD", amount="-5", **OF_ALICE),
        TransferLeg(asset="USD", amount="5", **OF_BOB),
        TransferLeg(asset="USD", amount="3", symbol="XYZ", **OF_BOB),
    ]


@pytest.mark.parametrize(("answered", "expected"), [(0, 40), (47, 47)])
async def test_a_conditional_transfer_returns_the_next_seq(venue, answered, expected):
    venue.answers["east.transfer"] = TransferResponse(next_since_seq=answered)
    assert await sender_of(venue, PAYMENT).transfer_if_unchanged(XYZ, 1, 40) == expected
    condition = TransferCondition(symbol="XYZ", since_seq=40, shard="east")
    assert venue.calls.of("transfer")[0].kwargs["if_unchanged"] == condition


async def test_amounts_owed_are_declared_to_their_shard(venue):
    await sender_of(venue).declare_owed("coupon 3", 1, "USD", [(ALICE, ONE), (BOB, -ONE // 2)])
    await sender_of(venue).release_commissions(0, "EUR", [(BOB, ONE)])
    owed = [
        AmountOwed(asset="USD", amount="1", **OF_ALICE),
        AmountOwed(asset="USD", amount="-0.5", **OF_BOB),
    ]
    released = [AmountOwed(asset="EUR", amount="1", **OF_BOB)]
    assert venue.calls.take() == [
        call.east.set_obligations("coupon 3", owed, "why", **ID),
        call.home.set_obligations("accrued:commission", released, "why", **ID),
    ]


async def test_an_exercise_reserves_its_payable_first(venue):
    option = venue.add_call("C", 95, XYZ, shard=1)
    request = ApplyExerciseRequest(
        symbol="C", qty=2, cash_settled=True, reason="why", **ID, **OF_BOB
    )
    await sender_of(venue).exercise(option, XYZ, BOB, 2, cash_settled=True)
    assert venue.calls.take() == [call.east.call(request)]
    await sender_of(venue).exercise(option, XYZ, BOB, 2, cash_settled=True, reserve=("r", 7 * ONE))
    payable = AmountOwed(asset="USD", amount="-7", **OF_BOB)
    assert venue.calls.take() == [
        call.east.set_obligations("r", [payable], "why", request_id="r"),
        call.east.call(request),
    ]


@pytest.mark.parametrize("edition", ["0.4", "0.5"])
async def test_writers_are_funded_from_other_shards_only_before_edition_05(venue, edition):
    venue.home.directory.edition, option = edition, venue.add_call("C", 95, XYZ, shard=1)
    await sender_of(venue).fund_writer(option, BOB)
    await sender_of(venue).fund_assignment(option, BOB, 9)
    where = venue.ctx, venue.market, venue.shards[1]
    fetches = [
        call.cover_overdraft(*where, (BOB, "USD"), "why"),
        call.cover_debits(*where, [Leg(BOB, "USD", -9)], "why"),
    ]
    assert venue.calls.take() == (fetches if edition == "0.4" else [])


async def test_only_wallets_with_spare_margin_are_emptied(venue):
    wallets = [
        SimpleNamespace(symbols=["P", "Q"], transferable="12.5"),
        SimpleNamespace(symbols=["R"], transferable="0"),
    ]
    venue.answers["client.perpetual_account"] = SimpleNamespace(wallets=wallets)
    await sender_of(venue).empty_wallets(BOB)
    assert venue.calls.take() == [
        call.client.perpetual_account(**OF_BOB),
        call.client.move_margin("P", "-12.5", **OF_BOB),
    ]


async def test_records_use_the_ids_of_the_instruments_shard(venue):
    option, send = venue.add_call("C", 95, XYZ, shard=1), sender_of(venue)
    await send.hold_ex_date(XYZ, 77)
    await send.hold_ex_date(XYZ, 0)
    await send.set_extras(option, [(XYZ, 25)])
    await send.set_extras(option, [])
    await send.adjust_history(XYZ, (9, 10))
    adjustment = adjustment_record("clr-1.2", 102, price=Fraction(9, 10))
    assert venue.calls.take() == [
        call.ctx.sync(),
        call.east.put_record(EX_DATES, "102", b"77", **ID),
        call.ctx.sync(),
        call.east.delete_record(EX_DATES, "102", **ID),
        call.ctx.sync(),
        call.east.put_record(DELIVERABLES, "103", b"102 25", **ID),
        call.ctx.sync(),
        call.east.delete_record(DELIVERABLES, "103", **ID),
        call.east.put_record(*adjustment, expected_version=0, **ID),
    ]


@pytest.mark.parametrize(
    ("action", "arguments", "expected"),
    [
        ("lower_bids", (ABC, 5), call.client.apply_ex_date("ABC", "why", dividend=5, **ID)),
        ("split", (ABC, (3, 2)), call.client.apply_ex_date("ABC", "why", ratio=(3, 2), **ID)),
        ("close", (ABC,), call.client.close_session("ABC", **ID)),
        ("reopen", (ABC,), call.client.open_session("ABC", **ID)),
        ("rename", (ABC, "NEW"), call.client.rename_instrument("ABC", "NEW", **ID)),
        ("reprice", (ABC, 7), update(["reference_price"], reference_price=7)),
        ("retire", (ABC, 0), update(["status"], status=InstrumentStatus.RETIRED.value)),
        (
            "retire",
            (ABC, 7),
            update(
                ["status", "reference_price"],
                status=InstrumentStatus.RETIRED.value,
                reference_price=7,
            ),
        ),
        (
            "suspend",
            ("bob",),
            call.client.engage_kill_switch(kill_target("member", member="bob"), "why", **ID),
        ),
        (
            "open_account",
            (CLIENT, BOB, "new"),
            call.client.create_account("bob", "new", independent=True, **ID),
        ),
        (
            "open_account",
            (ALICE, BOB, "new"),
            call.client.create_account("bob", "new", independent=False, **ID),
        ),
    ],
)
async def test_commands_of_one_call(venue, action, arguments, expected):
    await getattr(sender_of(venue), action)(*arguments)
    assert venue.calls.take() == [expected]


@pytest.mark.parametrize(
    ("is_stale", "lending_price", "is_skipped"),
    [(False, 0, False), (True, 0, True), (False, 9, True)],
)
async def test_a_doubtful_price_is_not_restated(venue, is_stale, lending_price, is_skipped):
    valuation = SimpleNamespace(is_stale=is_stale, lending_price=lending_price)
    venue.answers["client.valuations"] = [valuation]
    assert await sender_of(venue).reprice_unless_stale(ABC, 7) is is_skipped
    sent = [] if is_skipped else [update(["reference_price"], reference_price=7)]
    assert venue.calls.take() == [call.client.valuations(["ABC"]), *sent]


async def test_an_options_orders_are_canceled_before_its_terms_change(venue):
    former = {"underlying": "OLD", "strike_price": 90, "style": 1}
    venue.answers["client.get_instrument"] = common_pb2.Instrument(option=former)
    await sender_of(venue).adjust_option(ABC, XYZ, size=150, strike=60, price=2)
    assert venue.calls.take("cancel_all", "update_instrument") == [
        call.client.cancel_all("why", symbol="ABC"),
        update(
            ["option", "contract_multiplier", "reference_price"],
            option={"underlying": "XYZ", "strike_price": 60, "style": 1},
            contract_multiplier=150,
            reference_price=2,
        ),
    ]


async def test_a_new_fee_tier_keeps_the_members_other_limits(venue):
    known = [MemberLimits(member=name, order_rate=len(name)) for name in ("alice", "bob")]
    venue.answers["client.risk_settings"] = SimpleNamespace(member_limits=known)
    await sender_of(venue).set_tier("bob", 2)
    await sender_of(venue).set_tier("carol", 1)
    kept = MemberLimits(member="bob", order_rate=3, fee_tier=2)
    assert venue.calls.take("set_member_limits") == [
        call.client.set_member_limits("bob", kept, **ID),
        call.client.set_member_limits("carol", MemberLimits(fee_tier=1), **ID),
    ]


def define_indices(venue, **indices):
    """An index whose constituents have no shares is price-weighted."""
    venue.home.store(INDICES, "any", b"{}")
    venue.answers["home.indices"] = [
        SimpleNamespace(
            name=name,
            weighting="cap" if any(shares.values()) else "price",
            drives_breaker=name == "MAIN",
            constituents=[SimpleNamespace(symbol=key, shares=n) for key, n in shares.items()],
        )
        for name, shares in indices.items()
    ]


async def test_a_merger_needs_no_market_data_service_without_indices(venue):
    await sender_of(venue).merge_indices(ABC, XYZ, (1, 1))
    assert venue.calls.take() == [call.ctx.sync()]


async def test_an_acquirer_takes_the_targets_weight_in_each_index(venue):
    acquirer = venue.add("BIG")
    define_indices(
        venue,
        MAIN={"ABC": "10", "BIG": "5"},
        SMALL={"ABC": "1", "Q": "4"},
        DOW={"ABC": "", "Q": ""},
        OTHER={"Q": "4"},
    )
    await sender_of(venue).merge_indices(ABC, acquirer, (2, 3))
    assert venue.calls.take("define_index") == [
        call.home.define_index("MAIN", {"BIG": Decimal("11.666667")}, drives_breaker=True),
        call.home.define_index("SMALL", {"Q": 4, "BIG": Decimal("0.666667")}, drives_breaker=False),
        call.home.define_index("DOW", ["Q", "BIG"], drives_breaker=False),
    ]


@pytest.mark.parametrize(("edition", "acquirer"), [("0.5", 0), ("0.4", XYZ)])
async def test_a_target_without_a_successor_leaves_unless_it_is_alone(venue, edition, acquirer):
    venue.home.directory.edition = edition
    define_indices(venue, MAIN={"ABC": "10", "Q": "5"}, SOLO={"ABC": "1"})
    await sender_of(venue).merge_indices(ABC, acquirer, (1, 1))
    assert venue.calls.take("define_index") == [
        call.home.define_index("MAIN", {"Q": 5}, drives_breaker=True)
    ]


async def test_an_index_waits_for_an_acquirer_on_another_shard(venue):
    define_indices(venue, OTHER={"Q": "4"}, MAIN={"ABC": "10", "Q": "5"})
    with pytest.raises(ValueError, match="XYZ cannot replace ABC in MAIN, as it is not on shard"):
        await sender_of(venue).merge_indices(ABC, XYZ, (1, 1))
    assert venue.calls.take("define_index") == []
