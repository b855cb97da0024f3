"""Surveillance with a copy on the second shard: ABC trades on s1, and XYZ on s2."""

from __future__ import annotations

import asyncio
import json
import random
from contextlib import asynccontextmanager
from functools import partial
from unittest import mock

import grpc
import pytest

from exchange.api.v1 import surveillance_service_pb2 as pb
from exchange.api.v1.surveillance_service_pb2_grpc import ShardSurveillanceServiceStub
from exchange.errors import OperatorFault
from exchange.services.runtime.cluster import consumer
from exchange.services.runtime.peers import shard_copies
from exchange.services.runtime.state.rebuild_request import rebuild_service
from exchange.services.surveillance import (
    coverage,
    remote_watch,
    shard_copy,
    shard_watch,
    watch_messages,
    watcher,
)
from exchange.services.surveillance.notifier import Notifier
from exchange.services.surveillance.schema import ALERTS, checkpoint, save_checkpoint
from tests.exchange.services.surveillance.agents import Episode, import_rows, play, stage
from tests.shard_rig import sharded
from tests.waiting import eventually

NAME = "surveillance"
QUICK = ("spoofing", "layering", "wash_trade", "front_running", "momentum_ignition")


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(coverage, "LOOK_S", 0.05)
    monkeypatch.setattr(coverage, "RETRY_S_MAX", 0.1)
    monkeypatch.setattr(shard_watch, "LINGER_MS", 5)
    monkeypatch.setattr(shard_copy, "REPORT_S", 0)
    monkeypatch.setattr(watch_messages, "PART_BYTES", 1000)


@asynccontextmanager
async def split(path, **options):
    async with stage(path, start=lambda *_, **more: sharded(path, NAME, **more), **options) as v:
        v.s2 = v.shards["s2"]
        v.s2.host = await v.s2.start_services(NAME, config={"data_dir": "services-s2"})
        await handed_over(v)
        yield v


def is_remote(v):
    """Whether the copy on s2 reads its events, and the home copy does not."""
    return v.s2.context(NAME).seq is not None and v.context(NAME).shards[1].seq is None


async def prod(v):
    """A handover waits for the next report, which takes a heartbeat on an idle shard."""
    await v.s2.admin.put_record("test", "prod", b"")


async def handed_over(v):
    async def has_moved():
        await prod(v)
        return is_remote(v)

    await eventually(has_moved)


async def settled(v, host=None):
    """Wait until a home copy has stored the alerts of all events so far."""
    ends = [(await shard.admin.status()).last_seq for shard in v.shards.values()]

    def has_seen_all():
        home, second = (host or v.host).runners[NAME].context.shards
        second_seq = v.s2.context(NAME).seq if second.seq is None else second.seq
        return (home.seq or 0) >= ends[0] and (second_seq or 0) >= ends[1]

    await eventually(has_seen_all)


async def stored(v, host=None):
    await settled(v, host)
    (store,) = (host or v.host).runners[NAME].context.stores
    return {row.id: json.loads(row.alert) for row in await store.rows(ALERTS.select())}


async def patterns(v):
    await settled(v)
    listed = await v.api.ListAlerts(pb.ListAlertsRequest())
    return sorted((one.symbol, one.pattern) for one in listed.alerts)


async def wash(v, symbol, seller="suspect", buyer="suspect"):
    episode = Episode(v, symbol, 0)
    for _ in range(3):
        await episode.order(seller, -1, 100, 0)
        await episode.order(buyer, 1, 100, 0)


async def listed_on(v, symbol, shard):
    with mock.patch.object(
        v.admin, "create_instrument", partial(v.admin.create_instrument, shard=shard)
    ):
        await Episode(v, symbol, 0).open()


@pytest.mark.slow
async def test_the_other_shard_follows_the_edition_and_reports_a_pump_without_accounts(tmp_path):
    async with split(tmp_path, live_patterns=None) as v:
        await listed_on(v, "OWN", "s2")
        episode = Episode(v, "OWN", 0)
        await wash(v, "OWN")
        await episode.cancel("maker")
        episode.sign = 1
        episode.wait(600, 600)
        for cents in range(0, 600, 12):
            await episode.order("maker", -1, 5000, cents)
            await episode.order("noise1", 1, 5000, cents)
            episode.wait(0.1, 0.1)
        assert await patterns(v) == [("OWN", "pump")]
        (alert,) = (await v.api.ListAlerts(pb.ListAlertsRequest())).alerts
        assert not alert.accounts
        assert (await v.api.GetAlert(pb.GetAlertRequest(id=alert.id))).alert.evidence


async def disturb(v, chance):
    await asyncio.sleep(chance.uniform(0, 0.3))
    match chance.choice(("home", "copy", "outage", "none")):
        case "home":
            await v.crash(NAME)
            v.home_crashes += 1
        case "copy":
            await v.s2.crash(NAME)
        case "outage":
            await v.s2.stop(NAME)
            await asyncio.sleep(chance.uniform(0, 0.3))
            await v.s2.restart(NAME)


@pytest.mark.promise(
    "back-office/surveillance.md",
    "Surveillance per shard finds what one copy finds, through restarts",
)
@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_restarts_of_either_copy_give_the_alerts_of_one_spanning_copy(
    tmp_path, seed, monkeypatch
):
    chance, announced = random.Random(seed), []
    monkeypatch.setattr(watcher, "CHECKPOINT_S", chance.choice((0, 0.2, 30)))

    async def announce(_notifier, alert_id, _data):
        announced.append(alert_id)

    monkeypatch.setattr(Notifier, "announce_alert", announce)
    async with split(tmp_path) as v:
        v.home_crashes = 0
        for number in range(8):
            pattern = chance.choice(QUICK)
            await asyncio.gather(play(v, pattern, number), disturb(v, chance))
            if chance.random() < 0.3:
                symbol = chance.choice(list(v.truth))
                here = await v.admin.shard_of(symbol)
                await v.admin.move_symbol(symbol, "s1" if here == "s2" else "s2")
                await wash(v, symbol, "noise1", "noise1")
        await handed_over(v)
        found = await stored(v)
        assert set(announced) == set(found)
        # A crash between announcing and storing repeats that webhook, with its id, once per shard.
        assert len(announced) - len(found) <= 2 * v.home_crashes
        await v.s2.stop(NAME)
        config = {"data_dir": "spanning", NAME: {"live_patterns": "all"}}
        spanning = await v.start_services(NAME, config=config)
        assert found == await stored(v, spanning)
    assert len(found) >= 4


@pytest.mark.slow
async def test_the_home_copy_s_thresholds_and_owners_apply_on_the_other_shard(tmp_path):
    thresholds = {"disabled": ["spoofing"]}
    async with split(tmp_path, config={NAME: {"thresholds": thresholds}}) as v:
        await listed_on(v, "OWN", "s2")
        await Episode(v, "OWN", 0).spoofing(guilty=True)
        await wash(v, "OWN", "noise1/b", "noise2/b")
        before = await patterns(v)
        v.clock.ns += 3600 * 10**9
        rows = [{"owner": "pair", "member": name, "account": "b"} for name in ("suspect", "maker")]
        await import_rows(v, "owners", rows)
        await wash(v, "OWN", "suspect/b", "maker/b")
        assert (before, await patterns(v)) == ([], [("OWN", "wash_trade")])
        assert is_remote(v)
        assert not list((tmp_path / "services-s2" / NAME).glob("store*"))


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("s1", "s2"), ("s2", "s1")])
async def test_a_moved_symbol_takes_its_baselines_to_the_other_copy(tmp_path, old, new):
    async with split(tmp_path) as v:
        await listed_on(v, "MOV", old)
        episode = Episode(v, "MOV", 0)
        for _ in range(15):
            await episode.order("suspect", 1, 10, -50, tif="ioc")
            episode.wait(60, 60)
        await episode.order("noise1", 1, 10, -50, tif="ioc")
        await v.admin.move_symbol("MOV", new)
        await episode.order("suspect", 1, 100_000, -50, tif="ioc")
        episode.wait(60, 60)
        await episode.order("noise1", 1, 10, -50, tif="ioc")
        assert await patterns(v) == [("MOV", "anomaly")]
        (score,) = (await v.api.ListAnomalyScores(pb.ListAnomalyScoresRequest())).scores
        assert (score.account, score.symbol, score.baseline_minutes) == (
            "suspect/suspect",
            "MOV",
            16,
        )
        assert is_remote(v)


@pytest.mark.slow
@pytest.mark.parametrize("moves", [True, False])
async def test_a_move_is_no_close(tmp_path, moves):
    async with split(tmp_path) as v:
        await listed_on(v, "MOV", "s2")
        episode = Episode(v, "MOV", 0)
        for _ in range(4):
            await episode.order("suspect", 1, episode.size(2, 3), 150)
        await (v.admin.move_symbol("MOV", "s1") if moves else v.admin.close_session("MOV"))
        assert await patterns(v) == ([] if moves else [("MOV", "marking_the_close")])


@pytest.mark.slow
async def test_detector_state_passes_to_the_copy_and_back(tmp_path, monkeypatch):
    """The first checkpoint is one that the home copy made itself, as in release 0.4.0."""
    async with split(tmp_path) as v:
        await listed_on(v, "OWN", "s2")
        await v.s2.stop(NAME)
        episode, starts = Episode(v, "OWN", 0), []
        begin = shard_watch.ShardWatch.__init__

        def note_start(watch, shard, monitor, after):
            starts.append(after.seq)
            begin(watch, shard, monitor, after)

        await eventually(lambda: v.context(NAME).shards[1].seq)
        monkeypatch.setattr(shard_watch.ShardWatch, "__init__", note_start)
        monkeypatch.setattr(watcher, "CHECKPOINT_S", 0)
        for step in (partial(v.s2.restart, NAME), partial(v.s2.stop, NAME), partial(prod, v)):
            assert await patterns(v) == []
            await episode.order("third", -1, 1, 0)
            await episode.order("third", 1, 1, 0)
            await settled(v)
            traded_seq, count = v.s2.node.core.last_seq, len(starts)
            await step()
            if count < 2:
                await eventually(partial(has_started, v, starts, count))
                assert starts[-1] >= traded_seq
        assert await patterns(v) == [("OWN", "wash_trade")]


async def has_started(v, starts, count):
    await prod(v)
    return len(starts) > count


@pytest.mark.slow
async def test_a_fork_of_the_other_shard_and_a_rebuild(tmp_path):
    async with split(tmp_path) as v:
        for symbol in ("KEPT", "LOST"):
            await listed_on(v, symbol, "s2")
        await wash(v, "KEPT")
        kept, point = await stored(v), v.points()["s2"]
        await wash(v, "LOST")
        assert await patterns(v) == [("KEPT", "wash_trade"), ("LOST", "wash_trade")]
        before = v.context(NAME)
        await v.take_back("s2", point)
        await eventually(lambda: v.context(NAME) is not before)
        await v.rewound()
        await handed_over(v)
        assert await stored(v) == kept

        await rebuild_service(v.admin, NAME, lambda *_: None)
        await handed_over(v)
        assert await stored(v) == kept
        with pytest.raises(OperatorFault, match="rebuild it on the home shard"):
            await rebuild_service(v.s2.admin, NAME, lambda *_: None)


@pytest.mark.slow
async def test_a_checkpoint_that_the_copy_cannot_read_is_rebuilt(tmp_path):
    async with split(tmp_path) as v:
        await v.s2.stop(NAME)
        (store,) = v.context(NAME).stores
        await store.write(partial(save_checkpoint, shard=1, state=b"[]"))
        await v.stop(NAME)
        await v.s2.restart(NAME)
        await v.restart(NAME)
        await eventually(lambda: "rebuilt" in v.context(NAME).alarms)
        await eventually(partial(has_markets, v))
        await handed_over(v)


async def has_markets(v):
    await prod(v)
    return json.loads(await v.context(NAME).stores[0].read(partial(checkpoint, shard=1)))


@pytest.mark.slow
async def test_the_home_copy_covers_for_a_copy_that_is_silent_or_of_another_release(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(remote_watch, "SILENCE_S", 0.5)
    async with split(tmp_path) as v:
        await listed_on(v, "OWN", "s2")
        with monkeypatch.context() as patch:
            patch.setattr(shard_copy, "REPORT_S", 3600)
            patch.setattr(shard_copy, "__version__", "9.9")
            await prod(v)
            notices = await eventually(v.context(NAME).notices.current)
            assert "the home copy watches shard s2" in notices[0]
            await wash(v, "OWN")
            assert await patterns(v) == [("OWN", "wash_trade")]
        await handed_over(v)
        assert not v.context(NAME).notices.current()


async def test_the_loopback_address_of_another_host_is_not_dialed(tmp_path, monkeypatch):
    monkeypatch.setattr(shard_copies, "this_host", lambda: "another-host")
    async with sharded(tmp_path, NAME, demo=False) as v:
        await v.shards["s2"].start_services(NAME, config={"data_dir": "services-s2"})

        (notice,) = await eventually(v.context(NAME).notices.current)

        assert "the home copy watches shard s2" in notice
        assert v.context(NAME).shards[1].seq is not None


@pytest.mark.slow
async def test_a_shard_that_nobody_watches_raises_an_alarm(tmp_path, monkeypatch):
    monkeypatch.setattr(watcher, "RETRY_S", 0.05)
    monkeypatch.setattr(shard_copy, "LOOK_S", 0.05)
    monkeypatch.setattr(shard_copy, "STEP_EVENTS", 0)
    monkeypatch.setattr(consumer, "PERIOD_S", 0.05)
    async with split(tmp_path) as v:
        with monkeypatch.context() as patch:
            patch.setattr(watcher, "UNWATCHED_S", 0.2)
            patch.setattr(shard_copy, "REPORT_S", 3600)
            alarms = v.context(NAME).alarms

            async def is_raised():
                await prod(v)
                return "unwatched s2" in alarms

            await eventually(is_raised)
        await eventually(lambda: "unwatched s2" not in alarms)
        monkeypatch.setattr(shard_copy, "UNWATCHED_S", 0.2)
        await v.stop(NAME)
        alarms = v.s2.context(NAME).alarms
        assert "start surveillance on the home" in await eventually(lambda: alarms.get("unwatched"))
        await v.restart(NAME)
        await eventually(lambda: "unwatched" not in alarms)


async def test_the_copy_refuses_bad_sessions_and_serves_the_next(tmp_path, monkeypatch):
    monkeypatch.setattr(watch_messages, "MESSAGE_BYTES_MAX", 100_000)
    async with sharded(tmp_path, NAME, secure=True) as v:
        v.s2 = v.shards["s2"]
        v.s2.host = await v.s2.start_services(NAME, config={"data_dir": "services-s2"})
        (early,) = watch_messages.parts_of(watch_messages.Next())
        async with grpc.aio.insecure_channel(v.s2.endpoints[f"{NAME}-grpc"]) as channel:
            for token, parts, problem in (
                ("alice", [early], "only an operator"),
                ("root", [{"part": b"\xc1"}], "not a message of WatchShard"),
                ("root", [early], "began with Next"),
                ("root", [{"part": bytes(60_000), "more": True}] * 2, "exceeds 100,000 bytes"),
            ):
                call = ShardSurveillanceServiceStub(channel).WatchShard(
                    [pb.WatchShardRequest(**one) for one in parts],
                    metadata=[("authorization", f"Bearer {token}-token")],
                )
                assert problem in await call.details()
        await handed_over(v)
