"""`exctl journal`: the log of a data directory, offline."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, with_app
from cli.inspection.offline import data_directory_errors, data_option, journal_of, storage_errors
from cli.inspection.ownership import keeping_owner
from exchange.files.safe_text import key_values

if TYPE_CHECKING:
    from storage.data_directory import DataDirectory
    from storage.verify import VerifyReport

LOG_INDEX_MAX = (1 << 63) - 1

journal = noun("journal", "Inspect and maintain a data directory's log.")


@journal.command("verify", cls=Verb)
@data_option
@click.option("--quiet", is_flag=True, help="Do not show progress.")
@with_app
def verify(app: App, data: Path, quiet: bool) -> None:
    """Check every byte of a data directory: log, snapshots, events, quarantine, archive, register.

    Works while the node runs and changes nothing. Exit status 5 if something is damaged; each
    damaged place is named.

    \b
    Examples:
      exctl journal verify --data ./var/data/nodes/n1/data
      exctl -o json journal verify --data ./var/data/nodes/n1/data
    """
    from cli.inspection.register_check import is_arbiter, of_arbiter, with_register
    from storage.verify import verify as check

    def progress(stage: str, done: int, total: int) -> None:
        click.echo(f"\r{stage}: {done} of {total} ", err=True, nl=False)

    show_progress = not quiet and sys.stderr.isatty()
    if is_arbiter(data):
        report = of_arbiter(data)
    else:
        with data_directory_errors(data):
            report = with_register(check(data, progress=progress if show_progress else None))
    if show_progress:
        click.echo(err=True)
    write_report(app, report)
    sys.exit(exit_codes.OK if report.ok else exit_codes.UNHEALTHY)


def write_report(app: App, report: VerifyReport) -> None:
    """Print what the verification found."""
    from dataclasses import asdict

    facts: dict[str, Any] = {
        "path": str(report.path),
        "ok": report.ok,
        "faults": [asdict(fault) for fault in report.faults],
        "notes": list(report.notes),
        "skipped": list(report.skipped),
        "facts": report.facts,
    }
    cells: dict[str, object] = {"path": report.path, **report.facts}
    for fault in report.faults:
        warn(f"damaged: {fault}")
    for note in report.notes:
        warn(note)
    if report.skipped:
        warn(f"skipped because of earlier errors: {', '.join(report.skipped)}")
    cells["verdict"] = "sound" if report.ok else f"DAMAGED: {len(report.faults)} faults"
    app.output.record(facts, cells)


@journal.command("dump", cls=Verb)
@click.argument("files", nargs=-1, type=click.Path(exists=True, dir_okay=False, path_type=Path))
@data_option
@click.option("--from", "first", type=Whole(1), help="First log index.")
@click.option("--to", "last", type=Whole(1), help="Last log index, inclusive.")
@with_app
def dump(
    app: App, files: tuple[Path, ...], data: Path, first: int | None, last: int | None
) -> None:
    """Print the log, one command per line. Works while the node runs.

    Starts in the data directory's archive, if there is one. Give FILES to read archived or
    quarantined segments instead. Exits with 5 at the first damaged entry.

    \b
    Examples:
      exctl journal dump --data ./var/data/nodes/n1/data --from 100 --to 120
      exctl -o jsonl journal dump --data ./var/data/nodes/n1/data
      exctl journal dump /mnt/archive/log-1-96000.gz
    """
    start, stop = first or 1, (last or LOG_INDEX_MAX) + 1
    if files:
        _write_entries(app, _entries_of(files, start, stop))
        return
    from storage.archive import scan_all
    from storage.data_directory import archive_path

    with journal_of(data) as log:
        stop = min(stop, log.last_index + 1)
        _write_entries(app, _whole(scan_all(log, archive_path(data), start, stop), start, stop))


@journal.command("prune", cls=Verb)
@data_option
@click.option("--days", type=Whole(1), help="Days to keep, counted from the newest entry.")
@click.option("--skip-damaged", is_flag=True, help="Set damaged entries aside, and stop there.")
@click.option("--dry-run", is_flag=True, help="Only show what would be archived.")
@click.option("--yes", is_flag=True, help="Confirm without asking.")
@with_app
def prune(
    app: App, data: Path, days: int | None, dry_run: bool, yes: bool, *, skip_damaged: bool = False
) -> None:
    """Archive the oldest log entries and free their disk space. The node must be stopped.

    Without --days, every entry that no snapshot needs moves to DATA/archive; move those files
    elsewhere or make the directory a link. Their events can no longer be queried. A running node
    prunes itself if [retention] is configured.

    A damaged entry stops pruning. If no node has a copy, --skip-damaged prunes just past the last
    such entry, and keeps the events for services that have not read them. The archive then has a
    gap, so services can no longer be rebuilt from it.

    \b
    Examples:
      exctl journal prune --data ./var/data/nodes/n1/data --dry-run
      exctl journal prune --data ./var/data/nodes/n1/data --days 30 --yes
    """
    from exchange.config.node_config import RetentionConfig
    from exchange.node.data.retention import damaged_before, first_kept, first_needed
    from storage.archive import archive_log
    from storage.archive import prune as remove
    from storage.data_directory import DataDirectory

    with (
        data_directory_errors(data),
        keeping_owner(data),
        DataDirectory.open(data, create=False) as opened,
    ):
        first, last = opened.journal.first_index, opened.journal.last_index
        if days is None:
            kept = first_needed(opened)
        else:
            kept = first_kept(opened, RetentionConfig(days=days))
        damaged = damaged_before(opened, kept) if skip_damaged else []
        if damaged:
            kept = damaged[-1] + 2
            warn(f"damaged entries: {len(damaged)}, from {damaged[0]} to {damaged[-1]}")
        elif skip_damaged:
            warn(f"no damage to skip before entry {kept}, and later entries are still needed")
            kept = first
        went = kept - first
        if not opened.snapshots.oldest_index:
            warn("pruning needs a snapshot: run `exctl snapshot create` on the node")
        if went and not dry_run:
            impact = f"moves entries {first} to {kept - 1} of {data} to {opened.archive_path}"
            if damaged:
                impact += ", with a gap: services can no longer be rebuilt from that archive"
            confirm(impact, data.resolve().name, yes=yes)
            # No replay can make the events of a gap again, and a service may not have read them.
            steps = (
                archive_log(opened, kept, skip_damaged=True) if damaged else remove(opened, kept)
            )
            for _ in steps:
                _give_back(opened)
        facts = {"data": str(data), "entries": went, "first_index": kept, "last_index": last}
    if skip_damaged:
        facts["damaged"] = damaged
    verb = "would go" if dry_run else "archived"
    app.output.record(
        {**facts, "dry_run": dry_run}, {verb: f"{went} entries", "kept": f"{kept} to {last}"}
    )


@journal.command("upgrade", cls=Verb)
@data_option
@click.option("--yes", is_flag=True, help="Confirm without asking.")
@with_app
def upgrade(app: App, data: Path, yes: bool) -> None:
    """Migrate a stopped node's data directory from a rules version older than 8.

    For later versions, use `exctl cluster upgrade`. The log must end with a snapshot: on the old
    build, stop trading, run `exctl snapshot create` and stop the node. Do this for every node.
    Members, orders, positions and money are kept, and the old log moves to DATA/archive.

    \b
    Examples:
      exctl journal upgrade --data ./var/data/nodes/n1/data
    """
    from exchange.model.versions.engine_version import ENGINE_VERSION
    from exchange.node.data.open_data import has_own_rules
    from exchange.node.data.rules_migration import upgrade as go_on
    from storage.data_directory import DataDirectory

    impact = f"the log of {data} is archived; no downgrade is possible afterwards"
    with (
        data_directory_errors(data),
        keeping_owner(data),
        DataDirectory.open(data, create=False) as opened,
    ):
        if not has_own_rules(opened):
            confirm(impact, data.resolve().name, yes=yes)
        done = go_on(opened)
        last = opened.journal.last_index
    facts = {
        "data": str(data),
        "former_engine_version": done.former_version,
        "engine_version": str(ENGINE_VERSION),
        "entries": done.entries,
        "last_index": last,
    }
    rules = f"{done.former_version or 'unknown'} -> {ENGINE_VERSION}"
    cells = {"rules": rules, "archived": f"{done.entries} entries", "goes on after": last}
    app.output.record(facts, cells)


@journal.command("rebuild-index", cls=Verb)
@data_option
@click.option("--yes", is_flag=True, help="Confirm without asking.")
@with_app
def rebuild_index(app: App, data: Path, yes: bool) -> None:
    """Move a damaged index aside so that the next start rebuilds it from the log.

    The index holds snapshots and events, all derived from the log. Nothing is deleted. The node
    must be stopped and the log must still start at entry 1.

    \b
    Examples:
      exctl journal rebuild-index --data ./var/data/nodes/n1/data
    """
    from storage.index_reset import reset_index

    impact = f"sets the index of {data} aside; the next start replays the log"
    with data_directory_errors(data), keeping_owner(data):
        confirm(impact, data.resolve().name, yes=yes)
        aside = reset_index(data)
    app.output.record({"data": str(data), "set_aside": str(aside)}, {"set aside": aside})


@journal.command("accept-loss", cls=Verb)
@data_option
@click.option("--yes", is_flag=True, help="Confirm without asking.")
@with_app
def accept_loss(app: App, data: Path, yes: bool) -> None:
    """Let a stopped node go on without damaged entries that no other node can supply.

    It first rewrites damaged pages, and stops there if the node can then start. Otherwise it asks,
    because acknowledged orders may be lost. The log is cut before the first damaged entry that
    recovery needs, and what follows is kept in log/entries-*.damaged. The node then starts a new
    history with the market halted, as after a restore. Run it on one in-sync node only, such as
    the last primary, after all nodes that are left have had time to repair each other.

    \b
    Examples:
      exctl journal accept-loss --data ./var/data/nodes/n1/data
    """
    from exchange.node.repair import accept_loss as repair

    def ask(loss: str) -> None:
        impact = f"gives up {loss} in {data}, which may hold acknowledged orders"
        confirm(impact, data.resolve().name, yes=yes)

    with data_directory_errors(data), keeping_owner(data):
        last, forks, last_damaged = repair.accept_loss(data, ask)
    outcome = "nothing was lost"
    if last_damaged:
        outcome = "the market's state is whole, but the log is not"
        warn(
            f"old entries stay damaged; the last is {last_damaged}. Unless another node has them, "
            f"run `exctl journal prune --data {data} --skip-damaged`"
        )
    if forks:
        outcome = "a new history, with the market halted"
    facts = {"data": str(data), "last_index": last, "new_history": forks}
    app.output.record(facts, {"goes on after": last, "outcome": outcome})


def _give_back(opened: DataDirectory) -> None:
    try:
        opened.give_back()
    except OSError as error:
        warn(f"the freed space will be reused, but the file could not shrink: {error}")


def _entries_of(files: Sequence[Path], start: int, stop: int) -> Iterator[tuple[int, bytes]]:
    """Entries of single files, in the order in which they were named."""
    from storage.segment import read_segment

    for file in files:
        with storage_errors():
            entries = read_segment(file).entries
        yield from ((index, raw) for index, raw in entries if start <= index < stop)


def _whole(
    entries: Iterable[tuple[int, bytes]], start: int, stop: int
) -> Iterator[tuple[int, bytes]]:
    """Pass the entries on, and warn of each gap between `start` and `stop`."""

    def warn_of_gap(index: int) -> None:
        if index > start:
            warn(f"entries {start} to {index - 1} are not here: neither in the log nor its archive")

    for index, raw in entries:
        warn_of_gap(index)
        yield index, raw
        start = index + 1
    warn_of_gap(stop)


def _write_entries(app: App, entries: Iterable[tuple[int, bytes]]) -> None:
    if app.output.form == "json":
        rows = [row for index, raw in entries for row in _rows(index, raw)]
        app.output.record({"commands": rows}, {})
        return
    for index, raw in entries:
        for row in _rows(index, raw):
            app.output.item(row, _line(row))


def _rows(index: int, raw: bytes) -> Iterator[dict[str, Any]]:
    """One row a command; one without a command for an entry that only moves time."""
    import msgspec

    from exchange.model.command import CommandKind
    from exchange.model.layout import CodecError
    from exchange.model.wire.codec import command_records, decode_command, decode_entry_head

    try:
        head = decode_entry_head(raw)
        records = command_records(raw)
    except CodecError as error:
        warn(f"damaged: log index {index}: {error}")
        sys.exit(exit_codes.UNHEALTHY)
    place = {"log_index": index, "epoch": head.epoch, "ts_ns": str(head.ts_ns)}
    if not records:
        yield {**place, "command_no": None, "kind": "TIME_ONLY"}
    for number, record in enumerate(records):
        row = {**place, "command_no": number, "session_id": record.session_id}
        try:
            command = decode_command(record)
        except CodecError as error:
            yield {**row, "kind": record.kind, "undecodable": str(error)}
            continue
        content = msgspec.to_builtins(command, str_keys=True)
        yield {**row, "kind": CommandKind(record.kind).name, "command": content}


def _line(row: dict[str, Any]) -> str:
    content = row.get("command", {})
    rest = key_values(content)
    if "undecodable" in row:
        rest = row["undecodable"]
    return f"{row['log_index']}.{row['command_no']} {row['ts_ns']} {row['kind']} {rest}".rstrip()
