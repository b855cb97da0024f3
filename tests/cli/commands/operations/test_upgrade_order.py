"""`exctl cluster upgrade` on the shards of a venue with rules version 10."""

from __future__ import annotations

import pytest

from cli.framework.exit_codes import REFUSED
from exchange.model.store.namespaces import SUB_ACCOUNTS
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.audit.rig import exctl
from tests.shard_rig import sharded

pytestmark = pytest.mark.slow
UPGRADE = "cluster", "upgrade", "--yes"


@pytest.fixture
async def venue(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 10)
    async with sharded(tmp_path, edition=None, secure=True) as found:
        yield found


async def test_the_home_shard_goes_last_if_there_are_sub_accounts(venue):
    await venue.admin.create_account("alice", "alice.bot")
    await venue.admin.put_record(SUB_ACCOUNTS, "alice/alice", b'["alice.bot"]')
    fix = "run `exctl cluster upgrade --shard s2` first"
    for where in ((), ("--shard", "s1")):
        assert f"version 10; {fix}" in await exctl(venue, *UPGRADE, *where, code=REFUSED)
    await exctl(venue, *UPGRADE, "--shard", "s2")
    await venue.stop_shard("s2")
    assert f"when it answers, {fix}" in await exctl(venue, *UPGRADE, code=REFUSED)
    assert await venue.admin.rules_version() == 10
    await venue.start_shard("s2")
    await exctl(venue, *UPGRADE)
    await venue.stop_shard("s2")
    assert "active already" in await exctl(venue, *UPGRADE)
    how = "--shard", "s1", "--reason", "test", "--yes", "--account"
    await exctl(venue, "kill", "engage", *how, "alice/alice")
    said = await exctl(venue, "kill", "release", *how, "alice/alice.bot", code=REFUSED)
    assert "on its main account alice/alice;" in said


async def test_without_sub_accounts_the_home_shard_may_go_first(venue):
    await exctl(venue, *UPGRADE)
    versions = [await one.admin.rules_version() for one in venue.shards.values()]
    assert versions == [NEWEST_RULES, 10]
