"""The comparison runs, and every way of feeding a tape gives the same trades."""

from __future__ import annotations

import numpy as np
import pytest

from tests.bench.comparison.__main__ import main
from tests.bench.comparison.tape import CANCEL, HEAD_BYTES, MESSAGE, MODIFY, NEW

pytest.importorskip("exchange.engine.native._core")


@pytest.mark.parametrize("row", ["library", "engine"])
def test_each_contender_finds_the_one_trade(row, tmp_path, capsys):
    messages = [
        (NEW, 0, 0, 5, 9, 100),
        (NEW, 0, 0, 5, 4, 101),
        (MODIFY, 0, 0, 6, 9, 101),
        (CANCEL, 0, 0, 0, 4, 101),
        (NEW, 1, 1, 20, 2, 101),
    ]
    tape, plot = tmp_path / "tape", tmp_path / "plot.svg"
    tape.write_bytes(bytes(HEAD_BYTES) + np.array(messages, MESSAGE).tobytes())
    main([row, "--tape", str(tape), "--runs", "1", "--plot", str(plot)])
    printed = capsys.readouterr().out
    assert printed.count(", 1 trades") == printed.count("median") > 0
    assert ">Lockstep" in plot.read_text()
