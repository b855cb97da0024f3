"""`exctl liabilities`: publish, show and verify the signed total of all balances."""

from __future__ import annotations

import json
from typing import Any

import click

from cli.commands.accounts.payments import account_option
from cli.framework.verb import App, Verb, member_option, noun, with_app

liabilities = noun("liabilities", "The proof of liabilities: publish, show, verify.")
number_option = click.option("--number", type=click.IntRange(1), help="Default: the newest.")


@liabilities.command("publish", cls=Verb)
@with_app
def publish(app: App) -> None:
    """Sign what the venue owes its accounts now. The totals become public.

    \b
    Example:
      exctl liabilities publish
    """
    _show(app, app.call("PublishLiabilities").signed)


@liabilities.command("show", cls=Verb)
@number_option
@with_app
def show(app: App, number: int | None) -> None:
    """Show a statement's totals and key.

    \b
    Example:
      exctl liabilities show
    """
    _show(app, app.call("GetLiabilities", number=number).signed)


@liabilities.command("verify", cls=Verb)
@click.option("--key", metavar="HEX", help="The venue's public key, from a source that you trust.")
@number_option
@member_option
@account_option
@with_app
def verify(app: App, /, key: str | None, **given: Any) -> None:
    """Check the signature, and show the balances of an account that the totals provably include.

    \b
    Example:
      exctl liabilities verify --member alice
    """
    from exchange.model.notation.decimals import decimal_text
    from exchange.model.units import CASH_DECIMALS
    from exchange.services.funding.liabilities import sum_tree

    proof = app.call("GetLiabilityProof", **given)
    key = key or proof.signed.public_key
    try:
        statement, counted = sum_tree.verify(proof, key)
    except ValueError as error:
        raise click.ClickException(f"the proof is not valid: {error}") from error
    rows = [
        {
            "asset": asset,
            "included": decimal_text(counted[asset], CASH_DECIMALS),
            "total": one.total,
        }
        for asset, one in statement.assets.items()
    ]
    app.output.items("balances", rows)
    app.output.note(f"valid for {proof.owner} at {statement.time}, under key {key}")
    if not any(counted.values()):
        app.output.note(
            f"statement {statement.number} includes no balance of {proof.owner}; "
            "if the account had one then, it was left out"
        )


def _show(app: App, signed: Any) -> None:
    if not signed.statement:
        raise click.ClickException("nothing is published yet; run `exctl liabilities publish`")
    statement = json.loads(signed.statement)
    cells = {"number": statement["number"], "time": statement["time"], "key": signed.public_key}
    app.output.record(signed, cells | {x: one["total"] for x, one in statement["assets"].items()})
