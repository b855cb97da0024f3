"""Scheduled backups that share a place: a name for each attempt, and removal of failed ones."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec

from exchange.node.backup.create import UNFINISHED, is_being_filled, was_begun_here
from exchange.node.backup.layout import BackupError, ManifestEnvelope
from exchange.node.backup.location import (
    DATED,
    PlaceTaken,
    dated_entries,
    delete_dated,
    open_bucket,
    writing,
)
from exchange.node.backup.venue_layout import MANIFEST, VenueManifest

NAMES_TRIED = 10
LOCKED_WITHIN = timedelta(minutes=1)
FINISHED_WITHIN = timedelta(days=1)
"""Another host's attempt counts as abandoned only after this time: its lock may not show here."""


@contextmanager
def writing_dated(parent: str, endpoint: str = "") -> Iterator[tuple[str, Path]]:
    """As `writing`, to PARENT/TIME, which it yields too. If that is taken, TIME is a later one."""
    with ExitStack() as stack:
        for _ in range(NAMES_TRIED):
            place = f"{parent.rstrip('/')}/{datetime.now(UTC).strftime(DATED)}"
            try:
                if "://" not in place:
                    _claim_folder(stack, Path(place))
                target = stack.enter_context(writing(place, endpoint))
            except PlaceTaken:
                time.sleep(random.uniform(1, 3))
            else:
                yield place, target
                return
    raise BackupError(f"other backups keep taking the names in {parent}; try again")


def remove_abandoned(parent: str, endpoint: str = "") -> list[str]:
    """Delete what killed attempts have left under `parent`; returns their names."""
    now, is_folder = datetime.now(UTC), "://" not in parent

    def is_overdue(name: str) -> bool:
        is_own = is_folder and was_begun_here(Path(parent, name))
        return name < (now - (LOCKED_WITHIN if is_own else FINISHED_WITHIN)).strftime(DATED)

    abandoned = [
        name
        for name, entries in dated_entries(parent, endpoint).items()
        if UNFINISHED in entries and MANIFEST not in entries and is_overdue(name)
        if not (is_folder and is_being_filled(Path(parent, name)))
    ]
    delete_dated(parent, endpoint, abandoned)
    return abandoned


def remove_superseded(place: str, endpoint: str, missing: Sequence[str]) -> list[str]:
    """Delete that day's earlier incomplete backups that have no service which `place` lacks.

    Retries would otherwise fill the disk while a service cannot be read. Returns their names.
    """
    parent, _, newest = place.rpartition("/")
    day = newest.partition("T")[0]
    superseded = [
        name
        for name, entries in dated_entries(parent, endpoint).items()
        if day < name < newest and MANIFEST in entries
        if (lacking := _missing_in(f"{parent}/{name}", endpoint)) and lacking >= set(missing)
    ]
    delete_dated(parent, endpoint, superseded)
    return superseded


def _claim_folder(stack: ExitStack, folder: Path) -> None:
    def remove_if_empty() -> None:
        if not any(folder.iterdir()):
            folder.rmdir()

    try:
        folder.mkdir(mode=0o700, parents=True)
    except FileExistsError as error:
        raise PlaceTaken(str(error)) from error
    stack.callback(remove_if_empty)


def _missing_in(place: str, endpoint: str) -> set[str]:
    """The services that a backup lacks. Empty if its manifest cannot be read, so it stays."""
    try:
        if "://" in place:
            with open_bucket(place, endpoint) as (client, bucket, prefix):
                text = client.get_object(Bucket=bucket, Key=prefix + MANIFEST)["Body"].read()
        else:
            text = Path(place, MANIFEST).read_bytes()
        envelope = msgspec.json.decode(text, type=ManifestEnvelope)
        return set(msgspec.json.decode(envelope.backup, type=VenueManifest).missing)
    except msgspec.DecodeError, UnicodeError, FileNotFoundError, BackupError:
        return set()
