"""`exctl clearing`: fails, margin and defaults."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.clearing.calls import account_option, call, change, rows, show
from cli.framework.confirm import confirm
from cli.framework.manual_price import ask_about_price, preview_by
from cli.framework.params import CODE, NUMBER, Whole
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app, yes_option


@click.command("fails", cls=Verb)
@member_option
@account_option
@with_app
def fails(app: App, /, **fields: Any) -> None:
    """List obligations that were due and did not settle.

    \b
    Examples:
      exctl clearing fails
    """
    columns = "id member symbol #net_qty #net_amount settlement_date #settled_qty age reason"
    show(app, "obligations", rows(app, "ListObligations", status="failing", **fields), columns)


@click.command("buy-in", cls=Verb)
@click.argument("obligation_id", type=Whole(1, 2**63 - 1))
@click.option("--seller", required=True, metavar="MEMBER", help="Who supplies them.")
@click.option("--price", type=NUMBER, help="Default: the market price plus the premium.")
@yes_option
@request_id_option
@with_app
def buy_in(app: App, /, yes: bool, **fields: Any) -> None:
    """Buy the securities of a failing delivery at the failing member's cost.

    A price more than 5 % from the valuation price shows what it would pay, and needs confirmation.

    \b
    Examples:
      exctl clearing buy-in 17 --seller mm1 --price 101.5
    """
    _check_price(app, fields["obligation_id"], fields["price"], yes=yes)
    change(app, "BuyIn", **fields)


@click.command("compensate", cls=Verb)
@click.argument("obligation_id", type=Whole(1, 2**63 - 1))
@click.option("--price", type=NUMBER, help="Default: the market price plus the premium.")
@yes_option
@request_id_option
@with_app
def compensate(app: App, /, yes: bool, **fields: Any) -> None:
    """Replace a failing delivery with cash.

    A price more than 5 % from the valuation price shows what it would pay, and needs confirmation.

    \b
    Examples:
      exctl clearing compensate 17
    """
    _check_price(app, fields["obligation_id"], fields["price"], yes=yes)
    change(app, "CompensateFail", **fields)


def _check_price(app: App, obligation_id: int, price: str | None, *, yes: bool) -> None:
    if price:
        preview = preview_by("PreviewClearingPrice", obligation_id=obligation_id, price=price)
        ask_about_price(app, preview, str(obligation_id), yes=yes)


@click.command("margin", cls=Verb)
@member_option
@with_app
def margin(app: App, /, **fields: Any) -> None:
    """List counterparty exposure, clearing margin and calls.

    \b
    Examples:
      exctl clearing margin
    """
    columns = (
        "member currency #gross #mark_to_market #scenario_loss #requirement #collateral "
        "#default_fund #call deadline status"
    )
    show(app, "exposures", rows(app, "ListExposures", **fields), columns)


@click.command("collateral", cls=Verb)
@click.argument("amount", type=NUMBER)
@click.argument("currency", type=CODE)
@member_option
@click.option(
    "--purpose", type=click.Choice(["margin", "default_fund", "capital"]), help="Default: margin."
)
@click.option("--release", is_flag=True, help="Return it.")
@request_id_option
@with_app
def collateral(app: App, /, amount: str, release: bool, **fields: Any) -> None:
    """Post or release margin, a default fund contribution or house capital.

    \b
    Examples:
      exctl clearing collateral 50000 USD --member alice
      exctl clearing collateral 1000000 USD --purpose capital
    """
    change(app, "PostCollateral", amount=f"-{amount}" if release else amount, **fields)


@click.command("default", cls=Verb)
@click.argument("member")
@click.option("--successor", required=True, metavar="MEMBER", help="Who takes over its positions.")
@click.option(
    "--price", "prices", multiple=True, metavar="SYMBOL=PRICE", help="Default: the valuation price."
)
@click.option(
    "--rate", "rates", multiple=True, metavar="BASE/QUOTE=RATE", help="To convert its other money."
)
@click.option("--preview", is_flag=True, help="Only show who would pay what.")
@yes_option
@request_id_option
@with_app
def default(app: App, /, preview: bool, yes: bool, request_id: str | None, **fields: Any) -> None:
    """Declare a member in default, close it out and run the waterfall.

    Its customers move to the successor. The confirmation shows who pays what, and how far each
    stated price and rate is from the market. Repeat the command to give a default that waits
    another successor, prices or rates.

    \b
    Examples:
      exctl clearing default bob --successor mm1 --preview
      exctl clearing default bob --successor mm1 --price ABC=70 --rate EUR/USD=1.08
    """
    if preview:
        _show_preview(app, call(app, "PreviewDefault", **fields))
        return
    confirm(_impact(app, fields, is_retry=bool(yes and request_id)), fields["member"], yes=yes)
    change(app, "DeclareDefault", request_id=request_id, **fields)


def _impact(app: App, fields: dict[str, Any], *, is_retry: bool) -> str:
    from exchange.client import AsyncClient, ClientError
    from exchange.rpc.catalogue import request_for

    async def summary(client: AsyncClient) -> str:
        try:
            return str((await client.call(request_for("PreviewDefault", **fields))).summary)
        except ClientError as error:
            is_stated = fields["prices"] or fields["rates"]  # an older release would ignore them
            if is_stated if error.fault.code == "UNIMPLEMENTED" else not is_retry:
                raise
            return (
                f"{fields['member']} will be stopped and closed out (no preview: {error.message})"
            )

    return app.run(summary)


def _show_preview(app: App, found: Any) -> None:
    if not app.output.is_table:
        app.output.record(found, {})
        return
    show(app, "shares", found.shares, "layer party #amount currency")
    moves = [f"customer {old} moves as {new}" for old, new in sorted(found.customers.items())]
    if more := found.customer_count - len(moves):
        moves.append(f"{more:,} more customer accounts move")
    prices = f"prices: {' '.join(found.prices)}" if found.prices else ""
    for line in filter(None, (prices, *moves, found.impact, *found.notes, found.shortfall)):
        app.output.note(line)
