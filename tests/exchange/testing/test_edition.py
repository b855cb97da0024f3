"""The edition of a test venue."""

from __future__ import annotations

import json
import subprocess
import sys
from urllib.request import urlopen

import pytest

pytestmark = pytest.mark.slow

SUITE = """
import pytest

@pytest.mark.lockstep(edition="0.3")
def test_a_marker_wins(lockstep_venue):
    assert lockstep_venue.edition == "0.3"

def test_the_setting_is_the_default(lockstep_venue):
    assert lockstep_venue.edition == "0.5"
"""


def first_symbol(venue):
    with urlopen(f"{venue.url}/api/v3/exchangeInfo") as response:  # noqa: S310
        return json.load(response)["symbols"][0]["symbol"]


def test_an_edition_outlasts_a_reset_and_a_refused_setup(lockstep_venue):
    venue = lockstep_venue
    assert (venue.edition, first_symbol(venue)) == ("0.4", "BTCUSDT")

    venue.set_up(edition="0.3")
    with pytest.raises(ValueError, match=r"choose 0\.2, 0\.3, 0\.4, 0\.5"):
        venue.set_up(edition="0.9")
    venue.reset()

    assert (venue.edition, first_symbol(venue)) == ("0.3", "BTC-USDT")


def test_a_project_names_its_edition_once(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nlockstep_edition = 0.5\n")
    (tmp_path / "test_bot.py").write_text(SUITE)

    assert subprocess.call([sys.executable, "-m", "pytest", "-q"], cwd=tmp_path) == 0


def test_the_commands_option_wins_over_its_file(tmp_path):
    (setup := tmp_path / "setup.toml").write_text("edition = 0.3\n")
    command = [sys.executable, "-m", "cli.exchange", "test-venue", setup, "--until-input-ends"]

    printed = subprocess.check_output([*command, "--edition=0.5"], input=b"")

    assert json.loads(printed)["edition"] == "0.5"
