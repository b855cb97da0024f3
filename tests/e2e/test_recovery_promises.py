"""Promises of the manual's pages on failover, backup and disaster recovery."""

from __future__ import annotations

import asyncio
import shutil
import tomllib
from functools import partial

import pytest
import tomli_w

from cli.local.cluster_files import DEMO_KINDS, lay_out
from cli.local.demo.starter_market import set_up
from exchange.api.v1.admin_service_pb2 import KillTarget
from exchange.client import AsyncClient, Client
from exchange.client.orders.commands import new_order
from tests.cli.conftest import exchange, run
from tests.e2e import cluster_rig
from tests.e2e.cluster_rig import clustered
from tests.e2e.test_venue_backup import in_thread, up
from tests.e2e.test_venue_dr import PATIENT, RESUME, lose_site
from tests.node_rig import STOCK, send, trade
from tests.service_rig import refusal, venue
from tests.waiting import TIMEOUT_S, eventually

pytestmark = pytest.mark.slow
PROMOTE = *PATIENT, "venue", "promote", "--reason", "site lost"


def endpoints(cluster):
    return ",".join(node.api for node in cluster.layout.values())


@pytest.mark.promise(
    "reference/backup.md",
    "A restored `identity` store repeats only the revocations before the backup",
)
async def test_a_restore_repeats_only_the_revocations_that_its_identity_store_has(tmp_path):
    backup, new, config = tmp_path / "backup", tmp_path / "new", {"data_dir": "node/services"}
    async with venue(tmp_path, "identity", "backup", config=config, secure=True) as v:
        early, late = await v.api_key("alice"), await v.api_key("alice")
        point = v.node.core.last_seq
        await v.admin.revoke_api_key(early[0])
        await v.admin.engage_kill_switch(
            KillTarget(scope="KILL_SCOPE_MEMBER", member="bob"), "runaway"
        )
        await v.caught_up()
        access = "--endpoints", v.endpoint, "--token-file", tmp_path / "root.token"
        await in_thread(*access, "venue", "backup", backup)
        await v.admin.revoke_api_key(late[0])
    restore = "venue", "restore", backup, "--data", new / "node", "--port=0", "--to-seq", point
    assert "Repeat the revocations" in run(*map(str, restore), "--single").stderr

    async with venue(new, "identity", config=config, secure=True, demo=False) as v:
        await v.rewound()
        assert await refusal(v.client(token=":".join(early)).whoami()) == "INVALID_TOKEN"
        assert (await v.client(token=":".join(late)).whoami()).member == "alice"
        assert not await v.admin.list_kill_switches()


@pytest.mark.promise("reference/backup.md", "A replaced token file is kept and reported")
async def test_a_restore_says_that_it_replaced_a_newer_token_file(tmp_path):
    backup, tokens, config = (tmp_path / x for x in ("backup", "tokens.toml", "new.toml"))
    async with venue(tmp_path, secure=True, demo=False) as v:
        access = "--endpoints", v.endpoint, "--token-file", tmp_path / "root.token"
        await in_thread(*access, "venue", "backup", backup)
    backed_up = tokens.read_text()
    tokens.write_text(newer := backed_up.rpartition("[[token]]")[0])
    config.write_text('data_dir = "new"\nauth = { mode = "token", token_file = "tokens.toml" }')

    done = run("venue", "restore", str(backup), "--config", str(config))

    kept = tmp_path / "tokens.toml.before-restore"
    assert (tokens.read_text(), kept.read_text()) == (backed_up, newer)
    assert str(kept) in done.stderr


@pytest.mark.promise("reference/cluster.md", "Only cancel-on-disconnect orders are canceled")
async def test_a_failover_cancels_only_the_orders_of_cancel_on_disconnect_sessions(tmp_path):
    async with clustered(tmp_path) as cluster:
        await cluster.in_sync("n1", "n2")
        old = await cluster.primary()
        connect = partial(AsyncClient, endpoints(cluster), timeout=TIMEOUT_S)
        async with connect(operator="root") as admin, connect(member="alice") as alice:
            await set_up(admin)
            await alice.submit_order("ABC", "buy", 1, "99", cl_ord_id="stays")
            async with alice.order_session(cancel_on_disconnect=True) as session:
                await session.send([new_order("ABC", "buy", 1, "98")])
                assert len(await alice.list_orders(live_only=True)) == 2
                await asyncio.to_thread(old.links_endpoint.stop)  # so it cannot log the end
                new = cluster.other(old)
                await cluster.until(lambda: new.core.leadership.may_trade, "the failover")
                live = await alice.list_orders(live_only=True)
        assert [one.cl_ord_id for one in live] == ["stays"]


@pytest.mark.promise("reference/cluster.md", "`continue` trades on under an alarm")
async def test_one_copy_trades_on_under_an_alarm(tmp_path):
    async with clustered(tmp_path) as cluster:
        await cluster.in_sync("n1", "n2")
        primary = await cluster.primary()
        await cluster.stop(cluster.other(primary).config.node_name)
        await cluster.in_sync(primary.config.node_name)
        await send(await cluster.primary(), *STOCK)
        await trade(primary, 0)
        await eventually(lambda: any("copy" in text for text in primary.core.status()[0].alarms))


@pytest.mark.promise(
    "reference/disaster-recovery.md", "`promote` picks the longest log, shows the loss and asks"
)
@pytest.mark.parametrize(("behind", "ahead"), [("dr", "dr2"), ("dr2", "dr")])
async def test_promotion_asks_and_takes_the_longest_log(tmp_path, monkeypatch, behind, ahead):
    kinds = *DEMO_KINDS, ("dr2", "dr")
    monkeypatch.setattr(cluster_rig, "lay_out", partial(lay_out, kinds=kinds))
    async with clustered(tmp_path) as cluster:
        await cluster.in_sync("n1", "n2")
        await cluster.stop(behind)
        await send(await cluster.primary(), *STOCK)
        await cluster.level(ahead)
        for name in "n1", "n2", "arbiter":
            await cluster.stop(name)
        await cluster.start(behind)
        asked = await in_thread("--endpoints", endpoints(cluster), *PROMOTE, code=6)
        assert f"{ahead} loses" in asked
        assert cluster.leading() is None


@pytest.mark.promise(
    "reference/disaster-recovery.md", "A node that may lack orders leads only when promoted"
)
async def test_a_survivor_that_lacks_orders_leads_only_once_it_is_promoted(tmp_path):
    async with clustered(tmp_path) as cluster:
        await cluster.in_sync("n1", "n2")
        primary = await cluster.primary()
        lost, survivor = primary.config.node_name, cluster.other(primary).config.node_name
        await send(primary, *STOCK)
        await trade(primary, 0)
        kept = primary.core.applied_index
        await cluster.stop(survivor)
        await cluster.in_sync(lost)
        await trade(await cluster.primary(), 3)
        for name in lost, "dr":
            await cluster.stop(name)
        await cluster.start(survivor)
        core = cluster.data(survivor).core
        await eventually(lambda: f"complete only on {lost}" in str(core.status()[0].alarms))
        assert cluster.leading() is None

        for name in survivor, "arbiter":
            await cluster.stop(name)
        path = cluster.layout[survivor].config
        config = tomllib.loads(path.read_text())
        config["cluster"]["kind"] = "dr"
        for node in config["cluster"]["nodes"]:
            node["kind"] = {survivor: "dr", "dr": "data"}.get(node["name"], node["kind"])
        path.write_text(tomli_w.dumps(config))
        await cluster.start(survivor)
        done = await in_thread("--endpoints", endpoints(cluster), *PROMOTE, "--yes")
        assert done["promoted"][0]["log_index"] >= kept
        assert await cluster.primary() is cluster.data(survivor)


@pytest.mark.promise("reference/backup.md", "A stopped venue runs from another directory")
@pytest.mark.promise(
    "reference/disaster-recovery.md", "Promotion forks the history; failing back does not"
)
@pytest.mark.timeout(400)
def test_promotion_forks_the_history_but_failing_back_and_moving_the_files_do_not(tmp_path):
    data, copy = tmp_path / "data", tmp_path / "copy"

    def next_order_id():
        with Client(exctl.endpoint, member="alice", timeout=TIMEOUT_S) as alice:
            return alice.submit_order("ABC", "buy", 1, "99").order_id

    try:
        exctl = up(data, "--edition", "0.4", "--no-services")
        first = next_order_id()
        exctl(*PATIENT, "cluster", "wait")
        lose_site(data / "nodes")
        assert "Repeat the revocations" in exctl(*PROMOTE, "--yes").stderr
        exctl(*PATIENT, *RESUME)
        assert (promoted := next_order_id()) > first + 2**31
        exctl(*PATIENT, "venue", "failback", "--data", str(data), "--yes")
        exctl(*PATIENT, *RESUME)
        assert next_order_id() == promoted + 1
        assert exchange("down", "--data", str(data)).returncode == 0
        shutil.move(data, copy)
        exctl = up(copy, "--no-services")
        assert next_order_id() == promoted + 2
    finally:
        for path in data, copy:
            exchange("down", "--data", str(path))
