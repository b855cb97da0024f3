"""`exctl encryption`: encryption at rest of data directories."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import click

from cli.framework.output import warn
from cli.framework.verb import App, Verb, noun, with_app
from cli.inspection.offline import data_option, file_errors, node_directories
from cli.inspection.ownership import keeping_owner

encryption = noun("encryption", "Encryption at rest: keygen, enable, rotate, status.")


@encryption.command("keygen", cls=Verb)
@click.argument("master", metavar="KEY")
@with_app
def keygen(app: App, master: str) -> None:
    """Create a master key. KEY is a new file or a PKCS#11 URI.

    \b
    Example:
      exctl encryption keygen /etc/lockstep/master.key
    """
    from storage.encryption.master_key import master_key

    with file_errors():
        key = master_key(master)
        key.generate()
    app.output.record({"key": key.source}, {"key": key.source})
    warn("keep a copy of this key: without it the data and its backups cannot be read")


@encryption.command("enable", cls=Verb)
@click.argument("master", metavar="KEY")
@data_option
@with_app
def enable(app: App, master: str, data: Path) -> None:
    """Encrypt a stopped node's directory, or every node of a stopped local cluster.

    Needs free disk for one more copy of the log and index. If interrupted, run it again.

    \b
    Example:
      exctl encryption enable /etc/lockstep/master.key --data ./var/data
    """
    from storage.encryption.rewrite import encrypt_directory

    _change(app, data, master, partial(encrypt_directory, source=master))
    warn("service databases and text logs are not covered: see docs/reference/encryption.md")


@encryption.command("rotate", cls=Verb)
@click.argument("master", metavar="[NEW_KEY]", default="")
@data_option
@click.option("--rewrite", is_flag=True, help="Also re-encrypt what is already stored.")
@with_app
def rotate(app: App, master: str, data: Path, rewrite: bool) -> None:
    """Start a new data key, under NEW_KEY if given. The node must be stopped.

    Earlier backups and S3 segments still need the master key that they were written with.

    \b
    Example:
      exctl encryption rotate /etc/lockstep/master-2.key --data ./var/data
    """
    from storage.encryption.rewrite import rotate_keys

    _change(app, data, master, partial(rotate_keys, new_source=master, rewrite=rewrite))


@encryption.command("status", cls=Verb)
@data_option
@with_app
def status(app: App, data: Path) -> None:
    """Show whether a directory is encrypted, and with which key. Needs no key.

    \b
    Example:
      exctl encryption status --data ./var/data
    """
    _show(app, data)


def _change(app: App, data: Path, master: str, change: Callable[[Path], None]) -> None:
    from cli.local.config_edits import record_key
    from storage.encryption.keyring import master_for
    from storage.errors import DataDirectoryBusyError
    from storage.lock import holder, is_held

    directories = node_directories(data)
    with file_errors():
        source = master and master_for(data, master).source
        for busy in filter(is_held, [data, *directories]):
            raise DataDirectoryBusyError(busy, holder(busy))
        for directory in directories:
            with keeping_owner(directory):
                change(directory)
            if source and not record_key(directory, source):
                warn(f"if this node has a configuration file, set encryption.key to {source}")
    _show(app, data)


def _show(app: App, data: Path) -> None:
    from storage.encryption.keyring import read_keyring

    with file_errors():
        keyrings = {one: read_keyring(one) for one in node_directories(data)}
    rows = [
        {
            "data": str(directory),
            "encrypted": keyring is not None,
            "master_key": keyring.master_key if keyring else "",
            "data_keys": len(keyring.data_keys) if keyring else 0,
        }
        for directory, keyring in keyrings.items()
    ]
    app.output.items("directories", rows)
