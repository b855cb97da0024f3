"""`exctl cash owe`, `owed` and `exercise`: manual steps of clearing (RULEBOOK R16.6, R16.7)."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

import click

from cli.framework.params import CODE, NUMBER
from cli.framework.verb import App, Verb, member_option, reason_option, request_id_option, with_app


@click.command("owe", cls=Verb, context_settings={"ignore_unknown_options": True})
@click.argument("member")
@click.argument("account")
@click.argument("asset", type=CODE)
@click.argument("amount", type=NUMBER)
@click.option("--name", required=True, help="What it is for; `cash transfer --settles` names it.")
@reason_option
@request_id_option
@with_app
def owe(app: App, /, name: str, reason: str, request_id: str | None, **row: str) -> None:
    """Record what an account will receive, or must pay if AMOUNT is negative; 0 removes it.

    It counts in equity at once, and what the account must pay cannot be withdrawn.

    \b
    Example:
      exctl cash owe bob bob USD -250 --name ABC-dividend --reason "short over the ex-date"
    """
    told = app.call(
        "SetObligations", name=name, amounts=[row], reason=reason, request_id=request_id
    )
    cells = {"account": f"{row['member']}/{row['account']}", row["asset"]: Decimal(row["amount"])}
    app.output.record(told, {"name": name, **cells})


@click.command("owed", cls=Verb)
@member_option
@click.option("--name", default="", help="Only this name.")
@with_app
def owed(app: App, member: str | None, name: str) -> None:
    """Show what accounts will receive (positive) or must pay: your own, or all for an operator.

    \b
    Example:
      exctl cash owed
    """
    app.output.rows(
        "amounts",
        app.rows("ListAmountsOwed", caller=member, member=member, name=name),
        {
            "member": lambda row: row.member,
            "account": lambda row: row.account,
            "name": lambda row: row.name,
            "asset": lambda row: row.asset,
            "amount": lambda row: Decimal(row.amount),
        },
    )


@click.command("exercise", cls=Verb)
@click.argument("member")
@click.argument("account")
@click.argument("symbol")
@click.argument("qty", type=NUMBER)
@click.option("--cash-settled", is_flag=True, help="Pay the intrinsic value instead of delivering.")
@click.option("--dry-run", "validate_only", is_flag=True, help="Only check it.")
@reason_option
@request_id_option
@with_app
def exercise(app: App, /, **given: Any) -> None:
    """Exercise a long option now and assign its writers. Members ask the clearing service instead.

    \b
    Example:
      exctl cash exercise alice alice ABC-C100 2 --reason "instruction by phone"
    """
    told = app.run(lambda client: client.apply_exercise(**given))
    done = "can be exercised" if given["validate_only"] else "exercised"
    app.output.record(told, {"symbol": given["symbol"], done: Decimal(given["qty"])})
