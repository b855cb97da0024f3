"""A service reads from the DR node only while no data node answers."""

from __future__ import annotations

import itertools
from contextlib import aclosing

from exchange.api.v1.runtime_service_pb2 import SubscribeEventsResponse
from exchange.client.feeds.events import EventCursor
from exchange.services.runtime.cluster.connections import STANDBY, ClusterConnection


class StandingNode:
    """Sends heartbeats at one position for ever."""

    def __init__(self, role, seq):
        self.role, self.seq = role, seq

    async def events(self, _cursor):
        for _ in itertools.count():
            yield SubscribeEventsResponse(seq=self.seq, heartbeat=True)


async def test_it_leaves_the_dr_node_when_a_data_node_is_back():
    link = ClusterConnection.__new__(ClusterConnection)
    link.nodes = data, _ = [StandingNode("", 9), StandingNode("dr", 5)]

    async with aclosing(link.pages(EventCursor(0, None, 0), STANDBY)) as pages:
        during = [(await anext(pages)).position.seq for _ in range(3)]
        data.role = "primary"
        after = [(await anext(pages)).position.seq for _ in range(3)]

    assert (during, after) == ([5, 5, 5], [9, 9, 9])
