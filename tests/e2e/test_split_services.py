"""One process per role: supervision, priorities, metrics, and web processes on one port."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
import time
from contextlib import AsyncExitStack
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
import psutil
import pytest
from prometheus_client.parser import text_string_to_metric_families

from cli.local.local_exchange import is_alive
from cli.local.ports import free_port
from exchange.client import AsyncClient
from exchange.services.runtime.definition import choose_services
from exchange.services.runtime.hosting.priority import HOLD_S
from exchange.services.runtime.hosting.roles import CONSUMER_NICE
from tests.cli.conftest import Up, exchange
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

READ_RATE, CONNECTIONS = 5, 40


@pytest.fixture(scope="module")
def up(tmp_path_factory):
    data, port = tmp_path_factory.mktemp("split"), free_port()
    (data / "services.toml").write_text(
        f'metrics_listen = "127.0.0.1:{port}"\n[fix]\nlisten = "127.0.0.1:0"\n[web]\n'
        f'listen = "127.0.0.1:0"\nprocesses = 2\nread_rate = {READ_RATE}\n'
        f"connections = {CONNECTIONS}\n"
    )
    done = exchange("up", "--single", "--detach", "--port=0", "--data", str(data), timeout=200)
    try:
        assert done.stdout.count("console: ") == 1
        yield Up(data), f"http://127.0.0.1:{port}"
    finally:
        exchange("down", "--data", str(data))


@pytest.fixture
async def admin(up):
    async with AsyncClient(up[0].endpoint, operator="local", timeout=TIMEOUT_S) as client:
        yield client


def web_url(up):
    return json.loads((up[0].data / "services.json").read_text())["http"]


def session_nice(pid):
    group = Path(f"/proc/{pid}/autogroup")
    return int(group.read_text().split()[-1]) if group.exists() else None


async def healthy(admin, webs=2):
    """The pids of each service, once all are healthy."""

    async def ask():
        rows = await admin.services()
        is_whole = len(rows) == len(choose_services([])[0]) + webs - 1
        return is_whole and all(row.healthy and is_alive(row.pid) for row in rows) and rows

    rows = await eventually(ask)
    return {row.name: {one.pid for one in rows if one.name == row.name} for row in rows}


async def get(url, token=""):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    async with aiohttp.request("GET", url, headers=headers) as answer:
        return answer.status, await answer.text()


async def test_gateways_run_alone_and_only_consumers_at_lower_priority(admin):
    pids = await healthy(admin)

    gateways = pids["fix"] | pids["web"]
    assert len(gateways) == 3
    assert not any(gateways & own for name, own in pids.items() if name not in {"fix", "web"})
    for name, added in {"fix": 0, "identity": 0, "orders": 0, "audit": CONSUMER_NICE}.items():
        (pid,) = pids[name]
        nice = min(os.nice(0) + added, 19)
        assert psutil.Process(pid).nice() == nice
    (pid,) = pids["audit"]  # it may have lagged at its start
    lowered = {None, psutil.Process(pid).nice()}
    await eventually(lambda: session_nice(pid) in lowered, seconds=HOLD_S + TIMEOUT_S)


async def test_one_port_has_the_metrics_and_health_of_all_processes(up, admin):
    pids = await healthy(admin)

    async def is_ready():
        return (await get(f"{up[1]}/healthz"))[0] == 200

    await eventually(is_ready)
    families = text_string_to_metric_families((await get(f"{up[1]}/metrics"))[1])
    samples = [sample for family in families for sample in family.samples]
    listed = [x.labels["service"] for x in samples if x.name == "lockstep_service_healthy"]
    assert sorted(listed) == sorted([*pids, "web"])
    assert len({(x.name, str(x.labels)) for x in samples}) == len(samples)


async def test_web_processes_share_the_read_rate_and_the_sign_in_link(up, admin):
    made, url = await admin.create_api_key(member="alice"), f"{web_url(up)}/api/v1/orders"
    began = time.monotonic()
    answers = await asyncio.gather(*(get(url, f"{made.key}:{made.secret}") for _ in range(36)))

    statuses = [status for status, _ in answers]
    assert set(statuses) <= {200, 429}
    assert 2 * READ_RATE <= statuses.count(200) <= (2 + time.monotonic() - began) * READ_RATE
    token = (up[0].data / "services.txt").read_text().partition("#token=")[2].split()[0]
    assert [(await get(url, token))[0] for _ in range(8)] == [200] * 8


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux spreads the connections")
async def test_web_processes_share_the_connection_limit_and_a_killed_one_frees_its_part(up, admin):
    address = urlsplit(web_url(up))

    async def admitted(stack):
        reader, writer = await asyncio.open_connection(address.hostname, address.port)
        stack.callback(writer.close)
        writer.write(b"GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n")
        return b" 429 " not in await reader.readline()

    def connections(pid):
        found = psutil.Process(pid).net_connections()
        return sum(x.laddr.port == address.port and x.status == "ESTABLISHED" for x in found)

    async with AsyncExitStack() as stack:
        for _ in range(CONNECTIONS):
            await eventually(lambda: admitted(stack))
        killed, other = (await healthy(admin))["web"]
        assert connections(killed)
        assert connections(other)
        assert not any([await admitted(stack) for _ in range(8)])
        os.kill(killed, signal.SIGKILL)
        await eventually(lambda: not is_alive(killed))
        assert other in (await healthy(admin))["web"]
        await eventually(lambda: admitted(stack))
    assert web_url(up) == address.geturl()


def test_another_exchange_cannot_join_the_web_port(up, tmp_path):
    settings = ["web.processes=2", f"web.listen={urlsplit(web_url(up)).netloc}", "companions=false"]
    where = ["--endpoints", up[0].endpoint, "--data", str(tmp_path)]

    done = exchange("service", "run", "web", *where, *(f"--set={x}" for x in settings))

    assert done.returncode == 1
    assert "cannot listen on" in done.stderr


async def test_a_killed_process_comes_back_alone(admin):
    before = await healthy(admin)
    (killed,) = before["fix"]

    os.kill(killed, signal.SIGKILL)
    await eventually(lambda: not is_alive(killed))

    after = await healthy(admin)
    assert [name for name in after if after[name] != before[name]] == ["fix"]


@pytest.fixture
def own(tmp_path):
    exchange("up", "--single", "--detach", "--port=0", "--data", str(tmp_path), timeout=200)
    yield Up(tmp_path)
    exchange("down", "--data", str(tmp_path))


async def test_no_process_outlives_its_parent(own):
    async with AsyncClient(own.endpoint, operator="local", timeout=TIMEOUT_S) as admin:
        children = set().union(*(await healthy(admin, 1)).values())
        os.kill(psutil.Process(min(children)).ppid(), signal.SIGKILL)
        await eventually(lambda: not any(map(is_alive, children)))
        assert len(set().union(*(await healthy(admin, 1)).values())) == len(children)

    everyone = [one.pid for one in psutil.Process(own.pid).children(recursive=True)]
    os.kill(own.pid, signal.SIGKILL)
    await eventually(lambda: not any(map(is_alive, everyone)))
