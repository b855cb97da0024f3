"""Fees in the orders view, and quotes as DBN's mbp-1."""

from __future__ import annotations

from decimal import Decimal

import databento_dbn
import pytest
from msgspec.structs import replace

from exchange.errors import OperatorFault
from exchange.feeds.market.candles import MINUTE
from exchange.model.batches.batch import EventBatch
from exchange.model.command import UpdateInstrument
from exchange.model.market.instrument import mask_of
from exchange.model.money.risk import FeeSchedule
from exchange.model.money.risk_command import BustTrade, SetFeeSchedule
from exchange.services.history.dbn import DbnOptions
from exchange.services.history.export import export, export_definitions
from exchange.services.history.sql import ViewFilter, database
from exchange.services.history.writer import HistoryWriter
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import LocalFiles
from tests.recorder import ABC, START_NS, Recorder, buy, sell

USD = 10**9


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    run, files = Recorder(), LocalFiles(tmp_path_factory.mktemp("history"))
    run.open_market(replace(ABC, reference_price=0, qty_decimals=2))
    for command in (
        sell(1, "s", 100, 50 * USD),
        buy(2, "free", 20, 50 * USD),
        SetFeeSchedule(FeeSchedule(0, 0, -20, 30, 0), "fees", "op"),
        buy(2, "b", 130, 50 * USD),
        sell(1, "hidden", 10, 51 * USD, flags=2),
        buy(2, "busted", 10, 51 * USD),
        BustTrade(3, "bust", "op", "error"),
    ):
        run.ts_ns += 1
        run.send(command)
    writer = HistoryWriter(files)
    writer.add(list(map(EventBatch, run.batches)))
    writer.flush()
    return files


def test_fills_have_their_fee_and_liquidity(files):
    sql = "SELECT fee, fee_currency, liquidity FROM orders WHERE trade_id > 0 ORDER BY seq, side"
    with database(files, sql, ViewFilter()) as db:
        assert db.sql(sql).fetchall() == [
            *((0, None, "taker"), (0, None, "maker")),
            *((Decimal("0.0012"), "USD", "taker"), (Decimal("-0.0008"), "USD", "maker")),
            *((Decimal("0.000153"), "USD", "taker"), (Decimal("-0.000102"), "USD", "maker")),
            *((Decimal("0.000153"), "USD", None), (Decimal("-0.000102"), "USD", None)),
        ]


def quotes(files, path, start_ns=0, size_decimals=None):
    with database(files, "quotes trades", ViewFilter(start_ns)) as db:
        export(
            db, "quotes", path, MINUTE, DbnOptions(size_decimals, HistoryArchive(files), start_ns)
        )
    decoder = databento_dbn.DBNDecoder()
    decoder.write(path.read_bytes())
    return [
        f"{one.action}{one.side} {one.size} {one.bid_sz_00}x{one.ask_sz_00} {one.flags}"
        for one in decoder.decode()[1:]
    ]


def test_quotes_have_the_causing_event_and_the_trades(files, tmp_path):
    expected = [
        "AA 100 0x100 128",
        *("TB 20 0x100 0", "CA 20 0x80 128"),
        *("TB 80 0x80 0", "CA 80 0x0 0", "AB 50 50x0 128"),
    ]
    assert quotes(files, tmp_path / "all.dbn") == expected
    assert quotes(files, tmp_path / "later.dbn", START_NS + 2) == expected[1:]


def test_sizes_in_fewer_decimals_are_exact_or_refused(files, tmp_path):
    assert quotes(files, tmp_path / "q.dbn", size_decimals=1)[0] == "AA 10 0x10 128"
    with pytest.raises(OperatorFault, match="20 units has more than 0 decimals"):
        quotes(files, tmp_path / "whole.dbn", size_decimals=0)
    assert not (tmp_path / "whole.dbn").exists()


@pytest.mark.parametrize(
    ("view", "start", "expected"),
    [
        ("trades", 0, ["A 1 1", "M 3 10"]),
        ("trades", 4, ["A 4 10"]),
        ("candles", 0, ["A 0 1"]),
    ],
)
def test_definitions_have_the_terms_of_their_time(tmp_path, view, start, expected):
    run, files = Recorder(), LocalFiles(tmp_path / "history")
    run.open_market(listed := replace(ABC, reference_price=0, tick_size=USD // 100))
    listed, mask = replace(listed, instrument_id=1), mask_of(["tick_size"])
    for commands in (
        (sell(1, "a", 10, USD), buy(2, "b", 10, USD)),
        (
            UpdateInstrument(
                replace(listed, max_order_qty=50), "c", "op", mask_of(["max_order_qty"])
            ),
        ),
        (UpdateInstrument(replace(listed, tick_size=USD // 10), "d", "op", mask),),
        (sell(1, "e", 10, USD), buy(2, "f", 10, USD)),
        (UpdateInstrument(replace(listed, tick_size=USD), "g", "op", mask),),
    ):
        run.ts_ns += 1
        run.send(*commands)
    writer = HistoryWriter(files)
    writer.add(list(map(EventBatch, run.batches)))
    writer.flush()
    with database(files, view, ViewFilter(start and START_NS + start)) as db:
        export_definitions(db, view, tmp_path / "d.dbn", DbnOptions(None, HistoryArchive(files)))
    decoder = databento_dbn.DBNDecoder()
    decoder.write((tmp_path / "d.dbn").read_bytes())
    assert expected == [
        f"{one.security_update_action} {max(one.ts_event - START_NS, 0)} "
        f"{one.min_price_increment * 100 // USD}"
        for one in decoder.decode()[1:]
    ]
