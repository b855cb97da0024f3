"""Opening the data directory of a node as its configuration says.

Who may open what is storage's; here it is asked besides whether the log was written under the rules
of this build. Under others its replay would come to another state.
"""

from __future__ import annotations

import logging
import uuid
from pathlib import Path
from typing import Final

from exchange.config.cluster_config import REGISTER_FILE
from exchange.config.node_config import NodeConfig
from exchange.model.versions.engine_version import ENGINE_VERSION
from exchange.model.versions.rules_version import NEWEST_RULES
from storage.data_directory import CREATING_FILE, DataDirectory
from storage.durable import write_durably
from storage.errors import DataDirectoryAccessError, ForeignDataError
from storage.lock import DirectoryLock
from storage.log_records import REPLAYABLE_KEY
from storage.marker import MARKER_FILE, read_marker
from storage.presence import exists, is_file

log = logging.getLogger("lockstep.node")

ENGINE_VERSION_KEY: Final = "engine_version"
"""Fact of the directory: the number in decimal."""

_SUPPORTED: Final = {b"%d" % version for version in range(ENGINE_VERSION, NEWEST_RULES + 1)}


def open_data(config: NodeConfig) -> DataDirectory:
    """The data directory of a node, made if it is not there.

    Raises StorageError; a ForeignDataError too where its entries are of another engine version.
    """
    if config.durability != "sync":
        log.warning('durability = "%s" is no longer supported; using "sync"', config.durability)
    path = Path(config.data_dir)
    cluster_id = config.cluster_id
    if not cluster_id and read_marker(path) is None:
        cluster_id = f"lockstep-{uuid.uuid4().hex[:12]}"
    if config.cluster and config.cluster.kind == "data":
        _adopt_arbiter_directory(path)
    data = DataDirectory.open(
        path,
        create=True,
        cluster_id=cluster_id,
        log_map_bytes=config.log_map_bytes,
        index_map_bytes=config.index_map_bytes,
        key=config.encryption.key,
    )
    try:
        _take_rules(data)
    except BaseException:
        data.close()
        raise
    return data


def _adopt_arbiter_directory(path: Path) -> None:
    """Let storage create a log beside an arbiter's vote, as it finishes an interrupted creation.

    That would replace any stores, so a directory with a subdirectory is never adopted.
    """
    try:
        if exists(path / MARKER_FILE) or not is_file(path / REGISTER_FILE):
            return
        lock = DirectoryLock.acquire(path)
        try:
            if all(is_file(one) or one.name == "lost+found" for one in path.iterdir()):
                write_durably(path / CREATING_FILE, b"")
                log.warning("%s holds only a vote; adding an empty log", path)
        finally:
            lock.release()
    except OSError as error:
        raise DataDirectoryAccessError(path, str(error)) from error


def has_own_rules(data: DataDirectory) -> bool:
    """Whether the log of a directory goes on under the rules of this build."""
    return data.meta.get(ENGINE_VERSION_KEY) in _SUPPORTED


def note_own_rules(data: DataDirectory, version: int = ENGINE_VERSION) -> None:
    """Record the rules version that a build needs to open the directory; durable on return."""
    if data.meta.get(ENGINE_VERSION_KEY) != b"%d" % version:
        data.meta.put_many({ENGINE_VERSION_KEY: b"%d" % version})


# Noted before the first entry; an empty log has no meaning yet.
def _take_rules(data: DataDirectory) -> None:
    if has_own_rules(data):
        return
    if data.journal.last_index:
        stored = data.meta.get(ENGINE_VERSION_KEY)
        was = f"engine version {stored.decode()}" if stored else "an engine without a version"
        raise ForeignDataError(
            data.path,
            f"its log was written under the rules of {was}, this program has those of engine "
            f"version {ENGINE_VERSION} to {NEWEST_RULES}, which would make another state of it",
            f"`exctl journal upgrade --data {data.path}` migrates it if it ends with a snapshot. "
            "Otherwise use the program that wrote it, or begin with an empty directory (--data).",
        )
    data.meta.put_many({REPLAYABLE_KEY: b"1"})
    note_own_rules(data)
