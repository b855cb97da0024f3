"""`exctl venue`: back up and restore all shards and services together."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.operations.backup import DIRECTORY, EXISTING, REVOKE, key_option
from cli.commands.operations.venue_dr import RESUME, failback, promote, warn_unforked
from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.times import MOMENT, show_time
from cli.framework.verb import App, Verb, noun, with_app
from cli.inspection.offline import file_errors
from cli.inspection.ownership import keeping_owner
from cli.local.local_exchange import DEFAULT_DATA, DEFAULT_PORT, running
from storage.presence import exists, glob

if TYPE_CHECKING:
    from cli.recovery.restore import VenueRestore
    from exchange.node.backup.restore import RestoreResult
    from exchange.node.backup.venue_layout import VenueBackup

FILE = click.Path(exists=True, dir_okay=False, path_type=Path)
_ON_A_SERVICE_HOST = (
    "back up on a host of the services: under systemd, run `sudo systemctl start lockstep-backup` "
    "there; otherwise add --services with its services.toml"
)

venue = noun("venue", "Backup and recovery of the whole venue: all shards, services and keys.")
venue.add_command(promote)
venue.add_command(failback)

s3_option = click.option(
    "--s3-endpoint", default="", metavar="URL", help="An S3 server other than AWS."
)


@venue.command("backup", cls=Verb)
@click.argument("place")
@click.option("--data", type=EXISTING, help="Read the files of this local venue, not the API.")
@click.option(
    "--services",
    type=FILE,
    multiple=True,
    help="A services.toml of the home shard on this host, whose stores are read directly.",
)
@click.option("--dated", is_flag=True, help="Write to PLACE/TIME, for a schedule.")
@click.option(
    "--keep-days",
    type=click.IntRange(0, 36_500),
    default=0,
    help="With --dated: after a complete backup, delete older ones than this. 0 keeps all.",
)
@s3_option
@key_option
@with_app
def backup(
    app: App,
    place: str,
    data: Path | None,
    services: tuple[Path, ...],
    dated: bool,
    keep_days: int,
    s3_endpoint: str,
    encryption_key: str,
) -> None:
    """Back up all shards at a consistent cut, with the services' stores and keys.

    PLACE is a new directory or s3://BUCKET/PREFIX. The market keeps trading. Whatever is left out
    is listed; if a service's state cannot be read, the rest is saved and the exit status is 6.

    \b
    Examples:
      exctl venue backup /backups/monday --data ./var/data
      exctl --context prod venue backup s3://backups/prod --dated
    """
    from cli.recovery.backup_record import record_backup
    from cli.recovery.backup_writer import VenueBackupWriter
    from cli.recovery.local_backup import back_up_files
    from cli.recovery.remote_backup import RemoteBackup
    from exchange.node.backup.attempts import remove_superseded
    from exchange.node.backup.location import expire

    if app.connection.shard:
        raise click.UsageError("this covers all shards; `exctl backup create` backs up one")
    if data and services:
        raise click.UsageError("--data has its own services; leave --services out")
    if not (data or services) and (local := running(DEFAULT_DATA)):
        data = DEFAULT_DATA if local.endpoint == app.connection.endpoints else None
    if keep_days and not dated:
        raise click.UsageError("--keep-days goes with --dated")
    began = datetime.now(UTC)
    with file_errors(), _attempt(place, s3_endpoint, dated=dated) as (written, target):
        if data:
            made = back_up_files(data, target)
        else:
            writer = VenueBackupWriter(target, encryption_key)
            made = RemoteBackup(app, writer, services).back_up()
    _describe(app, written, made)
    if missing := made.manifest.missing:
        if not (data or services):
            warn(_ON_A_SERVICE_HOST)
        with file_errors():
            for name in remove_superseded(written, s3_endpoint, missing) if keep_days else ():
                warn(f"deleted the incomplete backup {name}, which this one replaces")
        sys.exit(exit_codes.NOT_CONFIRMED)
    if data is None or running(data):
        app.drive(lambda: record_backup(app.connection, data, int(began.timestamp()), written))
    if keep_days:
        with file_errors():
            for name in expire(place, s3_endpoint, began - timedelta(keep_days)):
                warn(f"deleted the expired backup {name}")


@contextmanager
def _attempt(place: str, s3_endpoint: str, *, dated: bool) -> Iterator[tuple[str, Path]]:
    """Yield the backup's place and the directory to fill. SIGTERM cleans up as Ctrl-C does."""
    from exchange.node.backup.attempts import remove_abandoned, writing_dated
    from exchange.node.backup.layout import BackupError
    from exchange.node.backup.location import writing

    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            former = signal.signal(signal.SIGTERM, signal.default_int_handler)
            stack.callback(signal.signal, signal.SIGTERM, former)
        if not dated:
            yield place, stack.enter_context(writing(place, s3_endpoint))
            return
        try:
            for name in remove_abandoned(place, s3_endpoint):
                warn(f"deleted the unfinished backup {name}")
        except (BackupError, OSError) as error:  # a place that forbids deleting still takes backups
            warn(f"unfinished backups were not deleted: {error}")
        yield stack.enter_context(writing_dated(place, s3_endpoint))


@venue.command("verify", cls=Verb)
@click.argument("place")
@s3_option
@key_option
@with_app
def verify(app: App, place: str, s3_endpoint: str, encryption_key: str) -> None:
    """Check every byte of a venue's backup and show what it covers.

    Exits with 5 on damage, and with 6 if the backup is intact but lacks a service's state.

    \b
    Example:
      exctl venue verify /backups/monday
    """
    from exchange.node.backup.location import reading
    from exchange.node.backup.venue_layout import VenueBackup

    with file_errors(), reading(place, s3_endpoint) as source:
        checked = VenueBackup(source, encryption_key)
    _describe(app, place, checked)
    if checked.manifest.missing:
        sys.exit(exit_codes.NOT_CONFIRMED)


@venue.command("restore", cls=Verb)
@click.argument("place")
@click.option("--data", type=DIRECTORY, help="A new or empty directory for a local venue.")
@click.option("--config", type=FILE, help="Restore only this node, of the shard named by --shard.")
@click.option("--services", type=FILE, help="Restore only the stores of this services.toml.")
@click.option("--only", multiple=True, metavar="SERVICE", help="With --services: just these.")
@click.option("--to-time", type=MOMENT, help="Stop at the last consistent cut up to this time.")
@click.option("--to-seq", type=click.IntRange(1), help="Without shards: stop after this event.")
@click.option("--cluster/--single", default=None, help="With --data. Default: as the original.")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=DEFAULT_PORT,
    help="First port of --data; 0 takes free ones.",
)
@click.option(
    "--database",
    "databases",
    multiple=True,
    metavar="[OLD=]URL",
    help="With --data: an empty PostgreSQL database in place of the original's.",
)
@click.option("--keep-databases", is_flag=True, help="Leave a database that has tables as it is.")
@click.option(
    "--drill",
    is_flag=True,
    help="With --data: a test on free ports, cut off from buckets, brokers, mail and custodians.",
)
@click.option("--if-empty", is_flag=True, help="Do nothing if the target has data already.")
@s3_option
@key_option
@with_app
def restore(app: App, /, place: str, **given: Any) -> None:
    """Restore a venue's backup. It is verified first, and the market comes up halted.

    --data makes a local venue. On several hosts, run it with --config for each data node and with
    --services for each service process, all with the same restore point.

    \b
    Examples:
      exctl venue restore /backups/monday --data ./restored
      exctl venue restore s3://backups/monday --config node.toml --shard s2
    """
    from cli.local.cluster_files import PortTaken
    from cli.recovery.restore import VenueRestore
    from exchange.errors import InvariantViolation
    from exchange.node.backup.layout import BackupError
    from exchange.node.backup.location import reading
    from exchange.node.backup.venue_layout import VenueBackup

    shard = app.take_shard()
    if sum(bool(given[name]) for name in ("data", "config", "services")) != 1:
        raise click.UsageError("give one of --data, --config and --services")
    if given["to_time"] is not None and given["to_seq"]:
        raise click.UsageError("give --to-time or --to-seq, not both")
    if (given["databases"] and not given["data"]) or (given["only"] and not given["services"]):
        raise click.UsageError("--database goes with --data, and --only with --services")
    if given["drill"]:
        if not given["data"] or given["keep_databases"]:
            raise click.UsageError("--drill goes with --data, and not with --keep-databases")
        given["port"] = 0
    if shard and given["data"]:
        raise click.UsageError("--data restores all shards; leave --shard out")
    with file_errors():
        if given["if_empty"] and _has_data(given):
            warn("the target has data already; nothing was restored")
            return
        key = given["encryption_key"] or _configured_key(given)
        with reading(place, given["s3_endpoint"]) as source:
            checked = VenueBackup(source, key)
            cut = checked.cut(time_ns=given["to_time"], seq=given["to_seq"])
            job = VenueRestore(checked, cut, key, given["keep_databases"], [], given["drill"])
            try:
                _carry_out(app, job, shard, given)
            except (PortTaken, InvariantViolation) as error:
                raise BackupError(f"nothing was restored: {error}") from error


def _configured_key(given: dict[str, Any]) -> str:
    """The master key of the node or services that are being restored; "" if they have none."""
    from cli.local.host_files import MASTER_KEY
    from exchange.config.node_config import load_config

    if given["config"]:
        return load_config(given["config"]).encryption.key
    if given["services"] and exists(key := Path(given["services"]).with_name(MASTER_KEY)):
        return str(key)
    return ""


def _target(given: dict[str, Any]) -> Path:
    from cli.recovery.service_config import configured_stores
    from exchange.config.node_config import load_config

    if given["config"]:
        return Path(load_config(given["config"]).data_dir)
    if given["services"]:
        return configured_stores(given["services"]).data_dir
    return Path(given["data"])


def _has_data(given: dict[str, Any]) -> bool:
    from exchange.node.backup.layout import BackupError

    if exists((target := _target(given)) / "INCOMPLETE"):
        raise BackupError(f"a restore into {target} was interrupted; empty it")
    return any(path.name != "lost+found" for path in glob(target, "*"))


def _carry_out(app: App, job: VenueRestore, shard: str, given: dict[str, Any]) -> None:
    names, data = list(job.cut), given["data"]
    if not data and (shard or len(names) > 1) and shard not in names:
        known = f"name one of {', '.join(names)}" if names[0] else "the backup has no shards"
        raise click.UsageError(f"--shard: {known}")
    if data:
        single = job.backup.manifest.single if given["cluster"] is None else not given["cluster"]
        _show(app, job.venue(data, given["port"], single=single, databases=given["databases"]))
        flag = "--single " if single and "" in names else ""
        job.notes.append(f"start it with: exchange up {flag}--data {data}")
    elif given["config"]:
        with keeping_owner(_target(given)):
            _show(app, {shard: job.node(given["config"], shard or names[0])})
    else:
        with keeping_owner(_target(given)):
            restored = job.services(given["services"], shard or names[0], given["only"])
        app.output.items("services", [{"service": name} for name in restored])
    for text in job.backup.manifest.left_out:
        warn(f"not in the backup: {text}")
    for text in job.notes + ([] if given["services"] else [REVOKE, RESUME]):
        warn(text)


def _show(app: App, done: dict[str, RestoreResult]) -> None:
    rows = [
        {
            "shard": name,
            "log_index": one.log_index,
            "seq": one.seq,
            "time": show_time(one.time_ns),
            "state_digest": one.state_digest,
        }
        for name, one in done.items()
    ]
    app.output.items("shards", rows)
    for name, one in done.items():
        warn_unforked(name, one.rules_version)


def _describe(app: App, place: str, checked: VenueBackup) -> None:
    manifest = checked.manifest
    prefix = {part.name: f"{part.name}/" if part.name else "" for part in manifest.shards}
    facts = {
        "path": place,
        "cut": {part.name: part.cut_index for part in manifest.shards},
        "time": show_time(max(one.manifest.time_ns for one in checked.shards.values())),
        "services": sorted({prefix[x.shard] + x.service for x in manifest.stores if x.service}),
        "databases": sorted(part.name for part in manifest.stores if part.kind == "dump"),
        "encrypted": bool(manifest.wrapped_key),
    }
    cells = {
        **facts,
        "cut": ", ".join(f"{x.name} entry {x.cut_index}".strip() for x in manifest.shards),
        **{name: ", ".join(facts[name]) for name in ("services", "databases")},  # type: ignore[arg-type]
    }
    app.output.record({**facts, "left_out": manifest.left_out, "missing": manifest.missing}, cells)
    for text in manifest.left_out:
        warn(f"left out: {text}")
    if manifest.missing:
        warn(f"INCOMPLETE: the backup lacks the state of {', '.join(manifest.missing)}")
