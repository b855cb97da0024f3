"""A timer on each of two service hosts backs the venue up, and retries what fails."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import tomli_w

from cli.recovery import remote_backup
from exchange.files.hosts import this_host
from exchange.node.backup.attempts import remove_abandoned, writing_dated
from exchange.node.backup.create import UNFINISHED, new_directory
from exchange.node.backup.layout import BackupError
from exchange.node.backup.location import DATED, dated_entries, reading, writing
from exchange.node.backup.venue_layout import MANIFEST, VenueBackup
from exchange.rpc.access.sealed_secrets import create_key_file
from tests.cli.conftest import Exctl
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.e2e.test_venue_backup import in_thread
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.slow
OLD = "20200101T000000Z"
PLACES = ["folder", pytest.param("bucket", marks=pytest.mark.conformance)]


async def start_host(v, name, *services, **table):
    table["data_dir"] = name
    (v.path / f"{name}.toml").write_text(tomli_w.dumps(table))
    return await v.start_services(*services, config=table)


def scheduled(v, host, place):
    options = "--dated", "--keep-days", 7, "--services", v.path / f"{host}.toml"
    return "--endpoints", v.endpoint, "venue", "backup", place, *options


@pytest.fixture
def place(request, tmp_path):
    with seaweed(tmp_path / "s3") if request.param == "bucket" else nullcontext() as s3:
        yield f"s3://{s3.bucket}/backups" if s3 else str(tmp_path / "backups")


async def test_a_backup_waits_for_a_primary_whose_lease_has_lapsed(tmp_path, monkeypatch):
    lapses, ask = [], remote_backup.ask_shards

    async def with_lapses(connection):
        views = await ask(connection)
        lapses.append(len(lapses) % 2 == 0)
        views[""].answers[0].nodes[0].may_serve = not lapses[-1]
        return views

    monkeypatch.setattr(remote_backup, "ask_shards", with_lapses)
    async with venue(tmp_path) as v:
        await asyncio.to_thread(Exctl(v.endpoint), "venue", "backup", str(tmp_path / "backup"))
    assert lapses == [True, False] * 2
    assert (tmp_path / "backup" / MANIFEST).exists()


@pytest.mark.conformance
@pytest.mark.parametrize("place", PLACES, indirect=True)
async def test_either_host_makes_a_complete_backup_also_alone(tmp_path, place):
    services = "identity", "funding", "audit", "clearing", "orders", "history", "backup"
    create_key_file(tmp_path / "personal.key")
    with postgres() as url:
        async with venue(tmp_path) as v:
            table = {"database": url, "personal_data_key_file": "personal.key"}
            first = await start_host(v, "b", *services, **table)
            second = await start_host(v, "c", *services, **table)
            assert second.runners["identity"].context.state == "standby"
            for host in "bc":
                await in_thread(*scheduled(v, host, place))
            await first.stop()
            await in_thread(*scheduled(v, "c", place))
            holder = "s3://lockstep" if "://" in place else this_host()
            assert list((await v.admin.status()).nodes[0].backup_places) == [holder]
    names = dated_entries(place, "")
    assert len(names) == 3
    for name in names:
        with reading(f"{place}/{name}") as folder:
            manifest = VenueBackup(folder).manifest
        assert not manifest.missing
        assert [part.kind for part in manifest.stores].count("dump") == 1
        assert {part.service for part in manifest.stores} >= set(services) - {"backup"}


async def test_a_standby_without_the_store_does_not_pass_for_it(tmp_path):
    place = tmp_path / "backups"
    async with venue(tmp_path, demo=False) as v:
        active = await start_host(v, "b", "identity", "backup")
        await start_host(v, "c", "identity")
        await in_thread(*scheduled(v, "c", place))
        (complete,) = place.iterdir()
        stores = VenueBackup(complete).manifest.stores
        assert ("identity", "store.sqlite") in {(part.service, part.name) for part in stores}

        active.runners["backup"].context.endpoints.clear()
        await active.shared.link.report()
        for _ in range(3):
            assert "has only its standby" in await in_thread(*scheduled(v, "c", place), code=6)
    days = {folder.name[:8] for folder in place.iterdir() if folder != complete}
    assert complete.exists()
    assert len(list(place.iterdir())) == 1 + len(days)


@pytest.mark.parametrize("place", PLACES, indirect=True)
def test_attempts_that_start_together_do_not_mix(place):
    together = threading.Barrier(3)

    def attempt(number):
        together.wait()
        with writing_dated(place) as (name, target):
            (target / MANIFEST).write_text(json.dumps(number))
        return name

    with ThreadPoolExecutor(3) as threads:
        names = list(threads.map(attempt, range(3)))
    assert list(dated_entries(place, "").values()) == [{MANIFEST}] * 3
    for number, name in enumerate(names):
        with reading(name) as folder:
            assert json.loads((folder / MANIFEST).read_text()) == number


@pytest.mark.parametrize("place", PLACES, indirect=True)
def test_failed_and_killed_attempts_leave_nothing(place):
    def fail():
        with writing_dated(place) as (_, target):
            (target / "part").write_text("x")
            raise BackupError("no primary")

    with pytest.raises(BackupError, match="no primary"):
        fail()
    assert not dated_entries(place, "")
    assert "://" in place or not list(Path(place).iterdir())

    now, foreign = datetime.now(UTC).strftime(DATED), "20200102T000000Z"
    for name, file in ((OLD, f"{UNFINISHED}/x"), (now, f"{UNFINISHED}/x"), (foreign, "notes/x")):
        with writing(f"{place}/{name}") as target:
            (target / "stores").mkdir()
            (target / "stores/0").write_text("x")
            if "://" in place:
                (target / file).parent.mkdir()
                (target / file).write_text("")
        if "://" not in place:
            Path(place, name, file).parent.mkdir()
    assert remove_abandoned(place) == [OLD]
    assert list(dated_entries(place, "")) == [foreign, now]


@pytest.mark.parametrize("place", PLACES[1:], indirect=True)
def test_an_upload_that_fails_halfway_is_removed(place, monkeypatch):
    from boto3.s3.transfer import S3Transfer

    upload = S3Transfer.upload_file

    def upload_all_but_the_manifest(self, filename, *args, **options):
        if filename.endswith(MANIFEST):
            raise BackupError("cut off")
        upload(self, filename, *args, **options)

    def attempt():
        with writing_dated(place) as (_, target):
            for name in ("part", MANIFEST):
                (target / name).write_text("x")

    monkeypatch.setattr(S3Transfer, "upload_file", upload_all_but_the_manifest)
    with pytest.raises(BackupError, match="cut off"):
        attempt()
    assert not dated_entries(place, "")


def test_a_slow_attempt_is_not_taken_for_abandoned(tmp_path):
    with new_directory(tmp_path / OLD):
        assert not remove_abandoned(str(tmp_path))


def test_only_its_own_host_removes_a_recent_attempt(tmp_path, monkeypatch):
    name = (datetime.now(UTC) - timedelta(minutes=5)).strftime(DATED)
    monkeypatch.setenv("LOCKSTEP_HOST", "c")
    with new_directory(tmp_path / "running"):
        shutil.copytree(tmp_path / "running", tmp_path / "shared" / name)  # without the lock
    monkeypatch.setenv("LOCKSTEP_HOST", "b")
    assert not remove_abandoned(str(tmp_path / "shared"))
    monkeypatch.setenv("LOCKSTEP_HOST", "c")
    assert remove_abandoned(str(tmp_path / "shared")) == [name]


async def test_stopping_the_unit_removes_the_attempt(tmp_path):
    place, connected = tmp_path / "backups", asyncio.Queue()
    async with await asyncio.start_server(lambda _, to: connected.put(to), "127.0.0.1", 0) as mute:
        endpoint = f"127.0.0.1:{mute.sockets[0].getsockname()[1]}"
        command = [sys.executable, "-m", "cli.exctl", "--endpoints", endpoint, "venue", "backup"]
        with subprocess.Popen([*command, place, "--dated"]) as process:  # noqa: ASYNC220 - returns at once
            await eventually(connected.qsize)
            assert list(place.iterdir())
            process.terminate()
            assert await asyncio.to_thread(process.wait) == 130
        while connected.qsize():
            connected.get_nowait().close()
    assert not list(place.iterdir())
