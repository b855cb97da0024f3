"""What a newcomer gets wrong, or writes in another way than the manual."""

from __future__ import annotations

import json

import pandas as pd
import pytest
from click.testing import CliRunner

from cli.exchange import main
from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import T0

PRICES = dict.fromkeys(("open", "high", "low", "close"), (100, 102, 104, 109))
BARS = pd.DataFrame(PRICES, pd.date_range("2024-01-01", periods=4))


class Hold(Strategy):
    qty = 1

    def on_bar(self, bar):
        if not self.position(bar.symbol):
            self.submit(bar.symbol, "buy", self.qty)


def run(*sources, strategy=None, **options):
    return Backtest(open_recordings(*sources, **options), edition=NEWEST_EDITION).run(
        strategy or Hold()
    )


def test_frames_are_named_by_a_dict_or_a_second_level_of_columns():
    named = {"AAPL": BARS, "MSFT": BARS * 2}
    wide = pd.concat(named, axis=1)

    for source in (named, wide, wide.swaplevel(axis=1)):
        results = run(source)
        assert (results.positions, results.pnl) == ({"AAPL": 1, "MSFT": 1}, 7 + 14)
        assert run(source, symbols="MSFT").pnl == 14
    assert run({"A": BARS, "B": BARS}).pnl == 14


def test_sources_may_come_in_a_list_or_from_a_glob(tmp_path):
    BARS.to_csv(tmp_path / "A.csv", index_label="time")

    assert run([BARS[:2], BARS[2:]]).pnl == run(tmp_path.glob("*.csv")).pnl == 7
    with pytest.raises(ValueError, match="list of sources is empty"):
        run(tmp_path.glob("*.zip"))
    with pytest.raises(ValueError, match="make a frame"):
        run([[T0, 1, 1, 1, 1, 1]])


def test_two_stocks_under_one_name_are_not_merged_in_silence():
    trades = pd.DataFrame({"price": 100, "qty": 1}, BARS.index)

    with pytest.raises(ValueError, match=r"open at 102 and 204.*symbol column"):
        run(BARS, BARS[1:] * 2)
    with pytest.raises(ValueError, match="open at 100 and 200"):
        run(BARS, (BARS * 2).assign(volume=5))
    assert run(BARS[:3], BARS[1:]).pnl == 7
    assert "were merged" in str(run(trades, trades * 2).notes)
    assert "were merged" not in str(run(BARS[:2], BARS[2:]).notes)


async def waits(*_):
    pass


@pytest.mark.parametrize(
    ("methods", "note"),
    [
        ({"on_bars": Hold.on_bar}, "on_bars is not a callback; did you mean on_bar?"),
        ({"on_book": lambda *_: None}, "the data has no books for on_book; use on_bar"),
        ({"on_fill": waits}, "on_fill is async, so it never ran; define it with a plain def"),
    ],
)
def test_a_run_without_orders_names_its_idle_callbacks(methods, note):
    assert note in run(BARS, strategy=type("Idle", (Strategy,), methods)()).notes


def test_wrong_arguments_name_the_fix():
    with pytest.raises(TypeError, match="pass open_recordings"):
        Backtest(BARS, edition=NEWEST_EDITION)
    with pytest.raises(TypeError, match=r"pass Hold\(\)"):
        run(BARS, strategy=Hold)
    with pytest.raises(ValueError, match="round it to the lot of DATA, 1,"):
        run(BARS, strategy=Hold(qty=0.5))


@pytest.fixture
def command(tmp_path):
    BARS.to_csv(data := tmp_path / "A.csv", index_label="time")
    source = "/./".join(__file__.rsplit("/", 1))
    return lambda *more: CliRunner().invoke(main, ["backtest", source, str(data), *more])


def test_a_fraction_for_a_whole_parameter_names_the_fix(command):
    assert "write qty = Decimal(1)" in command("--set", "qty=1.5").output


def test_a_parameter_that_is_swept_twice_gets_all_its_values(command):
    done = command("--sweep", "qty=1,2", "--sweep", "qty=3", "--workers", "1", "--json")

    assert [one["pnl"] for one in json.loads(done.output)] == ["7", "14", "21"]


@pytest.mark.parametrize("workers", ["1", "2"])
def test_a_failed_sweep_keeps_the_traceback_and_names_the_run(command, workers):
    error = command("--sweep", "qty=1,0", "--workers", workers).exception

    assert error.__notes__ == ["in the sweep's run with qty=0"]
