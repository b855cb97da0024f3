"""One shard forks and the other does not: merged streams, the list of forks, and leases."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client import HistoryDivergedError
from exchange.services.runtime import Service
from tests.exchange.services.recovery.records import trades
from tests.shard_rig import sharded
from tests.waiting import TIMEOUT_S, eventually
from tests.web_rig import _http

pytestmark = pytest.mark.slow


async def fills_from(client, start, count):
    """So many fills, and the position after them."""
    found = []
    async with client.executions(start) as stream, asyncio.timeout(TIMEOUT_S):
        while len(found) < count:
            found += [one for one in await stream.next_batch() if one.trade_id]
        return found, stream.next_seq


async def test_a_reader_of_all_shards_learns_what_is_void_and_where_to_resume(tmp_path):
    config = {"web": {"listen": "127.0.0.1:0"}}
    async with sharded(tmp_path, "web", "orders", config=config) as rig:
        alice = rig.client("alice")
        await trades(rig, 1, 1, "XYZ", "25")
        point = rig.points()["s2"]
        await trades(rig, 1, 2, "XYZ", "25")
        await trades(rig, 9, 3)  # so that s1 uses the sequence numbers that s2 loses
        read, position = await fills_from(alice, 1, 11)
        await rig.take_back("s2", point)
        await trades(rig, 1, 4, "XYZ", "25")

        with pytest.raises(HistoryDivergedError) as caught:
            await fills_from(alice, position, 1)
        fork = caught.value
        (void,) = [one for one in read if fork.voids(one.exec_id, one.order_id)]
        assert (fork.shard, void.last_qty) == ("s2", 2)
        (new,), _ = await fills_from(rig.client("alice"), fork.resume_seq, 1)  # as after a restart
        assert new.last_qty == 4

        await rig.rewound()
        rig.url = rig.endpoints["http"]
        http = await _http(rig, "alice")
        socket = await http.socket()
        error = await socket.ask("subscribe", channel="executions", fromSeq=str(position))
        assert int(error["forkSeq"]) < (1 << 48) + void.exec_id < int(error["firstSeq"])
        await socket.ask("subscribe", channel="executions", fromSeq=error["fromSeq"])
        update = await socket.next(lambda message: message.get("data"))
        assert update["data"][0]["order"]["quantity"] == "4"
        (listed,) = (await http.get("/lost-activity"))["forks"]
        assert listed["shard"] == "s2"
        assert int(listed["lastTradeId"]) < void.trade_id < int(listed["firstId"]) <= new.trade_id
        assert int(listed["lastOrderId"]) < void.order_id


async def test_a_lease_of_the_home_shard_holds_on_a_shard_that_has_forked(tmp_path):
    clients = []

    async def act(ctx):
        await ctx.lease()
        clients.append(ctx.client)
        ctx.ready()
        await asyncio.Future()

    async with sharded(tmp_path, actor=Service(act, spans=True)) as rig:
        await rig.take_back("s2", rig.points()["s2"])
        await eventually(lambda: rig.shards["s2"].node.core.feeds.history.forks)
        await rig.rewound()

        await (await clients[-1].shard("s2")).put_record("test", "after", b"yes")

        assert rig.shards["s2"].node.core.directory.records.get("test", "after").value == b"yes"
