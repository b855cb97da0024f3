"""Users and API keys over gRPC."""

from __future__ import annotations

import time
from types import SimpleNamespace

import pytest

from exchange.rpc.access import identities
from tests.service_rig import refusal, venue


@pytest.mark.promise("venue/security.md", "API secrets are not stored in plain")
async def test_a_key_survives_a_restart_and_its_secret_is_not_stored(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        key, secret = await v.api_key("alice")
        await v.admin.create_snapshot()
        await v.restart_node()
        assert (await v.client(token=f"{key}:{secret}").whoami()).member == "alice"
        assert await refusal(v.client(token=f"{key}:wrong").whoami()) == "INVALID_TOKEN"
        _, state = await v.admin.snapshot()
        assert key.encode() in state
        assert secret.encode() not in state


@pytest.mark.promise("venue/security.md", "Keys have scopes, expiry and allow-lists")
async def test_expiry_rotation_scopes_and_allow_lists(tmp_path, monkeypatch):
    async with venue(tmp_path) as v:

        async def client(**options):
            return v.client(token=":".join(await v.api_key("alice", **options)))

        reader = await client(scopes=["READ"], allowed_networks=["127.0.0.1/8"], lifetime_s=9000)
        assert await refusal(reader.submit_order("ABC", "buy", 1, "99")) == "PERMISSION_DENIED"
        (old,) = await reader.list_api_keys()
        new = await v.admin.rotate_api_key(old.key, grace_s=600)
        assert (new.api_key.scopes, new.api_key.allowed_networks) == (["read"], ["127.0.0.0/8"])
        successor = v.client(token=f"{new.key}:{new.secret}")
        await reader.whoami()
        remote = await client(allowed_networks=["192.0.2.0/24"])
        assert await refusal(remote.whoami()) == "INVALID_TOKEN"
        assert await refusal(client(allowed_networks=["home"])) == "INVALID_FIELD"
        assert await refusal(client(scopes=["operate"])) == "INVALID_FIELD"

        monkeypatch.setattr(identities, "time", SimpleNamespace(time=lambda: time.time() + 601))
        assert await refusal(reader.whoami()) == "INVALID_TOKEN"
        await successor.whoami()
        monkeypatch.setattr(identities, "time", SimpleNamespace(time=lambda: time.time() + 9001))
        assert await refusal(successor.whoami()) == "INVALID_TOKEN"


async def test_a_broker_manages_only_its_own_traders_and_investors(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        broker = v.client(token=await v.user_token("b", "broker", member="alice"))
        other = await v.user_token("other", "trader", member="bob")
        await broker.create_user("t", "trader")
        made = await broker.create_api_key(user="t", scopes=["operate"])
        trader = v.client(token=f"{made.key}:{made.secret}")
        assert [user.name for user in await broker.list_users()] == ["b", "t"]
        assert {key.user for key in await broker.list_api_keys()} == {"b", "t"}
        for call in (
            broker.create_user("x", "admin"),
            broker.create_user("x", "trader", member="bob"),
            broker.update_user("t", role="broker"),
            broker.create_api_key(member="bob"),
            broker.create_api_key(member="alice", operator="x"),
            broker.create_api_key(user="other"),
            broker.invite_user("other"),
            broker.revoke_api_key(other.partition(":")[0]),
            trader.create_api_key(user="t"),
        ):
            assert await refusal(call) in {"PERMISSION_DENIED", "NOT_FOUND"}


@pytest.mark.promise("venue/security.md", "Removing a user ends its gRPC streams")
async def test_removing_a_user_ends_streams_and_a_namesake_inherits_nothing(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        auditor = v.client(token=await v.user_token("a", "auditor"))

        async def read(pages):
            return [page async for page in pages]

        async with auditor.events() as pages:
            await v.admin.delete_user("a")
            await v.admin.create_user("a", "auditor")
            assert await refusal(read(pages)) == "INVALID_TOKEN"


@pytest.mark.promise("venue/security.md", "Public status has no order counts or host details")
async def test_only_staff_see_open_orders_and_the_host(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        await v.client("alice").submit_order("ABC", "buy", 1, "99")
        for client, shown in ((v.admin, True), (v.client(), False), (v.client("bob"), False)):
            (node,) = (await client.status()).nodes
            assert {bool(n) for n in (node.open_orders, node.pid, node.disk_free_bytes)} == {shown}
