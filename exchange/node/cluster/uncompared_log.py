"""Keep a log that a snapshot replaces, if the primary could not compare it with its own.

Its committed entries are in the snapshot unless the other nodes have gone back in time. Then this
is their only copy, and only an operator can know that. So they go to quarantine, and an alarm lasts
until their files are gone.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from replication.hooks import ReplicationHalt
from storage.archive import SEGMENT_BYTES, archived, export_sound_entries
from storage.data_directory import DataDirectory

LOOK_PERIOD_S: Final = 5.0
ROOM_BYTES: Final = 4 * SEGMENT_BYTES
"""Needed for each further segment, so that the node never fills its disk with them."""


def keep_log(data: DataDirectory, before: int, is_stopping: Callable[[], bool]) -> bool:
    """Copy the entries below `before` to quarantine; False if the node stops first.

    The next attempt continues where this one has ended.

    Raises:
        ReplicationHalt: the disk has no room.
    """
    reason = "a snapshot replaced them, and the primary could not compare them with its own"
    for _ in export_sound_entries(data.journal, data.quarantine_path, before, reason):
        if is_stopping():
            return False
        if data.free_bytes() < ROOM_BYTES:
            raise ReplicationHalt(
                "NO_ROOM_TO_KEEP_THE_LOG",
                f"the primary has pruned the entries of this node and cannot compare them, and "
                f"{data.path} has no room for a copy. Grow that disk. If the other nodes were not "
                "started from disk snapshots or old copies, you can instead delete this data "
                "directory and start the node empty",
            )
    return True


async def watch_kept_log(data: DataDirectory, alarm: Callable[[str], None]) -> None:
    """Report the kept entries, or "" if there are none, until cancelled."""
    while True:
        try:
            segments = await asyncio.to_thread(archived, data.quarantine_path)
        except OSError as error:
            alarm(f"cannot look for entries that were set aside: {error}")
        else:
            alarm(_describe(data, segments[0][0], segments[-1][1]) if segments else "")
        await asyncio.sleep(LOOK_PERIOD_S)


def _describe(data: DataDirectory, first: int, last: int) -> str:
    return (
        f"a snapshot has replaced entries {first} to {last}, which the primary had pruned and "
        f"could not compare. If the other nodes were started from disk snapshots or old copies, "
        f"{data.quarantine_path}/*.gz may be the only copy of acknowledged orders: halt trading. "
        "Otherwise delete those files"
    )
