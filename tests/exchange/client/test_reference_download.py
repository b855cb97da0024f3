"""A service loads a node's directory, or the snapshot that an older node sends instead."""

from __future__ import annotations

from types import SimpleNamespace

from exchange.feeds.refdata.directory_parts import DirectoryPart
from exchange.services.runtime.cluster.reference_data import ReferenceData


async def loaded(download):
    """The position and contents of reference data, and the bytes that it took."""
    sizes = []

    async def snapshot(**options):
        found = await download(**options)
        sizes.append(len(found[1]))
        return found

    client = SimpleNamespace(view=lambda: SimpleNamespace(snapshot=snapshot))
    data = ReferenceData(SimpleNamespace(ranked=lambda _: [SimpleNamespace(client=client, role=1)]))
    await data.load()
    parts = list(data.directory.parts())
    tables = [
        {row for x in parts for row in getattr(x, name)}
        for name in DirectoryPart.__struct_fields__[1:]
    ]
    return (data.position, data.directory.rules_version, tables), sum(sizes)


async def test_the_download_does_not_grow_with_orders_and_equals_a_snapshot(alice, ops):
    await ops.put_record("test", "key", b"\xff\n")
    _, before = await loaded(ops.snapshot)
    for _ in range(3):
        await alice.submit_order("ABC", "buy", 1, "9.00")
    state, after = await loaded(ops.snapshot)

    assert after - before <= 1  # a digit of the position
    assert state == (await loaded(lambda **_: ops.snapshot()))[0]
