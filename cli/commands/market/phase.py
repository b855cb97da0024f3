"""`exctl phase`: the trading phase of instruments, and the end of the trading day (RULEBOOK R2)."""

from __future__ import annotations

import asyncio
import sys
import time
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import enum_name, warn
from cli.framework.times import LENGTH, MOMENT, show_time
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option
from cli.inspection.valuations import ex_date_notice
from exchange.model.notation.spelling import suggestion

if TYPE_CHECKING:
    from exchange.client import AsyncClient

PHASES = (
    "closed",
    "pre_open",
    "opening_auction",
    "continuous",
    "closing_auction",
    "post_close",
    "volatility_auction",
    "halted",
)
POLL_S = 0.1
ANSWER_S = 1.0
"""So long an exchange may take to answer while one waits, however short the wait is."""

SOON_NS = 1_000_000_000
"""A day end lies in the future of the log when its command gets there."""

phase_argument = click.argument("phase", type=click.Choice(PHASES, case_sensitive=False))
phase = noun("phase", "Manage trading phases and end the day.")


@phase.command("set", cls=Verb)
@click.argument("symbol")
@phase_argument
@yes_option
@request_id_option
@with_app
def phase_set(app: App, symbol: str, phase: str, yes: bool, request_id: str | None) -> None:
    """Move an instrument to a phase. Leaving an auction call uncrosses it.

    Closing expires day orders, so it asks for confirmation.

    \b
    Examples:
      exctl phase set ABC opening_auction
      exctl phase set ABC continuous
      exctl phase set ABC closed --yes
    """
    from exchange.client import RefusedError
    from exchange.model.enums import Phase

    async def expiring(client: AsyncClient) -> int:
        try:
            return (await client.close_session(symbol, validate_only=True)).canceled_count
        except RefusedError:  # closed already, perhaps by this request_id: the command tells
            return 0

    wanted = Phase[phase.upper()]
    if wanted == Phase.CLOSED:
        confirm(f"closes {symbol}; up to {app.run(expiring)} orders expire", symbol, yes=yes)

    async def work(client: AsyncClient) -> None:
        told = await client.set_phase(symbol, wanted, request_id=request_id)
        app.output.record(told, {"symbol": symbol, "phase": phase.lower()})

    app.run(work)


@phase.command("show", cls=Verb)
@click.argument("symbols", nargs=-1, metavar="[SYMBOL]...")
@with_app
def phase_show(app: App, symbols: tuple[str, ...]) -> None:
    """Show trading phases, by default of all instruments.

    \b
    Examples:
      exctl phase show
      exctl phase show ABC XYZ
    """
    found = app.run(lambda client: client.list_instruments())
    unknown = set(symbols) - {row.symbol for row in found}
    if unknown:
        names = ", ".join(map(repr, sorted(unknown)))
        hint = suggestion(min(unknown), (row.symbol for row in found))
        warn(f"UNKNOWN_SYMBOL: there is no instrument {names}{hint}")
        sys.exit(exit_codes.REFUSED)
    rows = [row for row in found if not symbols or row.symbol in symbols]
    app.output.rows(
        "instruments",
        rows,
        {
            "symbol": lambda row: row.symbol,
            "class": lambda row: enum_name(row, "asset_class"),
            "status": lambda row: enum_name(row, "status"),
            "phase": lambda row: enum_name(row, "phase"),
        },
    )
    if held := app.run(lambda client: ex_date_notice(client, symbols)):
        warn(held)


@phase.command("wait", cls=Verb)
@click.argument("symbol")
@phase_argument
@click.option(
    "--for", "span_ns", type=LENGTH, default="60s", show_default=True, help="Maximum wait."
)
@with_app
def phase_wait(app: App, symbol: str, phase: str, span_ns: int) -> None:
    """Wait until an instrument reaches a phase.

    Exits with 1 on timeout, or with 3 if the exchange is still unreachable by then.

    \b
    Example:
      exctl phase wait ABC continuous --for 6m
    """
    from exchange.client import ClientError, OverloadedError, UnavailableError
    from exchange.model.enums import Phase

    wanted = Phase[phase.upper()]
    deadline = time.monotonic() + span_ns / 1e9

    async def work(client: AsyncClient) -> bool:
        missed: ClientError | None = None
        while True:
            try:
                told = await client.trading_state(symbol)
            except (UnavailableError, OverloadedError) as error:
                if time.monotonic() >= deadline:
                    raise
                if missed is None:
                    warn(f"not yet: {error.message}")
                missed = error
            else:
                missed = None
                if told.phase == wanted.value or time.monotonic() >= deadline:
                    app.output.record(told, {"symbol": symbol, "phase": enum_name(told, "phase")})
                    return told.phase == wanted.value
            await asyncio.sleep(POLL_S)

    async def within_the_span() -> bool:
        async with app.connection.client(timeout_s=ANSWER_S) as client:
            return await work(client)

    if not app.drive(within_the_span):
        warn(f"{symbol} is not in {phase.lower()} yet")
        sys.exit(exit_codes.REFUSED)


@phase.command("end-day", cls=Verb)
@click.option(
    "--at", "at_ns", type=MOMENT, show_default="a second from now", help="When the day ends."
)
@yes_option
@request_id_option
@with_app
def end_day(app: App, at_ns: int | None, yes: bool, request_id: str | None) -> None:
    """End the trading day without closing the market, for 24/7 trading.

    Day orders expire and closing prices become reference prices. Scheduled day ends are kept. To
    close the instruments as well, use `exctl session close`.

    \b
    Examples:
      exctl phase end-day --yes
      exctl phase end-day --at "2026-03-09 17:00 America/New_York"
    """
    if at_ns is not None and at_ns <= time.time_ns():
        raise click.UsageError(f"{show_time(at_ns)} is in the past")

    async def foresee(client: AsyncClient) -> tuple[int, list[int]]:
        count = (await client.close_session("", validate_only=True)).canceled_count
        instruments = await client.list_instruments()
        if not instruments:
            raise click.UsageError("there is no instrument yet, so no trading day to end")
        told = await client.trading_state(instruments[0].symbol)
        return count, list(told.day_ends_ns)

    count, planned = app.run(foresee)
    when = "now" if at_ns is None else f"at {show_time(at_ns)}"
    confirm(f"the trading day ends {when}; up to {count} orders expire", "market", yes=yes)
    now_ns = time.time_ns()  # whoever was asked took a while
    end_ns = now_ns + SOON_NS if at_ns is None else at_ns
    ends = sorted({end_ns, *(planned_ns for planned_ns in planned if planned_ns > now_ns)})

    async def work(client: AsyncClient) -> None:
        told = await client.set_day_ends(ends, request_id=request_id)
        if at_ns is None:  # or a script's next order would expire with the old day
            await asyncio.sleep((end_ns - time.time_ns()) / 1e9)
        app.output.record(told, {"day ends": show_time(end_ns), "scheduled": len(ends)})

    app.run(work)
