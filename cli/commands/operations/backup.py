"""`exctl backup`: back up a running market, check a backup, restore one."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.times import MOMENT, show_time
from cli.framework.verb import App, Verb, noun, with_app
from cli.inspection.offline import file_errors, node_directories
from cli.local.local_exchange import DEFAULT_PORT
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.node.backup.layout import Backup

REVOKE = (
    "keys, users and kill switches went back with the log. Repeat the revocations that were lost, "
    "except those that `identity` lists in `exctl status` as applied again"
)
DIRECTORY = click.Path(file_okay=False, path_type=Path)
EXISTING = click.Path(exists=True, file_okay=False, path_type=Path)

backup = noun("backup", "Online backups: create, verify, restore.")

key_option = click.option(
    "--encryption-key",
    default="",
    envvar="LOCKSTEP_ENCRYPTION_KEY",
    show_envvar=True,
    metavar="KEY",
    help="Master key of an encrypted backup: a file or a PKCS#11 URI.",
)


@backup.command("create", cls=Verb)
@click.argument("directory", type=DIRECTORY)
@click.option("--data", type=EXISTING, help="Data directory of a node or a local cluster.")
@click.option(
    "--config",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="A node's configuration, instead of --data; also locates its credentials.",
)
@click.option(
    "--services",
    type=click.Path(exists=True, path_type=Path),
    help="The services' configuration file or directory, if not in DATA.",
)
@with_app
def create(
    app: App, directory: Path, data: Path | None, config: Path | None, services: Path | None
) -> None:
    """Write a verified backup to a new DIRECTORY while the market runs.

    Run it on the machine of any node that keeps the log. Without --data or --config it backs up
    the node at --endpoints. The backup of an encrypted node is encrypted with the same key.

    \b
    Examples:
      exctl backup create /backups/monday
      exctl backup create /backups/monday --config /etc/lockstep/node.toml
    """
    from cli.local.backups import companions, left_out
    from exchange.config.node_config import load_config
    from exchange.node.backup.create import completeness, create_backup
    from exchange.node.backup.cut import shard_name
    from exchange.node.backup.service_files import node_files_left_out
    from storage.lock import is_held

    if data and config:
        raise click.UsageError("give --data or --config, not both")
    with file_errors():
        data = Path(load_config(config).data_dir) if config else data
        found = node_directories(data) if data else _at_endpoints(app)
        source = max(list(filter(is_held, found)) or found, key=completeness)
        made = create_backup(source, directory, companions(source, config, services))
        own = node_files_left_out(encrypted=made.manifest.encrypted)
        for text in (*own, *left_out(source, services)):
            warn(f"left out: {text}")
    if count := made.manifest.uncommitted:
        warn(f"left out {count} later entries that {source} does not record as committed")
    if shard := shard_name(made):
        warn(
            f"warning: this backup covers only shard {shard}. `exctl venue backup` covers all "
            "shards and services at a consistent cut"
        )
    _describe(app, made)


@backup.command("verify", cls=Verb)
@click.argument("directory", type=EXISTING)
@key_option
@with_app
def verify(app: App, directory: Path, encryption_key: str) -> None:
    """Check every byte of a backup and show what it covers. Exit status 5 if it is damaged.

    \b
    Example:
      exctl backup verify /backups/monday
    """
    from exchange.node.backup.layout import Backup

    with file_errors():
        checked = Backup(directory, encryption_key)
    _describe(app, checked)


@backup.command("restore", cls=Verb)
@click.argument("directory", type=EXISTING)
@click.option("--data", type=DIRECTORY, required=True, help="A new or empty directory.")
@click.option("--cluster/--single", default=False, help="A local cluster, or one node (default).")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=DEFAULT_PORT,
    help="First port of --cluster. 0 takes free ones, also for one node and the services.",
)
@click.option("--cluster-id", default="", help="For one node of a new cluster on several hosts.")
@click.option("--to-seq", type=click.IntRange(1), help="Stop after the entry with this event.")
@click.option("--to-index", type=click.IntRange(1), help="Stop after this log entry.")
@click.option("--to-time", type=MOMENT, help="Stop after the last entry up to this time.")
@click.option("--halted", is_flag=True, help="Start under a market-wide halt.")
@key_option
@with_app
def restore(
    app: App,
    directory: Path,
    data: Path,
    cluster: bool,
    port: int,
    cluster_id: str,
    to_seq: int | None,
    to_index: int | None,
    to_time: int | None,
    halted: bool,
    encryption_key: str,
) -> None:
    """Restore a backup as a new exchange. It is verified before anything is written.

    \b
    Examples:
      exctl backup restore /backups/monday --data ./restored
      exctl backup restore /backups/monday --data ./restored --cluster --to-seq 120000
    """
    from cli.local import backups
    from cli.local.cluster_files import PortTaken
    from cli.local.shard_files import services_root, venue_of
    from exchange.errors import InvariantViolation
    from exchange.node.backup.layout import Backup, BackupError, refuse_occupied
    from exchange.node.backup.restore import restore_point
    from exchange.node.backup.service_files import RESTORED_CONFIG, SET_ASIDE

    if sum(one is not None for one in (to_seq, to_index, to_time)) > 1:
        raise click.UsageError("give only one of --to-seq, --to-index and --to-time")
    if cluster and cluster_id:
        raise click.UsageError("--cluster makes its own id; leave --cluster-id out")
    with file_errors():
        refuse_occupied(data)
        checked = Backup(directory, encryption_key)
        if cluster_id and cluster_id == checked.manifest.cluster_id:
            raise BackupError(f"{cluster_id} is the old cluster's id: choose a new one")
        last = restore_point(checked, index=to_index, seq=to_seq, time_ns=to_time)
        try:
            done = backups.restore(
                checked,
                data,
                last,
                port=port if cluster else None,
                cluster_id=cluster_id,
                key=encryption_key,
                halted=halted,
            )
        except (PortTaken, InvariantViolation) as error:
            raise BackupError(f"nothing was restored: {error}") from error
        if port == 0:
            backups.use_free_ports(data)
    facts = {"data": str(data), **done._asdict(), "time_ns": str(done.time_ns)}
    cells = {"log index": done.log_index, "seq": done.seq, "time": show_time(done.time_ns)}
    app.output.record(facts, {**cells, "state digest": done.state_digest})
    root, venue = services_root(data), venue_of(data)
    if exists(root / SET_ASIDE):
        warn(f"services will rebuild from the log; their newer state is in {root / SET_ASIDE}")
    if exists(root / RESTORED_CONFIG):
        warn(f"review and rename {root / RESTORED_CONFIG}: it may name the original's databases")
    warn(REVOKE)
    if venue:
        warn(f"once every shard is there, start them with: exchange up --data {venue}")
    elif cluster_id:
        warn(f'set cluster_id = "{cluster_id}" in the node.toml of each node, and start them all')
    else:
        warn(f"start it with: exchange up {'' if cluster else '--single '}--data {data}")


def _at_endpoints(app: App) -> list[Path]:
    from cli.commands.operations.status import ask_nodes
    from cli.local.backups import directory_of

    answers = ask_nodes(app).answers
    places = (directory_of(one.nodes[0].pid, one.header.cluster_id) for one in answers)
    if found := list(filter(None, places)):
        return found
    warn(
        f"no data directory of {app.connection.endpoints} is visible here: run the backup on a "
        "data node's machine, as its user, with --config or --data"
    )
    sys.exit(exit_codes.REFUSED)


def _describe(app: App, checked: Backup) -> None:
    from exchange.node.backup.restore import earliest_index

    manifest = checked.manifest
    facts = {
        "path": str(checked.path),
        "cluster_id": manifest.cluster_id,
        "earliest_index": earliest_index(checked),
        "log_index": manifest.last_index,
        "time": show_time(manifest.time_ns),
        "snapshots": len(manifest.snapshots),
        "service_files": len(manifest.service_files),
        "encrypted": manifest.encrypted,
        "bytes": sum((checked.path / name).stat().st_size for name in manifest.files),
    }
    cells = {name.replace("_", " "): value for name, value in facts.items()}
    app.output.record({**facts, "ok": True}, {**cells, "verdict": "sound"})
