"""An unknown command gets suggestions, and nothing runs."""

from __future__ import annotations

import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from cli import exchange, exctl
from cli.exctl_guesses import GUESSES

FIRST_SUGGESTIONS = {
    "failover": "cluster transfer",
    "checksum": "digest",
    "verify": "digest",
    "kill list": "kill status",
    "halt --all": "halt --market",
    "balance": "account show",
    "buy ABC 10 100": "order submit",
    "cancel 1": "order cancel",
    "cancel all": "order mass-cancel",
    "cancel withdrawal": "withdrawal cancel",
    "leader": "cluster status",
    "stauts": "status",
    "STAUTS": "status",
    "help stauts": "status",
    "-o json postions": "positions",
    "oder submit": "order submit",
    "order sumbit": "order submit",
    "insturment list": "instrument list",
    "instruments": "instrument",
    "members list": "member list",
    "list members": "member list",
    "list orders": "order list",
    "show book": "book",
    "create user": "user add",
    "add symbol": "instrument add",
    "instrument create": "instrument add",
    "order new": "order submit",
    "order ls": "order list",
    "user delete": "user remove",
    "apikey add": "apikey create",
    "cluster show": "cluster status",
    "node list": "cluster status",
    "kill on": "kill engage",
    "fence n1": "cluster fence",
    "dr failover": "cluster transfer",
    "failvoer": "cluster transfer",
    "order status": "order show",
    "member delete": "member disable",
    "promote": "dr promote",
    "whoami": "user whoami",
    "pnl": "clearing pnl",
    "dividend": "action",
    "sanctions": "kyc import-sanctions",
    "leverage": "perpetual leverage",
    "snap": "snapshot",
    "cluster backup": "backup",
    "dark rules list": "dark rules show",
    "orderbook ABC": "book",
    "cash deposit": "cash adjust",
    "open market": "session open",
    "stop trading": "halt",
}


def suggestions(program, line):
    result = CliRunner().invoke(program, line.split())
    assert (result.exit_code, result.stdout) == (2, "")
    assert "Error: No such " in result.stderr
    rows = result.stderr.partition("Did you mean:\n")[2].splitlines()
    return [row.strip().partition("  ")[0] for row in rows]


@pytest.mark.parametrize(("typed", "meant"), FIRST_SUGGESTIONS.items())
def test_a_guess_leads_to_the_command(typed, meant):
    assert suggestions(exctl.main, typed)[0] == f"exctl {meant}"


def test_a_word_of_its_own_is_not_taken_for_a_typo():
    assert suggestions(exctl.main, "leaders") == list(GUESSES["leader"])


@pytest.mark.parametrize("typed", ["xyzzy", "order xyzzy", "?", "ü" * 5000, "halt --xyzzy"])
def test_nothing_is_suggested_for_nonsense(typed):
    assert suggestions(exctl.main, typed) == []


def test_exchange_suggests_its_own_commands():
    assert suggestions(exchange.main, "dwon") == ["exchange down"]


def test_every_guess_names_a_command_and_its_options():
    for line in {line for lines in GUESSES.values() for line in lines}:
        program, *words = line.split()
        command = {"exctl": exctl.main, "exchange": exchange.main}[program]
        for word in words:
            if word.startswith("--"):
                assert any(word in one.opts for one in command.params), line
            else:
                command = command.get_command(click.Context(command), word)
                assert command, line


def test_a_known_command_does_not_load_the_search():
    program = (
        "import sys; from cli.exctl import main; main(['halt', '-h'], standalone_mode=False); "
        "sys.exit(any('command_search' in name or 'guesses' in name for name in sys.modules))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, b"")
