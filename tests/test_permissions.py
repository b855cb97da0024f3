"""Every role against every RPC, REST route, WebSocket channel and Binance endpoint.

Calls come from the descriptors and the router, and expectations from the table in the manual.
"""

from __future__ import annotations

import asyncio
import hmac
import importlib
import pkgutil
import re
import time
from contextlib import suppress
from itertools import product
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from exchange.api import v1
from exchange.api.v1.options_pb2 import Rules
from exchange.config.node_config import LimitsConfig
from exchange.feeds.refdata.records import Records
from exchange.rpc.access.permissions import GRANTS, MEMBER_ROLES, STAFF_ROLES, Permission
from exchange.rpc.catalogue import describe, rpc_named
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.web.app import application
from exchange.services.web.binance.endpoints import ENDPOINTS
from exchange.services.web.http.routing import BODY_METHODS, PREFIX, ROUTES
from exchange.services.web.websocket import CHANNELS
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually
from tests.web_rig import web_venue

MODULES = [one.name for one in pkgutil.iter_modules(v1.__path__) if one.name.endswith("_pb2")]
FILES = [importlib.import_module(f"{v1.__name__}.{name}").DESCRIPTOR for name in MODULES]
METHODS = [m for file in FILES for api in file.services_by_name.values() for m in api.methods]
SHARD_APIS = "OrderShardService", "ShardSurveillanceService"
SHARD_METHODS = [one for one in METHODS if one.containing_service.name in SHARD_APIS]
"""Only the copies of services on a further shard serve these."""

SELF_CHECKING = {"/", "/healthz", "/openapi.json", "/ws", "/ws/{streams}", "/stream", "/ws-api/v3"}
SELF_CHECKING |= {"/ws-fapi/v1", "/{futures}/ws", "/{futures}/ws/{streams}", "/{futures}/stream"}
SELF_CHECKING |= {"/stream/ws", "/stream/ws/{streams}"}
SELF_CHECKING |= {f"{PREFIX}/stream", f"{PREFIX}/kyc/callback", f"{PREFIX}/custody/{{name}}"}
"""Static files, sockets that check each message, and the signed callbacks."""

UNLIMITED = {"limits": LimitsConfig(stranger_rate=0)}
UNDECODABLE = b"\xff"
"""Permissions are checked before decoding, so an admitted call fails without any effect."""


def documented():
    """The scope and roles of each permission."""
    text = (Path(__file__).parents[1] / "docs/venue/access.md").read_text()
    table = re.search(r"^\| Permission \|.*?\n\n", text, re.DOTALL | re.MULTILINE)[0]
    head, _, *rows = (
        [cell.strip(" `") for cell in line.split("|")] for line in table.strip().splitlines()
    )
    return {
        Permission(row[1]): (row[3], {head[at] for at, cell in enumerate(row) if cell == "x"})
        for row in rows
    }


DOCUMENTED = documented()


def may(caller, permission):
    if permission is Permission.PUBLIC:
        return True
    role, _, only = caller.partition("/")
    scope, roles = DOCUMENTED[permission]
    return role in roles and only in {"", scope}


async def callers(v):
    tokens = {"nobody": ""}
    for role in (*STAFF_ROLES, *MEMBER_ROLES):
        tokens[role] = await v.user_token(role, role, member="alice" * (role in MEMBER_ROLES))
    for role in ("admin", "broker"):
        tokens[f"{role}/read"] = ":".join(await v.api_key(user=role, scopes=["read"]))
    return tokens


def test_the_manual_has_the_permission_table():
    assert {
        name: (scope, roles - {"operator"}) for name, (scope, roles) in GRANTS.items()
    } == DOCUMENTED


def test_every_http_route_has_a_rule():
    without_profile = SimpleNamespace(ctx=SimpleNamespace(records=Records()))
    routes = application(without_profile).router.routes()
    served = {(one.method, one.resource.canonical) for one in routes}
    served -= {(one.method, PREFIX + one.path) for one in ROUTES}
    served -= {(one.method, one.path) for one in ENDPOINTS}
    assert {path for _, path in served if not path.startswith("/console/")} == SELF_CHECKING


@pytest.mark.promise("venue/security.md", "A call without a rule is denied")
async def test_an_rpc_without_a_rule_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(rpc_named("GetCaller"), "rules", Rules())
    async with venue(tmp_path, demo=False) as v:
        assert await refusal(v.admin.whoami()) == "PERMISSION_DENIED"


async def grpc_code(channel, method, token):
    invoke = channel.unary_stream(f"/{method.containing_service.full_name}/{method.name}")
    call = invoke(UNDECODABLE, metadata=[("authorization", f"Bearer {token}")] if token else [])
    with suppress(grpc.aio.AioRpcError):
        async for _ in call:  # an order channel greets before it reads
            pass
    return (await call.code()).name


@pytest.mark.promise("venue/security.md", "Each role has only its permissions")
@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_every_role_on_every_rpc(tmp_path):
    names = [name for name in service_names() if load_service(name).default] + [
        "backup",
        "consolidator",
    ]
    async with venue(tmp_path, *names, secure=True, node=UNLIMITED) as v:
        await eventually(lambda: all(v.context(name).state == "running" for name in names))
        await try_every_role(v, await callers(v), [x for x in METHODS if x not in SHARD_METHODS])


@pytest.mark.slow
async def test_every_role_on_the_rpcs_of_a_further_shard(tmp_path):
    names = "orders", "surveillance"
    async with sharded(tmp_path, *names, secure=True, node=UNLIMITED) as v:
        tokens, s2 = await callers(v), v.shards["s2"]
        await v.admin.create_member("last")
        await eventually(lambda: has_member(s2, "last"))  # so the mirror has copied the keys too
        s2.host = await s2.start_services(*names, config={"data_dir": "services-s2"})
        await try_every_role(s2, tokens, SHARD_METHODS)


async def has_member(v, name):
    return any(member.name == name for member in await v.admin.list_members())


async def try_every_role(v, tokens, methods):
    tokens, tried = tokens | {"service/": "root-token", "trader/": "alice-token"}, set()
    ports = [to for name, to in v.endpoints.items() if name.endswith("-grpc")]
    channels = [v.admin.redirected([to]).line.channel for to in (v.endpoint, *ports)]
    for channel, method in product(channels, methods):
        if await grpc_code(channel, method, "root-token") == "UNIMPLEMENTED":
            continue
        tried.add(method.full_name)
        codes = await asyncio.gather(*(grpc_code(channel, method, t) for t in tokens.values()))
        for caller, code in zip(tokens, codes, strict=True):
            refused = "PERMISSION_DENIED" if tokens[caller] else "UNAUTHENTICATED"
            needed = Permission(describe(method).rules.permission)
            expected = "INVALID_ARGUMENT" if may(caller, needed) else refused
            assert code == expected, (caller, method.full_name)
    assert tried == {method.full_name for method in methods}, "start the service of these too"


@pytest.mark.slow
async def test_every_role_on_every_route_and_channel(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        for caller, token in (await callers(v)).items():
            http, refused = await v.http(token=token), 403 if token else 401
            for route in ROUTES:
                path = re.sub(r"\{\w+\}", "1", route.path) + "?x=1" * (route.method in BODY_METHODS)
                status = 400 if may(caller, route.permission) else refused
                await http.request(route.method, path, {"x": 1}, status=status)
            socket = await http.socket()
            for name, channel in CHANNELS.items():
                reply = await socket.ask("subscribe", channel=name, x=1)
                assert reply["status"] == (400 if may(caller, channel.permission) else refused)
            key, _, secret = token.partition(":")
            for one in ENDPOINTS:
                query = f"recvWindow=60000&timestamp={time.time_ns() // 10**6}"
                query += (
                    f"&signature={hmac.digest(secret.encode(), query.encode(), 'sha256').hex()}"
                )
                async with http.session.request(
                    one.method, f"{one.path}?{query}", headers={"X-MBX-APIKEY": key}
                ) as response:
                    is_refused = response.status in {401, 403}
                if not may(caller, one.permission):
                    assert is_refused, (caller, one.path)
                elif caller in MEMBER_ROLES:  # the dialect has no way for staff to name a member
                    assert not is_refused, (caller, one.path)
