"""The column of a released edition never changes."""

from __future__ import annotations

import gzip
import json
from pathlib import Path

import pytest

from exchange.model.venue.editions import DEFAULTS, default_of, edition_notice, implied_edition
from tests.released_build import RELEASES

RECORDINGS = sorted(Path(__file__).parent.glob("*/editions.json.gz"))
RESEARCH_KEYS = ("backtest_", "paper_", "sim_")
"""These rows came later, to give back results of 0.3.0 that 0.4.0 had changed."""


def read_columns(path):
    return json.loads(gzip.decompress(path.read_bytes()))


@pytest.mark.parametrize("path", RECORDINGS, ids=lambda path: path.parent.name)
def test_a_released_edition_keeps_its_defaults(path):
    for edition, column in read_columns(path).items():
        if column.get("sim_rules") == "newest":  # of the edition's own release
            column["sim_rules"] = str(RELEASES[f"{edition}.0"].rules)
        assert {key: default_of(edition, key) for key in column} == column, edition


def test_a_later_setting_has_one_value_in_all_released_editions():
    columns = read_columns(RECORDINGS[-1])
    for key in DEFAULTS.keys() - columns["0.4"].keys():
        if not key.startswith(RESEARCH_KEYS):
            assert len({default_of(edition, key) for edition in columns}) == 1, key


@pytest.mark.parametrize("release", RELEASES)
def test_a_venue_that_names_no_edition_keeps_the_one_it_had(release):
    assert implied_edition(RELEASES[release].rules) == RELEASES[release].implied_edition


@pytest.mark.parametrize("edition", ["0.5", "0.6"])
def test_a_venue_from_edition_0_5_announces_only_its_name(edition):
    assert edition_notice(edition, is_named=True) == f"edition {edition}"
