"""`exctl ledger`: double-entry postings and balances."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.commands.accounts.balance_sheet import VERBS
from cli.framework.output import enum_name, warn
from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import GetLedgerBalancesResponse, LedgerAmount, LedgerEntry

SHOWN = 50
ledger = noun("ledger", "Show entries and the balance sheet; move the venue's own money.")
for verb in VERBS:
    ledger.add_command(verb)


@ledger.command("show", cls=Verb)
@click.argument("member", default="")
@click.argument("account", default="")
@click.option(
    "--limit", type=Whole(0), default=SHOWN, show_default=True, help="Maximum rows; 0 = all."
)
@with_app
def show(app: App, member: str, account: str, limit: int) -> None:
    """Show ledger entries, newest first: trades, fees, busts, deposits and variation margin.

    \b
    Examples:
      exctl ledger show alice
      exctl -o jsonl ledger show alice alice-2 --limit 0
    """

    async def ask(client: AsyncClient) -> tuple[dict[str, int], list[LedgerEntry]]:
        return await _scales(client), await client.ledger_entries(member, account, limit=limit)

    scales, found = app.run(ask)
    app.output.rows(
        "entries",
        found,
        {
            "seq": lambda row: row.seq,
            "time": lambda row: row.transact_time.ToJsonString(),
            "what": lambda row: enum_name(row, "kind"),
            "trade": lambda row: row.trade_id or "",
            "postings": lambda row: "; ".join(
                f"{_owner(posting)} {_amount(posting, scales, signed=True)}"
                for posting in row.postings
            ),
            "reason": lambda row: row.reason,
        },
    )


@ledger.command("balances", cls=Verb)
@click.argument("member", default="")
@click.argument("account", default="")
@with_app
def balances(app: App, member: str, account: str) -> None:
    """Show the balances of an account, a member, or all members and the venue.

    On a venue with shards these are the home shard's, or those of --shard.

    \b
    Examples:
      exctl ledger balances
      exctl ledger balances alice
    """

    async def ask(client: AsyncClient) -> tuple[dict[str, int], GetLedgerBalancesResponse]:
        found = await _scales(client), await client.ledger_balances(member, account)
        if app.output.is_table and len(client.shard_directory.shards) > 1:
            warn("these are one shard's balances; `exctl clearing balances` covers all shards")
        return found

    scales, told = app.run(ask)
    app.output.rows(
        "balances",
        list(told.balances),
        {
            "of": _owner,
            "amount": lambda row: _amount(row, scales, signed=False),
        },
    )


async def _scales(client: AsyncClient) -> dict[str, int]:
    return {row.symbol: row.qty_decimals for row in await client.list_instruments()}


def _owner(row: LedgerAmount) -> str:
    return f"{row.member}/{row.account}" if row.account else enum_name(row, "kind")


def _amount(row: LedgerAmount, scales: dict[str, int], *, signed: bool) -> str:
    from decimal import Decimal

    from exchange.client import decimal_of, qty_decimals_at

    if row.symbol:
        number = decimal_of(int(row.amount), qty_decimals_at(row, scales.get(row.symbol, 0)))
    else:
        number = Decimal(row.amount)
    return (
        f"{number:{'+' if signed else ''}f} {row.former_terms.symbol or row.symbol or row.currency}"
    )
