"""Copy what a package build needs, so that the build leaves nothing in the checkout."""

from __future__ import annotations

import shutil
from pathlib import Path

from tests.tidy_source import PACKAGES, ROOT


def copy_source(target: Path) -> Path:
    """Copy the sources, without compiled files, and return `target`."""
    compiled = shutil.ignore_patterns("*.so", "__pycache__")
    for folder in (*PACKAGES, "proto", "_lockstep_testing"):
        shutil.copytree(ROOT / folder, target / folder, ignore=compiled)
    for file in (
        "pyproject.toml",
        "setup.py",
        "pytest_lockstep.py",
        "MANIFEST.in",
        "README.md",
        "LICENSE",
    ):
        shutil.copy(ROOT / file, target)
    return target
