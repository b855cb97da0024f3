"""ITCH, MoldUDP64, SoupBinTCP, DBN and S3, judged by outside implementations."""

from __future__ import annotations

import asyncio
import json
import random
import struct
import subprocess
from contextlib import AsyncExitStack, aclosing
from pathlib import Path

import pytest
from msgspec.structs import replace

from chaos.rig.cluster import Cluster
from cli.local.demo.starter_market import set_up
from exchange.client import Terms
from exchange.errors import OperatorFault
from exchange.feeds.market.candles import DAY
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CloseSession, SetPhase
from exchange.model.enums import OrderFlag, Phase
from exchange.model.market.matching_rules import SetIpo
from exchange.protocols.moldudp64 import join_messages
from exchange.services.history.dbn import DbnOptions
from exchange.services.history.export import export, export_definitions
from exchange.services.history.sql import ViewFilter, database
from exchange.services.history.writer import HistoryWriter
from exchange.services.itch.config import SessionContent
from exchange.services.itch.full_feed import FullFeed
from exchange.services.itch.receiver import Line, Receiver
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import LocalFiles, S3Files
from tests.conformance.judges import judge_python, program
from tests.conformance.seaweed import seaweed
from tests.recorder import ABC, Recorder, buy, sell
from tests.service_rig import Venue, venue
from tests.waiting import eventually

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


async def judge(*words):
    python = judge_python("meatpy", "itch", "nasdaq_protocols", "databento")
    line = python, "-I", Path(__file__).with_name("feed_judges.py"), *map(str, words)
    return json.loads(await asyncio.to_thread(subprocess.check_output, line, timeout=120))


class Lossy(Receiver):
    """Loses 5 % of all packets, retransmissions included."""

    def __init__(self, lines):
        super().__init__(lines, start=1)
        self.chance, self.packets, self.received = random.Random(5), [], []

    def on_packet(self, data):
        if self.chance.random() >= 0.05:
            self.packets.append(data)
            super().on_packet(data)

    async def run(self):
        async with aclosing(self.messages()) as stream:
            async for messages in stream:
                self.received += messages


async def trade(clients, chance, count):
    for _ in range(count):
        client, side = chance.choice(clients), chance.choice(("buy", "sell"))
        price = 100 + chance.randint(-2, 6) * (1 if side == "sell" else -1)
        kind = chance.choice(({}, {}, {"terms": Terms(display=10)}, {"flags": OrderFlag.HIDDEN}))
        name = f"o{chance.getrandbits(60)}"
        await client.submit_order(
            "ABC", side, chance.randint(20, 90), str(price), cl_ord_id=name, **kind
        )
        if chance.random() < 0.2:
            await client.cancel_order(name)
        elif chance.random() < 0.2:
            await client.replace_order(name, qty=15)


def decoded_by_tshark(packets, path):
    with path.open("wb") as file:
        file.write(struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 101))
        for packet in packets:
            size = 28 + len(packet)
            file.write(struct.pack("<4I", 0, 0, size, size))
            file.write(struct.pack(">BxH4xBB10x4H", 0x45, size, 1, 17, 9, 9, size - 20, 0) + packet)
    options = "-n -d udp.port==9,moldudp64 -T fields -e moldudp64.msgseq -e moldudp64.msgdata"
    text = subprocess.check_output([program("tshark"), "-r", path, *options.split()], text=True)
    rows = [[cell.split(",") for cell in line.split()] for line in text.splitlines()]
    return {int(n): bytes.fromhex(data) for row in rows for n, data in zip(*row, strict=True)}


@pytest.mark.covers("meatpy", "itchfeed")
async def test_meatpy_rebuilds_the_book_after_packet_loss_and_a_failover(tmp_path):
    async with AsyncExitStack() as stack:
        cluster = stack.enter_context(Cluster(tmp_path / "cluster"))
        stack.push_async_callback(cluster.close)
        cluster.start()
        view, v = await cluster.wait_whole(120), Venue(tmp_path, stack, secure=False)
        v.endpoint = cluster.endpoints
        admin, clients = v.client(operator="root"), [v.client(n) for n in ("alice", "bob", "mm1")]
        await set_up(admin)
        chance, lines = random.Random(1), []
        for role in ("primary", "standby"):  # line B starts later
            config = {"data_dir": role, "itch": {"source": role}}
            lines.append(Line.of((await v.start_services("itch", config=config)).endpoints))
            await trade(clients, chance, 20)
        both, a, b = receivers = Lossy(lines), Lossy(lines[:1]), Lossy(lines[1:])
        tasks = await stack.enter_async_context(asyncio.TaskGroup())
        for receiver in receivers:
            stack.callback(tasks.create_task(receiver.run()).cancel)
        await admin.set_phase("ABC", Phase.VOLATILITY_AUCTION)
        await trade(clients, chance, 40)
        await admin.set_phase("ABC", Phase.CONTINUOUS)
        await admin.bust_trade(1, "error")
        await trade(clients, chance, 150)
        cluster.processes[(await cluster.wait_whole(120)).primary].kill()
        await trade(clients, chance, 150)
        await cluster.wait_primary(above=view.epoch)
        await clients[0].submit_order("XYZ", "buy", 1, "20")
        await eventually(lambda: all(b"XYZ" in one.received[-1] for one in receivers))
        book = await admin.order_book("ABC")
        assert await judge("replay", lines[1].replay, 5, 100) == [
            m.hex() for m in a.received[4:104]
        ]
    assert both.received == a.received == b.received
    assert min(a.counts["requests"], b.counts["requests"]) > 3
    (tmp_path / "feed.itch").write_bytes(join_messages(both.received))
    verdict = await judge("book", tmp_path / "feed.itch")
    assert verdict["levels"] == [
        [[one.price // 100_000, one.qty, one.order_count] for one in side]
        for side in (book.bids, book.asks)
    ]
    assert (set(verdict["types"]), verdict["priority_errors"]) == (set("SRHAEXDPCQIB"), 0)
    assert verdict["paired"][-1] > 0
    decoded = decoded_by_tshark(a.packets, tmp_path / "feed.pcap")
    assert len(decoded) > 300
    assert decoded == {number: a.received[number - 1] for number in decoded}


@pytest.mark.covers("databento", "seaweedfs")
async def test_history_on_s3_exports_dbn_that_databento_reads(tmp_path):
    def exported(files, symbol):
        views = "trades", "quotes", "candles"
        with database(files, " ".join(views), ViewFilter(symbols=[symbol], interval_ns=DAY)) as db:
            return [export(db, view, tmp_path / f"{view}.dbn", DAY) for view in views]

    with seaweed(tmp_path / "s3") as s3:
        files = S3Files(url := f"s3://{s3.bucket}/market", s3.endpoint)
        config = {"history": {"store": url, "s3_endpoint": s3.endpoint, "flush_s": 0.1}}
        async with venue(tmp_path, "history", config=config) as v:
            for symbol, price in (("BTC-USD", "60000"), ("ABC", "100.25")):
                await v.client("bob").submit_order(symbol, "sell", "70", price)
                await v.client("alice").submit_order(symbol, "buy", "50", price)
                await eventually(lambda: files.names("candles"))
                await v.restart("history")
            await eventually(lambda: exported(files, "ABC") == [1, 3, 1])
        with pytest.raises(OperatorFault, match="5000000000 units exceeds DBN's 32 bits"):
            exported(files, "BTC-USD")
    [candle], [added, traded, quote], [made] = await judge("dbn", *sorted(tmp_path.glob("*.dbn")))
    assert (made["symbol"], made["price"], made["size"], made["side"]) == ("ABC", 100.25, 50, "B")
    assert (quote["bid_px_00"], quote["ask_px_00"], quote["ask_sz_00"]) == (None, 100.25, 20)
    assert (candle["close"], candle["volume"]) == (100.25, 50)
    assert [(one["action"], one["side"], one["size"]) for one in (added, traded, quote)] == [
        *(("A", "A", 70), ("T", "B", 50), ("C", "A", 50))
    ]
    assert (traded["flags"], quote["flags"]) == (0, 128)


async def test_databento_reads_coin_sizes_by_their_definition(tmp_path):
    run, files, directory = Recorder(), LocalFiles(tmp_path / "history"), tmp_path / "out"
    terms = {"tick_size": 10**7, "qty_decimals": 8, "max_order_qty": 10**11, "reference_price": 0}
    run.open_market(replace(ABC, symbol="BTC-USD", **terms))
    run.send(sell(1, "s", 50_2500_0000, 60_000 * 10**9))
    writer = HistoryWriter(files)
    writer.add(list(map(EventBatch, run.batches)))
    writer.flush()
    directory.mkdir()
    options = DbnOptions(5, HistoryArchive(files))
    with database(files, "quotes trades", ViewFilter()) as db:
        export(db, "quotes", directory / "q.dbn", DAY, options)
        export_definitions(db, "quotes", directory / "d.dbn", options)
    [terms], [quote] = await judge("dbn", *sorted(directory.iterdir()))
    assert (terms["raw_symbol"], terms["min_price_increment"]) == ("BTC-USD", 0.01)
    assert quote["ask_sz_00"] * terms["unit_of_measure_qty"] == pytest.approx(50.25)


async def test_the_full_message_set_has_the_layouts_of_the_specification(tmp_path):
    usd, run = 10**9, Recorder()
    run.open_market(replace(ABC, tick_size=usd // 100, reference_price=100 * usd))
    run.send(CloseSession(0, "close", "op"), SetIpo(1, 1, "start", "op"))
    run.send(buy(1, "a", 10, 100 * usd), buy(1, "b", 30, 100 * usd), sell(2, "c", 25, 100 * usd))
    run.send(SetIpo(1, 0, "release", "op"), SetPhase(1, Phase.VOLATILITY_AUCTION, "pause", "op"))
    feed = FullFeed(MarketImage(), SessionContent(references="order_id"))
    blocks = feed.snapshot() + feed.apply_all(list(map(EventBatch, run.batches)))
    (tmp_path / "feed.itch").write_bytes(blocks)
    assert await judge("auctions", tmp_path / "feed.itch") == {
        "S": "OSQMECOSQ",
        "K": [100_0000, "A"],
        "Q": [25, "H"],
        "J": [100_0000, 120_0000, 80_0000],
    }
