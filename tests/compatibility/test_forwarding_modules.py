"""The former import paths that a manual showed run, and pass a type check."""

from __future__ import annotations

import subprocess
import sys
from importlib import import_module

import pytest

from storage.moved import FORWARDED
from tests.tidy_source import ROOT

DOCUMENTED = {
    "exchange.model.batch": "having",
    "exchange.model.event_columns": "columns",
    "exchange.model.instrument": "Instrument",
    "exchange.services.itch.decode": "decode",
    "exchange.services.runtime.merged_events": "merged_events",
    "exchange.services.runtime.webhooks": "Webhooks",
}


@pytest.mark.parametrize("path", FORWARDED)
def test_a_former_path_is_the_present_module(path):
    module = import_module(path)

    assert module is import_module(getattr(module, DOCUMENTED[path]).__module__)
    assert module.__name__ != path


def test_a_package_has_its_former_module_without_an_import():
    program = "import exchange.model; print(exchange.model.instrument.__name__)"

    printed = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)

    assert printed == "exchange.model.market.instrument\n"


def test_mypy_knows_the_types_of_the_documented_names(tmp_path):
    imports = [f"from {path} import {name}" for path, name in DOCUMENTED.items()]
    program = tmp_path / "bot.py"
    program.write_text("\n".join([*imports, *(f"reveal_type({x})" for x in DOCUMENTED.values())]))
    # Reading only these modules saves a minute.
    followed = ",".join([*DOCUMENTED, *(import_module(path).__name__ for path in DOCUMENTED)])
    config = tmp_path / "mypy.ini"
    config.write_text(
        f"[mypy]\nfollow_imports = skip\n[mypy-{followed}]\nfollow_imports = silent\n"
    )
    options = ["--strict", f"--config-file={config}", f"--cache-dir={tmp_path}"]

    command = [sys.executable, "-m", "mypy", *options, program]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)

    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count('Revealed type is "def (') == len(DOCUMENTED), done.stdout
