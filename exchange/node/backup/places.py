"""The records of where a venue's complete backups are kept."""

from __future__ import annotations

import time

from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import BACKUPS

PLACE_PREFIX = "at/"
PLACES_MAX = 32


def backup_places(records: Records) -> tuple[tuple[str, int], ...]:
    """Each host or bucket with the Unix time of its last backup, newest first."""
    keys = [key for key, _ in records.items(BACKUPS) if key.startswith(PLACE_PREFIX)]
    places = []
    for key in keys:
        began_s = records.decoded(BACKUPS, key, int) or 0
        if 0 < began_s < 2 * time.time():
            places.append((key.removeprefix(PLACE_PREFIX), began_s))
    return tuple(sorted(places, key=lambda place: -place[1])[:PLACES_MAX])
