"""Retention and backups as a running service meets them."""

from __future__ import annotations

import hmac
from unittest import mock

import msgspec

from exchange.config.node_config import RetentionConfig
from exchange.model.store.histories import distance
from exchange.node.market import pruner
from exchange.node_api.servicers.runtime.runtime_servicer import consumer_positions
from exchange.services.runtime import Service
from storage.data_directory import DataDirectory
from tests.e2e.checked_load import exctl
from tests.e2e.test_backup import offline
from tests.service_rig import venue
from tests.storage.test_archive_gap import damage
from tests.waiting import eventually


class Config(msgspec.Struct, frozen=True):
    pass


async def count_events(ctx):
    position, state = ctx.load_checkpoint()
    ctx.ready()
    async for page in ctx.events(position):
        state += bytes(sum(batch.head.event_count for batch in page.batches))
        await ctx.save_checkpoint(page.position, state)


COUNTER = Service(count_events, Config, summary="counts events")


async def counted_all(rig):
    seq, ctx = rig.node.core.last_seq, rig.context("counter")
    await eventually(lambda: ctx.load_checkpoint()[0].seq >= seq)
    position, state = ctx.load_checkpoint()
    assert len(state) == distance(ctx.home.forks, 0, position.seq)


async def test_a_service_resumes_and_an_api_key_signs_after_a_restore(tmp_path):
    backup, new = tmp_path / "backup", tmp_path / "new"
    async with venue(tmp_path, secure=True, counter=COUNTER) as rig:
        key, secret = await rig.api_key("alice")
        await counted_all(rig)
        places = ("--data", tmp_path / "node", "--services", tmp_path / "services")
        await exctl("backup", "create", backup, *places)
    offline("backup", "restore", backup, "--data", new / "node")
    assert (new / "node/services/counter/checkpoint").exists()
    config = {"data_dir": "node/services"}
    async with venue(new, secure=True, demo=False, config=config, counter=COUNTER) as rig:
        signature = hmac.new(secret.encode(), b"payload", "sha256").hexdigest()
        signer = await rig.context("counter").auth.signed(key, b"payload", signature, "127.0.0.1")
        assert signer.member == "alice"
        await rig.client(token=f"{key}:{secret}").submit_order("ABC", "buy", 1, "99.00")
        await counted_all(rig)


async def test_retention_keeps_the_events_of_a_stopped_service(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.02)
    checks, decide = [], pruner.held_for_consumers

    def recording(data, limits, wanted, *rest):
        held, alarm = decide(data, limits, wanted, *rest)
        checks.append((wanted, held))
        return held, alarm

    monkeypatch.setattr(pruner, "held_for_consumers", recording)
    limits = RetentionConfig(bytes=1, consumer_events=100)
    async with venue(tmp_path, node={"retention": limits}, counter=COUNTER) as rig:
        core, alice = rig.node.core, rig.client("alice")
        await eventually(lambda: "counter" in consumer_positions(core.directory.records))
        await rig.stop("counter")
        while core.last_seq < 70:
            await alice.submit_order("ABC", "buy", 1, "99.00")
        await core.create_snapshot()
        await eventually(lambda: "consumer counter is" in core.alarms.text_of("retention"))
        seen = len(checks)
        await eventually(lambda: len(checks) > seen + 2)
        wanted, held = checks[-1]
        assert held < wanted
        await rig.restart("counter")
        await counted_all(rig)


async def test_skipping_a_damaged_entry_keeps_its_events_for_a_stopped_service(
    tmp_path, monkeypatch
):
    node, backup = tmp_path / "node", tmp_path / "backup"
    async with venue(tmp_path, counter=COUNTER) as rig:
        core, alice = rig.node.core, rig.client("alice")
        await eventually(lambda: "counter" in consumer_positions(core.directory.records))
        await rig.stop("counter")
        for _ in range(80):
            await alice.submit_order("ABC", "buy", 1, "99.00")
        lost = (await core.create_snapshot()).log_index - 70
    with DataDirectory.open(node, create=False) as data:
        damage(data, [lost])
    done = await exctl("journal", "prune", "--data", node, "--skip-damaged", "--yes")
    assert done["first_index"] == lost + 2

    await exctl("backup", "create", backup, "--data", node)
    offline("backup", "restore", backup, "--data", tmp_path / "new")
    gap = f"archive/log-{lost}-{lost + 1}.gap"
    assert (tmp_path / "new" / gap).read_bytes() == (node / gap).read_bytes()

    monkeypatch.setattr(pruner.Pruner, "_bound_archive", ends_a_round := mock.Mock())
    async with venue(tmp_path, demo=False, node={"retention": RetentionConfig(bytes=1)}):
        await eventually(lambda: ends_a_round.called)
    async with venue(tmp_path, demo=False, counter=COUNTER) as rig:
        await counted_all(rig)
