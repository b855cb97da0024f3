"""A copy of an SQLite store is noticed before its original's next periodic report."""

from __future__ import annotations

import shutil
import socket
from contextlib import contextmanager
from unittest import mock

import pytest

from exchange.client import AsyncClient
from exchange.services.runtime.ipc import directory_lock
from tests.exchange.services.runtime.test_lost_commits import ADD, has_noticed, is_quiet, keeper
from tests.service_rig import venue

NO_INDEX = shutil.ignore_patterns("*-shm")


@contextmanager
def unreported():
    """The log hears nothing of a stop, as when the host is lost."""
    with mock.patch.object(AsyncClient, "put_record", side_effect=TimeoutError):
        yield


def roll_back(snapshot, folder):
    """Put a snapshot's content into the same files, as a block device's snapshot does."""
    shutil.copytree(snapshot, folder, dirs_exist_ok=True)


@pytest.mark.parametrize("change", ["none", "boot", "pod", "files", "backup"])
async def test_an_unclean_store_is_noticed_only_if_it_is_a_copy(tmp_path, monkeypatch, change):
    data, snapshot = tmp_path / "services", tmp_path / "snapshot"
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await v.context("s").stores[0].execute(ADD)
        shutil.copytree(data, snapshot, ignore=NO_INDEX)
        with unreported():
            await v.host.stop()
        if change == "files":
            data.rename(tmp_path / "destroyed")
        roll_back(snapshot, data)
        if change == "backup":  # a restored file can get the inode of a deleted one
            (data / "s.commits").unlink()
        elif change == "pod":
            monkeypatch.setattr(socket, "gethostname", lambda: "new-pod")
        elif change == "boot":
            (tmp_path / "boot_id").write_text("other")
            monkeypatch.setattr(directory_lock, "BOOT_ID", tmp_path / "boot_id")
        v.host = await v.start_services(s=keeper())
        await v.restart("s")
        status = v.host.runners["s"].status()
        assert status.healthy
        is_copy = change in {"files", "backup"}
        assert ["may lack" in notice for notice in status.notices] == [True] * is_copy


async def test_a_copy_after_a_clean_stop_is_no_loss(tmp_path):
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await v.context("s").stores[0].execute(ADD)
        await v.host.stop()
        shutil.copytree(tmp_path / "services/s", tmp_path / "other/s")
        v.host = await v.start_services(config={"data_dir": "other"}, s=keeper())
        assert is_quiet(v.host)


@pytest.mark.parametrize("witness", ["start", "stop"])
async def test_a_disk_snapshot_from_before_a_start_or_stop_is_noticed(tmp_path, witness):
    data, snapshot = tmp_path / "services", tmp_path / "snapshot"
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        if witness == "start":
            await v.stop("s")
            shutil.copytree(data, snapshot)
            await v.restart("s")
            with unreported():
                await v.host.stop()
        else:
            shutil.copytree(data, snapshot, ignore=NO_INDEX)
            await v.context("s").stores[0].execute(ADD)
            await v.host.stop()
        roll_back(snapshot, data)
        v.host = await v.start_services(s=keeper())
        await has_noticed(v.host.runners["s"])
