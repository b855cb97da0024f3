"""Readiness by service, disk forecasts and the age of the last backup."""

from __future__ import annotations

import json
import math
import os
import time

import aiohttp
import pytest

from cli.doctor import reachability_checks
from cli.local.ports import free_ports
from exchange.files.disk_forecast import DiskForecast
from exchange.model.store.namespaces import BACKUPS
from exchange.sequencer.clock import SystemClock
from exchange.services.runtime import Service
from storage.marker import MARKER_FILE
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.runtime.test_runtime import idle
from tests.service_rig import venue


@pytest.mark.parametrize(
    ("used", "days"),
    [
        (lambda s: 182_000 * s, 5.83),  # 100 GiB last 6.83 days at this rate, and one has passed
        (lambda s: (20 << 30) * (s > 84_600), math.inf),  # a backup is being staged
        (lambda s: -s, math.inf),
    ],
)
def test_the_forecast_follows_lasting_growth(used, days):
    forecast = DiskForecast()
    for second in range(0, 86_401, 60):
        forecast.note(second, (100 << 30) - used(second))
    assert forecast.days_left == pytest.approx(days, abs=0.01)


async def get(address, path):
    async with aiohttp.request("GET", f"http://{address}{path}") as answer:
        return answer.status, await answer.text()


async def backup_age_s(address):
    text = (await get(address, "/metrics"))[1]
    return float(text.partition("\nexchange_backup_age_seconds ")[2].split()[0])


@pytest.mark.parametrize("witness", ["log", "directory"])
async def test_without_a_backup_the_age_is_that_of_the_venue(tmp_path, monkeypatch, witness):
    address, age_s = f"127.0.0.1:{free_ports(1)[0]}", 27 * 3600
    if witness == "log":
        now_ns = SystemClock.now_ns
        monkeypatch.setattr(SystemClock, "now_ns", lambda self: now_ns(self) - age_s * 10**9)
    async with venue(tmp_path, demo=False, edition=None, node={"metrics_listen": address}) as v:
        monkeypatch.undo()
        if witness == "directory":
            await v.admin.create_member("ann")
            os.utime(tmp_path / "node" / MARKER_FILE, (0, time.time() - age_s))
        await v.restart_node()
        assert await backup_age_s(address) == pytest.approx(age_s, abs=600)


async def test_metrics_and_the_doctor_show_backups_disks_and_each_service(tmp_path, monkeypatch):
    monkeypatch.setattr(DiskForecast, "note", lambda self, *_: setattr(self, "days_left", 3))
    monkeypatch.setattr(reachability_checks, "CONNECT_S", 0.1)
    node, services, nobody = (f"127.0.0.1:{port}" for port in free_ports(3))
    options = {"node": {"metrics_listen": node}, "config": {"metrics_listen": services}}

    async def findings(check):
        found = json.loads(await exctl(v, "-o", "json", "doctor", code=5))["findings"]
        return [one["problem"] for one in found if one["check"] == check]

    async with venue(tmp_path, demo=False, a=Service(idle), b=Service(idle), **options) as v:
        v.context("b").state = "starting"
        paths = "/healthz", "/healthz/a", "/healthz/b", "/healthz/c"
        assert [(await get(services, path))[0] for path in paths] == [503, 200, 503, 503]
        assert 'disk_days_left{service="a"} 3.0' in (await get(services, "/metrics"))[1]
        assert await backup_age_s(node) < 3600
        assert [one.endswith("full in 3 days") for one in await findings("disk")] == [True, True]
        for hours, found in ((30, ["the last complete backup is 30 hours old"]), (1, [])):
            await v.admin.put_record(BACKUPS, "complete", b"%d" % (time.time() - hours * 3600))
            assert await findings("backup") == found
        assert "exchange_backup_age_seconds 36" in (await get(node, "/metrics"))[1]
        v.context("a").publish("grpc", nobody)
        await v.host.shared.link.report()
        assert nobody in (await findings("reachability"))[0]
