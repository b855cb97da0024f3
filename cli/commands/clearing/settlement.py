"""`exctl clearing`: status, rules, obligations and settlement."""

from __future__ import annotations

import json
import time
from contextlib import suppress
from datetime import date, timedelta
from typing import Any

import click

from cli.commands.clearing.calls import account_option, call, change, rows, show
from cli.framework.manual_price import ask_about_price, preview_by
from cli.framework.params import NUMBER, Whole
from cli.framework.times import DATE
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app, yes_option

ADVANCE_DAYS_MAX = 400
IDLE_WAIT_S = 60


@click.command("status", cls=Verb)
@with_app
def status(app: App, /) -> None:
    """Show the business date, totals and the clearing house's accounts.

    \b
    Examples:
      exctl clearing status
    """
    found = call(app, "GetClearingStatus")
    names = ("business_date", "last_trade_id", "open_obligations", "fails", "queued_commands")
    cells = {name: getattr(found, name) for name in names}
    cells |= {f"{row.account} {row.asset}": row.total for row in found.house_balances}
    cells |= {f"refused {n}": why for n, why in enumerate(found.refused_commands, 1)}
    cells |= {f"waiting {n}": why for n, why in enumerate(found.waits, 1)}
    for n, debt in enumerate(found.default_debts, 1):
        owed = f"{debt.party or 'the house'} {debt.amount} {debt.currency}"
        cells[f"debt {n}"] = f"{debt.defaulter} owes {owed} ({debt.layer})"
    app.output.record(found, cells)


@click.command("rules", cls=Verb)
@with_app
def rules(app: App, /) -> None:
    """Print the clearing rules as TOML, which `configure --file` reads.

    \b
    Examples:
      exctl clearing rules > rules.toml
    """
    import tomli_w

    found = json.loads(call(app, "GetClearingRules").rules_json)
    if app.output.form == "table":
        click.echo(tomli_w.dumps(found), nl=False)
    else:
        app.output.record(found, found)


@click.command("configure", cls=Verb)
@click.argument("settings", nargs=-1, metavar="[KEY=VALUE]...")
@click.option("--symbol", metavar="SYMBOL", help="The settings are for this instrument.")
@click.option("--file", metavar="FILE", help="TOML or JSON to merge into the rules.")
@request_id_option
@with_app
def configure(
    app: App, /, settings: tuple[str, ...], symbol: str | None, file: str | None, **fields: Any
) -> None:
    """Change clearing rules. KEY=null restores a default.

    \b
    Examples:
      exctl clearing configure calendar=XNYS zone=America/New_York hold_unsettled=true
      exctl clearing configure --symbol ABC cycle=T+1
      exctl clearing configure interest.USD.debit_bp=650
    """
    from exchange.files.documents import load

    if not (settings or file):
        raise click.UsageError("give KEY=VALUE or --file; `exctl clearing rules` shows the keys")
    patch = load(file, dict[str, Any], parse_float=str) if file else {}
    for setting in settings:
        key, equals, value = setting.partition("=")
        *path, name = key.split(".")
        table = patch
        for part in ["instruments", symbol.upper(), *path] if symbol else path:
            table = table.setdefault(part, {})
            if not isinstance(table, dict):
                raise click.UsageError(f"{setting!r}: {part} already has a value")
        if not equals:
            raise click.UsageError(f"{setting!r} must be KEY=VALUE")
        name = name.replace("-", "_")
        table[name] = value.split(",") if name == "holidays" else value
        with suppress(ValueError):  # otherwise it is plain text
            table[name] = json.loads(value, parse_float=str)
    change(app, "SetClearingRules", rules_json=json.dumps(patch, default=str), **fields)


@click.command("obligations", cls=Verb)
@member_option
@account_option
@click.option("--symbol", metavar="SYMBOL", help="Only this instrument.")
@click.option("--date", "settlement_date", metavar="DATE", help="Only this settlement date.")
@click.option(
    "--status",
    type=click.Choice(["open", "closed", "provisional", "instructed", "rejected", "failing"]),
    help="Default: open.",
)
@with_app
def obligations(app: App, /, **fields: Any) -> None:
    """List net obligations. Positive is received, negative is owed.

    \b
    Examples:
      exctl clearing obligations
      exctl clearing obligations --member alice --status closed
    """
    columns = "member symbol #net_qty #net_amount settlement_date currency status id"
    show(app, "obligations", rows(app, "ListObligations", **fields), columns)


@click.command("settle", cls=Verb)
@click.option(
    "--through", "through_date", metavar="DATE", help="Settle early what is due up to this day."
)
@request_id_option
@with_app
def settle(app: App, /, **fields: Any) -> None:
    """Run a settlement batch and a margin run now.

    \b
    Examples:
      exctl clearing settle
      exctl clearing settle --through 2027-01-05
    """
    change(app, "RunSettlement", **fields)


@click.command("advance", cls=Verb)
@click.option("--days", type=Whole(1, ADVANCE_DAYS_MAX), help="Calendar days. Default: 1.")
@click.option("--to", "target", type=DATE, help="The business date to reach.")
@with_app
def advance(app: App, /, days: int | None, target: date | None) -> None:
    """Move a sandbox's business date on, as if each midnight had passed. It never goes back.

    The service needs `[clearing] sandbox = true`. The engine's clock and trading day stay.

    \b
    Examples:
      exctl clearing advance --days 7
      exctl clearing advance --to 2027-02-01
    """
    if days and target:
        raise click.UsageError("give --days or --to, not both")
    found = _idle_status(app)
    today = date.fromisoformat(found.business_date)
    target = target or today + timedelta(days or 1)
    if not 0 <= (target - today).days <= ADVANCE_DAYS_MAX:
        raise click.UsageError(f"--to {target} must be within {ADVANCE_DAYS_MAX} days from {today}")
    while found.business_date < target.isoformat():
        call(app, "AdvanceBusinessDate")
        found = _idle_status(app)
    app.output.record(found, {"business_date": found.business_date, "fails": found.fails})


def _idle_status(app: App) -> Any:
    """A day's payments and adjustments must be in the engine before the next day's are computed."""
    deadline = time.monotonic() + IDLE_WAIT_S
    while (found := call(app, "GetClearingStatus")).queued_commands:
        if time.monotonic() > deadline:
            raise click.ClickException(
                f"on {found.business_date}, commands still wait for the engine; see `exctl status`"
            )
        time.sleep(0.05)
    return found


@click.command("final-price", cls=Verb)
@click.argument("symbol")
@click.argument("price", type=NUMBER)
@yes_option
@request_id_option
@with_app
def final_price(app: App, /, symbol: str, price: str, yes: bool, **fields: Any) -> None:
    """Fix the price at which a future, or an option's underlying, settles at expiry.

    A price more than 5 % from the valuation price shows what it would pay, and needs confirmation.

    \b
    Examples:
      exctl clearing final-price ESH7 5012.25
    """
    preview = preview_by("PreviewClearingPrice", symbol=symbol, price=price)
    ask_about_price(app, preview, symbol, yes=yes)
    change(app, "SetFinalPrice", symbol=symbol, price=price, **fields)


@click.command("accrued", cls=Verb)
@click.argument("symbol")
@click.option("--qty", type=NUMBER, help="Default: 1.")
@click.option("--date", "settlement_date", metavar="DATE", help="Settlement date.")
@with_app
def accrued(app: App, /, **fields: Any) -> None:
    """Show a bond's accrued interest.

    \b
    Examples:
      exctl clearing accrued UST30 --qty 10
    """
    found = call(app, "GetAccruedInterest", **fields)
    app.output.record(found, {field.name: value for field, value in found.ListFields()})


@click.command("retry", cls=Verb)
@click.option("--discard", is_flag=True, help="Drop them instead, except transfers.")
@request_id_option
@with_app
def retry(app: App, /, **fields: Any) -> None:
    """Send the engine commands that `status` shows as refused again.

    \b
    Examples:
      exctl clearing retry
    """
    change(app, "RetryClearingCommands", **fields)
