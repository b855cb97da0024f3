"""A payment without a cause stops payouts until it has one again."""

from __future__ import annotations

import asyncio
from unittest.mock import call

from exchange.model.store.namespaces import CAUSELESS
from exchange.services.clearing.payout_stops import lift_stops, stop_payouts
from tests.exchange.services.clearing.service_fakes import FakeVenue, now, running, virtual_time

KEY_OF_ABC, KEY_OF_NOTHING = "ba7816bf8f01cfea414140de", "e3b0c44298fc1c149afbf4c8"
"""The first 24 digits of the SHA-256 of "abc" and of ""."""


async def test_each_payment_gets_a_stop_and_all_of_them_one_notice():
    venue = FakeVenue()
    await stop_payouts(venue.ctx, set())
    assert venue.calls.take() == []
    await stop_payouts(venue.ctx, {"abc", ""})
    assert venue.home.stored(CAUSELESS) == {KEY_OF_ABC: b"abc", KEY_OF_NOTHING: b"a transfer"}
    (notice,) = venue.calls.take("notice")
    assert "abc. Payouts are stopped." in notice.args[0]


async def test_a_stop_that_staff_have_released_stays_released():
    venue = FakeVenue()
    venue.home.store(CAUSELESS, KEY_OF_ABC, b"")
    await stop_payouts(venue.ctx, {"abc"})
    await lift_stops(venue.ctx, venue.calls.stub("reasons"))
    assert venue.calls.take_names() == ["ctx.notice"]


@virtual_time()
async def test_stops_are_checked_each_second_until_none_is_in_force():
    venue = FakeVenue()
    venue.home.store(CAUSELESS, KEY_OF_ABC, b"abc")
    venue.home.store(CAUSELESS, KEY_OF_NOTHING, b"")
    venue.answers["reasons"] = lambda: {"abc", ""} if now() < 2 else {""}
    async with running(lift_stops(venue.ctx, venue.calls.stub("reasons"))) as lifting:
        await asyncio.sleep(10)
        assert lifting.done()
    assert venue.calls.times("reasons") == [0, 1, 2]
    assert venue.calls.of("delete_record") == [call.home.delete_record(CAUSELESS, KEY_OF_ABC)]
