"""The Kafka sink on librdkafka's mock cluster, or on the brokers in LOCKSTEP_TEST_KAFKA."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import subprocess
import sys
import time
import uuid
from contextlib import closing
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, TopicPartition
from msgspec.structs import replace

from exchange.errors import OperatorFault
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Record, Records
from exchange.model.batches.batch import EventBatch
from exchange.model.money.risk import FeeSchedule
from exchange.model.money.risk_command import BustTrade, CorrectTrade, SetFeeSchedule
from exchange.services.kafka import service
from exchange.services.kafka.checkpoint import KafkaDestination, starting_position
from exchange.services.kafka.records import TOPICS
from exchange.services.runtime import Position
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.test_former_terms import before_and_after
from tests.recorder import ABC, Recorder, buy, sell
from tests.service_rig import venue
from tests.waiting import eventually

MOCK = """
import confluent_kafka, sys
host = confluent_kafka.Producer({"test.mock.num.brokers": 1, "log_level": 0})
[broker] = host.list_topics(timeout=30).brokers.values()
print(f"{broker.host}:{broker.port}", flush=True)
sys.stdin.read()
"""


@pytest.fixture
def mock():
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", MOCK], stdin=pipe, stdout=pipe, text=True) as host:
        host.brokers = host.stdout.readline().strip()
        yield host
        host.kill()


def consume(brokers, topic, count):
    """The first `count` distinct records."""
    found, deadline = {}, time.monotonic() + 60
    settings = {"bootstrap.servers": brokers, "group.id": "test", "enable.auto.commit": False}
    with closing(
        Consumer(settings | {"allow.auto.create.topics": True, "fetch.wait.max.ms": 10})
    ) as consumer:
        while len(found) < count and time.monotonic() < deadline:
            if not consumer.assignment():
                partitions = consumer.list_topics(topic, 30).topics[topic].partitions
                consumer.assign([TopicPartition(topic, number, 0) for number in partitions])
            if message := consumer.poll(0.1):
                found[message.value()] = record = json.loads(message.value())
                assert message.key().decode() == record["symbol"]
    return list(found.values())


@pytest.mark.slow
async def test_all_topics(tmp_path, mock):
    brokers, prefix = os.environ.get("LOCKSTEP_TEST_KAFKA") or mock.brokers, f"{uuid.uuid4()}."
    expected = {
        "trades kind price qty": ["trade 60000.5 0.2", "trade_busted 60000.5 0.2"],
        "quotes bid_price ask_qty": ["None 0.5", "None 0.3"],
        "depth side qty order_count": ["sell 0.5 1", "sell 0.3 1"],
        "executions kind member leaves_qty": [
            "accepted bob 0.5",
            "accepted alice 0.2",
            "trade alice 0",
            "trade bob 0.3",
        ],
    }
    async with venue(
        tmp_path, "kafka", config={"kafka": {"brokers": brokers, "prefix": prefix}}
    ) as v:
        await v.client("bob").submit_order("BTC-USD", "sell", "0.5", "60000.5")
        await v.client("alice").submit_order("BTC-USD", "buy", "0.2", "60001")
        await v.admin.bust_trade(1, "error")
        for words, lines in expected.items():
            topic, *fields = words.split()
            records = await asyncio.to_thread(consume, brokers, prefix + topic, len(lines))
            assert [" ".join(str(one[name]) for name in fields) for one in records] == lines
            assert records[0]["seq"] < records[1]["seq"]


@pytest.mark.slow
async def test_a_dead_broker_raises_an_alarm_and_a_restart_loses_nothing(
    tmp_path, mock, monkeypatch
):
    monkeypatch.setattr(service, "ALARM_S", 0.3)
    mock.send_signal(signal.SIGSTOP)
    async with venue(tmp_path, "kafka", config={"kafka": {"brokers": mock.brokers}}) as v:
        for _ in range(5):
            await v.client("bob").submit_order("ABC", "sell", 1, "100")
        await eventually(lambda: v.context("kafka").alarms.get("broker"))
        await v.restart("kafka")
        mock.send_signal(signal.SIGCONT)
        records = await asyncio.to_thread(consume, mock.brokers, "lockstep.depth", 5)
        assert [one["qty"] for one in records] == list("12345")
        await eventually(lambda: not v.context("kafka").alarms)


async def test_an_unreadable_checkpoint_skips_no_event(tmp_path, mock):
    config = {"kafka": {"brokers": mock.brokers, "start": "latest", "topics": ["depth"]}}
    async with venue(tmp_path, "kafka", config=config) as v:
        await eventually(lambda: v.context("kafka").has_checkpoint)
        await v.stop("kafka")
        await v.client("bob").submit_order("ABC", "sell", 7, "100")
        (v.context("kafka").data_dir / "checkpoint").write_bytes(b"junk")
        await v.restart("kafka")
        records = await asyncio.to_thread(consume, mock.brokers, "lockstep.depth", 1)
        assert [one["qty"] for one in records] == ["7"]


@pytest.mark.slow
async def test_no_record_is_sent_in_the_wrong_units(tmp_path, mock):
    config = {"kafka": {"brokers": mock.brokers, "start": "latest", "topics": ["trades"]}}
    async with venue(tmp_path, "kafka", config=config) as v:
        await eventually(lambda: v.context("kafka").has_checkpoint)
        await v.host.stop()
        await before_and_after(v)
        for record in await v.admin.list_records("instrument.former"):
            await v.admin.put_record("instrument.former", record.key, b"?")
        v.host = await v.start_services("kafka", config=config)

        runner = v.host.runners["kafka"]
        assert "exctl service rebuild kafka" in str(await eventually(lambda: runner.error))
        await exctl(v, "service", "rebuild", "kafka", "--yes", code=5)  # the alarm stays
        records = await asyncio.to_thread(consume, mock.brokers, "lockstep.trades", 3)
        assert sorted(f"{x['symbol']} {x['qty']}" for x in records) == ["NEW 2", *["OLD 500"] * 2]
        runner.error = None


async def test_another_copy_goes_on_from_the_shared_position(tmp_path, mock):
    settings = {"brokers": mock.brokers, "start": "latest", "topics": ["depth"]}
    async with venue(tmp_path, "kafka", config={"kafka": settings}) as v:
        await eventually(lambda: v.context("kafka").has_checkpoint)
        await v.stop("kafka")
        await v.client("bob").submit_order("ABC", "sell", 7, "100")
        await v.start_services("kafka", config={"data_dir": "two", "kafka": settings})
        [record] = await asyncio.to_thread(consume, mock.brokers, "lockstep.depth", 1)
        assert record["qty"] == "7"


@pytest.mark.parametrize(
    ("own", "prefix", "latest", "expected"),
    [
        (None, "a.", False, 8),
        (5, "a.", False, 8),
        (9, "a.", True, 9),
        (0, "a.", True, 0),
        (None, "b.", False, 0),
        (None, "b.", True, 8),
        (5, "b.", False, 5),
    ],
)
async def test_where_a_copy_begins(own, prefix, latest, expected):
    async def put(namespace, key, value):
        records.put(namespace, key, Record(value, 1))

    records = Records()
    ctx = SimpleNamespace(name="kafka", records=records, put_record=put, has_checkpoint=True)
    ctx.load_checkpoint = lambda: (Position(8), b"")
    await starting_position(ctx, KafkaDestination.of("a.", "k1:1,k2:1"), latest=False)
    ctx.has_checkpoint, ctx.load_checkpoint = own is not None, lambda: (Position(own or 0), b"")
    found = await starting_position(ctx, KafkaDestination.of(prefix, "K2:1, k3:1"), latest=latest)
    assert found.seq == expected


def test_fills_have_their_fee_and_liquidity():
    run, directory = Recorder(), Directory()
    run.open_market(replace(ABC, reference_price=0))
    run.send(SetFeeSchedule(FeeSchedule(0, 0, -20, 30, 0), "fees", "op"))
    run.send(sell(1, "s", 100, 50 * 10**9), buy(2, "b", 100, 50 * 10**9))
    run.send(
        CorrectTrade(1, 50 * 10**9, 10, "fix", "op", "error"), BustTrade(1, "x", "op", "error")
    )
    directory.load(run.engine)
    records = TOPICS["executions"](list(map(EventBatch, run.batches)), directory)
    names = "side", "fee", "fee_currency", "liquidity"
    assert [" ".join(str(one[name]) for name in names) for one in records if "fee" in one] == [
        *("buy 0.15 USD taker", "sell -0.1 USD maker"),
        *("buy 0.015 USD None", "sell -0.01 USD None") * 2,
    ]


async def test_brokers_are_required(tmp_path):
    with pytest.raises(OperatorFault, match="brokers=HOST:PORT"):
        await venue(tmp_path, "kafka").__aenter__()
