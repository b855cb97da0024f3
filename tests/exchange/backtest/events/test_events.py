"""Snapshots, overlapping files, arrival times and tables of every kind."""

from __future__ import annotations

import zipfile

import databento_dbn as dbn
import pytest

from exchange.backtest import Backtest, DataError, Recording, Strategy, event_table, open_recordings
from exchange.backtest.events import blocks, track
from exchange.backtest.readers import dbn as dbn_reader
from exchange.backtest.readers import table_sources
from exchange.backtest.readers.source import Selection
from exchange.backtest.readers.table import Table
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import (
    LEVELS,
    QUOTES,
    T0,
    TRADES,
    Once,
    Script,
    at,
    dbn_file,
    levels,
    replayed,
    sends,
    tardis,
    trades_of,
)


@pytest.fixture(params=["whole", "in pieces"])
def pieces(request, monkeypatch):
    """Where a source is cut into blocks must not matter."""
    if request.param == "in pieces":
        monkeypatch.setattr(table_sources, "CSV_BYTES", 64)
        monkeypatch.setattr(dbn_reader, "CHUNK_BYTES", 10)
        monkeypatch.setattr(blocks, "ROWS", 1)
        monkeypatch.setattr(track, "PLAIN_BYTES", 0)


def tape(*sources, **options):
    Backtest(open_recordings(*sources, **options), edition=NEWEST_EDITION).run(
        strategy := Once(interval="9d")
    )
    return [((x.ts_ns - at(0)) / 1e9, float(x.qty), x.aggressor) for x in strategy.tape]


def test_a_snapshot_replaces_the_book_and_keeps_the_queue(tmp_path, pieces):
    rows = [(0, "true,bid,3000,500"), (0, "true,bid,2999,5"), (0, "true,ask,3001,5")]
    rows += [(2, "true,bid,3000,600"), (2, "true,ask,3002,5")]
    trades = tardis(tmp_path / "t.csv", TRADES, [(3, "1,sell,3000,499"), (4, "2,sell,3000,3")])
    book = tardis(tmp_path / "b.csv", LEVELS, rows)

    market, results = replayed(book, trades, strategy=sends("buy", 9, 3000))

    assert trades_of(results) == [(2, 3000)]
    assert [[x.price for x in side] for side in market.depth("ETH-USDT")] == [[3000], [3002]]


def test_a_snapshot_of_orders_keeps_the_queue(tmp_path, pieces):
    def order(s, action, key, qty, flags=0):
        side = dbn.Side({"T": "A", "R": "N"}.get(action, "B"))
        return dbn.MBOMsg(1, 7, at(s), key, 10**10, qty, dbn.Action(action), side, at(s), flags)

    rows = [(0, "A", 1, 5), (0, "A", 2**63 + 2, 5), (2, "R", 0, 0, dbn.F_SNAPSHOT)]
    rows += [(2, "A", key, 5, dbn.F_SNAPSHOT) for key in (2**63 + 2, 3)]
    rows += [(3, "T", 0, 7), (3, "F", 3, 2), (3, "F", 2**63 + 2, 5), (3, "C", 2**63 + 2, 5)]
    path = dbn_file(tmp_path / "a", {"A": [7]}, [order(*x) for x in rows], dbn.Schema.MBO)

    _, results = replayed(path, strategy=sends("buy", 9, 10))

    assert (trades_of(results), results.unknown_orders) == ([(2, 10)], 0)


@pytest.mark.parametrize("has_book_files", [True, False])
def test_a_second_lobster_day_has_its_own_book(tmp_path, has_book_files):
    for day, bid in ((5, 1000000), (6, 999900)):
        (tmp_path / f"A_2024-03-0{day}_message_1.csv").write_text(f"34200,1,{day},9,{bid},1\n")
        if has_book_files:
            (tmp_path / f"A_2024-03-0{day}_orderbook_1.csv").write_text(f"1000500,1,{bid},9\n")

    assert levels(replayed(*tmp_path.iterdir())[0].depth("A"))[0] == [(99.99, 9)]


def test_a_trade_in_two_files_counts_once_and_equal_trades_count_each(tmp_path, pieces):
    rows = [(0, "a,buy,9,1"), (1, ",buy,9,2"), (1, ",buy,9,2"), (2, "c,buy,9,3"), (2, "d,buy,9,3")]
    first, second = (
        tardis(tmp_path / "a", TRADES, rows[:4]),
        tardis(tmp_path / "b", TRADES, rows[1:]),
    )
    summed = {"time": [T0 + 1, T0 + 3], "symbol": ["ETH/USDT"] * 2, "price": [9, 9], "qty": [4, 7]}

    assert [qty for _, qty, _ in tape(second, summed, first)] == [1, 2, 2, 3, 3, 7]


def test_quotes_do_not_wipe_a_deeper_book(tmp_path, pieces):
    rows = [(0, "true,bid,9,1"), (0, "true,bid,8,1"), (0, "true,ask,11,1"), (2, "false,bid,9,2")]
    quotes = tardis(tmp_path / "q.csv", QUOTES, [(1, "1,11,9,3")])

    market, _ = replayed(quotes, tardis(tmp_path / "b.csv", LEVELS, rows))

    assert levels(market.depth("ETH-USDT")) == [[(9, 2), (8, 1)], [(11, 1)]]


@pytest.mark.parametrize(("latency", "seen"), [(None, [0.105, 0.25]), ("2ms", [0.002, 0.102])])
def test_data_arrives_when_it_was_recorded(tmp_path, latency, seen):
    far = tardis(tmp_path / "a", QUOTES, [(0, "5,11,9,5")], lag=0.25)
    near = tardis(tmp_path / "b", QUOTES, [(0.1, "5,11,9,5")], "okex,ETH-USDT", lag=0.005)

    replayed(far, near, strategy=(strategy := Once()), feed_latency=latency)

    assert [ts_ns for ts_ns, _ in strategy.seen] == list(map(at, seen))


@pytest.mark.parametrize(
    "text",
    [
        "1,9.5,2,19,1709596800500,True,True",
        "1234567890,9.5,2,7,8,1709596800500000,True,True",
        "agg_trade_id,price,qty,transact_time,is_buyer_maker\n1,9.5,2,1709596800500,true",
        "Time,Side,Price,Size\r\n\r\n2024-03-05T01:00:00.5+01:00,SELL,9.5,2\r\n,,,\r\n",
        "Date;Time;Side;Price;Qty\n2024/03/05;00:00:00.500;s;9,5;2",
        "# Exported today\n\ndate,time,side,price,qty\n2024-03-05,00:00:00.5,sell,9.5,2",
        'timestamp, side, price, amount\n1709596800.5, "sell", 9.5, 2',
    ],
)
def test_trades_are_read_from_a_zipped_table(tmp_path, text):
    with zipfile.ZipFile(path := tmp_path / "ETHUSDT-trades-2024-03.zip", "w") as archive:
        archive.writestr("trades.csv", text)

    assert tape(path) == [(0.5, 2, "sell")]
    assert open_recordings(path)[0].contract.symbol == "ETH-USDT"


@pytest.mark.parametrize(
    "text",
    [
        "1709596800000,5,8,4,6,70\n1709683200000,6,7,6,7,1",
        (
            "1709596800000,5,8,4,6,70,1709683199999,1,2,3,4,0\n"
            "1709683200000,6,7,6,7,1,1709769599999,1,2,3,4,0"
        ),
        "Date,Open,High,Low,Close,Adj Close,Vol\n2024-03-05,5,8,4,6,3,70\n2024-03-06,6,7,6,7,3,1",
        "20240305,5,8,4,6,70\n20240306,6,7,6,7,1",
    ],
)
def test_a_bar_arrives_once_and_after_its_end(tmp_path, text):
    for name in ("ABC_1.csv", "ABC_2.csv"):
        (tmp_path / name).write_text(text)

    replayed(*tmp_path.iterdir(), strategy=(strategy := Script(interval="9d")))

    (seen_ns, x), _ = strategy.bars
    assert (x.symbol, x.start_ns, x.open, x.high, x.low, x.close, x.volume) == (
        "ABC",
        at(0),
        5,
        8,
        4,
        6,
        70,
    )
    assert (seen_ns >= at(86_399.999), strategy.tape) == (True, [])


def test_a_frame_and_its_event_table_give_the_same_book():
    import pandas as pd

    cells = {"bid": 0.1, "bid_size": 2, "ask": 0.1 + 0.2, "ask_size": 3}
    frame = pd.DataFrame(cells, pd.to_datetime(["2024-03-05"])).astype({"bid": "float32"})

    table = event_table(open_recordings(frame, symbol="ABC")).read_all()

    assert table["event"].to_pylist() == ["snapshot", "level", "level", "snapshot_end"]
    assert levels(replayed(table.to_pandas())[0].depth("ABC")) == [[(0.1, 2)], [(0.3, 3)]]


def test_an_unknown_table_is_refused_with_its_columns_and_can_be_mapped(tmp_path):
    (path := tmp_path / "a.csv").write_text(f"when,last,n,a,b,c\n{T0},9,2,0,0,0\n")

    with pytest.raises(DataError, match=r"columns are 'when', 'last', 'n'.*--column"):
        open_recordings(path)
    assert tape(path, columns={"time": "When", "price": "last", "qty": "3"}) == [(0, 2, "")]


@pytest.mark.parametrize(
    ("row", "message"),
    [
        (f"{T0},x,1", "the price 'x' is not a number"),
        (f"{T0},,1", "the price '' is not a number"),
        (f"{T0},inf,1", "the price 'inf' is not below"),
        (f"{T0},1e12,1", "is above 9,000,000,000"),
        (f"{T0},9,1e-10", "more than 9 decimals"),
        (f"{T0},9,-1", "must be positive"),
        (f"{T0}000,9,1", "is not in seconds"),
        (f"{T0 - 1},9,1", "out of order"),
        ("soon,9,1", "the time 'soon' is not"),
    ],
)
def test_a_bad_cell_is_refused_with_its_line(tmp_path, row, message):
    (path := tmp_path / "a.csv").write_text(f"time,price,qty\n{T0},9,1\n{row}\n")

    with pytest.raises(DataError, match=f"line 3: .*{message}"):
        open_recordings(path)


def test_a_run_may_end_before_a_late_fault(tmp_path):
    rows = "".join(f"{34200 + n / 1000},1,{n},5,9900,1\n" for n in range(6000))
    (path := tmp_path / "A_message.csv").write_text(rows + "34209,1")
    recordings = open_recordings(path)

    assert (
        Backtest(recordings, edition=NEWEST_EDITION).run(Strategy(), duration="1s").messages == 1001
    )
    with pytest.raises(DataError, match="line 6001"):
        Backtest(recordings, edition=NEWEST_EDITION).run(Strategy())


def test_event_tables_merge_as_their_sources_do(tmp_path):
    quotes = tardis(tmp_path / "q", QUOTES, [(0, "1,11,9,3"), (2, "1,11,9,3")])
    book = tardis(tmp_path / "b", LEVELS, [(n, f"false,bid,{n},1") for n in range(1, 5)])
    paths = quotes, book, tardis(tmp_path / "t", TRADES, [(1.5, "1,buy,11,1")])

    (again,) = open_recordings(*(event_table(open_recordings(one)) for one in paths))

    assert [x[:6] for x in again] == [x[:6] for x in open_recordings(*paths)[0]]


@pytest.mark.parametrize("heading", ["date,time", "Date,Timestamp"])
def test_a_date_and_a_time_of_day_are_joined(tmp_path, heading):
    (path := tmp_path / "a.csv").write_text(f"{heading},price,qty\n2024-03-05,00:01:00,9,2\n")

    assert tape(path) == [(60, 2, "")]


def test_a_recording_can_be_made_from_readers(tmp_path):
    path = tardis(tmp_path / "t", TRADES, [(0, "1,buy,9,1"), (2, "2,buy,9,1")])

    recording = Recording([Table(path, Selection("ETHUSDT"))], {"multiplier": 5}, at(1))

    assert (len(list(recording)), recording.contract.multiplier) == (1, 5)


def test_data_without_arrival_times_takes_a_millisecond():
    quote = {"time": [T0], "bid": [9], "bid_size": [1], "ask": [11], "ask_size": [1]}

    Backtest(open_recordings(quote), edition=NEWEST_EDITION).run(strategy := Once())

    assert strategy.seen[0][0] == at(0.001)
