"""The records that say how far clearing has read, and what a shard must hold until then."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from unittest.mock import call

import pytest

from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.services.clearing import progress
from exchange.services.clearing.progress import ClearingProgress, ProgressWriter
from tests.exchange.services.clearing.service_fakes import (
    ALICE,
    BOB,
    CAROL,
    FakeVenue,
    client_error,
    virtual_time,
)


def holding(last_trade_id):
    return ClearingProgress({0: last_trade_id}, holds_unsettled=True, has_coupons=False)


def test_progress_covers_the_shards_from_rules_version_11_on():
    venue = FakeVenue(shards=3)
    venue.books.engine_rules.update({0: 10, 1: 11, 2: 12})
    venue.books.last_trade_ids |= {0: 5, 1: 7}
    venue.add_bond("ZERO", coupon_ppm=0)
    assert progress.progress_of(venue.books) == ({1: 7, 2: 0}, False, False)
    venue.add_bond("BND")
    venue.configure(hold_unsettled=True)
    assert progress.progress_of(venue.books) == ({1: 7, 2: 0}, True, True)


def test_only_securities_to_be_received_on_a_shard_with_fences_are_held():
    venue = FakeVenue(shards=2)
    venue.books.engine_rules.update({0: 12, 1: 11})
    pending = {(ALICE, "#1"): 1, (BOB, "#1"): -1, (CAROL, "#1"): 0, (BOB, "#2"): 5, (BOB, "USD"): 5}
    for key, amount in pending.items():
        venue.books.pending[key] += amount
    assert progress.unsettled_securities(venue.books) == {}
    venue.configure(hold_unsettled=True)
    assert progress.unsettled_securities(venue.books) == {(ALICE, "ABC"): 1}


async def test_holds_start_at_the_engines_last_trade_and_then_follow_the_books():
    venue = FakeVenue()
    usage = SimpleNamespace(first_recent_trade_id=100, trades=5)
    venue.answers["home.snapshot"] = SimpleNamespace(usage=lambda: usage), None
    writer = ProgressWriter(venue.keeper)
    await writer.write(venue.home, holding(0), [])
    assert venue.calls.take() == [call.home.snapshot(), call.keeper.sync()]
    assert venue.keeper.changed.is_set()
    await writer.write(venue.home, holding(0), ["east", "west"])
    assert venue.home.stored(CLEARING_PROGRESS) == {
        "held_through": b"104",
        "unheld_on": b"east west",
    }
    await writer.write(venue.home, holding(105), [])
    assert venue.home.stored(CLEARING_PROGRESS) == {"held_through": b"105"}
    venue.calls.take()
    await writer.write(venue.home, holding(105), [])
    assert venue.calls.take() == []


async def test_without_holds_only_the_interest_record_stays():
    venue = FakeVenue(shards=2)
    writer = ProgressWriter(venue.keeper)
    venue.home.store(CLEARING_PROGRESS, "held_through", b"7")
    for shard in venue.shards:
        found = ClearingProgress({0: 9}, holds_unsettled=False, has_coupons=True)
        await writer.write(shard, found, ["west"])
    assert [shard.stored(CLEARING_PROGRESS) for shard in venue.shards] == [{"interest": b"1"}, {}]


async def test_the_marks_of_exercises_are_deleted_up_to_the_event_that_was_read():
    venue = FakeVenue()
    writer = ProgressWriter(venue.keeper)
    await writer.confirm_exercises(venue.home, 0, 20)
    assert venue.calls.take() == []
    for key, version in {"exercised 1": 20, "exercised 2": 21, "held_through": 1}.items():
        venue.home.store(CLEARING_PROGRESS, key, b"1", version)
    await writer.confirm_exercises(venue.home, 1, 20)
    deleted = call.home.delete_record(CLEARING_PROGRESS, "exercised 1", expected_version=20)
    assert venue.calls.take() == [call.home.sync(), deleted, call.home.sync()]
    await writer.confirm_exercises(venue.home, 1, 20)
    assert venue.calls.take() == []


@pytest.mark.parametrize("reason", ["UNKNOWN_RECORD", "VERSION_MISMATCH"])
async def test_a_mark_that_has_changed_meanwhile_is_left(reason):
    venue = FakeVenue()
    venue.home.store(CLEARING_PROGRESS, "exercised 1", b"1")
    venue.answers["home.delete_record"] = client_error(reason)
    await ProgressWriter(venue.keeper).confirm_exercises(venue.home, 0, 20)
    assert venue.calls.take_names() == ["home.delete_record", "home.sync"]


@virtual_time()
async def test_only_the_holds_on_securities_that_differ_are_written_in_groups(monkeypatch):
    monkeypatch.setattr(progress, "RECORDS_AT_ONCE", 2)
    venue = FakeVenue(shards=2)
    east = venue.shards[1]
    for key in ("unsettled 11 102", "unsettled 12 102", "unsettled 21 102", "zone"):
        east.store(CLEARING_PROGRESS, key, b"5")
    venue.answers["east.sync"] = lambda: asyncio.sleep(1)
    wanted = {(ALICE, "XYZ"): 5, (BOB, "XYZ"): 6, (CAROL, "XYZ"): 7, (CAROL, "ABC"): 8}
    await progress.hold_securities(east, wanted)
    assert east.stored(CLEARING_PROGRESS) == {
        "unsettled 11 102": b"5",
        "unsettled 21 102": b"6",
        "unsettled 31 102": b"7",
        "zone": b"5",
    }
    assert venue.calls.times("_record") == [0, 0, 1]
