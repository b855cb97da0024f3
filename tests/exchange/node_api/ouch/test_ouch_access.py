"""Who may log in to OUCH, and for how long."""

from __future__ import annotations

import asyncio
import time
from types import SimpleNamespace
from unittest import mock

import pytest

from exchange.config.node_config import NodeConfig, OuchConfig, check_config
from exchange.errors import OperatorFault
from exchange.node_api.ouch.connection import TICK_S
from exchange.node_api.ouch.logins import login_of
from exchange.rpc.access.permissions import MEMBER_ROLES, STAFF_ROLES
from tests.ouch_rig import enter
from tests.waiting import eventually


async def test_only_traders_and_brokers_log_in(start):
    v = await start(secure=True)
    for role in (*STAFF_ROLES, *MEMBER_ROLES):
        owner = {"member": "alice"} if role in MEMBER_ROLES else {}
        owner |= {"account": "alice"} if role == "investor" else {}
        token = await v.user_token(f"the-{role}", role, **owner)
        client = await v.ouch(*login_of(*token.split(":")))
        if role in {"broker", "trader"}:
            assert (await client.ask(enter("same"))).kind == "A"
        else:
            assert client.rejected == "A", role
    for key in (
        await v.api_key(operator="root"),
        await v.api_key("alice", scopes=("read",)),
        await v.api_key("alice", allowed_networks=("192.0.2.0/24",)),
    ):
        assert (await v.ouch(*login_of(*key))).rejected == "A"
    username, password = login_of(*await v.api_key("alice"))
    for wrong in (username, "wrong"), (username, ""), (username[:5], password), ("alice", ""):
        assert (await v.ouch(*wrong)).rejected == "A"
    assert not (await v.ouch(username.upper(), password.lower())).rejected


async def test_expiry_ends_the_session_although_no_record_changes(start):
    v = await start(secure=True)
    made = await v.admin.create_api_key(member="alice", lifetime_s=3600)
    alice = await v.ouch(made.ouch_username, made.ouch_password)
    await alice.ask(enter("a"))
    await asyncio.sleep(2 * TICK_S)  # the check that the login's own records have caused
    later = SimpleNamespace(time=lambda: time.time() + 7200)
    with mock.patch("exchange.rpc.access.identities.time", later):
        assert "expired" in await alice.farewell()


@pytest.mark.promise("venue/security.md", "Revoking a key ends its OUCH session")
async def test_revocation_ends_the_session_and_all_of_it_is_logged(start):
    v = await start(secure=True)
    made = await v.admin.create_api_key(member="alice")
    alice = await v.ouch(made.ouch_username, made.ouch_password)
    await alice.ask(enter("a"))
    await v.admin.revoke_api_key(made.key)
    await eventually(lambda: not v.node.core.statistics.open_orders)
    assert "revoked" in await alice.farewell()
    assert (await v.ouch(made.ouch_username, made.ouch_password)).rejected == "A"
    log = v.node._host._credentials.access_log  # noqa: SLF001
    events = [x for x in log.read(0, 999) if x.gateway == "ouch"]
    assert {(x.kind, x.credential, x.address) for x in events} == {
        *((kind, made.key, "127.0.0.1") for kind in ("login", "command", "logout")),
        ("refusal", "", "127.0.0.1"),
    }
    assert all(0 < x.arrival_ts_ns <= x.ts_ns for x in events if x.kind == "command")
    assert made.ouch_password not in str(events)


def test_other_hosts_need_tls():
    with pytest.raises(OperatorFault, match=r"ouch\.listen.*has no TLS"):
        check_config(NodeConfig("d", ouch=OuchConfig("192.0.2.1:7201")))
