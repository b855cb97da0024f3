"""History and the tape, against DuckDB's aggregation of the trades that the engine made."""

from __future__ import annotations

import errno
import random
from decimal import Decimal

import pytest
from msgspec.structs import replace

from exchange.engine.build import build_engine
from exchange.errors import OperatorFault
from exchange.feeds.market.candles import DAY, HOUR, MINUTE, SECOND
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CloseSession
from exchange.model.market.corporate_action import SplitInstrument
from exchange.model.money.risk_command import BustTrade, CorrectTrade
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.services.history import writer as writer_module
from exchange.services.history.export import export
from exchange.services.history.sql import ViewFilter, database
from exchange.services.history.writer import HistoryWriter
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.marketdata.tape import SCHEMA, Tape
from exchange.services.runtime.folding.local_cache import LocalCache
from exchange.services.runtime.history.archive import HistoryArchive, NotStored, read_table
from exchange.services.runtime.history.event_planes import to_planes, to_planes_plain
from exchange.services.runtime.history.files import LocalFiles
from tests.exchange.feeds.random_market import random_batches
from tests.exchange.services.history.expected_candles import aggregated, stored_candles
from tests.recorder import ABC, START_NS, Recorder, buy, sell


@pytest.fixture(scope="module")
def run():
    """Hours of trading across midnight, with busts and corrections of much earlier trades."""
    run, chance, trades = Recorder(), random.Random(1), {}
    run.open_market(ABC)
    run.books = {}
    for number in range(1, 121):
        run.ts_ns += chance.choice((1, SECOND // 3, 7 * SECOND, 5 * MINUTE))
        price, qty = chance.randrange(950, 1050, 10), chance.randrange(10, 99, 5)
        run.send(sell(1, f"s{number}", qty, price), buy(2, f"b{number}", qty, price))
        run.send(buy(3, f"=r{number}", qty, price - 150))
        trades[number] = number, run.ts_ns, price, qty
        if number % 15 == 0:
            busted, corrected = chance.sample(sorted(trades), 2)
            run.send(BustTrade(busted, f"x{number}", "op", "error"))
            run.send(CorrectTrade(corrected, 1100, 10, f"c{number}", "op", "error"))
            del trades[busted]
            trades[corrected] = *trades[corrected][:2], 1100, 10
            run.books[run.ts_ns] = run.engine.depth(1, 0)
    run.ts_ns += 1
    run.send(CloseSession(1, "close", "op"))
    run.send(SplitInstrument(1, 2, 1, "split", "op", "two for one"))
    run.trades, run.events = list(trades.values()), list(map(EventBatch, run.batches))
    return run


def write(store, batches):
    writer = HistoryWriter(store)
    writer.add(batches)
    writer.flush()
    return store


@pytest.fixture(scope="module")
def store(run, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(writer_module, "IMAGE_EVENTS", 300)
        return write(LocalFiles(tmp_path_factory.mktemp("history")), run.events)


def test_images_are_rarer_where_their_accounts_cost_more(run, store, tmp_path, monkeypatch):
    monkeypatch.setattr(writer_module, "IMAGE_EVENTS", 300)
    monkeypatch.setattr(writer_module, "ACCOUNT_EVENTS", 300)
    monkeypatch.setattr(HistoryWriter, "flush", lambda _: None)
    assert len(HistoryArchive(write(LocalFiles(tmp_path), run.events)).images) < len(
        HistoryArchive(store).images
    )


@pytest.mark.parametrize("interval", [SECOND, 15 * SECOND, 5 * MINUTE, HOUR, DAY])
async def test_stored_and_live_candles_are_amended(run, store, interval):
    expected, tape = aggregated(run.trades, interval), Tape(LocalCache("", SCHEMA).db)
    assert stored_candles(store, interval) == expected
    MarketProducts(ProductState(), tape).fold(run.events)
    bars = tape.candles(1, interval, 0, TIMESTAMP_MAX_NS)
    assert [(*bar[:5], bar.volume, bar.trade_count) for bar in bars] == expected


async def test_windows_are_exact_to_the_nanosecond_and_pruning_keeps_minutes(run):
    tape = Tape(LocalCache("", SCHEMA).db)
    MarketProducts(ProductState(), tape).fold(run.events)
    for at, (_, ts_ns, _, _) in enumerate(run.trades):
        # The run ends with a two-for-one split.
        assert tape.since(1, ts_ns).volume == 2 * sum(one[3] for one in run.trades[at:])
    assert tape.prune(1, run.ts_ns + HOUR)
    assert tape.prints(1, 0, 9) == list(tape.candles(1, SECOND, 0, TIMESTAMP_MAX_NS)) == []
    assert tape.since(1, 0).trade_count == len(run.trades)


def test_events_and_past_books_come_back(run, store):
    archive = HistoryArchive(store)
    assert to_planes(run.events) == list(to_planes_plain(run.events))
    assert len(archive.images) > 1
    assert [batch.raw for part in archive.after(0) for batch in part] == run.batches
    for ts_ns, depth in run.books.items():
        assert archive.market_at(ts_ns).books.depth(1) == depth
    for ts_ns in (START_NS - 1, TIMESTAMP_MAX_NS):
        with pytest.raises(NotStored, match="available: from 2023-11-14"):
            archive.market_at(ts_ns)


@pytest.mark.parametrize("restarts", [False, True])
def test_failing_writes_lose_and_repeat_nothing(run, store, tmp_path, restarts):
    chance = random.Random(2)

    class Failing(LocalFiles):
        def write(self, name, data):
            if chance.random() < 0.12:
                raise OSError(errno.ENOSPC, "full")
            super().write(name, data)

    files, failures = Failing(tmp_path), 0
    writer = HistoryWriter(files)
    while writer.stored_seq < run.events[-1].head.last_seq:
        try:
            writer.add(run.events)
            writer.flush()
        except OSError:
            failures += 1
            writer = HistoryWriter(files) if restarts else writer
    assert failures > 3
    for table in ("events", "orders", "trades", "quotes", "candles"):
        assert list(map(files.read, files.names(table))) == list(
            map(store.read, store.names(table))
        )


def test_filters_adjustment_and_csv(run, store, tmp_path):
    chosen = ViewFilter(run.trades[10][1], run.trades[50][1], ["ABC", "o'x"])
    with database(store, "adjusted_trades orders", chosen) as db:
        assert db.sql("SELECT price, qty FROM trades").fetchall() == [
            (Decimal(price).scaleb(-9), qty) for _, _, price, qty in run.trades[10:50]
        ]
        adjusted = db.sql("SELECT price * 1e9, qty FROM adjusted_trades").fetchall()[0]
        assert adjusted == pytest.approx((run.trades[10][2] / 2, run.trades[10][3] * 2))
        export(db, "orders", tmp_path / "o.csv", MINUTE)
    assert ",'=r20," in (tmp_path / "o.csv").read_text()


async def test_any_events_can_be_stored_and_folded_from_a_snapshot(tmp_path):
    engine, writer = build_engine("auto"), HistoryWriter(files := LocalFiles(tmp_path))
    batches = random_batches(engine, 3, 150)
    for _ in range(100):
        next(batches)
    writer.skip_to(MarketImage.of(engine))
    products = MarketProducts(ProductState.of(engine), Tape(LocalCache("", SCHEMA).db))
    writer.add(rest := list(batches))
    writer.flush()
    products.fold(rest)
    assert (
        HistoryWriter(files).market.books.depth(1) == products.books.depth(1) == engine.depth(1, 0)
    )
    with database(files, "orders", ViewFilter()) as db:
        assert len(db.sql("FROM orders").fetchall()) > 100
    with pytest.raises(NotStored, match="events 1 to"):
        next(HistoryArchive(files).after(0))


def test_a_damaged_file_is_named(run, tmp_path):
    [name] = write(LocalFiles(tmp_path), run.events[:3]).names("events")
    (tmp_path / name).write_bytes(b"PAR1")
    with pytest.raises(OperatorFault, match=f"{name} is damaged"):
        HistoryWriter(LocalFiles(tmp_path))


def test_candles_that_a_backup_copied_before_a_bust_are_amended(tmp_path):
    run, files = Recorder(), LocalFiles(tmp_path)
    run.open_market(replace(ABC, reference_price=0))
    run.send(sell(1, "s", 30, 10**9), buy(2, "a", 10, 10**9), buy(2, "b", 20, 10**9))
    run.ts_ns += 20 * MINUTE
    run.send(BustTrade(1, "bust", "op", "error"))
    writer = HistoryWriter(files)
    writer.add(list(map(EventBatch, run.batches)))
    (name,) = files.names("candles")
    copied = files.read(name)
    writer.flush()
    files.write(name, copied)
    assert read_table(files, name)["volume"].to_pylist() == [30]
    HistoryWriter(files).flush()
    assert read_table(files, name)["volume"].to_pylist() == [20]
