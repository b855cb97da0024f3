"""R11.4: every supported Python computes the golden digests."""

from __future__ import annotations

import os
import shutil
import subprocess
from importlib.metadata import version as installed
from pathlib import Path

import pytest

from tests.conformance.judges import JUDGES, program
from tests.golden.test_hash_seeds import check_golden_digests

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]
NEEDED = ("google-crc32c", "msgspec", "sortedcontainers", "xxhash")


def interpreter(version):
    """An environment of that Python, from pyenv, PATH or conda-forge."""
    home = JUDGES / f"python{version}"
    if not home.exists():
        pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv"))
        found = next(pyenv.glob(f"versions/{version}.*/bin/python"), shutil.which(home.name))
        if found:
            subprocess.check_call([found, "-m", "venv", home])
        else:
            create = [program("micromamba"), "create", "-qy", "-c", "conda-forge", "-p", home]
            subprocess.check_call([*create, f"python={version}", "pip"])
    pins = [f"{name}=={installed(name)}" for name in NEEDED]
    subprocess.check_call([home / "bin/python", "-m", "pip", "install", "--quiet", *pins])
    return str(home / "bin/python")


@pytest.mark.parametrize("version", ["3.11", "3.12", "3.13"])
def test_the_golden_session_has_its_digests(version):
    check_golden_digests(interpreter(version))
