"""A default that release 0.3.0 ran gives the same books in this build, and moves no money again."""

from __future__ import annotations

import shutil
import time

import pytest

from tests.cli.conftest import own_settings  # noqa: F401
from tests.compatibility.visitor import ONE_PROCESS, TIMEOUT_S, visit
from tests.released_build import released_python

SERVICES = """
web.listen = "127.0.0.1:0"
fix.listen = "127.0.0.1:0"
itch = { replay_listen = "127.0.0.1:0", snapshot_listen = "127.0.0.1:0" }
"""
FLAGS = "--single --port 0"
DEFAULT = """
account add bob second
cash adjust bob second USD 70 --reason wire
cash adjust mm2 mm2 USD 500 --reason wire
cash deliver alice alice ABC 101 --price 90 --reason transfer
clearing collateral 500 USD --member mm2 --purpose default-fund
order submit --member alice ABC sell 100 100
order submit --member bob ABC buy 100 100
order submit --member alice ABC sell 1 98
order submit --member mm1 ABC buy 1 98
clearing default bob --successor mm1 --yes
"""


def books(v):
    deadline = time.monotonic() + TIMEOUT_S
    while int((status := v.exctl("clearing status")).get("queued_commands", 1)):
        assert time.monotonic() < deadline, status
        time.sleep(0.1)
    assert not status["refused_commands"]
    assert not v.exctl("clearing reconcile")["breaks"]
    entries = v.exctl("clearing journal")["entries"]
    return [(x["kind"], x["account"], x["asset"], x["amount"]) for x in entries]


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_books_are_the_same_when_migrated_and_when_rebuilt(tmp_path):
    (data := tmp_path / "data").mkdir()
    (data / "services.toml").write_text(ONE_PROCESS + SERVICES)
    venue = tmp_path, {"flags": FLAGS}, FLAGS
    with visit(*venue, released_python("0.3.0")) as v:
        for words in DEFAULT.strip().splitlines():
            assert "exit" not in (answer := v.exctl(words)), answer
        released = books(v)
    assert ("default", "bob", "USD", "200") in released  # it left the second account alone
    for _ in ("migrated", "rebuilt"):
        with visit(*venue) as v:
            assert books(v) == released
        shutil.rmtree(data / "services/clearing")
