"""Cold storage with SeaweedFS and PostgreSQL."""

from __future__ import annotations

import os

import pytest

from exchange.config.cold_config import ColdConfig
from exchange.services.runtime.cold.objects import ColdObjects
from tests.cold_rig import config_of
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.exchange.services.audit.test_cold_trail import move_the_trail
from tests.exchange.services.clearing.test_cold_books import moving_fortnight
from tests.exchange.services.orders.test_cold_orders import (
    move_and_compare,
    move_between_shards,
    small_steps,  # noqa: F401
)
from tests.service_rig import venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with seaweed(tmp_path_factory.mktemp("s3")) as server:
        yield server


def objects_under(s3, prefix):
    client = s3.client()
    keys = [x["Key"] for x in client.list_objects_v2(Bucket=s3.bucket, Prefix=prefix)["Contents"]]
    return {key: client.get_object(Bucket=s3.bucket, Key=key)["Body"].read() for key in keys}


@pytest.mark.usefixtures("small_steps")
async def test_orders(tmp_path, s3):
    with postgres() as url:
        config = config_of(s3) | {"orders": {"database": url}}
        async with venue(tmp_path, "orders", config=config) as v:
            await move_and_compare(v)


async def test_orders_on_two_shards(tmp_path, s3):
    with postgres() as url:
        await move_between_shards(tmp_path, config_of(s3) | {"orders": {"database": url}})


async def test_clearing(tmp_path, s3):
    with postgres() as url:
        await moving_fortnight(tmp_path, config_of(s3) | {"clearing": {"database": url}})


async def test_audit(tmp_path, s3):
    with postgres() as url:
        config = config_of(s3) | {"audit": {"database": url}}
        async with venue(tmp_path, "audit", config=config) as v:
            await move_the_trail(v, lambda: objects_under(s3, "venue/segments/"))


def test_a_large_file_is_uploaded_in_parts(tmp_path, s3):
    (path := tmp_path / "day.segment").write_bytes(content := os.urandom(20 << 20))
    ColdObjects("audit", ColdConfig(**config_of(s3)["cold_storage"]), "").write_file("large", path)
    assert list(objects_under(s3, "venue/large/day-").values()) == [content]
