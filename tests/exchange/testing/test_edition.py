"""The edition of a test venue."""

from __future__ import annotations

import json
import subprocess
import sys
from urllib.request import urlopen

import pytest

from exchange.client import Client

pytestmark = pytest.mark.slow

SUITE = """
import pytest

@pytest.mark.lockstep(edition="0.3")
def test_a_marker_wins(lockstep_venue):
    assert lockstep_venue.edition == "0.3"

def test_the_setting_is_the_default(lockstep_venue):
    assert (lockstep_venue.edition, lockstep_venue.rules) == ("0.6", 13)
"""


def first_symbol(venue):
    with urlopen(f"{venue.url}/api/v3/exchangeInfo") as response:  # noqa: S310
        return json.load(response)["symbols"][0]["symbol"]


def test_an_edition_outlasts_a_reset_and_a_refused_setup(lockstep_venue):
    venue = lockstep_venue
    assert (venue.edition, first_symbol(venue)) == ("0.4", "BTCUSDT")

    venue.set_up(edition="0.3")
    with pytest.raises(ValueError, match=r"choose 0\.2, 0\.3, 0\.4, 0\.5, 0\.6"):
        venue.set_up(edition="0.9")
    venue.reset()

    assert (venue.edition, first_symbol(venue)) == ("0.3", "BTC-USDT")


def test_a_project_names_its_edition_once(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nlockstep_edition = 0.6\n")
    (tmp_path / "test_bot.py").write_text(SUITE)

    assert subprocess.call([sys.executable, "-m", "pytest", "-q"], cwd=tmp_path) == 0


def test_the_commands_option_wins_over_its_file(tmp_path):
    (setup := tmp_path / "setup.toml").write_text("edition = 0.3\nrules = 11\n")
    command = [sys.executable, "-m", "cli.exchange", "test-venue", setup, "--until-input-ends"]

    printed = subprocess.check_output([*command, "--edition=0.5", "--rules=13"], input=b"")

    assert json.loads(printed)["edition"] == "0.5"
    assert json.loads(printed)["rules"] == 13


def test_a_named_edition_runs_the_rules_of_its_release(lockstep_venue):
    venue = lockstep_venue
    assert (venue.edition, venue.rules) == ("0.4", 12)

    for setup, expected in [
        ({"edition": "0.3"}, ("0.3", 12)),
        ({"edition": "0.4"}, ("0.4", 11)),
        ({}, ("0.4", 12)),
        ({"edition": "0.5"}, ("0.5", 12)),
        ({"edition": "0.6"}, ("0.6", 13)),
        ({"edition": "0.4", "rules": 13}, ("0.4", 13)),
        ({"rules": 11}, ("0.4", 11)),
    ]:
        venue.set_up(**setup)
        venue.reset()
        with Client(venue.grpc_endpoint, token=":".join(venue.keys["alice"])) as client:
            assert (venue.edition, client.rules_version()) == expected
        assert venue.rules == expected[1]


@pytest.mark.parametrize(
    ("setup", "reason"),
    [
        ({"rules": 14}, "choose 8, 9, 10, 11, 12, 13"),
        ({"rules": 10}, "a test venue needs rules version 11 or later, not 10"),
        ({"edition": "0.4", "rules": "'9'"}, "a test venue needs rules version 11 or later, not 9"),
        ({"edition": "0.6", "rules": 12}, "edition 0.6 needs rules version 13"),
    ],
)
def test_rules_that_cannot_run_are_refused(lockstep_venue, setup, reason):
    with pytest.raises(ValueError, match=reason):
        lockstep_venue.set_up(**setup)
