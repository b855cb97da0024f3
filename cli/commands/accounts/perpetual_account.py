"""The verbs of `exctl perpetual` that concern one account (RULEBOOK R18.5)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click

from cli.framework.output import enum_name
from cli.framework.params import NUMBER, Whole
from cli.framework.times import PAST, show_time
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app

LEVERAGE = Whole(1, 200)
KINDS = ("funding", "liquidation-fee", "insurance", "loss-share", "realised-pnl", "fee", "transfer")
account_option = click.option("--account", default="", help="Default: the member's first.")


def period_options(verb: Callable[..., None]) -> Callable[..., None]:
    """Add --from, --to and --limit."""
    for option in (
        click.option(
            "--limit", type=Whole(0), default=100, show_default=True, help="Maximum rows; 0 = all."
        ),
        click.option("--to", "end_ns", type=PAST, help="The latest time."),
        click.option("--from", "start_ns", type=PAST, help="The earliest time, such as -7d."),
    ):
        verb = option(verb)
    return verb


@click.command("leverage", cls=Verb)
@click.argument("symbol")
@click.argument("leverage", type=LEVERAGE, required=False)
@click.option(
    "--mode",
    type=click.Choice(["cross", "isolated"], case_sensitive=False),
    help="Whether the wallet backs the position, or only its own margin.",
)
@account_option
@member_option
@request_id_option
@with_app
def set_leverage(app: App, /, symbol: str, member: str | None, **given: Any) -> None:
    """Change an account's leverage or margin mode in a perpetual.

    \b
    Example:
      exctl perpetual leverage BTC-PERP 10 --mode isolated --member trader
    """
    told = app.run(
        lambda client: client.set_leverage(symbol, member=member or "", **given), member=member
    )
    chosen = {name: given[name] for name in ("leverage", "mode") if given[name]}
    app.output.record(told, {"symbol": symbol} | chosen)


@click.command("margin", cls=Verb)
@click.argument("symbol")
@click.argument("direction", type=click.Choice(["add", "remove"], case_sensitive=False))
@click.argument("amount", type=NUMBER)
@click.option("--isolated", is_flag=True, help="Between the wallet and this isolated position.")
@click.option(
    "--position-side",
    type=click.Choice(["long", "short"], case_sensitive=False),
    help="In hedge mode: which isolated position.",
)
@account_option
@member_option
@request_id_option
@with_app
def move_margin(
    app: App, /, symbol: str, direction: str, amount: str, member: str | None, **given: Any
) -> None:
    """Move cash into or out of the wallet that a perpetual uses.

    \b
    Examples:
      exctl perpetual margin BTC-PERP add 5000 --member trader
      exctl perpetual margin BTC-PERP remove 100 --isolated --member trader
    """
    if amount.startswith("-"):
        raise click.UsageError(f"the amount {amount} must be positive; choose add or remove")
    signed = amount if direction == "add" else f"-{amount.removeprefix('+')}"
    told = app.run(
        lambda client: client.move_margin(symbol, signed, member=member or "", **given),
        member=member,
    )
    target = "isolated margin" if given["isolated"] else "wallet"
    app.output.record(told, {"symbol": symbol, f"change of {target}": signed})


@click.command("position-mode", cls=Verb)
@click.argument(
    "mode", type=click.Choice(["hedge", "one-way"], case_sensitive=False), required=False
)
@account_option
@member_option
@request_id_option
@with_app
def position_mode(
    app: App, mode: str | None, account: str, member: str | None, request_id: str | None
) -> None:
    """Show or change whether an account holds a long and a short in each perpetual.

    A change needs an account without positions and open orders in perpetuals.

    \b
    Examples:
      exctl perpetual position-mode --member trader
      exctl perpetual position-mode hedge --member trader
    """
    if mode is None:
        held = app.run(
            lambda client: client.perpetual_account(account, member=member or ""), member=member
        )
        app.output.record(held, {"position mode": enum_name(held, "position_mode")})
        return
    told = app.run(
        lambda client: client.set_position_mode(
            mode.replace("-", "_"), account=account, member=member or "", request_id=request_id
        ),
        member=member,
    )
    app.output.record(told, {"position mode": mode})


@click.command("wallets", cls=Verb)
@account_option
@member_option
@with_app
def wallets(app: App, account: str, member: str | None) -> None:
    """Show an account's money in perpetuals.

    \b
    Example:
      exctl perpetual wallets --member trader
    """
    told = app.run(
        lambda client: client.perpetual_account(account, member=member or ""), member=member
    )
    app.output.rows(
        "wallets",
        list(told.wallets),
        {
            "currency": lambda row: row.currency,
            "balance": lambda row: row.balance,
            "isolated": lambda row: row.isolated_margin,
            "unrealised": lambda row: row.unrealised,
            "maintenance": lambda row: row.maintenance_margin,
            "available": lambda row: row.available,
            "transferable": lambda row: row.transferable,
            "symbols": lambda row: " ".join(row.symbols),
        },
    )


@click.command("positions", cls=Verb)
@account_option
@member_option
@with_app
def positions(app: App, account: str, member: str | None) -> None:
    """Show an account's positions, with liquidation prices and deleveraging ranks.

    \b
    Example:
      exctl perpetual positions --member trader
    """
    told = app.run(
        lambda client: client.perpetual_account(account, member=member or "", with_rank=True),
        member=member,
    )
    is_hedged = any(row.position_side for row in told.positions)
    app.output.rows(
        "positions",
        list(told.positions),
        {
            "symbol": lambda row: row.symbol,
            **({"side": lambda row: enum_name(row, "position_side")} if is_hedged else {}),
            "mode": lambda row: f"{enum_name(row, 'mode')} {row.leverage}x",
            "qty": lambda row: row.qty,
            "entry": lambda row: row.entry_price,
            "mark": lambda row: row.mark_price,
            "liquidation": lambda row: row.liquidation_price,
            "unrealised": lambda row: row.unrealised,
            "isolated": lambda row: row.isolated_margin,
            "rank": lambda row: f"{row.adl_rank} of {row.adl_count}" if row.adl_rank else "",
        },
    )


@click.command("income", cls=Verb)
@click.argument("symbol", default="")
@click.option("--kind", type=click.Choice(KINDS, case_sensitive=False), help="Default: all.")
@period_options
@account_option
@member_option
@with_app
def income(app: App, /, member: str | None, **filters: Any) -> None:
    """List an account's funding, fees, realised P&L and transfers, newest first.

    \b
    Example:
      exctl perpetual income --kind funding --member trader
    """
    filters |= {"member": member or "", "newest_first": True}
    app.output.rows(
        "income",
        app.run(lambda client: client.perpetual_income(**filters), member=member),
        {
            "time": lambda row: show_time(row.time.ToNanoseconds()),
            "symbol": lambda row: row.symbol,
            "kind": lambda row: enum_name(row, "kind"),
            "amount": lambda row: row.amount,
            "currency": lambda row: row.currency,
            "trade": lambda row: row.trade_id or "",
        },
    )


COMMANDS = (set_leverage, move_margin, position_mode, wallets, positions, income)
