"""Run the tutorials in a shell outside the checkout, from a wheel built without a compiler.

The only differences from the pages are free ports and a longer timeout for `exctl`.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from tests.manual.shell import Shell
from tests.manual.source_copy import copy_source
from tests.manual.transcripts import agrees, shown
from tests.tidy_source import ROOT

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


def install_wheel(folder: Path) -> Path:
    """Install into a new environment that borrows this one's dependencies; return its `bin`."""
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    offline = ("--no-deps", "--no-index", "--no-cache-dir")
    variables = {"PATH": os.environ["PATH"], "CC": "false", "CXX": "false"}
    build = (*pip, "wheel", *offline, "--no-build-isolation", copy_source(folder / "source"))
    subprocess.check_call(build, cwd=folder, env=variables)
    [wheel] = folder.glob("*.whl")
    venv.create(folder / "env", symlinks=True)
    install = (*pip, "--python", "env/bin/python", "install", *offline, "--no-compile", wheel)
    subprocess.check_call(install, cwd=folder, env=variables)
    [packages] = folder.glob("env/lib/*/site-packages")
    # Python ignores the .pth files of a folder added like this, and so the editable install.
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return folder / "env/bin"


def start_on_free_ports(shell: Shell, command: str) -> tuple[int, str]:
    status, output = shell.run(f"{command} --port 0")
    assert output.count("the native engine is not built") == 1, output
    return status, output


def follow(shell: Shell, page: str) -> None:
    for name, content in SAVED_FILE.findall(page):
        (shell.folder / name).write_text(content)
    steps = list(shown(page))
    assert steps
    for step in steps:
        run = start_on_free_ports if step.command.startswith("exchange up") else Shell.run
        status, output = run(shell, step.command)
        assert status == step.status, f"$ {step.command}\n{output}"
        assert agrees(step.output, output), f"$ {step.command}\n{output}"


def readme_section(title: str) -> str:
    return (ROOT / "README.md").read_text("utf-8").split(f"\n## {title}\n")[1].split("\n## ")[0]


def test_the_first_trade_of_the_readme_fills(tmp_path):
    shell = Shell(tmp_path / "demo", Path(sys.executable).parent)
    try:
        status, output = shell.run("exchange up --demo --detach --port 0")
        assert status == 0, output
        follow(shell, readme_section("Run a venue"))
    finally:
        shell.run("exchange down")


def test_the_backtest_of_the_readme_is_that_of_the_tutorial():
    steps = shown((ROOT / "docs/tutorials/backtest.md").read_text("utf-8"))

    assert f"\n{next(steps).command}\n" in readme_section("Backtest a strategy")


# One test, so that parallel workers do not each build the wheel.
def test_the_tutorials_print_what_they_show(tmp_path):
    programs = install_wheel(tmp_path)
    for pages in SESSIONS:
        shell = Shell(tmp_path / pages[0], programs)
        _, origin = shell.run("python -c 'import exchange; print(exchange.__file__)'")
        assert Path(origin).is_relative_to(programs.parent)
        try:
            for name in pages:
                follow(shell, (ROOT / f"docs/tutorials/{name}.md").read_text("utf-8"))
        finally:
            shell.run("exchange down")
