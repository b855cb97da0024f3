"""`exctl status` and `exctl digest` on real nodes: who was deposed, and do the copies agree."""

from __future__ import annotations

import asyncio
import json
import re
import time
from datetime import datetime
from typing import Any

from click.testing import Result

from cli.inspection import copy_digests
from tests.cli.conftest import run
from tests.e2e.cluster_rig import Cluster, clustered
from tests.node_rig import STOCK, send, trade
from tests.waiting import eventually

NODES = ("n1", "n2", "arbiter", "dr")


async def exctl(cluster: Cluster, *arguments: str, at: tuple[str, ...] = NODES) -> Result:
    endpoints = ",".join(cluster.layout[name].api for name in at)
    return await asyncio.to_thread(run, "--endpoints", endpoints, *arguments)


async def deposition(cluster: Cluster, *at: str) -> dict[str, Any]:
    result = await exctl(cluster, "-o", "json", "status", at=at)
    return json.loads(result.stdout or "{}").get("last_deposition", {})


async def await_deposition(cluster: Cluster, name: str, expected: dict[str, Any]) -> None:
    answers = []

    async def is_reported() -> bool:
        answers.append(await deposition(cluster, name))
        return answers[-1] == expected

    await eventually(is_reported, lambda: (name, answers[-1], expected))


async def assert_each_node_reports(cluster: Cluster, expected: dict[str, Any]) -> None:
    """An arbiter has no log with the time, and a DR node no register with the kind."""
    await await_deposition(cluster, "n1", expected)
    await await_deposition(cluster, "n2", expected)
    await await_deposition(cluster, "dr", {**expected, "kind": "DEPOSITION_KIND_UNSPECIFIED"})
    timeless = {key: value for key, value in expected.items() if key != "time"}
    await await_deposition(cluster, "arbiter", timeless)


async def test_status_names_the_deposed_node_also_after_restarts(tmp_path, caplog):
    async with clustered(tmp_path) as cluster:
        first = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        old = first.config.node_name
        new = cluster.other(first).config.node_name
        assert await deposition(cluster, *NODES) == {}

        stopped_s = time.time()
        await cluster.stop(old)
        epoch = (await cluster.primary()).core.leadership.view.since
        await cluster.start(old)
        await cluster.in_sync("n1", "n2")
        takeover = await deposition(cluster, *NODES)
        assert takeover == {
            "node": old,
            "epoch": str(epoch),
            "successor": new,
            "time": takeover["time"],
            "kind": "DEPOSITION_KIND_TAKEOVER",
        }
        when = datetime.fromisoformat(takeover["time"])
        assert stopped_s <= when.timestamp() <= time.time()
        await assert_each_node_reports(cluster, takeover)
        line = f"{old} was deposed at epoch {epoch}, {when:%F %T} UTC, by {new} (takeover)"
        assert line in (await exctl(cluster, "status")).stdout.splitlines()
        assert caplog.text.count(f"{old} was deposed at epoch {epoch} by {new} (takeover)") == 1

        await cluster.data(new).steering.transfer(old, "drill", validate_only=False)
        await cluster.until(lambda: cluster.leading() is cluster.data(old), "the hand-over")
        await cluster.level("n1", "n2", "dr")
        hand_over = await deposition(cluster, *NODES)
        assert (hand_over["node"], hand_over["kind"]) == (new, "DEPOSITION_KIND_HAND_OVER")
        assert f"by {old} (planned hand-over)" in (await exctl(cluster, "status")).stdout
        assert re.search(rf"{new} was deposed at epoch \d+ by {old} \(planned", caplog.text)

        for name in ("arbiter", "dr", new, old):  # without a quorum, nobody can take over
            await cluster.stop(name)
        await cluster.start(old, "arbiter")
        await cluster.until(lambda: cluster.data(old).core.role == "primary", "the same primary")
        await cluster.start(new, "dr")
        await assert_each_node_reports(cluster, hand_over)


async def digest_results(cluster: Cluster, *flags: str, code: int) -> dict[str, str]:
    result = await exctl(cluster, "-o", "json", "digest", *flags)
    assert result.exit_code == code, (result.stdout, result.stderr, result.exception)
    document = json.loads(result.stdout)
    assert list(document) == ["header", "log_index", "state_digest", "events_digest", "copies"]
    return {copy["node"]: copy["result"] for copy in document["copies"]}


async def test_digest_compares_every_copy(tmp_path, monkeypatch):
    monkeypatch.setattr(copy_digests, "CATCH_UP_S", 30)
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await trade(primary)
        name = primary.config.node_name
        dr = cluster.data("dr").core
        digest = dr.digest
        events_range = dr.events_range
        equal = {"n1": "equal", "n2": "equal", "dr": "equal"}

        assert await digest_results(cluster, "--require-all", code=0) == equal
        assert "digests equal on dr, n1, n2" in (await exctl(cluster, "digest")).stdout

        async def wrong_state():
            return (await digest())._replace(state_digest=bytes(16))

        dr.digest = wrong_state
        assert await digest_results(cluster, code=5) == {**equal, "dr": "differs"}
        table = (await exctl(cluster, "digest")).stdout
        assert "digests equal on n1, n2\n" in table
        assert f"dr DIFFERS from {name} in its state at entry" in table

        async def digest_after_more_trading():
            await trade(primary, primary.core.applied_index, 1)
            await cluster.level("dr")
            return await digest()

        dr.digest = digest_after_more_trading
        assert (await digest_results(cluster, code=0))["dr"] == "events_equal"
        assert "state not compared, because dr is at" in (await exctl(cluster, "digest")).stdout

        async def wrong_events(start_seq, end_seq):
            return (await events_range(start_seq, end_seq))._replace(digest=bytes(16))

        dr.events_range = wrong_events
        assert (await digest_results(cluster, code=5))["dr"] == "differs"

        await cluster.stop("dr")
        table = await exctl(cluster, "digest")
        assert table.exit_code == 0
        assert f"dr cannot be reached: {cluster.layout['dr'].api}" in table.stdout
        missing = await digest_results(cluster, "--require-all", code=3)
        assert missing == {**equal, "dr": "unreachable"}
