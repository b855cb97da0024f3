"""`exctl latency` and `exctl fairness`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from cli.framework.output import TABLE
from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, with_app

if TYPE_CHECKING:
    from collections.abc import Sequence

    from exchange.api.v1.latency_service_pb2 import FairnessSettings, LatencyHistogram

SPEED_BUMP_US = 350
MICROSECONDS = Whole(0, 100_000)
BAR_WIDTH = 40
FIGURES = ("min_us", "mean_us", "p50_us", "p99_us", "p999_us", "max_us")

fairness = noun("fairness", "Speed bump, batch window and delay per member.")


@click.command("latency", cls=Verb)
@click.option("--histogram", is_flag=True, help="Show the buckets of each stage.")
@with_app
def latency(app: App, histogram: bool) -> None:
    """Show where orders, replaces and cancels spend their time in the primary.

    A second table counts the waits of over 1 ms in its native loop, by cause.

    \b
    Examples:
      exctl latency
      exctl latency --histogram
    """
    found = app.call("GetLatency")
    if histogram and app.output.is_table:
        rows = [
            (stage.name, one.up_to_us, one.count, "#" * (BAR_WIDTH * one.count // stage.count))
            for stage in found.stages
            for one in stage.buckets
        ]
        app.output.table(("stage", "up to us", "commands", "share"), rows)
    else:
        _show(app, found, "stage", found.stages)
    stalls = [
        (row.name, row.count, round(row.count * row.mean_us), round(row.p99_us), round(row.max_us))
        for row in found.stalls
        if row.count
    ]
    if stalls and app.output.form == TABLE:  # CSV can have only one table
        app.output.table(("stall", "count", "total us", "p99 us", "max us"), stalls)


@fairness.command("report", cls=Verb)
@with_app
def report(app: App) -> None:
    """Show each member's delay from arrival to sequencing, under the present settings.

    \b
    Examples:
      exctl fairness report
    """
    found = app.call("GetFairness")
    _show(app, found, "member", found.members)
    if app.output.is_table:
        app.output.note(", ".join(map(": ".join, _cells(found.settings).items())))


@fairness.command("set", cls=Verb)
@click.option("--speed-bump/--no-speed-bump", default=None, help="Delay orders by 350 us.")
@click.option("--speed-bump-us", type=MICROSECONDS, help="Delay orders by this much; 0 = off.")
@click.option("--exempt-cancels/--delay-cancels", default=None, help="Let cancels skip the delay.")
@click.option("--batch-window-us", type=MICROSECONDS, help="Longest random window; 0 = off.")
@with_app
def set_fairness(app: App, /, speed_bump: bool | None, **settings: int | None) -> None:
    """Change the delays for all members and protocols. Other settings stay.

    \b
    Examples:
      exctl fairness set --speed-bump --exempt-cancels
      exctl fairness set --no-speed-bump --batch-window-us 3000
    """
    given = {name: value for name, value in settings.items() if value is not None}
    if speed_bump is not None:
        delay_us = given.setdefault("speed_bump_us", SPEED_BUMP_US * speed_bump)
        if bool(delay_us) != speed_bump:
            raise click.UsageError(f"--speed-bump-us {delay_us} contradicts the flag; give one")
    if not given:
        raise click.UsageError("give --speed-bump, --exempt-cancels or --batch-window-us")
    done = app.call("SetFairness", settings=given)
    app.output.record(done, _cells(done.settings))


def _show(app: App, found: Any, subject: str, rows: Sequence[LatencyHistogram]) -> None:
    if not app.output.is_table:
        app.output.record(found, {})
        return
    app.output.table(
        (subject, "commands", *(name.replace("_", " ") for name in FIGURES)),
        [(row.name, row.count, *(round(getattr(row, name)) for name in FIGURES)) for row in rows],
    )
    app.output.note(f"since {found.start_time.ToDatetime():%Y-%m-%d %H:%M:%S} UTC")


def _cells(settings: FairnessSettings) -> dict[str, str]:
    bump, window = settings.speed_bump_us, settings.batch_window_us
    return {
        "speed bump": f"{bump} us" if bump else "off",
        "batch window": f"{window // 2} to {window} us" if window else "off",
        "cancels exempt": "yes" if settings.exempt_cancels else "no",
    }
