"""A copy of a venue may give one shard the port that another had."""

from __future__ import annotations

import pytest

from cli.local.up.shards import _vacating_first
from exchange.api.v1.shard_service_pb2 import Shard


def shards(*ports):
    return [Shard(name=f"s{n}", endpoints=[f"127.0.0.1:{x}"]) for n, x in enumerate(ports, 1)]


@pytest.mark.parametrize(
    ("ports", "order"),
    [((7, 8, 9), "s1 s2 s3"), ((2, 8, 9), "s2 s1 s3"), ((2, 3, 4), "s3 s2 s1")],
)
def test_a_shard_takes_a_port_after_its_former_owner_has_left_it(ports, order):
    ordered = _vacating_first(shards(*ports), shards(1, 2, 3))

    assert [shard.name for shard in ordered] == order.split()
