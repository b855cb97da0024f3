"""The event floor of a directory that an earlier release has written."""

from __future__ import annotations

from storage.data_directory import DataDirectory
from storage.event_floor import EventFloor


def test_an_adopted_floor_proves_nothing_until_the_node_prunes(tmp_path):
    with DataDirectory.open(tmp_path / "data", create=True) as data:
        EventFloor(data.meta).adopt(9000)
        floor = EventFloor(data.meta)
        assert (floor.seq, floor.proven_seq) == (9000, 1)
        floor.raise_to(9500)
        assert EventFloor(data.meta).proven_seq == 9500
