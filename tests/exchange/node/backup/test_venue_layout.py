"""What the reader of a venue's backup says about a folder that is none."""

from __future__ import annotations

import pytest

from exchange.node.backup.layout import BackupError
from exchange.node.backup.venue_layout import MANIFEST, VenueBackup


def test_the_parent_of_dated_backups_names_the_newest_finished_one(tmp_path):
    for day in "123":
        (tmp_path / f"2026010{day}T020000Z").mkdir()
    for day in "12":
        (tmp_path / f"2026010{day}T020000Z" / MANIFEST).touch()

    with pytest.raises(BackupError, match="newest finished one is 20260102T020000Z"):
        VenueBackup(tmp_path)
