"""`exctl doctor` finds what is unsafe, and its fixes make the findings go."""

from __future__ import annotations

import json

import pytest

from exchange.config.node_config import OuchConfig
from exchange.model.store.namespaces import BACKUPS, CONSUMERS
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import venue
from tests.shard_rig import sharded


async def serious(v, *options):
    found = {}
    for one in json.loads(await exctl(v, *options, "-o", "json", "doctor", code=5))["findings"]:
        assert one["fix"]
        if one["serious"]:
            found[one["check"]] = found.get(one["check"], "") + one["problem"]
    return found


async def test_each_fix_removes_its_finding(tmp_path):
    async with venue(tmp_path, edition=None) as v:
        await exctl(v, "limits", "set", "bob", "bob", "--retail")
        found, stay = await serious(v), {"authentication", "tls"}
        assert found.keys() - stay == {
            *("edition", "price-protection", "second-approver", "account-limits")
        }
        assert found["price-protection"].endswith("ABC, BTC-USD, XYZ")
        assert "bob/bob" in found["account-limits"]
        assert "fix: exctl edition set 0.6" in await exctl(v, "doctor", code=5)
        for line in (
            "edition set 0.6 --yes",
            "band set ABC --dynamic-bp 500",
            "instrument update XYZ --static-band-bp 1000",
            "matching set BTC-USD --limit-band-bp 500",
            *(f"limits set {x} {x} --type cash" for x in ("alice", "bob", "mm1", "mm2")),
            "approval require all",
        ):
            await exctl(v, *line.split())
        assert (await serious(v)).keys() == stay


@pytest.mark.parametrize(
    ("rules", "edition", "is_serious"), [(11, "0.4", True), (12, "0.5", False)]
)
async def test_a_venue_of_release_0_5_gets_no_new_serious_finding(
    tmp_path, monkeypatch, rules, edition, is_serious
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: rules)
    async with venue(tmp_path, edition=edition) as v:
        findings = json.loads(await exctl(v, "-o", "json", "doctor", code=5))["findings"]

    versions = [(x["check"], x["serious"]) for x in findings if x["check"] in {"rules", "edition"}]
    assert versions == [("rules", is_serious)]


async def test_safeguards_that_are_turned_off_are_found_in_every_file(tmp_path):
    node = {"edition": "0.4", "ouch": OuchConfig(strict=False, day_events=False)}
    config = {"identity": {"hold_on_hit": False}, "funding": {"sandbox": True}}
    async with venue(tmp_path, "identity", "funding", secure=True, node=node, config=config) as v:
        await v.admin.require_cash_accounts(False)
        (token := tmp_path / "auditor.token").write_text(await v.user_token("audit", "auditor"))
        found = await serious(v, "--token-file", token)
        assert found.keys() == {
            "safeguard",
            "sandbox",
            "tls",
            "second-approver",
        }
        for key in ("cash_accounts", "ouch.strict", "identity.hold_on_hit"):
            assert f"{key} = false" in found["safeguard"]
        assert "day_events" not in found["safeguard"]
        token.write_text("alice-token")
        await exctl(v, "--token-file", token, "doctor", code=4)
        assert not (await v.client("alice").status()).nodes[0].overrides


async def test_a_shard_that_is_down_is_not_taken_for_sound(tmp_path):
    async with sharded(tmp_path) as v:
        await v.admin.set_price_protection("XYZ", 0)
        assert "XYZ" in (await serious(v))["price-protection"]
        await v.stop_shard("s2")
        assert {"health", "unchecked", "tls"} <= (await serious(v, "--timeout", 1)).keys()


async def test_a_service_that_was_stopped_in_good_order_is_missed(tmp_path):
    async with sharded(tmp_path, "audit") as v:
        await v.admin.pinned("s2").put_record(CONSUMERS, "audit", b"1")
        problem = (await serious(v))["health"]
        assert "audit" in problem
        assert "on s2" in problem
        assert "warning  services: these services do not run" in await exctl(v, "doctor", code=5)


async def test_lending_against_the_own_book_alone_is_found(tmp_path):
    async with venue(tmp_path) as v:
        await exctl(v, "limits", "set", "bob", "bob", "--type", "margin")
        await exctl(v, "marks", "set", "ABC", "--mark", "100", "--yes")
        await exctl(v, "instrument", "update", "XYZ", "--static-band-bp", "2000")
        assert "own book alone in BTC-USD\n" in await exctl(v, "doctor", code=5)


async def test_members_without_runaway_limits_are_named(tmp_path):
    async with venue(tmp_path) as v:
        await v.admin.create_account("mm1", "second")
        for target in ("alice", "bob bob", "mm1 mm1"):
            await exctl(v, *f"runaway set {target} --window 1m --max-executions 9".split())
        await exctl(v, "runaway", "set", "mm2", "--window", "1m", "--max-rejections", "9")
        assert "trading program of mm1, mm2\n" in await exctl(v, "doctor", code=5)


async def test_processes_report_where_they_run_to_staff_only(tmp_path, monkeypatch):
    monkeypatch.setenv("LOCKSTEP_HOST", "rack-1")
    async with venue(tmp_path, "identity", secure=True, demo=False) as v:
        await v.admin.put_record(BACKUPS, "at/rack-2", b"1700000000")
        (node,), (service,) = (await v.admin.status()).nodes, await v.admin.services()
        assert (node.host, service.host) == ("rack-1", "rack-1")
        assert node.backup_places["rack-2"].seconds == 1700000000
        (store,) = service.data_places
        assert (store.kind, store.host, store.original) == ("sqlite", "rack-1", True)
        (node,) = (await v.client("alice").status()).nodes
        assert not node.host
        assert not node.backup_places
