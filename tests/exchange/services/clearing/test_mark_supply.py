"""Model prices go to each shard at the configured interval."""

from __future__ import annotations

import asyncio
from functools import partial
from unittest.mock import call

import pytest

from exchange.model.units import NS_PER_S
from exchange.services.clearing import mark_supply
from tests.exchange.services.clearing.service_fakes import (
    NOW_NS,
    FakeVenue,
    client_error,
    running,
    virtual_time,
)


@pytest.fixture
def venue(monkeypatch):
    venue = FakeVenue(shards=3)
    venue.answers["model_marks"] = {0: ["a"]}
    monkeypatch.setattr(mark_supply, "model_marks", partial(venue.calls.note, "model_marks"))
    return venue


@pytest.mark.parametrize(("interval_s", "valid_s"), [(2, 6), (0.25, 1)])
@virtual_time(mark_supply)
async def test_prices_are_valid_for_three_intervals_and_at_least_a_second(
    venue, interval_s, valid_s
):
    async with running(mark_supply.supply_marks(venue.keeper, interval_s)):
        await asyncio.sleep(2.5 * interval_s)
    assert venue.calls.times("set_marks") == [0, interval_s, 2 * interval_s]
    assert venue.calls.of("set_marks") == [call.home.set_marks(["a"], valid_s * NS_PER_S)] * 3


@virtual_time(mark_supply)
async def test_prices_are_for_the_later_of_log_time_and_host_time(venue):
    venue.keeper.unread.append(partial(setattr, venue.books, "now_ns", NOW_NS + NS_PER_S))
    async with running(mark_supply.supply_marks(venue.keeper, 2)):
        await asyncio.sleep(3)
    times = [one.args[1] - NOW_NS for one in venue.calls.of("model_marks")]
    assert times == [NS_PER_S, 2 * NS_PER_S]


@virtual_time(mark_supply)
async def test_each_running_shard_gets_its_rows_in_requests_of_500(venue):
    rows = list(range(1001))
    venue.answers["model_marks"], venue.home.is_down = {0: ["a"], 2: rows}, True
    async with running(mark_supply.supply_marks(venue.keeper, 1)):
        assert venue.calls.of("set_marks") == [
            call.west.set_marks(part, 3 * NS_PER_S) for part in (rows[:500], rows[500:1000], [1000])
        ]


@virtual_time(mark_supply)
async def test_a_failure_raises_an_alarm_until_a_round_succeeds(venue):
    venue.answers["home.set_marks"] = client_error("HALTED", message="halted")
    async with running(mark_supply.supply_marks(venue.keeper, 2)):
        assert venue.ctx.alarms == {"marks": "option prices are not being supplied: halted"}
        del venue.answers["home.set_marks"]
        await asyncio.sleep(3)
    assert (venue.calls.times("set_marks"), venue.ctx.alarms) == ([0, 2], {})
