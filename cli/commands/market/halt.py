"""`exctl halt` and `exctl resume`: stop and restart trading (RULEBOOK R7.4)."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.output import TABLE, canceled_by, enum_name, warn
from cli.framework.verb import App, Verb, reason_option, request_id_option, with_app, yes_option
from cli.inspection.trading_states import trading_states
from cli.inspection.valuations import ex_date_notice
from exchange.model.versions.rules_version import RULES_12

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.model.enums import AssetClass

CLASSES = ("equity", "bond", "future", "option", "crypto")
class_option = click.option(
    "--asset-class", type=click.Choice(CLASSES), help="All instruments of this class."
)
market_option = click.option("--market", is_flag=True, help="The whole market.")


@click.command("halt", cls=Verb)
@click.argument("symbol", default="")
@class_option
@market_option
@click.option("--cancel-orders", is_flag=True, help="Cancel the open orders too.")
@reason_option
@yes_option
@request_id_option
@with_app
def halt(
    app: App,
    symbol: str,
    asset_class: str | None,
    market: bool,
    cancel_orders: bool,
    reason: str,
    yes: bool,
    request_id: str | None,
) -> None:
    """Halt an instrument, an asset class or the market.

    \b
    Examples:
      exctl halt ABC --reason "news pending"
      exctl halt --market --reason "clearing is down" --cancel-orders --yes
    """
    scope, kind = _scope(symbol, asset_class, market=market)

    async def halted(client: AsyncClient, *, validate_only: bool) -> int:
        told = await client.halt(
            reason,
            symbol=symbol,
            asset_class=kind,
            cancel_orders=cancel_orders,
            validate_only=validate_only,
            request_id=request_id,
        )
        if not validate_only:
            cells = {"halted": ", ".join(told.symbols), "orders canceled": canceled_by(told)}
            app.output.record(told, cells)
        return told.canceled_count

    count = app.run(lambda client: halted(client, validate_only=True))
    confirm(f"halts {scope}; {count} orders are canceled", scope, yes=yes)
    app.run(lambda client: halted(client, validate_only=False))


@click.command("resume", cls=Verb)
@click.argument("symbol", default="")
@class_option
@market_option
@click.option("--direct", is_flag=True, help="Skip the reopening auction.")
@reason_option
@yes_option
@request_id_option
@with_app
def resume(
    app: App,
    symbol: str,
    asset_class: str | None,
    market: bool,
    direct: bool,
    reason: str,
    yes: bool,
    request_id: str | None,
) -> None:
    """Resume an instrument, an asset class or the market.

    This also lifts wider halts from the named instruments. Resuming the market does not lift an
    instrument's own halt.

    \b
    Examples:
      exctl resume ABC --reason "news is out"
      exctl resume --market --direct --reason "clearing is back" --yes
    """
    scope, kind = _scope(symbol, asset_class, market=market)
    impact = f"resumes trading of {scope}"
    held = symbol and app.run(lambda client: ex_date_notice(client, [symbol]))
    if held and app.run(lambda client: client.rules_version()) < RULES_12:  # else it is refused
        warn(held)
        impact += " WITHOUT its split or dividend: prices, orders and positions are not adjusted"
    confirm(impact, scope, yes=yes)

    async def work(client: AsyncClient) -> None:
        told = await client.resume(
            reason, symbol=symbol, asset_class=kind, direct=direct, request_id=request_id
        )
        still = await _still_halted(client, symbol, kind) if app.output.is_table else ""
        app.output.record(told, {"resumed": ", ".join(told.symbols), "still halted": still})
        if app.output.form == TABLE:
            listed = await client.list_instruments()
            calling = {row.symbol for row in listed if "auction" in enum_name(row, "phase")}
            if names := ", ".join(name for name in told.symbols if name in calling):
                app.output.note(f"reopening by auction, with no trades until it ends: {names}")

    app.run(work)


async def _still_halted(client: AsyncClient, symbol: str, kind: AssetClass | None) -> str:
    """The instruments in scope that stay halted for another reason, each with that reason."""
    halted = [
        row.symbol
        for row in await client.list_instruments()
        if enum_name(row, "phase") == "halted"
        and symbol in ("", row.symbol)
        and (kind is None or row.asset_class == kind.value)
    ]
    found = []
    for name, told in await trading_states(client, halted):
        by = "breaker, until the next day" if told.is_barred else enum_name(told, "halted_by")
        found.append(f"{name} ({by})")
    return ", ".join(found)


def _scope(symbol: str, asset_class: str | None, *, market: bool) -> tuple[str, AssetClass | None]:
    from exchange.model.enums import AssetClass

    if bool(symbol) + bool(asset_class) + market != 1:
        raise click.UsageError("name one of SYMBOL, --asset-class or --market")
    kind = AssetClass[asset_class.upper()] if asset_class else None
    return symbol or asset_class or "market", kind
