"""Public files of bars, beside what pandas reads in them."""

from __future__ import annotations

import pandas as pd
import pytest

from exchange.backtest import Backtest, Strategy, open_recordings
from tests.backtest_rig import bars_of
from tests.conformance.judges import public_data

pytestmark = pytest.mark.conformance


class Hold(Strategy):
    def on_bar(self, bar):
        if not self.position(bar.symbol):
            self.submit(bar.symbol, "buy", 100)


@pytest.mark.parametrize(
    ("name", "column"),
    [
        ("WIKI-AIG-2009-quandl.csv", "Adj. Close"),
        ("HSBK-IL-1d-no-bad-divs.csv", "Adj Close"),
        ("nvda-1999-2014.txt", "Adj Close"),
    ],
)
def test_holding_a_share_earns_what_its_adjusted_prices_say(name, column):
    path = public_data(f"bots5/{name}")
    frame = pd.read_csv(path, index_col=0).sort_index()
    adjusted = frame[column].to_numpy()
    entry = frame["Open"].iloc[1] * adjusted[1] / frame["Close"].iloc[1]
    (recording,) = open_recordings(path)

    results = Backtest([recording], edition="0.6").run(Hold())

    closes = [float(bar.close) for bar in bars_of(recording.for_edition("0.6"))]
    assert closes == pytest.approx(adjusted * closes[-1] / adjusted[-1], rel=2e-5)
    gain = float(results.pnl / results.fills[0].price / 100)
    assert (gain, recording.warnings) == (pytest.approx(adjusted[-1] / entry - 1, rel=1e-4), [])


@pytest.mark.parametrize(
    ("name", "options", "close", "first"),
    [
        ("GOOG.csv", {}, "Close", "2004-08-19"),
        ("EURUSD_Daily.csv", {}, "<CLOSE>", "2006-01-02"),
        ("Binance_BTCUSDT_d.csv", {"skiprows": 1}, "Close", "2017-08-17"),
        ("nt-spy-minute-2011-03.csv", {"sep": ";", "header": None}, 4, "2011-03-01 09:00"),
        ("ETH_BTC-5m.feather", None, "close", "2018-01-10 04:55"),
    ],
)
def test_the_bars_of_a_public_file_are_its_rows(name, options, close, first):
    path = public_data(f"bots5/{name}")
    frame = pd.read_feather(path) if options is None else pd.read_csv(path, **options)

    bars = bars_of(open_recordings(path)[0])

    expected = frame.sort_values(frame.columns[0])[close].tolist()
    assert [float(bar.close) for bar in bars] == pytest.approx(expected, rel=1e-12)
    assert bars[0].start_ns == pd.Timestamp(first).value


def test_krakens_trades_are_its_rows():
    path = public_data("bots5/BCHEUR.csv")

    found = [x / 1e9 for one in open_recordings(path)[0] for x in (one[0], one[4], one[5])]

    assert found == pytest.approx(pd.read_csv(path, header=None).to_numpy().ravel(), rel=1e-12)
