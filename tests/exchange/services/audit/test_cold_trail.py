"""The audit trail is searched, proven and checked after it has moved to S3."""

from __future__ import annotations

from unittest import mock

import pytest
import sqlalchemy as sa

from exchange.services.audit import cold
from exchange.services.audit.schema import BLOCKS
from exchange.services.runtime.cold.objects import ColdObjects
from tests.cold_rig import END_NS, bucket, mover_of
from tests.exchange.services.audit.rig import audit_records, exctl, trade
from tests.exchange.services.orders.test_order_history import quote
from tests.service_rig import venue


async def move_the_trail(v, segments_in_bucket):
    """Also run on SeaweedFS and PostgreSQL."""
    ctx, keys, receipt = v.context("audit"), v.path / "keys.json", v.path / "receipt.json"
    folder = ctx.data_dir / "segments"

    async def move(before_ns):
        """Returns the sizes of the blocks."""
        await cold.move_old(ctx, folder, mover_of(v, "audit"), before_ns)
        query = sa.select(sa.func.length(BLOCKS.c.data)).order_by(BLOCKS.c.first)
        return [size for (size,) in await ctx.stores[0].rows(query)]

    await trade(v)
    keys.write_text(await exctl(v, "audit", "key"))
    before = await audit_records(v.admin, trade_id=1)
    assert all(await move(END_NS))  # nothing is sealed
    for number in range(2):
        await quote(v.client("alice"), 150, prefix=f"q{number}-")
        await exctl(v, "audit", "head")
        await trade(v)
        with mock.patch.object(
            ColdObjects, "read", side_effect=AssertionError("a seal needs no S3")
        ):
            await exctl(v, "audit", "seal")
        assert (await move(1))[-1]
        assert not (await move(END_NS))[0]
    assert not list(folder.iterdir())

    assert await audit_records(v.admin, trade_id=1) == before != []
    await exctl(v, "audit", "receipt", "--trade", 1, "--out", receipt)
    await exctl(v, "audit", "verify", receipt, "--key", keys)
    await exctl(v, "audit", "check", "--key", keys)
    files = []
    for name, content in sorted(segments_in_bucket().items()):
        files.append(v.path / name.rpartition("/")[2])
        files[-1].write_bytes(content)
    assert len(files) == 2
    assert "consistent" in await exctl(v, "audit", "verify", *files, "--key", keys)


@pytest.mark.slow
async def test_sealed_records_move_and_stay_provable(tmp_path):
    with bucket() as s3:
        async with venue(tmp_path, "audit", config=s3.config) as v:
            await move_the_trail(
                v, lambda: {k: body for k, body in s3.objects.items() if "/segments/" in k}
            )
