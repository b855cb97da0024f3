"""lockstep-testing beside a bot: finding the venue's program, and pytest's plugins."""

from __future__ import annotations

import ast
import json
import os
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest

from _lockstep_testing import ProgramError, connect, lockstep_venue
from _lockstep_testing.control import with_full_paths
from _lockstep_testing.program import install_advice
from tests.tidy_source import ROOT, sources

slow = pytest.mark.slow
SMALL = ROOT / "packages/lockstep-testing"
SUITE = """
import exchange, pytest, storage.db
from urllib.request import urlopen

def test_passes(lockstep_venue):
    assert (exchange.MINE, lockstep_venue.edition) == (1, "{edition}")
    assert lockstep_venue.rules == 12

def test_fails(lockstep_venue):
    lockstep_venue.fail_next(path="time")
    urlopen(lockstep_venue.url + "/api/v3/time")
"""
TURNS = """
import pytest

@pytest.mark.parametrize("number", range(1, 7))
def test_alone(lockstep_venue, number):
    assert lockstep_venue.edition == "0.5"
    lockstep_venue.add_candles("ETH-USDT", "1h", [(number,) * 5])
    lockstep_venue.advance("1s")
    assert lockstep_venue.transcript().count("add_candles") == 1
"""
DEATH = """
def test_dies(lockstep_venue):
    lockstep_venue._process.kill()
    lockstep_venue.orders()

def test_next(lockstep_venue):
    assert lockstep_venue.orders() == []
"""


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!{sys.executable}\n{text}\n")
    path.chmod(0o755)
    return path


@pytest.fixture
def program(tmp_path):
    """As an installer writes it. It has this tree last, where site-packages would be."""
    text = f"import sys\nsys.path.append({str(ROOT)!r})\nfrom cli.exchange import main\nmain()"
    return script(tmp_path / "env/bin/exchange", text)


@pytest.fixture
def project(tmp_path):
    (tmp_path / "bot/storage").mkdir(parents=True)
    for name in ("exchange.py", "cli.py", "storage/__init__.py", "storage/db.py"):
        (tmp_path / "bot" / name).write_text("MINE = 1\n")
    return tmp_path / "bot"


def run_pytest(folder, plugins, *options, **variables):
    paths = os.pathsep.join(map(str, (folder, SMALL, ROOT)))
    variables |= {"PYTHONPATH": paths, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", *(f"-p{name}" for name in plugins), *options]
    done = subprocess.run(
        command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    return done.stdout + done.stderr


def test_it_needs_only_the_standard_library_of_python_3_9():
    linux_only = {"fcntl", "resource", "signal", "select", "pwd", "termios"}
    for source in sources("_lockstep_testing"):
        ast.parse(source.text, feature_version=(3, 9))
        names = {x.name for n in source.statements if type(n) is ast.Import for x in n.names}
        names |= {n.module for n in source.statements if type(n) is ast.ImportFrom and not n.level}
        tops = {name.partition(".")[0] for name in names}
        assert tops - (sys.stdlib_module_names - linux_only) <= {"pytest"}, source.path


def test_paths_become_absolute_and_other_keys_stay(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    a, b = str(tmp_path / "a"), str(tmp_path / "b")

    assert with_full_paths({"replay": Path("a"), "exchange_info": "b", "new": "c"}) == {
        "replay": [a],
        "exchange_info": b,
        "new": "c",
    }
    assert with_full_paths({"exchange_info": ("a", Path("b"))}) == {"exchange_info": [a, b]}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (None, "there is no `exchange` program at"),
        ("raise SystemExit('no such option: --json-errors')", "did not start a venue"),
        ("print('Usage: another program')", "did not start a venue"),
        ("""print('{"control": "http://127.0.0.1:1/old"}')""", "did not start a venue"),
    ],
)
def test_a_missing_or_mismatched_program_gives_the_command(tmp_path, text, message):
    path = script(tmp_path / "exchange", text) if text else tmp_path / "none"

    with pytest.raises(ProgramError, match=message) as raised, lockstep_venue(program=path):
        pass

    assert 'uv tool install --force "lockstep-exchange[web,data] @ ' in str(raised.value)


def test_the_command_names_the_source_of_this_package(tmp_path, monkeypatch):
    (wheel := tmp_path / "lockstep_exchange-0.6.0-cp314-cp314-linux_x86_64.whl").touch()
    monkeypatch.setattr(metadata, "distribution", lambda _: metadata.PathDistribution(tmp_path))
    origins = {
        "git+file:///r@abc": {"url": "file:///r", "vcs_info": {"vcs": "git", "commit_id": "abc"}},
        wheel.as_uri(): {"url": (tmp_path / "lockstep_testing-0.6.0-py3-none-any.whl").as_uri()},
        ROOT.as_uri(): {"url": SMALL.as_uri(), "dir_info": {}},
    }
    for source, origin in origins.items():
        (tmp_path / "direct_url.json").write_text(json.dumps(origin))
        assert f' @ {source}"' in install_advice()


@slow
def test_a_bad_setup_is_a_value_error(program):
    with pytest.raises(ValueError, match=r"fund.*funds"), lockstep_venue(program=program, fund={}):
        pass


@slow
@pytest.mark.parametrize(
    ("plugins", "edition"),
    [
        (["lockstep_testing.autoload"], "0.5"),
        (["pytest_lockstep"], "0.4"),
        (["lockstep_testing.autoload", "pytest_lockstep"], "0.4"),
    ],
)
def test_the_fixture_works_beside_a_bots_modules_and_explains_a_failure(
    project, program, plugins, edition
):
    (project / "test_bot.py").write_text(SUITE.format(edition=edition))
    if edition == "0.5":
        (project / "pytest.ini").write_text("[pytest]\nlockstep_program = ../env\n")

    output = run_pytest(project, plugins)

    assert "1 failed, 1 passed" in output, output
    assert output.count("- Lockstep venue -") == 1
    assert "FAULT GET /api/v3/time: not carried out, status 503" in output
    assert ("lockstep: edition 0.4" in output) == (len(plugins) == 2)


@slow
def test_a_venue_that_dies_fails_one_test_and_is_replaced(project, program):
    (project / "test_bot.py").write_text(DEATH)
    variables = {"LOCKSTEP_PROGRAM": str(program), "TMPDIR": str(project.parent)}

    output = run_pytest(project, ["lockstep_testing.autoload"], **variables)

    assert "1 failed, 1 passed" in output, output
    assert "ConnectionError: the process of the test venue ended by signal 9" in output


@slow
def test_workers_take_turns_at_one_running_venue(project, program):
    (project / "test_bot.py").write_text(TURNS)
    command = [program, "test-venue", "--until-input-ends"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        url = json.loads(process.stdout.readline())["control"]
        plugins = "lockstep_testing.autoload", "xdist.plugin"

        output = run_pytest(project, plugins, "-n2", LOCKSTEP_CONTROL=url)

        assert "6 passed" in output, output
        with pytest.raises(ProgramError, match="no test venue answers"):
            connect(f"{url}0")
