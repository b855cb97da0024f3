"""Records through a real node."""

from __future__ import annotations

import pytest

from exchange.client.errors import InvalidRequestError, RefusedError


async def test_compare_and_set_retry_and_delete(ops):
    first = await ops.put_record("lease", "a", b"\x00one", expected_version=0, request_id="p")
    assert (
        await ops.put_record("lease", "a", b"\x00one", expected_version=0, request_id="p") == first
    )
    with pytest.raises(RefusedError, match=f"expected 0, found {first}"):
        await ops.put_record("lease", "a", b"two", expected_version=0)
    second = await ops.put_record("lease", "a", b"two", expected_version=first)
    with pytest.raises(RefusedError, match="expected"):
        await ops.delete_record("lease", "a", expected_version=first)
    for _ in range(2):
        await ops.delete_record("lease", "a", expected_version=second, request_id="d")
    assert await ops.get_record("lease", "a") is None
    assert await ops.put_record("lease", "a", b"") > second > first


async def test_the_largest_records_are_paged_and_survive_a_restart(venue, ops):
    keys = [f"{'ü' * 98}{n:03}" for n in range(203)]
    for key in (*keys, "other"):
        await ops.put_record("big", key, bytes(16_384))
    await ops.put_record("big2", keys[0], b"")
    with pytest.raises(InvalidRequestError, match="16385 bytes, at most 16384"):
        await ops.put_record("big", "k", bytes(16_385))
    await venue.stop()
    await venue.start()
    assert [record.key for record in await ops.list_records("big", "ü")] == keys
    assert (await ops.get_record("big", "other")).value == bytes(16_384)
