"""While the database or a service's host is away, orders go on and the rest is refused promptly."""

from __future__ import annotations

import asyncio
import signal
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from types import SimpleNamespace
from urllib.parse import urlsplit

import aiohttp
import psycopg
import pytest
import tomli_w

from cli.local.ports import free_node_ports
from exchange.services.identity.sign_in.links import HOURLY_PER_RECIPIENT
from exchange.tcp_relay import TcpRelay
from tests.conformance.postgres import postgres
from tests.customer_rig import PASSWORD, enrolled
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.identity.public_rig import EMAIL, OTHER, public_venue
from tests.service_rig import venue
from tests.waiting import eventually
from tests.web_rig import Http

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]

PROMPT_S = 6
STORED = ("identity", "funding", "orders")
REASONS = {"STORE_UNAVAILABLE", "SERVICE_NOT_RUNNING", "OUTCOME_UNKNOWN", "ORDERS_INCOMPLETE"}


async def start_host(v, name, services, table):
    config = v.path / f"{name}.toml"
    shared = {"endpoints": v.endpoint, "data_dir": name, "cluster": {"token_file": "root.token"}}
    config.write_text(tomli_w.dumps(shared | {"companions": False} | table))
    command = [sys.executable, "-m", "cli.exchange", "service", "run", *services]
    process = v.cleanup.enter_context(subprocess.Popen([*command, "--config", config]))  # noqa: ASYNC220 - returns at once
    v.cleanup.callback(process.kill)
    await eventually((v.path / name / "services.json").exists)
    return process


@asynccontextmanager
async def gateways(path, database):
    """A venue with `web` in a process of its own, and FIX and the stored services in others."""
    async with venue(path, secure=True) as v:
        web, metrics, fix = (f"127.0.0.1:{port}" for port in free_node_ports(3))
        rig = SimpleNamespace(v=v, web=web, metrics=metrics, fix=fix)
        rig.active, *_ = await asyncio.gather(
            start_host(v, "active", STORED, {"database": database}),
            start_host(v, "web", ["web"], {"web": {"listen": web}, "metrics_listen": metrics}),
            start_host(v, "fix", ["fix"], {"database": database, "fix": {"listen": fix}}),
        )
        await eventually(lambda: all_run(v))
        await v.admin.create_user("ann", "trader", member="alice")
        rig.clients = []
        for token in (":".join(await v.api_key("alice")), (await enrolled(v, "ann")).token):
            headers = {"Authorization": f"Bearer {token}"}
            session = aiohttp.ClientSession(f"http://{web}", headers=headers)
            rig.clients.append(Http(await v.cleanup.enter_async_context(session), token))
        rig.fix_key = await v.api_key("bob")
        await eventually(lambda: is_serving(rig), every=0.5)
        yield rig


async def all_run(v):
    return all(service.state == "running" for service in await v.admin.services())


async def timed(work):
    began = time.monotonic()
    result = await work
    assert time.monotonic() - began < PROMPT_S, result
    return result


async def ask(rig, method, path, body=None):
    async with rig.clients[1].session.request(method, f"/api/v1{path}", json=body) as response:
        document = await response.json()
        return response.status, document.get("code"), response.headers.get("Retry-After"), document


def stored_requests(rig):
    sign_in = {"user": f"nobody{time.monotonic_ns()}", "password": PASSWORD, "code": "000000"}
    return {
        "sign-in": ask(rig, "POST", "/auth/sign-in", sign_in),
        "wallet": ask(rig, "GET", "/withdrawal-addresses"),
        "history": ask(rig, "GET", "/order-history"),
    }


async def is_serving(rig):
    answers = await asyncio.gather(*stored_requests(rig).values())
    assert {answer[0] for answer in answers} <= {200, 401, 503}, answers
    return [answer[0] for answer in answers] == [401, 200, 200]


async def trade(rig):
    for client in rig.clients:
        order = await timed(client.order("buy", "1", "99"))
        await timed(client.patch(f"/orders/{order['orderId']}", {"price": "98"}))
        await timed(client.delete(f"/orders/{order['orderId']}"))
        await timed(client.get("/orders"))
    async with aiohttp.request("GET", f"http://{rig.metrics}/healthz/web") as response:
        assert response.status == 200


async def refusals(rig, *, may_read=False):
    requests = stored_requests(rig)
    answers = await asyncio.gather(*map(timed, requests.values()))
    for name, (status, code, retry_after, document) in zip(requests, answers, strict=True):
        if not (may_read and status in {200, 401}):
            assert (status, code in REASONS, retry_after) == (503, True, "1"), (name, document)


async def fix_refusal(rig):
    """The text of the Logout; None if the gateway has closed its port."""
    with pytest.raises(ConnectionRefusedError) as refused:
        await Trader(rig.fix, rig.fix_key, "BOB").logon(reset=True)
    return None if refused.value.errno else str(refused.value)


def sql(url, *statements):
    with psycopg.connect(url, autocommit=True) as db:
        for statement in statements:
            db.execute(statement)


@pytest.mark.parametrize("outage", ["stopped", "silent", "without its standby"])
async def test_orders_go_on_without_the_database(tmp_path, outage):
    def await_standby(names):
        setting = f"ALTER SYSTEM SET synchronous_standby_names = '{names}'"
        sql(url, setting, "SELECT pg_reload_conf()")

    with postgres() as url:
        server = f"127.0.0.1:{urlsplit(url).port}"
        (port,) = free_node_ports(1)
        relay = TcpRelay(server)
        await relay.listen(port)
        database = url.replace(server, relay.address) + "?connect_timeout=2"
        async with gateways(tmp_path, database) as rig:
            rig.v.cleanup.push_async_callback(relay.close)
            if outage == "stopped":
                await relay.close()
            elif outage == "silent":
                relay.pause()
            else:
                await_standby("absent")
            logouts, ends_at = [], time.monotonic() + 20  # beyond the timeout of a write
            while time.monotonic() < ends_at:
                logouts.append(await timed(fix_refusal(rig)))
                await trade(rig)
                await refusals(rig, may_read=outage == "without its standby")
            assert logouts[0] or outage != "stopped", logouts  # a slow failure restarts the gateway
            assert all("try again" in text for text in logouts if text is not None), logouts
            if outage == "stopped":
                await relay.listen(port)
            relay.resume()
            await_standby("")
            await eventually(lambda: is_serving(rig), every=0.5)


@pytest.mark.parametrize(
    ("path", "address", "subject"),
    [("/auth/sign-up", OTHER, "Finish opening"), ("/auth/reset/begin", EMAIL, "Reset")],
)
async def test_a_request_for_a_link_is_refused_without_the_database(
    tmp_path, path, address, subject
):
    async def status_of_request():
        async with v.guest.session.post(f"/api/v1{path}", json={"email": address}) as response:
            return response.status

    async def is_accepted():
        return await status_of_request() == 200

    with postgres() as url:
        server = f"127.0.0.1:{urlsplit(url).port}"
        (port,) = free_node_ports(1)
        relay = TcpRelay(server)
        await relay.listen(port)
        database = url.replace(server, relay.address) + "?connect_timeout=2"
        async with public_venue(tmp_path, database=database) as v:
            v.cleanup.push_async_callback(relay.close)
            relay.pause()  # the service notices a silent database only after a timeout
            statuses = [status_of_request() for _ in range(HOURLY_PER_RECIPIENT + 1)]
            assert set(await asyncio.gather(*statuses)) == {503}
            relay.resume()
            await eventually(is_accepted, every=0.5)
            assert await v.mail.link(address, subject)
            v.host.runners["identity"].error = None  # the outage may have restarted it


async def test_calls_leave_a_silent_host_for_its_standby(tmp_path):
    with postgres() as url:
        async with gateways(tmp_path, url) as rig:
            await start_host(rig.v, "standby", STORED, {"database": url})
            rig.active.send_signal(signal.SIGSTOP)
            began = time.monotonic()
            await trade(rig)
            await refusals(rig)
            while not await timed(is_serving(rig)):
                assert time.monotonic() - began < 25
                await trade(rig)
