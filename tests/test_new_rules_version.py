"""The table of rules versions, and CONTRIBUTING.md's recipe: a new version is one row."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine, genesis_snapshot
from exchange.model.layout import CodecError
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_VERSIONS, rules_needed
from tests.tidy_source import ROOT

TABLE = "exchange/model/versions/rules_version.py"
NEWEST = RULES_VERSIONS[NEWEST_RULES]
TRIAL = """
import sys
from exchange.engine.native.generate import generate
from exchange.model.versions.rules_version import ActivateRules, rules_needed
from exchange.sim import Market

number, snapshot_format = map(int, sys.argv[1:])
market = Market("reference", edition="0.5")
market.add_instrument("ABC")
assert not market.apply(ActivateRules(number, "", "test")).reason
assert market.snapshot()[4] == snapshot_format
assert market.fork().rules == Market("reference", rules=number).rules == number
assert Market("reference").rules == 12
assert rules_needed(250) == number
header = generate()
assert f"kRules{number} = {number};" in header and f"kNewestRules = {number};" in header
assert f"{{{number}, {snapshot_format}}}}};" in header
"""


def test_the_released_rows_never_change():
    assert [row[:4] for row in RULES_VERSIONS.values()][:5] == [
        (8, "0.1.0", 2, 0),
        (9, "0.2.0", 3, 91),
        (10, "0.3.0", 4, 120),
        (11, "0.4.0", 5, 140),
        (12, "0.5.0", 6, 150),
    ]


def test_a_command_needs_the_version_whose_kinds_include_it():
    needed = {0: 8, 90: 8, 91: 9, 119: 9, 120: 10, 139: 10, 140: 11, 149: 11, 150: 12, 160: 13}

    assert {kind: rules_needed(kind) for kind in needed} == needed


@pytest.mark.parametrize("name", BUILT_ENGINES)
def test_each_engine_reads_and_writes_the_snapshot_format_of_each_row(name):
    engine = build_engine(name)
    assert engine.rules_version == NEWEST_RULES
    for row in RULES_VERSIONS.values():
        engine.restore(genesis_snapshot(row.number))
        assert (engine.rules_version, engine.snapshot()[4]) == (row.number, row.snapshot_format)

    known = " or ".join(str(row.snapshot_format) for row in RULES_VERSIONS.values())
    with pytest.raises(CodecError, match=f"not a snapshot of format {known}$"):
        engine.restore(b"LSNP" + bytes([NEWEST.snapshot_format + 1, 0]) + engine.snapshot()[6:])


def test_there_is_no_genesis_of_an_unknown_version():
    with pytest.raises(ValueError, match="choose 8, 9, 10, 11, 12, 13"):
        genesis_snapshot(NEWEST_RULES + 1)


def with_row(number, snapshot_format):
    row = f'_add({number}, "9.0.0", snapshot={snapshot_format}, first_kind=250, changes="Trial.")\n'
    text = (ROOT / TABLE).read_text()
    assert text.count("\nNEWEST_RULES:") == 1
    return text.replace("\nNEWEST_RULES:", f"\n{row}NEWEST_RULES:")


@pytest.mark.parametrize(
    ("number", "snapshot_format"),
    [(NEWEST_RULES + 2, NEWEST.snapshot_format + 1), (NEWEST_RULES + 1, NEWEST.snapshot_format)],
)
def test_a_row_that_skips_a_number_or_shares_a_format_is_refused(number, snapshot_format):
    with pytest.raises(ValueError, match=f"the next row needs the number {NEWEST_RULES + 1}"):
        exec(with_row(number, snapshot_format), {"__name__": __name__})  # noqa: S102


@pytest.mark.slow
def test_a_row_in_the_table_is_enough(tmp_path):
    for name in ("exchange", "storage"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("*.so"))
    row = NEWEST_RULES + 1, NEWEST.snapshot_format + 1
    (tmp_path / TABLE).write_text(with_row(*row))

    command = [sys.executable, "-c", TRIAL, *map(str, row)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert done.returncode == 0, done.stderr
