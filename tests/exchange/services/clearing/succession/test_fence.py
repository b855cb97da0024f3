"""Putting up and lifting the fence of a default (R20.8). Alice defaults to bob."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import call

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import kill_target
from exchange.errors import ClientFault
from exchange.model.market.default_fence import DEFAULT_DUE, DefaultFence
from exchange.model.store.namespaces import CLEARING_DUE, DEFAULTERS, USERS
from exchange.model.versions.rules_version import RULES_11
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.defaults.parties import stop_reason
from exchange.services.clearing.succession import fence
from exchange.services.clearing.succession.preview import DefaultPreview
from tests.exchange.services.clearing.service_fakes import (
    BOB,
    CLIENT,
    NOW_NS,
    client_error,
    virtual_time,
)
from tests.exchange.services.clearing.succession.fake_engines import BTC, VenueWithEngines

ALICE_SWITCH = kill_target("member", member="alice")
WRITES = ("record", "kill_switch")


@pytest.fixture
def venue(monkeypatch):
    found = VenueWithEngines(2)
    found.answers |= {"preview": previewed(), "home.list_kill_switches": []}
    monkeypatch.setattr(fence, "preview", found.calls.stub("preview"))
    return found


def previewed(shortfall="", assessed=(), paused=(), margins=()):
    shares = [pb.DefaultShare(layer="assessment", party=name) for name in assessed]
    shares.append(pb.DefaultShare(layer="loss", party="alice"))
    answer = pb.PreviewDefaultResponse(shortfall=shortfall, shares=shares)
    return DefaultPreview(answer, set(paused), dict(margins))


async def prepared(venue):
    request = pb.ClearingDefault(member="alice", successor="bob")
    await fence.prepare(venue.keeper, request, previewed())
    return request


def fences(venue):
    return [shard.stored(CLEARING_DUE).get(DEFAULT_DUE) for shard in venue.shards]


def put_fences(venue, value):
    for shard in venue.shards:
        shard.store(CLEARING_DUE, DEFAULT_DUE, value)


@virtual_time(fence)
async def test_a_member_is_fenced_and_stopped_before_the_check_that_counts(venue):
    venue.answers["preview"] = previewed(assessed=["carol"], paused=[11], margins={BTC: "5"})
    venue.answers["client.engage_kill_switch"] = client_error("ALREADY_ENGAGED")
    venue.home.store(USERS, "ivy", b'{"uid":"1","role":"x","member":"alice","account":"client"}')

    request = await prepared(venue)

    first, wider = b"t%d m1 a21" % NOW_NS, b"t%d m1 a21 a31 p11" % NOW_NS
    assert venue.calls.of(*WRITES, "preview", "open_ledger") == [
        call.keeper.open_ledger(),
        call.home.put_record(CLEARING_DUE, DEFAULT_DUE, first),
        call.east.put_record(CLEARING_DUE, DEFAULT_DUE, first),
        call.client.engage_kill_switch(ALICE_SWITCH, stop_reason("alice")),
        call.home.put_record(DEFAULTERS, "alice", b"1"),
        call.preview(venue.keeper, "alice", request),
        call.home.put_record(CLEARING_DUE, DEFAULT_DUE, wider),
        call.east.put_record(CLEARING_DUE, DEFAULT_DUE, wider),
    ]
    assert fences(venue) == [wider, wider]
    assert request.check == pb.ClearingDefaultCheck(investor_accounts=[CLIENT], margins={BTC: "5"})


@virtual_time(fence)
async def test_nothing_is_prepared_while_a_shard_has_no_fences(venue):
    venue.books.note_rules(1, RULES_11)

    assert not (await prepared(venue)).HasField("check")
    assert venue.calls.take() == []


@virtual_time(fence)
async def test_a_shortfall_behind_the_fence_refuses_the_declaration(venue):
    venue.answers["preview"] = previewed("bob lacks cash")

    with pytest.raises(ClientFault, match="alice is not in default, as bob lacks cash"):
        await prepared(venue)


@pytest.mark.parametrize(
    ("limit", "size", "why"),
    [
        ("VALUE_BYTES_MAX", len(b"t%d m1 a21" % NOW_NS), "its fence would name 1 accounts"),
        ("_REQUEST_BYTES_MAX", 12 + 7, "its 0 accounts with an investor and 1 perpetuals"),
    ],
)
@virtual_time(fence)
async def test_the_fence_and_the_request_must_each_fit_a_record(
    venue, monkeypatch, limit, size, why
):
    request = pb.ClearingDefault(member="alice", successor="bob")
    found = venue.answers["preview"] = previewed(margins={BTC: "5"})
    monkeypatch.setattr(fence, limit, size - 1)

    with pytest.raises(ClientFault, match=f"alice was not stopped, as {why}"):
        await fence.prepare(venue.keeper, request, found)
    assert venue.calls.of(*WRITES) == []

    monkeypatch.setattr(fence, limit, size)
    await fence.prepare(venue.keeper, request, found)
    assert request.HasField("check")


@virtual_time(fence)
async def test_a_fence_that_the_last_trades_make_too_wide_is_refused(venue, monkeypatch):
    monkeypatch.setattr(fence, "VALUE_BYTES_MAX", len(b"t%d m1 a21" % NOW_NS))
    venue.answers["preview"] = previewed(assessed=["carol"])

    with pytest.raises(ClientFault, match="not in default, as its fence would name 2 accounts"):
        await prepared(venue)


def keep_busy(venue, rounds):
    """Queue expiries, of which the engine applies one in each round."""
    for _ in range(rounds):
        venue.books.command("retire", "expiry")
    venue.answers["keeper.acted"] = venue.books.effects.popitem


@pytest.mark.parametrize("rounds", [0, 1, fence.LEVEL_ROUNDS])
@virtual_time(fence)
async def test_a_declaration_waits_for_commands_that_move_positions(venue, rounds):
    keep_busy(venue, rounds)

    assert (await prepared(venue)).HasField("check")
    assert len(venue.calls.of("acted")) == rounds


@virtual_time(fence)
async def test_a_member_is_not_stopped_if_that_takes_too_long(venue):
    keep_busy(venue, fence.LEVEL_ROUNDS + 1)

    with pytest.raises(ClientFault, match="not stopped, as the engine has yet to apply"):
        await prepared(venue)


@virtual_time(fence)
async def test_a_command_that_crosses_the_stop_is_applied_before_the_check(venue):
    venue.answers["client.engage_kill_switch"] = lambda *_: keep_busy(venue, 1)

    await prepared(venue)

    assert venue.calls.take_names("acted", "preview") == ["keeper.acted", "preview"]


@virtual_time(fence)
async def test_a_second_default_widens_a_fence_and_keeps_its_time(venue):
    venue.home.unsynced.append((CLEARING_DUE, DEFAULT_DUE, b"t7 m3 a22 p31"))
    venue.shards[1].store(CLEARING_DUE, DEFAULT_DUE, b"t8 m1 a21 p11")

    await fence.put_up(venue.keeper, 1, BOB, previewed(paused=[11]))

    assert fences(venue) == [b"t7 m1 m3 a21 a22 p11 p31", b"t8 m1 a21 p11"]
    assert venue.calls.take_names(*WRITES) == ["home.put_record"]


@pytest.mark.parametrize(
    ("case", "is_allowed", "is_released"),
    [
        (None, True, True),
        (DefaultCase(), False, False),
        (DefaultCase(is_settled=True), True, False),
        (DefaultCase(is_released=True), False, True),
    ],
    ids=["not declared", "closed out", "paid", "released before a repeat"],
)
@virtual_time(fence)
async def test_lifting_undoes_the_stops_that_no_default_needs(venue, case, is_allowed, is_released):
    put_fences(venue, b"t7 m1 m99 a21")
    venue.home.store(DEFAULTERS, "alice", b"1")
    venue.answers["home.list_kill_switches"] = [
        SimpleNamespace(target=ALICE_SWITCH, reason=stop_reason("alice"))
    ]
    venue.answers["client.release_kill_switch"] = client_error("NOT_ENGAGED")
    if case:
        venue.books.default_cases.put(1, case)
        venue.books.defaulted.put(1, ("done", BOB))

    await fence.lift(venue.keeper)

    assert venue.calls.of(*WRITES) == [
        *[call.home.delete_record(DEFAULTERS, "alice")] * is_allowed,
        *[call.client.release_kill_switch(ALICE_SWITCH, "no default was declared")] * is_released,
        call.home.delete_record(CLEARING_DUE, DEFAULT_DUE),
        call.east.delete_record(CLEARING_DUE, DEFAULT_DUE),
    ]
    assert fences(venue) == [None, None]


@virtual_time(fence)
async def test_a_running_default_and_a_kill_switch_of_staff_stay(venue):
    def read_the_declaration():
        venue.books.default_cases.put(3, DefaultCase(is_settled=True, is_released=True))
        venue.books.defaulted.put(3, ("cover", BOB))

    put_fences(venue, b"t7 m1 m3 a21")
    venue.keeper.unread.append(read_the_declaration)
    venue.home.store(DEFAULTERS, "carol", b"1")
    carol = kill_target("member", member="carol")
    venue.answers["home.list_kill_switches"] = [
        SimpleNamespace(target=ALICE_SWITCH, reason="staff"),
        SimpleNamespace(target=carol, reason=stop_reason("alice")),
        SimpleNamespace(target=carol, reason=stop_reason("carol")),
    ]

    await fence.lift(venue.keeper)

    assert list(map(DefaultFence.of, fences(venue))) == [DefaultFence(7, {3}, {BOB})] * 2
    assert venue.calls.take_names(*WRITES) == ["home.put_record", "east.put_record"]


@virtual_time(fence)
async def test_nothing_is_lifted_during_a_declaration_or_on_a_shard_that_is_down(venue):
    await fence.lift(venue.keeper)
    put_fences(venue, b"t7 m1")
    async with venue.keeper.fencing:
        await fence.lift(venue.keeper)
    assert venue.calls.take() == []

    venue.shards[1].is_down = True
    await fence.lift(venue.keeper)
    assert fences(venue) == [None, b"t7 m1"]


@virtual_time(fence)
async def test_a_fence_that_has_gone_meanwhile_is_left_alone(venue):
    put_fences(venue, b"t7 m1")
    venue.keeper.unread.append(lambda: put_fences(venue, None))

    await fence.lift(venue.keeper)

    assert venue.calls.of(*WRITES) == []
