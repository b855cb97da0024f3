"""The cost of authorising a call by number of users, and how soon a revocation ends sessions."""

from __future__ import annotations

import asyncio
import random
import time
from contextlib import suppress

import msgspec

from exchange.client import AuthenticationError
from exchange.feeds.refdata.records import Record, Records
from exchange.model.store.namespaces import KEYS, USERS
from exchange.rpc.access.auth import TokenAuthenticator
from exchange.rpc.access.identities import Credential, User, hash_secret
from exchange.rpc.access.key_auth import KeyAuthenticator
from exchange.rpc.access.permissions import Permission, require
from tests.exchange.services.fix.rig import Trader
from tests.web_rig import web_venue

SCOPES = frozenset({"read", "trade"})


def bench_access(report, where, *, quick):
    sizes, rounds = ((100, 1000), 1) if quick else ((100, 100_000), 41)
    markets = [_authenticator(users) for users in sizes]
    costs = [[_cost_us(*pair) for pair in zip(markets, sizes, strict=True)] for _ in range(rounds)]
    for users, values in zip(sizes, zip(*costs, strict=True), strict=True):
        report.value(f"access.{users}_users.cpu_us", list(values), "us")
    report.value("access.ratio", [many / few for few, many in costs], "x")
    report.value("access.revocation_s", asyncio.run(_revocations(where, min(rounds, 5))), "s")


def _authenticator(users):
    records, authenticator = Records(), KeyAuthenticator(TokenAuthenticator([]))
    for n in range(users):
        name, uid = f"user{n}", f"{n:022x}"
        key = Credential(
            hash_secret(f"{n:064x}"),
            time.time(),
            user=name,
            uid=uid,
            scopes=SCOPES,
            sealed_secret=bytes(92),
        )
        records.put(USERS, name, Record(msgspec.json.encode(User(uid, "trader", "alice")), 1))
        records.put(KEYS, f"LK{uid}", Record(msgspec.json.encode(key), 1))
    authenticator.use(records)
    return authenticator


def _cost_us(authenticator, users):
    """What a node in token mode does per call, each from a random user."""
    callers = random.choices(range(users), k=10_000)
    calls = [{"authorization": f"Bearer LK{n:022x}:{n:064x}"} for n in callers]
    began = time.process_time()
    for metadata in calls:
        assert authenticator.is_known(metadata)
        require(authenticator.principal(metadata, {}, is_operator_call=False), Permission.TRADE)
    return (time.process_time() - began) / len(calls) * 1e6


async def _revocations(where, rounds):
    """Seconds until a key's gRPC stream, WebSocket and FIX session have all ended."""

    async def drain(stream):
        with suppress(AuthenticationError):
            async for _ in stream:
                pass

    path, delays = where / "access", []
    path.mkdir()
    async with web_venue(path, "fix", secure=True, edition=None) as v:
        for number in range(rounds):
            key = await v.api_key("alice")
            socket = await (await v.http(token=":".join(key))).socket()
            fix = await Trader(v.endpoints["fix"], key, f"A{number}").logon()
            async with v.client(token=":".join(key)).executions() as reports:
                began = time.monotonic()
                await v.admin.revoke_api_key(key[0])
                await asyncio.gather(drain(reports), drain(socket.raw), fix.ended())
                delays.append(time.monotonic() - began)
    return delays
