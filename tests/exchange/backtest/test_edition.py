"""The edition of a backtest. tests/compatibility compares whole runs with the releases."""

from __future__ import annotations

import json

import pyarrow as pa
import pytest
from click.testing import CliRunner

from cli.commands.local.backtest import backtest_command
from exchange.backtest import Backtest, Strategy, open_recordings
from tests.backtest_rig import MAKER_FILE, QUOTES, TRADES, sends, tardis, trades_of


class BuyTheDip(Strategy):
    def on_book(self, symbol, book):
        if self.orders():
            return
        if not self.position(symbol) and book.asks[0].price <= 2990:
            self.submit(symbol, "buy", 1)
        elif self.position(symbol) and book.bids[0].price >= 3010:
            self.submit(symbol, "sell", 1)


@pytest.fixture
def late_quotes(tmp_path):
    asks = {0: 3001, 1: 2990, 1.02: 3005, 10: 3011, 20: 3012}
    rows = [(seconds, f"5,{ask},{ask - 1},5") for seconds, ask in asks.items()]
    return tardis(tmp_path / "quotes.csv", QUOTES, rows, lag=0.03)


@pytest.mark.parametrize(
    ("edition", "latency", "pnl"),
    [
        ("0.3", None, 20),
        (None, None, 5),
        ("0.5", None, 5),
        ("0.3", "recorded", 5),
        ("0.5", "1ms", 20),
    ],
)
def test_the_feed_latency_follows_the_edition_unless_given(late_quotes, edition, latency, pnl):
    backtest = Backtest(open_recordings(late_quotes), edition=edition, feed_latency=latency)
    results = backtest.run(BuyTheDip())

    assert results.pnl == pnl
    assert results.edition == backtest.market.edition == (edition or "0.4")


@pytest.mark.parametrize(("stated", "sizes"), [(None, [1, 100]), (7, [7, 7])])
def test_one_recording_serves_two_editions_and_stated_terms_win(tmp_path, stated, sizes):
    path = tardis(tmp_path / "q.csv", QUOTES, [(0, "5,101,100,5")], "binance-delivery,BTCUSD_PERP")
    recordings = open_recordings(path, multiplier=stated)

    runs = [Backtest(recordings, edition=edition).run(Strategy()) for edition in ("0.3", None)]

    assert [run.contracts["BTCUSD-PERP"].multiplier for run in runs] == sizes


@pytest.mark.parametrize(("edition", "fills"), [("0.3", []), (None, [(1, 101)])])
def test_a_market_order_on_data_with_only_trades(tmp_path, edition, fills):
    path = tardis(tmp_path / "trades.csv", TRADES, [(0, "1,buy,100,5"), (2, "2,buy,101,5")])

    results = Backtest(open_recordings(path), edition=edition).run(sends("buy", 1))

    assert trades_of(results) == fills
    assert any("only resting orders fill" in note for note in results.notes) == (not fills)


def test_every_report_states_the_edition(late_quotes, tmp_path):
    def output(*options):
        return CliRunner().invoke(backtest_command, [MAKER_FILE, str(late_quotes), *options]).output

    page = tmp_path / "report.html"
    sweep = "--edition=0.3", "--sweep=lots=1,2", "--workers=1"

    assert "edition         0.4" in output()
    assert "edition         0.3" in output("--edition=0.3", f"--report={page}")
    assert "edition<td>0.3" in page.read_text()
    assert output(*sweep).count("edition: 0.3") == 1
    assert [run["settings"]["edition"] for run in json.loads(output(*sweep, "--json"))] == [
        "0.3"
    ] * 2
    assert "choose 0.2, 0.3, 0.4, 0.5, 0.6" in output("--edition=0.9")


@pytest.mark.parametrize(
    ("options", "rules"),
    [("", 12), ("--edition=0.4", 11), ("--edition=0.6", 13), ("--edition=0.4 --rules=12", 12)],
)
def test_the_summary_states_the_rules_version_that_ran(late_quotes, options, rules):
    words = [MAKER_FILE, str(late_quotes), "--json", *options.split()]

    summary = json.loads(CliRunner().invoke(backtest_command, words).stdout)

    assert summary["settings"]["rules"] == rules


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("--rules=14", "choose 8, 9, 10, 11, 12, 13"),
        ("--edition=0.6 --rules=12", "edition 0.6 needs rules version 13"),
    ],
)
def test_rules_that_cannot_run_are_refused(late_quotes, options, reason):
    result = CliRunner().invoke(backtest_command, [MAKER_FILE, str(late_quotes), *options.split()])

    assert result.exit_code == 2
    assert reason in result.output


def test_bars_run_on_rules_without_price_protection():
    bars = {"time": ["2024-03-04", "2024-03-05", "2024-03-06"]}
    bars |= {name: [100, 100, 150] for name in ("open", "high", "low", "close")}
    recordings = open_recordings(pa.table(bars))

    runs = [Backtest(recordings, rules=rules).run(sends("buy", 1)) for rules in (10, 13)]

    assert [run.pnl for run in runs] == [50, 50]
