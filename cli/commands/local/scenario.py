"""`exchange scenario`: run scenario files against the engines, offline."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.framework.params import EDITION, RULES
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import REFERENCE
from exchange.errors import InvariantViolation, OperatorFault
from exchange.files.text import replace_text
from exchange.scenario import Difference, ScenarioResult, parse, run

NATIVE = "native"
BOTH = "both"
ENGINE_STOPPED = 70
"""Exit status where an engine found its own state broken, as a node's is (`exit_codes.py`)."""

_BOM = "\ufeff"


@click.group(context_settings={"help_option_names": ["-h", "--help"]})
def scenario() -> None:
    """Run market scenarios offline: no node, no network, no data directory."""


@scenario.command("run")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--engine",
    type=click.Choice([REFERENCE, NATIVE, BOTH]),
    default=REFERENCE,
    show_default=True,
    help="Engine to run; with `both` they must agree byte for byte.",
)
@click.option("--rewrite", is_flag=True, help="Replace the expectations with the actual results.")
@click.option(
    "--edition",
    type=EDITION,
    help="Selects trading defaults and rules: else that of a file's `venue` line, or version 12.",
)
@click.option("--rules", type=RULES, help="Run this rules version instead of the edition's.")
def run_command(
    files: tuple[Path, ...],
    engine: str,
    rewrite: bool,
    *,
    edition: str | None = None,
    rules: int | None = None,
) -> None:
    """Run scenario FILES and compare the results with their expectations.

    Exit status: 0 all passed; 1 a difference, shown with its line; 2 a file is unreadable,
    malformed or unsupported; 70 an engine invariant failed. --rewrite writes differences into the
    file instead of failing, so review the change.

    \b
    Examples:
      exchange scenario run --rules 13 tests/scenarios/*.txt
      exchange scenario run --rewrite my_scenario.txt
    """
    names = _engine_names(engine)
    worst = exit_codes.OK
    for path in files:
        try:
            text = _read(path)
            outcome = run(parse(str(path), text), names, edition=edition, rules=rules)
            if rewrite and outcome.text != text:
                _write(path, outcome.text)
        except OperatorFault as fault:
            click.echo(f"exchange: {fault}", err=True)
            worst = exit_codes.USAGE
            continue
        except InvariantViolation as broken:
            click.echo(f"exchange: {path}: {broken}", err=True)
            sys.exit(ENGINE_STOPPED)
        worst = max(worst, _report(path, outcome, rewrite=rewrite))
    sys.exit(worst)


def _engine_names(engine: str) -> tuple[str, ...]:
    wanted = {REFERENCE: (REFERENCE,), NATIVE: (NATIVE,), BOTH: (REFERENCE, NATIVE)}[engine]
    missing = [name for name in wanted if name not in BUILT_ENGINES]
    if missing:
        raise click.UsageError(
            f"--engine {engine}: no {missing[0]} engine is built in this installation;"
            f" there are: {', '.join(BUILT_ENGINES)}"
        )
    return wanted


def _read(path: Path) -> str:
    try:
        return path.read_bytes().decode("utf-8").removeprefix(_BOM)
    except UnicodeDecodeError as error:
        raise OperatorFault(f"{path}: not a text in UTF-8 (byte {error.start})") from error
    except OSError as error:
        raise OperatorFault(f"{path}: cannot be read: {error.strerror}") from error


def _write(path: Path, text: str) -> None:
    """Replace a file's text atomically."""
    try:
        replace_text(path, text)
    except OSError as error:
        raise OperatorFault(f"{path}: cannot be written: {error.strerror}") from error


def _report(path: Path, outcome: ScenarioResult, *, rewrite: bool) -> int:
    """Print the outcome of one file; its exit status."""
    if not outcome.differences:
        click.echo(f"{path}: {outcome.command_count} commands, all hold")
        return exit_codes.OK
    for difference in outcome.differences:
        _show(path, difference)
    count = len(outcome.differences)
    # What no line of a file can express (the digests differ) stays a difference.
    lasting = [one for one in outcome.differences if not one.rewritable]
    if rewrite:
        click.echo(f"{path}: {count - len(lasting)} differences written into the file")
        return exit_codes.REFUSED if lasting else exit_codes.OK
    click.echo(f"{path}: {outcome.command_count} commands, {count} differences")
    return exit_codes.REFUSED


def _show(path: Path, difference: Difference) -> None:
    click.echo(f"{path}:{difference.line_no}: {difference.text}")
    for line in difference.expected:
        click.echo(f"  expected  {line}")
    for line in difference.actual:
        click.echo(f"  actual    {line}")
