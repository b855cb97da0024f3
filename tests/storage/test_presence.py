"""A file that cannot be examined does not count as missing."""

from __future__ import annotations

import re

import pytest

from storage.presence import exists, is_dir, is_file
from tests.tidy_source import PACKAGES, sources

PATH_METHOD = re.compile(r"\.(exists|is_file|is_dir)\(\)")
PATH_LISTING = re.compile(r"\.r?glob\(")


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("file", (True, True, False)),
        (".", (True, False, True)),
        ("missing", (False, False, False)),
        ("file/below", (False, False, False)),
    ],
)
def test_files_and_folders_are_told_apart(tmp_path, name, expected):
    (tmp_path / "file").touch()

    assert tuple(ask(tmp_path / name) for ask in (exists, is_file, is_dir)) == expected


@pytest.mark.parametrize("ask", [exists, is_file, is_dir])
def test_another_error_is_raised(tmp_path, ask):
    with pytest.raises(OSError, match="File name too long"):
        ask(tmp_path / ("long" * 100))


def test_storage_replication_and_the_commands_do_not_use_the_methods_of_path():
    checked = sources("storage", "replication", "cli")
    found = {source.module for source in checked if PATH_METHOD.search(source.text)}

    assert found == {"storage.platform"}  # it asks only about /proc


def test_the_log_and_its_backups_are_not_listed_with_the_methods_of_path():
    keepers = "storage", "replication", "exchange.node", "cli.recovery"
    checked = (one for one in sources(*PACKAGES) if one.module.startswith(keepers))
    found = {one.module for one in checked if PATH_LISTING.search(one.text)}

    assert found == {"storage.platform"}
