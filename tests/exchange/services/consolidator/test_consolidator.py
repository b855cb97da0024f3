"""The consolidator against real venues on loopback."""

from __future__ import annotations

import asyncio
import re
import signal
from contextlib import AsyncExitStack

import pytest

from cli.local.demo.starter_market import set_up
from cli.local.ports import free_port
from exchange.api.v1.common_pb2 import Instrument
from exchange.api.v1.margin_service_pb2 import Mark, SetMarksRequest
from exchange.client import AsyncClient
from exchange.services.consolidator.feed import together
from exchange.tcp_relay import Direction, TcpRelay
from tests.cli.conftest import Exctl
from tests.exchange.services.algos.rig import process
from tests.exchange.services.consolidator.rig import (
    fix_feed,
    folder,
    index_is,
    itch_feed,
    quote,
    reaches,
    settings,
)
from tests.perpetual_rig import PERP, list_perpetual
from tests.service_rig import refusal, venue
from tests.waiting import eventually


@pytest.mark.slow
async def test_an_index_survives_a_killed_venue_and_one_that_quotes_nonsense(tmp_path):
    async with AsyncExitStack() as stack:
        enter, address = stack.enter_async_context, f"127.0.0.1:{free_port()}"
        options = "--single", "--no-services", "--no-demo-setup", "--port", address.split(":")[1]
        east = stack.enter_context(process("up", *options, "--data", tmp_path / "east"))
        west = await enter(venue(folder(tmp_path, "west"), "fix"))
        north = await enter(venue(folder(tmp_path, "north"), "itch"))
        await set_up(await enter(AsyncClient(address, operator="root", timeout=60)))
        await quote(await enter(AsyncClient(address, member="mm1", timeout=60)), "99.9", "100.1")
        await quote(west.client("mm1"), "100.1", "100.3")
        await quote(north.client("mm1"), "100.3", "100.5")
        config = settings(
            {"name": "east", "address": address, "stale_s": 2},
            {"name": "west"} | await fix_feed(tmp_path, west),
            {"name": "north"} | itch_feed(north),
            supply="mark",
        )
        v = await enter(venue(tmp_path, "consolidator", config=config))
        await index_is(v, "100.2", east="used", west="used", north="used")

        east.send_signal(signal.SIGKILL)
        await index_is(v, "100.3")
        await quote(north.client("mm1"), "5000", "5001")
        await index_is(v, "100.2", west="used", north="outlier")
        await west.client("mm1").submit_order("ABC", "buy", 1, "100.2")
        await index_is(v, "100.25", east="down", west="used", north="outlier")

        assert (await v.admin.marks(["ABC"]))[0].current_mark == "100.25"
        assert (await v.admin.consolidated_markets())[0].book.bids[0].price == "100.2"
        await eventually(lambda: "feed east" in v.context("consolidator").alarms)
        exctl = Exctl(v.endpoint)
        shown = {
            "sources ABC": "outlier",
            "feeds": "down",
            "markets": "100.25",
            "quotes ABC": "100.2",
        }
        for verb, word in shown.items():
            done = await asyncio.to_thread(exctl, "consolidated", *verb.split())
            assert word in done.stdout
        stored = {row.index_price for row in await v.admin.consolidated_quotes("ABC")}
        assert {"100.25"} <= stored <= {"", "100.1", "100.2", "100.25", "100.3"}
        await west.stop("fix")
        await index_is(v, "", west="down", north="unconfirmed")


@pytest.mark.parametrize("damage", ["lost", "nonsense"])
async def test_a_lost_or_malformed_fix_message_reloads_the_book(tmp_path, damage):
    pending = [damage]

    def damaged(frame):
        if b"\x0135=X\x01" not in frame or not pending:
            return frame
        body = frame[:-7].replace(b"270=100", b"270=NaN")
        return b"" if pending.pop() == "lost" else body + b"10=%03d\x01" % (sum(body) % 256)

    async def read_damaged(reader):
        while True:
            yield damaged(await reader.readuntil(b"\x0110=") + await reader.readexactly(4))

    async with (
        venue(folder(tmp_path, "out"), "fix") as out,
        TcpRelay(out.endpoints["fix"], answers=Direction(read_damaged)) as relay,
    ):
        feed = await fix_feed(tmp_path, out)
        feed |= {"name": "west", "address": relay.address}
        await quote(out.client("mm1"), "99.8", "100.2")
        async with venue(tmp_path, "consolidator", config=settings(feed, supply="mark")) as v:
            await index_is(v, "100")
            await out.client("bob").submit_order("ABC", "buy", 1, "100")
            await eventually(lambda: not pending)
            await out.client("bob").submit_order("ABC", "buy", 1, "90")
            await index_is(v, "100.1")
            (status,) = await v.admin.outside_feeds()
            assert status.reconnects
            assert status.gaps == (damage == "lost")


@pytest.mark.parametrize("is_running", [True, False])
async def test_the_band_follows_the_index_but_no_old_or_wild_price(tmp_path, is_running):
    async with venue(folder(tmp_path, "out")) as out:
        maker, feed = out.client("mm1"), {"name": "east", "address": out.endpoint}
        await quote(maker, "109.9", "110.1")
        config = settings(feed, supply="mark", band_step_bp=50)
        async with venue(tmp_path, "consolidator", config=config, secure=True) as v:
            band = Instrument(symbol="ABC", static_band_bp=500)
            await v.admin.update_instrument(band, ["static_band_bp"])
            await index_is(v, "110")
            bob = v.client("bob")
            assert not (await bob.submit_order("ABC", "buy", 1, "115.5")).reject_reason
            assert (await bob.submit_order("ABC", "buy", 1, "115.51")).reject_reason

            if not is_running:
                await v.stop("consolidator")
            await v.admin.close_session("ABC")
            await v.admin.split_instrument("ABC", 11, 10, "stock dividend")
            await v.admin.open_session("ABC")
            if is_running:
                await index_is(v, "", east="pre-split")
            await v.restart("consolidator")
            await index_is(v, "", east="pre-split")
            assert (await v.admin.marks(["ABC"]))[0].current_mark == "100"
            await quote(maker, "100.9", "101.1")
            await index_is(v, "101", east="used")

            await quote(maker, "10090", "10110")
            alarm = await eventually(lambda: v.context("consolidator").alarms.get("mark ABC"))
            assert re.search(r"1500 bp from the mark 101\b", alarm)
            assert (await v.admin.marks(["ABC"]))[0].current_mark == "101"
            by_hand = SetMarksRequest(marks=[Mark(symbol="ABC")], valid_ns=1, reference_price="9")
            assert await refusal(v.admin.call(by_hand)) == "INVALID_FIELD"


@pytest.mark.slow
async def test_a_crash_during_a_restart_is_followed_and_a_lone_source_needs_an_operator(tmp_path):
    async with venue(folder(tmp_path, "a")) as a, venue(folder(tmp_path, "b")) as b:
        feeds = {"name": "a", "address": a.endpoint}, {"name": "b", "address": b.endpoint}
        config = settings(*feeds, perpetuals=[PERP], min_sources=2, jump_hold_s=0.3)
        async with venue(tmp_path, "consolidator", config=config) as v:

            async def index():
                return (await v.admin.marks([PERP]))[0].index_price

            async def median():
                return (await v.admin.consolidated_markets())[0].median_price

            await list_perpetual(v.admin, fund="mm1")
            await v.stop("consolidator")
            await quote(a.client("mm1"), "69.9", "70.1")
            await quote(b.client("mm1"), "66.9", "67.1")
            await v.restart("consolidator")
            await reaches(index, "70")

            await b.client("mm1").mass_cancel()
            await quote(a.client("mm1"), "49.9", "50.1")
            await reaches(index, "")
            await reaches(median, "50")
            accept = Exctl(v.endpoint), "marks", "set", "--from-sources", "--yes"
            assert "no index" in (await asyncio.to_thread(*accept, "XYZ", code=1)).stderr
            await asyncio.to_thread(*accept, PERP)
            assert await index() == "50"

            await quote(b.client("mm1"), "29.9", "30.1")
            await reaches(median, "")
            assert "10 % apart" in (await asyncio.to_thread(*accept, PERP, code=1)).stderr


async def test_a_handler_that_fails_while_closing_does_not_lose_the_cancellation():
    started = asyncio.Event()

    async def handler():
        try:
            started.set()
            await asyncio.Future()
        finally:
            raise ConnectionResetError

    task = asyncio.create_task(together(handler()))
    await started.wait()
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()
