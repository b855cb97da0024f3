"""Services rewind and rebuild on PostgreSQL and S3."""

from __future__ import annotations

import pytest

from exchange.config.node_config import EncryptionConfig, RetentionConfig
from exchange.node.market import pruner
from storage.archive import archived
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.e2e.test_backup import offline
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.recovery.records import check_agreement, in_engine, notices, trades
from tests.exchange.services.recovery.test_forks import lose_a_tail
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.conformance


@pytest.fixture
def url():
    with postgres() as found:
        yield found


async def test_services_that_share_a_database_rewind(tmp_path, url):
    await lose_a_tail(tmp_path, url)


async def test_a_standby_rewinds_the_shared_store_when_it_takes_over(tmp_path, url):
    config = {"clearing": {"database": url}}
    async with venue(tmp_path, "clearing", config=config) as v:
        standby = await v.start_services("clearing", config={**config, "data_dir": "standby"})
        await trades(v, 1, 1)
        point = v.fork_point()
        await trades(v, 2, 2)
        await check_agreement(v, 3, ["clearing"])
        await v.fork(point)
        await v.host.stop()
        await trades(v, 1, 3)
        v.host = standby
        await v.rewound()
        await check_agreement(v, 2, ["clearing"])


async def test_an_encrypted_archive_on_s3_rebuilds_a_history_on_s3(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.2)
    offline("encryption", "keygen", key := tmp_path / "key")
    with seaweed(tmp_path / "s3") as s3:
        where = {"archive_endpoint": s3.endpoint, "archive_region": s3.region}
        limits = RetentionConfig(bytes=1, archive_url=f"s3://{s3.bucket}/log", **where)
        node = {"retention": limits, "encryption": EncryptionConfig(str(key))}
        async with venue(tmp_path, node=node) as v:
            await trades(v, 2, 1)
            pruned = await in_engine(v)
            await v.node.core.create_snapshot()
            await trades(v, 1, 2)
            await eventually(
                lambda: v.node.core.first_seq > 1 and not archived(tmp_path / "node/archive")
            )
            store = {"store": f"s3://{s3.bucket}/market", "s3_endpoint": s3.endpoint}
            v.host = await v.start_services("history", config={"data_dir": "new", "history": store})
            await exctl(v, "service", "rebuild", "history", "--yes")
            await check_agreement(v, 3, ["history"], pruned=pruned)
            assert "/market/before-" in notices(v, "history")
