"""The table of client order ids finds each, however many there are and whatever their keys are."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from exchange.engine.native import generate

SOURCES = Path(generate.__file__).parent / "src"
pytestmark = pytest.mark.skipif(shutil.which("g++") is None, reason="no g++ is installed")


def test_every_id_is_found_also_where_keys_collide(tmp_path: Path) -> None:
    """R10.1: a used cl_ord_id is known for the whole day."""
    check("id_table_check.cpp", tmp_path)


@pytest.mark.slow
def test_the_queue_and_the_pages_of_ids_match_standard_containers(tmp_path: Path) -> None:
    check("containers_check.cpp", tmp_path)


def test_memory_is_touched_ahead_of_a_growing_engine(tmp_path: Path) -> None:
    check("prefault_check.cpp", tmp_path)


def check(source: str, tmp_path: Path) -> None:
    program = tmp_path / "check"
    flags = (
        "-std=c++20",
        "-O1",
        "-pthread",
        "-Wall",
        "-Werror",
        f"-I{SOURCES}",
        f"-I{SOURCES.parents[2]}/native/include",
    )
    subprocess.run(["g++", *flags, Path(__file__).with_name(source), "-o", program], check=True)
    done = subprocess.run([program], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")
