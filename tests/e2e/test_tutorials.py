"""Run the tutorials in a shell outside the checkout, from wheels, a git URL and `make demo`.

The only differences from the pages are free ports and a longer timeout for `exctl`.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import urllib.request
import venv
from pathlib import Path

import pytest

from exchange.native.build_cache import cache_folder
from tests.manual.shell import Shell
from tests.manual.source_copy import copy_source
from tests.manual.transcripts import agrees, shown
from tests.tidy_source import ROOT
from tests.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

SESSIONS = (
    ["getting-started"],
    ["backtest"],
    ["stock-exchange"],
    ["crypto-venue", "connecting"],
    ["walkthrough"],
)
"""The pages of one list share a folder and a shell."""

SAVED_FILE = re.compile(r"as\s`([\w.]+)`:\n\n```\w+\n(.*?)^```$", re.MULTILINE | re.DOTALL)


PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
OFFLINE = ("--no-deps", "--no-index", "--no-cache-dir")
INDEX_SETTING = re.compile(r"(?i)PIP_|SSL_CERT_|(https?|no)_proxy")
NO_COMPILER = {"PATH": os.environ["PATH"], "CC": "false", "CXX": "false"}


def install_wheel(folder: Path) -> Path:
    """Build a wheel without a compiler, and install it."""
    build = (*PIP, "wheel", *OFFLINE, "--no-build-isolation", copy_source(folder / "source"))
    subprocess.check_call(build, cwd=folder, env=NO_COMPILER)
    return install_built_wheel(folder)


def install_built_wheel(folder: Path) -> Path:
    """Install into a new environment that borrows this one's dependencies; return its `bin`."""
    [wheel] = folder.glob("lockstep_exchange-*.whl")
    venv.create(folder / "env", symlinks=True)
    install = (*PIP, "--python", "env/bin/python", "install", *OFFLINE, "--no-compile", wheel)
    subprocess.check_call(install, cwd=folder, env=NO_COMPILER)
    [packages] = folder.glob("env/lib/*/site-packages")
    # Python ignores the .pth files of a folder added like this, and so the editable install.
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return folder / "env/bin"


def install_as_shown(folder: Path, page: str, *, leaving_out: str = "") -> Shell:
    """Run a page's first `sh` block on this checkout's last commit, with the package index."""
    shell = Shell(folder, Path(sys.base_prefix, "bin"))
    variables = {name: value for name, value in os.environ.items() if INDEX_SETTING.match(name)}
    variables |= {"REPOSITORY_URL": ROOT.as_uri(), "LOCKSTEP_BUILD_CACHE": str(cache_folder())}
    shell.run(shlex.join(["export", *(f"{name}={value}" for name, value in variables.items())]))
    commands = tutorial(page).split("```sh\n")[1].split("```")[0].splitlines()
    if "venv" not in commands[0]:
        commands.insert(0, "python3.14 -m venv .venv && . .venv/bin/activate")
    for command in commands:
        if not (leaving_out and command.startswith(leaving_out)):
            status, output = shell.run(command)
            assert status == 0, f"$ {command}\n{output}"
    return shell


def tutorial(name: str) -> str:
    return (ROOT / f"docs/tutorials/{name}.md").read_text("utf-8")


def follow(shell: Shell, page: str, *, is_native: bool = False) -> None:
    for name, content in SAVED_FILE.findall(page):
        (shell.folder / name).write_text(content)
    steps = list(shown(page))
    assert steps
    for step in steps:
        if step.command.startswith("exchange up"):
            status, output = shell.run(f"{step.command} --port 0")
            assert output.count("the native engine is not built") == (not is_native), output
        else:
            status, output = shell.run(step.command)
        assert status == step.status, f"$ {step.command}\n{output}"
        assert agrees(step.output, output), f"$ {step.command}\n{output}"


def readme_section(title: str) -> str:
    return (ROOT / "README.md").read_text("utf-8").split(f"\n## {title}\n")[1].split("\n## ")[0]


@pytest.mark.promise("README.md", "The first trade fills")
def test_the_first_trade_of_the_readme_fills(tmp_path):
    shell = Shell(tmp_path / "demo", Path(sys.executable).parent)
    try:
        status, output = shell.run("exchange up --demo --detach --port 0")
        assert status == 0, output
        follow(shell, readme_section("Run a venue"))
    finally:
        shell.run("exchange down")


def test_make_demo_compiles_nothing_and_fills_the_first_trade_of_the_readme(tmp_path):
    shell = Shell(tmp_path / "clone", Path(sys.executable).parent)
    clone = copy_source(shell.folder)
    for name in ("Makefile", "requirements.lock"):
        shutil.copy(ROOT / name, clone)
    shell.run(f"mkdir .venv; export PYTHONPATH={clone}")
    borrowed = f"BIN={Path(sys.executable).parent} INSTALLER= RUN_PACKAGES= EDITABLE="
    try:
        status, output = shell.run(f"make demo {borrowed} ARGS='--detach --port 0'")
        assert status == 0, output
        assert "Python engine; `make run ARGS=--demo` starts the native cluster" in output
        assert "Traceback" not in output
        assert not list(clone.rglob("*.so"))
        port = re.search(r"console: http://127.0.0.1:(\d+)", output)[1]
        with urllib.request.urlopen(f"http://127.0.0.1:{port}", timeout=60) as page:
            assert b"<html" in page.read()
        assert "--data var/demo" in shell.run("exchange down")[1]
        endpoint = json.loads((clone / "var/demo/endpoint.json").read_text())["endpoint"]
        shell.run(f"export EXCTL_ENDPOINTS={endpoint}")
        follow(shell, readme_section("Run a venue"))
    finally:
        shell.run("exchange down --data var/demo")


def test_the_wheel_of_make_wheel_trades_natively_with_its_own_openssl(tmp_path):
    subprocess.check_call([ROOT / "tools/make-wheel", tmp_path])
    wheel, small = sorted(tmp_path.glob("*.whl"))
    assert small.name.startswith("lockstep_testing-")
    assert "manylinux" in wheel.name
    shell = Shell(tmp_path / "venue", install_built_wheel(tmp_path))
    try:
        status, output = shell.run("exchange up --no-services --detach --port 0")
        assert status == 0, output
        until(lambda: "n1 native, n2 native" in shell.run("exctl status")[1])
        shell.run("exctl order submit --member bob ABC sell 1 100")
        assert "filled" in shell.run("exctl order submit --member alice ABC buy 1 100")[1]
        _, libraries = shell.run("ldd ../env/lib/*/site-packages/exchange/native/_loop*.so")
        assert "lockstep_exchange.libs/libssl" in libraries
    finally:
        shell.run("exchange down")


def test_the_backtest_of_the_readme_is_that_of_the_tutorial():
    steps = shown(tutorial("backtest"))

    assert f"\n{next(steps).command}\n" in readme_section("Backtest a strategy")


def follow_all(folder: Path, programs: Path, *, is_native: bool) -> None:
    for pages in SESSIONS:
        shell = Shell(folder / pages[0], programs)
        _, origin = shell.run("python -c 'import exchange; print(exchange.__file__)'")
        assert Path(origin).is_relative_to(programs.parent)
        try:
            for name in pages:
                follow(shell, tutorial(name), is_native=is_native)
        finally:
            shell.run("exchange down")


# One test, so that parallel workers do not each build the wheel.
@pytest.mark.promise("README.md", "The backtest and the tutorials run from a wheel")
def test_the_tutorials_print_what_they_show(tmp_path):
    follow_all(tmp_path, install_wheel(tmp_path), is_native=False)


@pytest.mark.timeout(2400)
def test_the_git_url_installs_what_the_tutorials_need(tmp_path):
    environment = install_as_shown(tmp_path / "user", "getting-started").folder / ".venv"
    follow_all(tmp_path, environment / "bin", is_native=True)

    # The venue above stands in for that of `uv tool install`.
    bot = install_as_shown(tmp_path / "bot", "bot-testing", leaving_out="uv ")
    bot.run(f"export LOCKSTEP_PROGRAM={environment}")
    follow(bot, tutorial("bot-testing"))
