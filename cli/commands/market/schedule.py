"""`exctl schedule`: generate and load trading schedules (RULEBOOK R2)."""

from __future__ import annotations

import sys
import time
from datetime import datetime, tzinfo
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from cli.commands.market.halt import CLASSES, class_option, market_option
from cli.commands.market.schedule_file import LoadedSchedule, load, steps_of
from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import TABLE, enum_name, warn
from cli.framework.settings import require_rules
from cli.framework.times import DATE, LENGTH, show_span, show_time, zone_option
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option
from cli.inspection.trading_states import trading_states
from exchange.model.versions.rules_version import RULES_12

if TYPE_CHECKING:
    from exchange.api.v1.common_pb2 import SessionStep
    from exchange.client import AsyncClient
    from exchange.client.messages import Instrument
    from exchange.model.enums import AssetClass, Phase
    from exchange.schedule.document import ScheduleFile
    from exchange.schedule.templates import SchedulePlan

TEMPLATES = ("equity", "equity-extended", "crypto")
CLOCK = click.DateTime(["%H:%M", "%H:%M:%S"])
SUFFIX = ".days"  # of the request id of the day ends, the second of two commands
REQUEST_ID_MAX = 36

schedule = noun("schedule", "Manage trading schedules.")
no_day_ends_option = click.option(
    "--no-day-ends", is_flag=True, help="Leave the day ends of the market as they are."
)


@schedule.command("generate", cls=Verb)
@click.option("--calendar", default="", help="XNYS, XFRA ...; 24/7 for crypto.")
@click.option("--from", "first", type=DATE, required=True, help="First day, YYYY-MM-DD.")
@click.option("--to", "last", type=DATE, required=True, help="Last day, included.")
@click.option(
    "--template", type=click.Choice(TEMPLATES), help="Default: equity, or crypto for 24/7."
)
@click.option("--symbol", default="", help="Only for this instrument.")
@click.option("--asset-class", type=click.Choice(CLASSES), help="Only for this asset class.")
@click.option("--zone", help="Time zone. Default: the calendar's.")
@click.option(
    "--day-end", type=CLOCK, help="Local end of day. Default: the last step, or 00:00 for crypto."
)
@click.option(
    "--pre-open", "pre_open_ns", type=LENGTH, help="How long before the open the pre-open starts."
)
@click.option(
    "--opening-call",
    "opening_call_ns",
    type=LENGTH,
    help="Length of the opening auction; 0s = none.",
)
@click.option(
    "--closing-call",
    "closing_call_ns",
    type=LENGTH,
    help="Length of the closing auction; 0s = none.",
)
@click.option("--post-close", "post_close_ns", type=LENGTH, help="Length of the post-close phase.")
@click.option(
    "--midday-close", is_flag=True, help="Close for a midday break, which expires day orders."
)
@no_day_ends_option
@click.option("--out", type=click.Path(dir_okay=False, path_type=Path), help="*.toml or *.json.")
@with_app
def generate(app: App, /, out: Path | None, **asked: Any) -> None:
    """Generate a schedule file from a trading calendar, for `schedule set`.

    Without --out it prints TOML, or JSON with -o json. Calendars other than 24/7 need the extra
    lockstep-exchange[calendar].

    \b
    Examples:
      exctl schedule generate --calendar XNYS --from 2026-11-23 --to 2026-12-31 \\
          --asset-class equity --out nyse.toml
      exctl schedule generate --calendar XFRA --from 2026-03-27 --to 2026-03-30 --symbol ABC
      exctl schedule generate --template crypto --from 2026-03-01 --to 2026-12-31 \\
          --asset-class crypto --out crypto.json
    """
    from exchange.schedule.document import JSON, TOML, write_document
    from exchange.schedule.faults import ScheduleFault

    if asked["symbol"] and asked["asset_class"]:
        raise click.UsageError("pass --symbol or --asset-class, not both")
    try:
        document = _generated(asked)
    except ScheduleFault as fault:
        raise click.UsageError(str(fault)) from fault
    form = JSON if (out.suffix.lower() == ".json" if out else not app.output.is_table) else TOML
    text = write_document(document, form)
    if out is None:
        click.echo(text, nl=False)
        return
    try:
        out.write_text(text, "utf-8")
    except OSError as error:
        raise click.UsageError(f"{out}: {error.strerror}") from error
    told = {"file": str(out), "steps": len(document.steps)}
    told["day_ends"] = len(document.day_ends or ())
    app.output.record(told, told)


def _generated(asked: dict[str, Any]) -> ScheduleFile:
    from msgspec.structs import replace

    from exchange.schedule import generation
    from exchange.schedule.sessions import ALWAYS
    from exchange.schedule.templates import CRYPTO

    calendar = asked["calendar"] or (ALWAYS if asked["template"] == CRYPTO else "")
    if not calendar:
        raise click.UsageError("pass --calendar")
    template = asked["template"] or generation.usual_template(calendar)
    if template == CRYPTO:
        _refuse_lengths(asked)
    day_end: datetime | None = asked["day_end"]
    made = generation.generate(
        calendar,
        (asked["first"], asked["last"]),
        template,
        zone=asked["zone"] or "",
        day_end=day_end.time() if day_end else None,
        closes_for_break=asked["midday_close"],
        **{name: asked[name] for name in LENGTHS if asked[name] is not None},
    )
    return replace(
        made,
        day_ends=None if asked["no_day_ends"] else made.day_ends,
        symbol=asked["symbol"],
        asset_class=asked["asset_class"] or "",
    )


LENGTHS = ("pre_open_ns", "opening_call_ns", "closing_call_ns", "post_close_ns")


def _refuse_lengths(asked: dict[str, Any]) -> None:
    if asked["midday_close"] or any(asked[name] is not None for name in LENGTHS):
        raise click.UsageError("trading round the clock has no opening, no close and no calls")


@schedule.command("set", cls=Verb)
@click.argument("file", required=False, type=click.Path(allow_dash=True, dir_okay=False))
@click.option(
    "--step",
    "steps",
    multiple=True,
    metavar="TIME=PHASE[:CALL]",
    help="A step, instead of FILE; repeat in time order.",
)
@click.option("--symbol", default="", help="For this instrument, whatever the file says.")
@class_option
@market_option
@click.option("--skip-past", is_flag=True, help="Skip steps that are in the past.")
@no_day_ends_option
@click.option("--dry-run", is_flag=True, help="Validate without changing anything.")
@yes_option
@request_id_option
@with_app
def schedule_set(
    app: App,
    /,
    file: str | None,
    steps: tuple[str, ...],
    dry_run: bool,
    yes: bool,
    request_id: str | None,
    **asked: Any,
) -> None:
    """Replace the future steps of a schedule, and the day ends if the file has them.

    FILE is TOML or JSON as `schedule generate` writes it, or - for stdin. TIME needs a zone or an
    offset, or is relative (+10m). Overlapping steps, past steps and invalid phase transitions are
    refused. Day ends are sent after the steps, as a second command.

    \b
    Examples:
      exctl schedule set nyse.toml --dry-run
      exctl schedule set nyse.toml --skip-past --yes
      exctl schedule set --symbol ABC --step "2026-03-09 09:25 America/New_York=opening_auction:5m"
      exctl schedule set --symbol ABC --step +1m=closing_auction:30s --step +5m=closed
    """
    if bool(file) == bool(steps):
        raise click.UsageError("name a FILE, or --step once or more")
    now_ns = time.time_ns()
    document = load(file) if file else steps_of(steps)
    loaded = LoadedSchedule.of(document, now_ns, **asked)
    if document.template_sessions:
        loaded = LoadedSchedule.of(document, now_ns, app.run(_edition), **asked)
    met = app.run(lambda client: _judge(client, loaded, now_ns))
    for line in loaded.misfits(met.phases, now_ns):
        warn(line)
    summary = loaded.summary(dry_run=dry_run)
    if dry_run:
        app.output.record(summary, summary)
        return
    if not loaded.symbol or loaded.ends is not None:
        word = loaded.scope_name if loaded.ends is None else "market"
        confirm(loaded.impact(len(met.phases), met.day_ends), word, yes=yes)
    app.run(lambda client: _send(client, loaded, request_id))
    app.output.record(summary, summary)


class ScheduleImpact(NamedTuple):
    """The present state that a new trading schedule meets: instruments' phases and day ends."""

    phases: dict[str, Phase]
    day_ends: int


async def _edition(client: AsyncClient) -> str:
    """The venue's edition, as far as sessions depend on it. An old node cannot be asked."""
    from exchange.model.venue.editions import EDITIONS, NEWEST_EDITION, implied_edition

    version = await client.rules_version()
    if version < RULES_12:
        return implied_edition(version)
    edition = (await client.get_edition()).edition
    return edition if edition in EDITIONS else NEWEST_EDITION


async def _listed(client: AsyncClient) -> list[Instrument]:
    """The instruments that may have a schedule."""
    listed = await client.list_instruments()
    return [row for row in listed if enum_name(row, "status") != "retired"]


async def _judge(client: AsyncClient, loaded: LoadedSchedule, now_ns: int) -> ScheduleImpact:
    """End the command if the exchange would refuse the schedule, or no instrument is in scope."""
    from exchange.model.enums import Phase

    if loaded.sessions:
        await require_rules(client, RULES_12, "a schedule with sessions")
    symbols = [loaded.symbol]
    if not loaded.symbol:
        listed = await _listed(client)
        symbols = [row.symbol for row in listed if loaded.is_for(enum_name(row, "asset_class"))]
    if not symbols:
        warn(f"NO_INSTRUMENT: {loaded.scope_name} has no active instruments")
        sys.exit(exit_codes.REFUSED)
    found = await trading_states(client, symbols)
    states = [state for _, state in found]
    loaded.judge(now_ns, max(state.rules.random_end_max_ns for state in states))
    phases = {symbol: Phase(state.phase) for symbol, state in found}
    return ScheduleImpact(phases, len(states[0].day_ends_ns))


async def _send(client: AsyncClient, loaded: LoadedSchedule, request_id: str | None) -> None:
    plan: SchedulePlan = loaded.plan
    second = None
    if request_id is not None and loaded.ends is not None:
        second = request_id + SUFFIX
        if len(second) > REQUEST_ID_MAX:
            raise click.UsageError(
                f"--request-id may have {REQUEST_ID_MAX - len(SUFFIX)} characters here: the day "
                f"ends are a command of their own, under the same id with {SUFFIX}"
            )
    await client.set_schedule(
        plan.steps,
        symbol=loaded.symbol,
        asset_class=loaded.asset_class,
        request_id=request_id,
        sessions=loaded.sessions,
    )
    if loaded.ends is not None:
        await client.set_day_ends(loaded.ends, request_id=second)


@schedule.command("show", cls=Verb)
@click.argument("symbol")
@zone_option
@with_app
def schedule_show(app: App, symbol: str, zone: tzinfo) -> None:
    """Show an instrument's scheduled steps and sessions, and the market's day ends.

    \b
    Examples:
      exctl schedule show ABC
      exctl schedule show ABC --zone America/New_York
    """
    told = app.run(lambda client: client.trading_state(symbol))
    if not app.output.is_table:
        app.output.record(told, {})
        return
    rows = [
        (step.ts_ns, enum_name(step, "phase"), show_span(step.call_ns) if step.call_ns else "")
        for step in told.steps
    ]
    rows += [(one.ts_ns, f"({_session_text(one)})", "") for one in told.sessions]
    rows += [(ns, "(day end)", "") for ns in told.day_ends_ns]
    app.output.table(
        ["time", "phase", "call"],
        [[show_time(ns, zone), name, call] for ns, name, call in sorted(rows, key=lambda r: r[0])],
    )


def _session_text(session: SessionStep) -> str:
    words = ["extended session" if session.is_extended else "regular session"]
    if (factor := session.band_percent / 100) != 1:
        words.append(f"bands x{factor:g}" if factor else "no bands")
    if session.no_cancels:
        words.append("no cancels in a call")
    return ", ".join(words)


@schedule.command("session", cls=Verb)
@click.argument("symbol")
@zone_option
@with_app
def schedule_session(app: App, symbol: str, zone: tzinfo) -> None:
    """Show an instrument's present trading session and the next one. Traders may ask too.

    \b
    Examples:
      exctl schedule session ABC
    """
    answer = app.run(lambda client: client.trading_session(symbol))
    cells = {"now": _session_text(answer.current)}
    if answer.HasField("next"):
        cells |= {"until": show_time(answer.next.ts_ns, zone), "then": _session_text(answer.next)}
    app.output.record(answer, cells)


@schedule.command("list", cls=Verb)
@click.option(
    "--ends-within", "span_ns", type=LENGTH, help="Only schedules that end within this time."
)
@zone_option
@with_app
def schedule_list(app: App, span_ns: int | None, zone: tzinfo) -> None:
    """Show when each instrument's schedule runs out. After that it no longer opens by itself.

    For a nightly check, --ends-within exits with 5 if any schedule ends that soon or a closed
    instrument has none.

    \b
    Examples:
      exctl schedule list
      exctl schedule list --ends-within 7d
    """
    from exchange.model.enums import Phase

    async def read(client: AsyncClient) -> list[tuple[str, Any]]:
        return await trading_states(client, [row.symbol for row in await _listed(client)])

    found = app.run(read)
    day_ends = sorted({ns for _, state in found for ns in state.day_ends_ns})
    if span_ns is not None:
        until_ns = time.time_ns() + span_ns
        shut = {Phase.CLOSED.value, Phase.POST_CLOSE.value}
        found = [
            (symbol, state)
            for symbol, state in found
            if (state.steps[-1].ts_ns <= until_ns if state.steps else state.phase in shut)
        ]
    rows = [
        {
            "symbol": symbol,
            "phase": enum_name(state, "phase"),
            "steps": len(state.steps),
            "next": enum_name(state.steps[0], "phase") if state.steps else "",
            "at": show_time(state.steps[0].ts_ns if state.steps else 0, zone),
            "ends": show_time(state.steps[-1].ts_ns if state.steps else 0, zone),
        }
        for symbol, state in found
    ]
    app.output.items("schedules", rows)
    if day_ends and app.output.form == TABLE:
        first, last = show_time(day_ends[0], zone), show_time(day_ends[-1], zone)
        app.output.note(f"day ends: {len(day_ends)}, next {first}, last {last}")
    sys.exit(exit_codes.UNHEALTHY if span_ns is not None and rows else exit_codes.OK)


@schedule.command("clear", cls=Verb)
@click.argument("symbol", default="")
@class_option
@market_option
@click.option("--day-ends", is_flag=True, help="Also remove the market's day ends.")
@yes_option
@request_id_option
@with_app
def schedule_clear(
    app: App,
    symbol: str,
    asset_class: str | None,
    market: bool,
    day_ends: bool,
    yes: bool,
    request_id: str | None,
) -> None:
    """Remove the schedule of an instrument, an asset class or the market.

    \b
    Examples:
      exctl schedule clear ABC --yes
      exctl schedule clear --market --day-ends --yes
    """
    from exchange.model.enums import AssetClass

    if bool(symbol) + bool(asset_class) + market != 1:
        raise click.UsageError("name one of SYMBOL, --asset-class or --market")
    scope = symbol or asset_class or "market"
    kind: AssetClass | None = AssetClass[asset_class.upper()] if asset_class else None
    confirm(f"drops the schedule of {scope}{' and the day ends' * day_ends}", scope, yes=yes)
    if day_ends and request_id is not None and len(request_id + SUFFIX) > REQUEST_ID_MAX:
        raise click.UsageError(f"--request-id may have {REQUEST_ID_MAX - len(SUFFIX)} characters")

    async def work(client: AsyncClient) -> None:
        await client.set_schedule([], symbol=symbol, asset_class=kind, request_id=request_id)
        if day_ends:
            second = request_id + SUFFIX if request_id is not None else None
            await client.set_day_ends([], request_id=second)

    app.run(work)
    told = {"cleared": scope, "day_ends": "cleared" if day_ends else "kept"}
    app.output.record(told, told)
