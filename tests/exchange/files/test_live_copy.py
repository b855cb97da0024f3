"""Copying a directory while a service adds files to it."""

from __future__ import annotations

from itertools import count, islice
from pathlib import Path

import pytest

from exchange.files import live_copy


def add_a_file_after_each_listing(monkeypatch, numbers):
    iterdir = Path.iterdir

    def listing(folder):
        found = list(iterdir(folder))
        for number in islice(numbers, 1):
            (folder / str(number)).touch()
        return found

    monkeypatch.setattr(Path, "iterdir", listing)


def test_a_copy_waits_for_a_service_that_catches_up(tmp_path, monkeypatch):
    add_a_file_after_each_listing(monkeypatch, iter(range(50)))
    assert {int(name) for name, _ in live_copy.read_tree("", tmp_path)} == set(range(50))


def test_a_directory_that_never_settles_is_refused(tmp_path, monkeypatch):
    add_a_file_after_each_listing(monkeypatch, count())
    monkeypatch.setattr(live_copy, "_SETTLE_S", 0.1)
    with pytest.raises(live_copy.StoreError, match="try again when its service has caught up"):
        list(live_copy.read_tree("", tmp_path))
