"""A feed that stops in good order has nothing to replay."""

from __future__ import annotations

import asyncio
import math
from contextlib import closing

import pytest

from exchange.errors import OperatorFault
from exchange.services.runtime.folding import local_cache
from tests.service_rig import venue
from tests.waiting import eventually


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize(("name", "file"), [("marketdata", "tape.sqlite"), ("itch", "feed.sqlite")])
async def test_a_stop_saves_the_state_and_a_failure_does_not(
    tmp_path, monkeypatch, name, file, fails
):
    monkeypatch.setattr(local_cache, "CHECKPOINT_S", math.inf)
    async with venue(tmp_path, name) as v:
        await v.caught_up()
        await v.client("alice").submit_order("ABC", "buy", 3, "100")
        seq = (await v.admin.status()).last_seq
        await v.caught_up()
        if fails:
            v.context(name).fail(OperatorFault("broken"))
        await v.stop(name)
        assert bool(v.host.runners[name].error) == fails
        v.host.runners[name].error = None

        with closing(local_cache.LocalCache(v.context(name).data_dir / file, "")) as cache:
            assert (cache.load(dict)["image"]["seq"] < seq) == fails


async def test_itch_saves_its_state_if_it_is_stopped_while_sending(tmp_path, monkeypatch):
    sending = asyncio.Event()

    async def send(_, packets, relayed):
        if packets or relayed.batch_count:
            sending.set()
            await asyncio.Event().wait()

    monkeypatch.setattr(local_cache, "CHECKPOINT_S", math.inf)
    async with venue(tmp_path, "itch") as v:
        await v.caught_up()
        monkeypatch.setattr("exchange.services.itch.publisher._LineSender.send", send)
        placed = await v.client("alice").submit_order("ABC", "buy", 3, "100")
        await eventually(sending.is_set)
        await v.stop("itch")

        path = v.context("itch").data_dir / "feed.sqlite"
        with closing(local_cache.LocalCache(path, "")) as cache:
            assert cache.load(dict)["image"]["seq"] >= placed.reports[0].exec_id
