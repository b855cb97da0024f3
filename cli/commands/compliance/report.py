"""`exctl report`: regulatory reports."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from cli.commands.compliance.calls import (
    download,
    filter_options,
    only_member,
    only_symbol,
    out_option,
    output_file,
    timed_request,
)
from cli.framework.output import warn
from cli.framework.params import NUMBER
from cli.framework.verb import App, Verb, noun, with_app

report = noun("report", "Regulatory reports. The default period is today, UTC.")


def _add(kind: str, summary: str, example: str, *options: Any) -> None:
    @with_app
    def create(app: App, /, out: Path | None, **filters: Any) -> None:
        with output_file(out) as file:
            last = download(app, timed_request("CreateReport", kind=kind, **filters), file)
        for note in last.notes:
            warn(note)
        if out and str(out) != "-":
            result = {"file": str(out), "records": last.records}
            app.output.record(result, result)

    usage = f"{summary}\n\n\b\nExamples:\n  exctl report {kind} {example}"
    command = create
    for option in (out_option, *options):
        command = option(command)
    report.command(kind, cls=Verb, help=usage)(command)


def _profile(regulatory: str) -> Any:
    text = f"`regulatory` {regulatory}. Default: the setting reporting.profile."
    return click.option("--profile", type=click.Choice(["basic", "regulatory"]), help=text)


_add(
    "transactions",
    "MiFID transactions as auth.016 XML.",
    "--out trades.xml",
    filter_options,
    _profile("writes nothing if a content rule is broken"),
)
_add("orders", "MiFID order records as auth.113 XML.", "--out orders.xml", filter_options)
_add("lifecycle", "CAT-style order lifecycles as JSON lines.", "--member alice", filter_options)
_add(
    "execution-quality",
    "Rule 605 statistics as CSV.",
    "--from -30d",
    filter_options,
    _profile("has the categories and horizons of 2024"),
)
_add(
    "order-to-trade",
    "Order-to-trade ratios as CSV.",
    "--threshold 100",
    filter_options,
    click.option("--threshold", type=NUMBER, help="Minimum ratio by count."),
    _profile("counts executed orders per session, after RTS 9"),
)
_add(
    "large-positions",
    "Current large positions as CSV.",
    "--symbol ABC --threshold 10000",
    only_symbol,
    only_member,
    click.option("--threshold", type=NUMBER, help="Minimum size; default: 5% of open interest."),
)
_add("away-fills", "Fills at outside venues as CSV.", "--from -1d", filter_options)
