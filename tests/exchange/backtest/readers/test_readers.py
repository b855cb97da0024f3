"""Each format gives the right book, and a bad file is refused with its place and cause."""

from __future__ import annotations

import gzip
import struct

import pytest

from exchange.backtest import DataError, open_recordings
from tests.backtest_rig import ADD, BOOK, BUY, EXECUTE, HIDDEN, Once, levels, lobster, replayed

HEAD = "exchange,symbol,timestamp,local_timestamp,{},side,price,amount\n"


def tardis(path, column, rows):
    stamps = ((1_600_000_000 + s) * 10**6 for s, _ in rows)
    lines = (f"binance,ETHUSDT,{t},{t + 5},{x}\n" for t, (_, x) in zip(stamps, rows, strict=True))
    path.write_text(HEAD.format(column) + "".join(lines))
    return path


def test_on_level_2_cancels_come_from_behind_and_a_trade_counts_once(tmp_path):
    changes = [(0, "true,bid,10,5.5"), (0, "true,ask,10.5,5"), (2, "false,bid,10,9")]
    changes += [(3, "false,bid,10,7"), (4, "false,bid,10,2"), (5, "false,bid,10,1")]
    book = tardis(tmp_path / "book.csv", "is_snapshot", changes)
    trades = tardis(tmp_path / "trades.csv", "id", [(4, "a,sell,10,5"), (5, "b,sell,10,1")])

    _, results = replayed(book, trades, strategy=Once())

    assert [(x.symbol, float(x.qty)) for x in results.fills] == [("ETH-USDT", 0.5)]
    assert results.currency == "USDT"


def test_a_new_snapshot_replaces_the_book_and_crossed_levels_go(tmp_path):
    rows = ["true,bid,9,1", "false,ask,12,1", "true,bid,8,2", "true,ask,10,3", "false,bid,10,4"]

    market, _ = replayed(tardis(tmp_path / "book.csv", "is_snapshot", list(enumerate(rows))))

    assert levels(market.depth("ETH-USDT")) == [[(10, 4), (8, 2)], []]


def test_a_spreadsheets_separators_are_read(tmp_path):
    path = tardis(tmp_path / "book.csv", "is_snapshot", [(0, "TRUE,bid,9.5,1")])
    path.write_text("sep=;\n" + path.read_text().replace(",", ";").replace(".", ","), "utf-16")

    assert levels(replayed(path)[0].depth("ETH-USDT")) == [[(9.5, 1)], []]


def itch(kind, locate, layout, *fields):
    body = struct.pack(f">cHQ{layout}", kind, locate, 10**9, *fields)
    return len(body).to_bytes(2) + body


ITCH = b"".join(
    [
        itch(b"S", 0, "c", b"O"),
        itch(b"R", 1, "8scxI14x", b"AAA     ", b"Q", 100),
        itch(b"R", 2, "8scxI14x", b"BBB     ", b"Q", 100),
        itch(b"A", 1, "QcI8sI", 1, b"B", 300, b"AAA     ", 100_000),
        itch(b"A", 2, "QcI8sI", 2, b"B", 300, b"BBB     ", 500_000),
        itch(b"F", 1, "QcI8sI4s", 3, b"S", 200, b"AAA     ", 101_000, b"MPID"),
        itch(b"U", 1, "QQII", 3, 4, 150, 100_500),
        itch(b"E", 1, "QIQ", 4, 50, 1),
        itch(b"X", 1, "QI", 1, 20),
    ]
)


def test_itch_follows_one_symbol(tmp_path):
    (path := tmp_path / "01302019.NASDAQ_ITCH50.gz").write_bytes(gzip.compress(ITCH))

    (recording,) = open_recordings(path, symbols=["aaa"])

    assert recording.first_ns == 1_548_824_401 * 10**9
    assert [(x[2], x[4] / 1e9, x[5] / 1e9) for x in recording] == [
        (1, 10, 300),
        (3, 10.1, 200),
        (3, 10.1, 200),
        (4, 10.05, 150),
        (4, 10.05, 50),
        (1, 10, 20),
    ]
    with pytest.raises(DataError, match="has AAA, BBB; choose with --symbol"):
        open_recordings(path)


TRADES = HEAD.format("id").encode()


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "it is empty"),
        (b"date,open,close\n", "is not LOBSTER"),
        (ITCH[:-3], "message 9: the file is truncated"),
        (gzip.compress(ITCH, mtime=0)[:-20], "Truncated"),
        (b"DBN\x01\xff\x00\x00\x00GL", "metadata is truncated"),
        (b"34200,1,1,5,100000,1\n34201,1,2,5", "line 2: .* is truncated"),
        (b"34200,1,1,5,10.25,1\n", "line 1: .* whole 0.0001"),
        (b"34200000,1,1,5,100000,1\n", "line 1: .* not in seconds"),
        (TRADES + b"x,A,1600000000000,1600000000000,a,buy,1,1\n", "line 2: .* microseconds"),
        (TRADES + b"x,A,16", "line 2: it has 3 of 8 columns"),
    ],
    ids=range(10),
)
def test_a_damaged_file_is_refused(tmp_path, content, message):
    (tmp_path / "data").write_bytes(content)

    with pytest.raises(DataError, match=message):
        replayed(tmp_path / "data")


@pytest.mark.parametrize(
    ("row", "message"),
    [((1, ADD, 3, 1, 9, BUY), "out of order"), ((3, HIDDEN, 0, 1, 1000, BUY), "wrongly scaled")],
)
def test_an_implausible_message_is_refused(tmp_path, row, message):
    with pytest.raises(DataError, match=f"line 4: .*{message}"):
        replayed(lobster(tmp_path, [*BOOK, (2, EXECUTE, 1, 1, 10, BUY), row]))


def test_messages_must_agree_with_the_book_file(tmp_path):
    path = lobster(tmp_path, BOOK)
    book = path.with_name(path.name.replace("message", "orderbook"))
    book.write_text("9999999999,0,100000,100\n100400,90,100000,100\n")

    with pytest.raises(DataError, match=r"line 2: it leaves 100 at 10\.04, but .* has 90"):
        replayed(path)
