"""A backup saves what it can, expires older ones only when complete, and shows in monitoring."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from datetime import UTC, datetime

import pytest

from cli.local.ports import free_port
from exchange.model.store.namespaces import BACKUPS
from exchange.node.backup import export
from exchange.node.backup.location import expire
from exchange.node.backup.venue_layout import VenueBackup
from tests.cli.conftest import run
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.e2e.test_backup import offline
from tests.e2e.test_venue_backup import in_thread
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.fix.test_lost_store import must_reset
from tests.exchange.services.runtime.test_lost_commits import sql
from tests.service_rig import venue

pytestmark = pytest.mark.slow
OLD = "20200101T000000Z"


@pytest.mark.promise("reference/backup.md", "An incomplete backup exits with 6 and expires nothing")
async def test_an_unreachable_agent_costs_only_its_services_and_expires_nothing(tmp_path):
    place = tmp_path / "backups"
    async with venue(tmp_path, "audit", "backup") as v:
        other = await v.start_services("identity", "backup", config={"data_dir": "other"})
        backup = "--endpoints", v.endpoint, "--timeout", 3, "venue", "backup", place, "--dated"
        agent = other.runners["backup"].context
        endpoint = agent.endpoints["grpc"]
        agent.publish("grpc", f"127.0.0.1:{free_port()}")
        await other.shared.link.report()
        assert "lacks the state of identity" in await in_thread(*backup, code=6)
        next(place.iterdir()).rename(place / OLD)
        shutil.copytree(place / OLD, place / "year-end")
        await in_thread(*backup, "--keep-days", 7, code=6)
        verified = await asyncio.to_thread(run, "-o", "json", "venue", "verify", str(place / OLD))
        assert (verified.exit_code, "INCOMPLETE" in verified.stderr) == (6, True)
        found = json.loads(verified.stdout)
        assert (found["services"], found["missing"]) == (["audit"], ["identity"])
        assert not v.node.core.directory.records.count(BACKUPS)

        agent.publish("grpc", endpoint)
        await other.shared.link.report()
        await in_thread(*backup, "--keep-days", 7)
        assert v.node.core.directory.records.count(BACKUPS)
    left = {one.name for one in place.iterdir()}
    assert (len(left), left & {OLD, "year-end"}) == (3, {"year-end"})


async def test_fix_sessions_that_a_backup_lacks_must_reset(tmp_path):
    night, new = tmp_path / "night", tmp_path / "new"
    async with venue(tmp_path, "fix") as v:
        trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await trader.logout()
        await in_thread("--endpoints", v.endpoint, "venue", "backup", night, code=6)
    offline("venue", "restore", night, "--data", new / "node", "--single", "--port", 0)
    async with venue(new, "fix", demo=False, config={"data_dir": "node/services"}) as v:
        assert v.host.runners["fix"].status().healthy
        trader.address = v.endpoints["fix"]
        await must_reset(trader)


@pytest.mark.conformance
async def test_a_failing_dump_leaves_the_log_and_the_signing_keys(tmp_path, monkeypatch):
    (tmp_path / "pg_dump").write_text("#!/bin/sh\necho PGDMP; echo version mismatch >&2; exit 1")
    (tmp_path / "pg_dump").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    night = tmp_path / "night"
    with postgres() as url:
        config = {"audit": {"database": url}, "orders": {"database": url}}
        async with venue(tmp_path, *config, "identity", "backup", config=config) as v:
            backup = "--endpoints", v.endpoint, "venue", "backup", night
            assert "version mismatch" in await in_thread(*backup, code=6)
        (pod := tmp_path / "pod.toml").write_text(f'data_dir = "p"\naudit.database = "{url}"')
        as_helm = "venue", "restore", night, "--only=audit", "--keep-databases", "--services", pod
        sql(url, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        assert "is empty" in offline(*as_helm, code=1)
        sql(url, "CREATE TABLE restored ()")
        offline(*as_helm)
    manifest = VenueBackup(night).manifest
    assert manifest.missing == ["audit", "orders"]
    assert {"signing-keys.json", "store.sqlite"} <= {one.name for one in manifest.stores}
    restore = "venue", "restore", night, "--data", tmp_path / "new", "--port", 0
    assert "lacks database" in offline(*restore, code=1)
    assert offline(*restore, "--keep-databases")["shards"][0]["seq"]


@pytest.mark.conformance
def test_expiry_in_a_bucket_takes_only_old_backups(tmp_path):
    kept = ["b/20200102T000000Z/other", "b/20300101T000000Z/venue.json", f"bb/{OLD}/venue.json"]
    with seaweed(tmp_path) as s3:
        for key in (*kept, f"b/{OLD}/venue.json", f"b/{OLD}/stores/0"):
            s3.client().put_object(Bucket=s3.bucket, Key=key, Body=b"x")
        assert expire(f"s3://{s3.bucket}/b", s3.endpoint, datetime(2025, 1, 1, tzinfo=UTC)) == [OLD]
        assert [x["Key"] for x in s3.client().list_objects_v2(Bucket=s3.bucket)["Contents"]] == kept


@pytest.mark.promise("reference/backup.md", "A backup does not fill the node's disk")
@pytest.mark.timeout(120, method="thread")  # the export has a timer of its own
@pytest.mark.parametrize(("free", "status"), [(40, 0), (9, 1)])
async def test_staging_goes_on_past_half_full_but_never_fills_the_disk(
    tmp_path, monkeypatch, free, status
):
    async with venue(tmp_path):
        pass
    usage, readings = shutil.disk_usage(tmp_path), iter([40, 40])
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._make((100, 0, next(readings, free))))
    monkeypatch.setattr(export, "lower_priority", lambda: None)
    monkeypatch.setattr(export, "LOOK_S", 0.001)
    paths = [str(tmp_path / name) for name in ("node", "staged", "secrets.key")]

    assert export._main([*paths, ""]) == status  # noqa: SLF001
    assert any(tmp_path.glob("staged/*")) == (not status)
