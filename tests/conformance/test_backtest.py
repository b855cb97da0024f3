"""Public recordings by LOBSTER, Databento and Tardis, replayed on the engine."""

from __future__ import annotations

import csv
import gzip
from collections import Counter
from decimal import Decimal
from itertools import groupby

import databento_dbn
import pytest
import zstandard

from exchange.backtest import Backtest, DataError, open_recordings, save_events
from exchange.backtest.live.paper import PaperMarket, list_contracts
from exchange.backtest.loading import load_strategy
from exchange.backtest.mirror import MAKER, BookMirror
from exchange.backtest.replay import player
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.simulated import SimulatedVenue
from tests.backtest_rig import MAKER_FILE, Once, levels, replayed
from tests.conformance.judges import public_data
from tests.service_rig import venue

pytestmark = pytest.mark.conformance

ES = "market/esh4-glbx-mdp3-20231225.mbo.dbn.zst"


def books_by_line(path):
    (recording,) = open_recordings(path)
    market, symbol = Backtest([recording]).market, recording.contract.symbol
    mirror = BookMirror(RecordedOrders(SimulatedVenue(market), symbol), recording.contract)
    for _, messages in groupby(recording, lambda message: message[-1]):
        for message in messages:
            mirror.apply(message)
        yield market.depth(symbol)


def test_every_lobster_book_row_is_reproduced():
    path = public_data("market/MSFT_2012-06-21_34200000_37800000_orderbook_50.csv")

    rows = [
        ",".join(
            f"{int(ask.price * 10_000)},{ask.qty},{int(bid.price * 10_000)},{bid.qty}"
            for bid, ask in zip(*book, strict=True)
        )
        for book in books_by_line(path)
    ]

    assert rows == path.read_text().split()


def test_every_tardis_snapshot_is_reproduced():
    path = public_data("market/binance-futures_book_snapshot_25_BTCUSDT.csv")
    rows = csv.DictReader(path.read_text().splitlines())

    for row, book in zip(rows, books_by_line(path), strict=True):
        assert levels(book) == [
            [(float(row[f"{x}[{n}].price"]), float(row[f"{x}[{n}].amount"])) for n in range(25)]
            for x in ("bids", "asks")
        ]


def test_the_cme_book_and_volume_equal_those_of_databentos_decoder():
    decoder, orders, volume = databento_dbn.DBNDecoder(), {}, 0
    with zstandard.open(public_data(ES)) as stream:
        decoder.write(stream.read())
    for record in decoder.decode()[1:]:
        action = str(record.action)
        volume += record.size * (action == "T")
        if action in "AM":
            orders[record.order_id] = record
        elif action == "C":
            del orders[record.order_id]
    sides = {"B": Counter(), "A": Counter()}
    for order in orders.values():
        sides[str(order.side)][order.pretty_price] += order.size
    strategy = Once(interval="9d")

    market, _ = replayed(public_data(ES), strategy=strategy)

    assert [dict(side) for side in levels(market.depth("ESH4"))] == list(sides.values())
    assert sum(trade.qty for trade in strategy.tape) == volume


def test_a_truncated_download_is_refused(tmp_path):
    (path := tmp_path / "cut.dbn.zst").write_bytes(public_data(ES).read_bytes()[:200_000])

    with pytest.raises(DataError, match="Truncated"):
        replayed(path)


def files(*patterns):
    return [path for one in patterns for path in sorted(public_data("market").glob(one))]


def rows_of(path):
    return list(csv.DictReader(gzip.decompress(path.read_bytes()).decode().splitlines()))


def maker(recordings, *settings, **options):
    backtest = Backtest(recordings, **options)
    results = backtest.run(load_strategy(MAKER_FILE, settings))
    return results.pnl, results.fills, list(map(backtest.market.depth, results.contracts))


@pytest.mark.timeout(600)
def test_every_file_gives_the_same_run_in_native_code_in_python_and_from_parquet(
    tmp_path, monkeypatch
):
    alone = [[x] for x in files("*.*") if x.suffix != ".md" and "definition" not in x.name]
    for paths in [*alone, files("esu4.*"), files("binance*ETHUSDT*")]:
        recordings = open_recordings(*paths, symbols=["ESU4"] * ("esu4" in paths[0].name))
        save_events(recordings, tmp_path / "saved")
        native = maker(recordings)

        assert maker(open_recordings(tmp_path / "saved")) == native, paths
        with monkeypatch.context() as patch:
            patch.setattr(player, "REPLAY", None)
            assert maker(recordings) == native, paths


def test_each_edition_gives_its_releases_result_on_es():
    recordings = open_recordings(*files("esu4.mbp-1.*"))

    assert maker(recordings, edition="0.3")[0] == Decimal("0.25")
    assert maker(recordings)[0] == Decimal("-0.25")


def test_two_venues_give_the_sum_of_their_runs():
    def run(*paths):
        recordings = open_recordings(*paths, lot="0.0001")
        pnl, fills, _ = maker(recordings, "lots=1000", "max_lots=10000", feed_latency="1ms")
        return pnl, len(fills)

    paths = files("*_quotes_ETHUSDT*")
    (first, many), (second, more) = map(run, paths)

    assert (run(*paths), {many, more}) == ((first + second, 145), {78, 67})


@pytest.mark.parametrize("schemas", [["mbp-1"], ["trades"], ["trades", "mbp-1", "ohlcv-1m"]])
def test_es_has_databentos_volume_and_terms(schemas):
    paths, strategy = files(*(f"esu4.{x}.*" for x in ["definition", *schemas])), Once(interval="9d")

    one = Backtest(open_recordings(*paths, symbols="ESU4")).run(strategy).contracts["ESU4"]

    assert sum(trade.qty for trade in strategy.tape) == 253
    assert (one.kind, one.multiplier, one.tick) == ("future", 50, Decimal("0.25"))


def test_a_feed_of_snapshots_ends_with_its_last():
    (path,) = files("hyperliquid*")
    last = [x for x in rows_of(path)[-99:] if x["timestamp"] == rows_of(path)[-1]["timestamp"]]

    assert levels(replayed(path)[0].depth("BTC")) == [
        [(float(x["price"]), float(x["amount"])) for x in last if x["side"] == side]
        for side in ("bid", "ask")
    ]


async def test_a_paper_perpetual_has_the_recorded_volume(tmp_path, caplog):
    paths = files("binance-futures_inc*", "binance-futures_trades*")
    (recording,) = open_recordings(*paths)
    async with venue(tmp_path, demo=False) as rig:
        await list_contracts(rig.admin, {recording.contract: recording.first_price})
        paper, volume = PaperMarket(rig.admin, rig.client(MAKER)), 0
        await paper.open(["ETH-USDT"])
        async with rig.admin.trades("ETH-USDT") as tape:
            await paper.replay([recording], speed=1000)
            await rig.client(MAKER).mass_cancel(symbol="ETH-USDT")
            for side in ("buy", "sell"):  # marks the end
                terms = {"account": "replay-flow", "stp_mode": "allow"}
                await rig.client(MAKER).submit_order("ETH-USDT", side, "1", "2600", **terms)
            while (trade := await anext(tape)).price != 2600 * 10**9:
                volume += trade.qty

    assert volume == 1000 * sum(Decimal(row["amount"]) for row in rows_of(paths[1]))
    assert "rejects" not in caplog.text
