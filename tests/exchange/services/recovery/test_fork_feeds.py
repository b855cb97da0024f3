"""What members and consumers see of a fork: FIX, WebSocket, ITCH and Kafka."""

from __future__ import annotations

import asyncio
import json
from contextlib import aclosing, closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from exchange.model.versions.rules_version import RULES_9
from exchange.node.market.active_rules import ActiveRules
from exchange.protocols.itch import decode
from exchange.services.fix.application.execution_reports.shared_feeds import SharedReportFeed
from exchange.services.fix.application.execution_reports.tracker import ExecutionTracker
from exchange.services.itch.receiver import FeedLost, Line, Receiver
from exchange.services.runtime.state.checkpoint import read_checkpoint
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.kafka.test_kafka import consume, mock  # noqa: F401 - a fixture
from tests.exchange.services.recovery.records import in_engine, notices, trades
from tests.service_rig import venue
from tests.waiting import TIMEOUT_S, eventually
from tests.web_rig import web_venue

pytestmark = pytest.mark.slow
DROP_COPY = (9406, "Y")


async def expect_trades(copy, *quantities):
    for qty in quantities:
        await copy.expect(f"150=0|38={qty}")
        await copy.expect(f"150=F|32={qty}")


async def test_connected_and_offline_drop_copies_get_a_news_and_every_later_report(tmp_path):
    async with venue(tmp_path, "fix") as v:
        key = await v.api_key("alice")
        copies = [Trader(v.endpoints["fix"], key, name) for name in ("ON", "OFF", "EARLY")]
        online, offline, early = [await copy.logon(DROP_COPY) for copy in copies]
        await early.logout()
        await trades(v, 1, 1)
        point = v.fork_point()
        await trades(v, 2, 2)
        for copy in (online, offline):
            await expect_trades(copy, 1, 2, 2)
        await offline.logout()
        await v.fork(point)
        await trades(v, 4, 3)
        await offline.logon(DROP_COPY)
        await expect_trades(await early.logon(DROP_COPY), 1)
        (fork,) = v.node.core.feeds.history.forks
        for copy in copies:
            news = await copy.expect("35=B|148=History forked")
            assert f"fork_seq={fork.fork_seq} first_seq={fork.first_seq}" in news[58]
            await expect_trades(copy, 3, 3, 3, 3)
            await copy.expect_nothing_more()
            await copy.logout()


async def test_a_session_keeps_its_orders_and_sends_nothing_lost_again(tmp_path, monkeypatch):
    monkeypatch.setattr(
        SharedReportFeed, "_take_records", lambda *_: False
    )  # Python is held below.
    async with venue(tmp_path, "fix") as v:
        key = await v.api_key("alice")
        kept, late = [await Trader(v.endpoints["fix"], key, n).logon() for n in ("KEPT", "LATE")]
        await kept.ask("35=D|11=kept|55=@|54=1|38=5|40=2|44=99|59=1", "150=0")
        point = v.fork_point()
        await late.ask("35=D|11=lost|55=@|54=1|38=6|40=2|44=98|59=1", "150=0")
        await late.logout()
        resume, take = asyncio.Event(), ExecutionTracker._take  # noqa: SLF001

        async def held(*arguments):
            await resume.wait()
            await take(*arguments)

        monkeypatch.setattr(ExecutionTracker, "_take", held)
        monkeypatch.setattr(ExecutionTracker, "take_now", lambda *_: False)
        kept.send("35=D|11=unanswered|55=@|54=1|38=7|40=2|44=97|59=1")

        async def is_entered():
            return len(await v.admin.list_orders(member="alice")) == 3

        await eventually(is_entered)
        kept.connection.transport.abort()
        await v.restart("fix")
        await v.fork(point)
        resume.set()
        await v.client("alice").submit_order("ABC", "buy", 8, "96")  # under a lost session's id
        await v.client("bob").submit_order("ABC", "sell", 5, "99")

        await (await kept.logon()).expect("35=B|148=History forked")
        await kept.expect("11=unanswered|150=8|58=not entered: lost when the exchange was restored")
        await kept.expect("11=kept|150=F|32=5")
        await (await late.logon()).expect("35=B|148=History forked")
        await late.ask("35=D|11=new|55=@|54=1|38=9|40=2|44=95|59=1", "11=new|150=0")
        assert sorted(o.order_qty for o in await v.admin.list_orders(member="alice")) == [5, 8, 9]
        for trader in (kept, late):
            await trader.logout()


async def test_without_a_fork_point_an_offline_session_is_warned(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_9)
    async with venue(tmp_path, "fix", edition=None) as v:
        copy = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon(DROP_COPY)
        point, seq = v.fork_point(), v.node.core.last_seq
        await trades(v, 1, 2)
        await expect_trades(copy, 2)
        await copy.logout()
        await eventually(lambda: read_checkpoint(tmp_path / "services/fix/seen-0")[0].seq > seq)
        await v.stop("fix")
        await v.fork(point)
        await trades(v, 3, 3)
        await v.restart("fix")
        assert "went back" in notices(v, "fix")
        await (await copy.logon(DROP_COPY)).expect("35=B|148=Reports may be missing")
        await copy.logout()


async def test_a_websocket_reader_learns_where_to_resume(tmp_path):
    async with web_venue(tmp_path) as v:
        await trades(v, 1, 1)
        point = v.fork_point()
        await trades(v, 1, 2)
        lost_seq = v.node.core.last_seq
        await v.fork(point)
        await trades(v, 1, 3)
        await v.rewound()
        v.url = v.endpoints["http"]
        socket = await (await v.http("alice")).socket()
        for channel, params in (("executions", {}), ("trades", {"symbol": "ABC"})):
            error = await socket.ask("subscribe", channel=channel, fromSeq=str(lost_seq), **params)
            assert error["code"] == "HISTORY_DIVERGED"
        resume = str(int(error["forkSeq"]) + 1)
        await socket.subscribe("trades", symbol="ABC", fromSeq=resume)
        update = await socket.next(lambda message: message.get("data"))
        assert [one["quantity"] for one in update["data"]] == ["3"]


async def test_both_itch_lines_start_one_new_session_without_earlier_trades(tmp_path):
    pytest.importorskip("exchange.native._auxiliary")

    async def session(host, count):
        receiver, found = Receiver([Line.of(host.endpoints)], start=1), []
        async with aclosing(receiver.messages()) as stream, asyncio.timeout(TIMEOUT_S):
            while sum(one["type"] == "E" for one in found) < count:
                found += map(decode, await anext(stream))
        return found

    async with venue(tmp_path, "itch") as v:
        await trades(v, 1, 1)
        await v.client("alice").submit_order("ABC", "buy", 7, "90", tif="gtc")
        behind = await v.start_services("itch", config={"data_dir": "b"})
        await behind.stop()
        point = v.fork_point()
        await trades(v, 1, 2)
        await session(v.host, 2)
        await v.fork(point)
        await trades(v, 1, 3)
        await v.rewound()
        behind = await v.start_services("itch", config={"data_dir": "b"})
        messages = await session(v.host, 1)
        assert messages == await session(behind, 1)
        assert [(one["type"], one["shares"]) for one in messages if "shares" in one] == [
            ("A", 7),
            ("A", 3),
            ("E", 3),
        ]
        assert messages[-1]["match"] == (await in_engine(v))[-1][0]
        name = behind.runners["itch"].status().notices[-1].split()[5]
        assert f"session {name} replaces" in notices(v, "itch")


async def test_an_itch_receiver_notices_that_its_session_was_replaced(tmp_path, monkeypatch):
    pytest.importorskip("exchange.native._auxiliary")
    monkeypatch.setattr("exchange.services.itch.receiver.SILENCE_S", 100 * TIMEOUT_S)

    async def read_on(stream):
        async for _ in stream:
            pass

    async with venue(tmp_path, "itch") as v:
        receiver = Receiver([Line.of(v.endpoints)], start=1)
        async with aclosing(receiver.messages()) as stream:
            await anext(stream)
            await v.fork(v.fork_point())
            await v.rewound()
            with pytest.raises(FeedLost, match="is not available"):
                await asyncio.wait_for(read_on(stream), TIMEOUT_S)


async def test_kafka_goes_on_from_the_fork_and_marks_it(tmp_path, mock):  # noqa: F811
    def headers_by_qty():
        settings = {"bootstrap.servers": mock.brokers, "group.id": "test"}
        with closing(Consumer(settings | {"enable.auto.commit": False})) as consumer:
            topic = consumer.list_topics("lockstep.trades", 30).topics["lockstep.trades"]
            consumer.assign([TopicPartition(topic.topic, n, 0) for n in topic.partitions])
            found = consumer.consume(3, TIMEOUT_S)
            return [(json.loads(one.value())["qty"], one.headers()) for one in found]

    config = {"kafka": {"brokers": mock.brokers, "topics": ["trades", "forks"]}}
    async with venue(tmp_path, "kafka", config=config) as v:
        await trades(v, 1, 1)
        point = v.fork_point()
        await trades(v, 1, 2)
        seq = v.node.core.last_seq
        path = tmp_path / "services/kafka/checkpoint"
        await eventually(lambda: read_checkpoint(path)[0].seq >= seq)
        await v.fork(point)
        await trades(v, 1, 3)
        await v.rewound()
        (fork,) = v.node.core.feeds.history.forks
        (record,) = await asyncio.to_thread(consume, mock.brokers, "lockstep.forks", 1)
        assert (record["fork_seq"], record["first_seq"]) == (fork.fork_seq, fork.first_seq)
        mark = b'{"fork_seq":%d,"first_seq":%d}' % (fork.fork_seq, fork.first_seq)
        found = await asyncio.to_thread(headers_by_qty)
        assert found == [("1", None), ("2", None), ("3", [("lockstep-fork", mark)])]
