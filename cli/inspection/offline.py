"""Read-only access to a data directory, also while its node runs. Damage exits with 5."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework import exit_codes
from cli.framework.output import warn
from cli.local.local_exchange import DEFAULT_DATA
from storage.presence import is_dir

if TYPE_CHECKING:
    from storage.journal import LmdbJournal
    from storage.snapshots import LmdbSnapshotStore

data_option: Callable[[Callable[..., Any]], Callable[..., Any]] = click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    default=DEFAULT_DATA,
    show_default=True,
    help="Data directory.",
)


@contextmanager
def journal_of(data: Path) -> Iterator[LmdbJournal]:
    """The log of a data directory."""
    from storage.data_directory import LOG_DATABASES, environment_paths
    from storage.env import open_environment
    from storage.journal import LmdbJournal

    with data_directory_errors(data):
        env = open_environment(environment_paths(data)[0], LOG_DATABASES, readonly=True)
        try:
            yield LmdbJournal(env)
        finally:
            env.close()


@contextmanager
def snapshots_of(data: Path) -> Iterator[LmdbSnapshotStore]:
    """The snapshots of a data directory."""
    from storage.data_directory import INDEX_DATABASES, environment_paths
    from storage.env import open_environment
    from storage.snapshots import LmdbSnapshotStore

    with data_directory_errors(data):
        env = open_environment(environment_paths(data)[1], INDEX_DATABASES, readonly=True)
        try:
            yield LmdbSnapshotStore(env, sweep=False)
        finally:
            env.close()


def _instead_of(data: Path) -> str:
    nodes = sorted(str(path.parent) for path in data.glob("nodes/*/data/log"))
    if nodes:
        return f"{data} holds a whole cluster; choose one node with --data: {', '.join(nodes)}"
    if shards := sorted(str(path) for path in data.glob("shards/*/")):
        return f"{data} holds several shards; choose one with --data: {', '.join(shards)}"
    return f"{data} is not a data directory; name one with --data"


@contextmanager
def data_directory_errors(data: Path) -> Iterator[None]:
    """Require a data directory, and turn storage errors into a message and an exit status."""
    from storage.marker import read_marker

    with storage_errors():
        if not is_dir(data) or read_marker(data) is None:
            raise click.UsageError(_instead_of(data))
        yield


def node_directories(data: Path) -> list[Path]:
    """The data directory itself, or those of the local cluster in it."""
    from storage.marker import MARKER_FILE

    markers = [*data.glob(MARKER_FILE), *data.glob(f"nodes/*/data/{MARKER_FILE}")]
    if not markers:
        raise click.UsageError(_instead_of(data))
    return sorted(marker.parent for marker in markers)


@contextmanager
def storage_errors() -> Iterator[None]:
    """Turn a storage error into a message and an exit status."""
    from exchange.errors import OperatorFault
    from storage.errors import CorruptionError, StorageError

    try:
        yield
    except CorruptionError as error:
        warn(f"damaged: {error}")
        sys.exit(exit_codes.UNHEALTHY)
    except StorageError as error:
        warn(str(error))
        sys.exit(exit_codes.REFUSED)
    except OperatorFault as error:
        warn(str(error))
        sys.exit(exit_codes.USAGE)


@contextmanager
def file_errors() -> Iterator[None]:
    """Turn a storage error, a full disk or a missing permission into a message and an exit."""
    try:
        with storage_errors():
            yield
    except OSError as error:
        warn(str(error))
        sys.exit(exit_codes.REFUSED)
