"""`exchange install`: install, rebuild or upgrade the hosts of a venue."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import click

from cli.framework.times import LENGTH
from exchange.errors import OperatorFault


@click.command("install")
@click.argument("directory", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--wheel",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Lockstep's wheel, from `make wheel`. Default: the release that the hosts have.",
)
@click.option("--host", "hosts", multiple=True, help="Change only this host. Default: all.")
@click.option("--dry-run", is_flag=True, help="Change no host; show what would be written there.")
@click.option("--no-start", is_flag=True, help="Start no node or service, as before a restore.")
@click.option("--move-stores", is_flag=True, help="Move the services from SQLite to the database.")
@click.option("--force", is_flag=True, help="For a repair: wait for no host, and back nothing up.")
@click.option("--empty-services", is_flag=True, help="Start services whose data no host has.")
@click.option("--ignore-edits", is_flag=True, help="Rebuild a host without the others' edits.")
@click.option(
    "--wait",
    "patience_ns",
    type=LENGTH,
    default="10m",
    show_default=True,
    help="How long a node or database server may take to catch up.",
)
def install_command(
    *,
    directory: Path,
    wheel: Path | None,
    hosts: tuple[str, ...],
    dry_run: bool,
    no_start: bool,
    move_stores: bool,
    force: bool,
    empty_services: bool,
    ignore_edits: bool,
    patience_ns: int,
) -> None:
    """Make the hosts match a DIRECTORY of `exchange init`, through ssh.

    It installs a new venue, rebuilds a lost host, and rolls out a release, settings or certificates
    host by host while the venue trades. It keeps a file that was edited on a host, deletes no data,
    and can be run again. The hosts need Debian with systemd, and root or sudo without a password.

    \b
    Examples:
      exchange install prod --wheel dist/lockstep_exchange-*.whl
      exchange install prod --dry-run
    """
    from cli.deployment.rollout import Rollout, RolloutOptions

    if no_start and move_stores:
        raise click.UsageError("--move-stores starts the services; restore first, and then move")
    if wheel:
        _check_wheel(wheel)
    names = [name.strip(" []").lower() for text in hosts for name in text.split(",")]
    options = RolloutOptions(
        only=list(dict.fromkeys(names)),
        wheel=wheel,
        patience_s=patience_ns / 1e9,
        restores=no_start,
        moves_stores=move_stores,
        is_forced=force,
        starts_empty_services=empty_services,
        ignores_edits=ignore_edits,
    )
    with _locked(directory), closing(Rollout(directory, options, click.echo)) as rollout:
        if dry_run:
            rollout.show_changes()
            return
        try:
            rollout.run()
        except KeyboardInterrupt:
            click.echo("\ninterrupted; run the same command again to finish", err=True)
            raise
    click.echo("installed; run it again to start" if no_start else "done; see `exctl doctor`")


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Two runs could restart two hosts at once."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise OperatorFault(f"`exchange install` is already at work on {directory}") from None
        yield
    finally:
        os.close(descriptor)


def _check_wheel(wheel: Path) -> None:
    import zipfile

    from exchange import __version__

    if not (wheel.match("lockstep_exchange-*-*.whl") and zipfile.is_zipfile(wheel)):
        raise click.UsageError(f"{wheel} is no lockstep_exchange-*.whl; `make wheel` builds one")
    if (version := wheel.name.split("-")[1]) != __version__:
        raise click.UsageError(
            f"{wheel} is release {version}, and this program {__version__}. The units come from "
            "the program, so install that wheel here first"
        )
