"""The smallest venue is filled, and gives every figure."""

from __future__ import annotations

import json
import sys

import pytest

from tests.bench.at_size.__main__ import main


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_every_row_is_measured(tmp_path):
    main(["--sizes=2", f"--directory={tmp_path}"])

    figures = json.loads((tmp_path / "at_size.json").read_text())
    times = [values["2"] for name, values in figures.items() if name.endswith(", ms")]
    assert len(times) == 13
    assert min(times) > 0
