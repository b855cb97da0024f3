"""`exctl limits`: risk limits of accounts and members (RULEBOOK R8)."""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Any

import click

from cli.framework.output import enum_name
from cli.framework.params import NUMBER, Whole
from cli.framework.verb import App, Verb, noun, request_id_option, with_app
from cli.security.weak_settings import warn_of_margin

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import AccountLimits

limits = noun("limits", "Manage risk limits.")

TYPES = {"none": 0, "cash": 1, "margin": 2}
QUANTITIES = ("max_position", "max_order_qty")


@limits.command("get", cls=Verb)
@click.argument("member", default="")
@with_app
def get(app: App, member: str) -> None:
    """Show account limits, for all members or one.

    \b
    Examples:
      exctl limits get
      exctl -o json limits get alice
    """
    from exchange.client.rejections import qty_limit

    async def read(client: AsyncClient) -> list[AccountLimits]:
        told = await client.risk_settings()
        rows = [row for row in told.account_limits if member in {"", row.member}]
        if member and not rows:
            await client.list_accounts(member)  # refuses a member that is not there
        return rows

    rows = app.run(read)
    app.output.rows(
        "account_limits",
        rows,
        {
            "member": lambda row: row.member,
            "account": lambda row: row.account,
            "type": lambda row: enum_name(row, "account_type"),
            "retail": lambda row: row.retail,
            "pdt": lambda row: row.pattern_day_trader,
            "credit": lambda row: row.credit_limit,
            "position": lambda row: qty_limit(row, "max_position"),
            "order qty": lambda row: qty_limit(row, "max_order_qty"),
            "notional": lambda row: row.max_order_notional,
            "collar bp": lambda row: row.collar_bp,
            "conc bp": lambda row: row.concentration_bp,
            "adv bp": lambda row: row.adv_bp,
        },
    )


@limits.command("set", cls=Verb)
@click.argument("member")
@click.argument("account")
@click.option(
    "--type",
    "kind",
    type=click.Choice(list(TYPES)),
    help="Account type; none skips the buying power check.",
)
@click.option("--retail/--no-retail", default=None, help="Retail account, with a 5 % price collar.")
@click.option("--pdt/--no-pdt", default=None, help="Flag as pattern day trader.")
@click.option("--credit-limit", type=NUMBER, help="Maximum exposure per currency; 0 = none.")
@click.option(
    "--max-position", type=NUMBER, help="Maximum position per instrument [units]; 0 = none."
)
@click.option("--max-order-qty", type=NUMBER, help="Maximum order quantity [units]; 0 = none.")
@click.option(
    "--max-order-notional", type=NUMBER, help="Maximum order value in its currency; 0 = none."
)
@click.option(
    "--collar-bp", type=Whole(0), help="Price collar around the last price; 0 = none (retail: 500)."
)
@click.option(
    "--concentration-bp", type=Whole(0), help="Maximum share of equity in one instrument; 0 = none."
)
@click.option(
    "--adv-bp", type=Whole(0), help="Maximum order as a share of average daily volume; 0 = none."
)
@click.option(
    "--initial-margin-bp", type=Whole(0), help="Initial margin rate; 0 = the default, 5000 (50 %)."
)
@click.option(
    "--maintenance-margin-bp",
    type=Whole(0),
    help="Maintenance margin rate; 0 = the default, 2500 (25 %).",
)
@click.option(
    "--call-grace-s",
    type=Whole(0),
    help="Seconds from margin call to liquidation; 0 = the default, 3600.",
)
@click.option("--clear", is_flag=True, help="Remove all limits first.")
@request_id_option
@with_app
def set_limits(
    app: App,
    /,
    member: str,
    account: str,
    kind: str | None,
    retail: bool | None,
    pdt: bool | None,
    clear: bool,
    request_id: str | None,
    **bounds: Any,
) -> None:
    """Change an account's limits. Limits that are not given stay as they are.

    In displayed units a quantity limit fits every instrument: 5000 is 5000 shares or 5000 coins.

    \b
    Examples:
      exctl limits set alice alice --type cash --retail
      exctl limits set bob prop --type margin --max-position 10000 --credit-limit 5000000
      exctl limits set alice alice --clear
    """
    from exchange.client.messages import AccountLimits
    from exchange.client.rejections import qty_limit

    async def work(client: AsyncClient) -> None:
        wanted = AccountLimits()
        if not clear:
            for row in (await client.risk_settings()).account_limits:
                if (row.member, row.account) == (member, account):
                    wanted.CopyFrom(row)
        named = {"retail": retail, "pattern_day_trader": pdt, **bounds}
        quantities = [name for name in QUANTITIES if bounds[name] is not None]
        for name in quantities:
            named |= await _quantity_limit(app, client, name, bounds[name])
        if kind is not None:
            named["account_type"] = TYPES[kind]
        for field, value in named.items():
            if value is not None:
                setattr(wanted, field, value)
        told = await client.set_account_limits(member, account, wanted, request_id=request_id)
        booked = {name.replace("_", " "): qty_limit(wanted, name) for name in quantities}
        app.output.record(told, {"account": f"{member}/{account}", "limits": "set", **booked})
        if enum_name(wanted, "account_type") == "margin":
            wanted.member, wanted.account = member, account
            warn_of_margin(await client.list_instruments(), [wanted])

    app.run(work)


async def _quantity_limit(app: App, client: AsyncClient, name: str, text: str) -> dict[str, object]:
    """The two API fields of a quantity limit, of which one is set."""
    option = "--" + name.replace("_", "-")
    if Decimal(text) < 0:
        raise click.UsageError(f"{option} {text} must not be negative")
    if not app.units.is_raw(text, option):
        return {name: 0, f"{name}_display": f"{Decimal(text):f}"}
    scales = [(row.qty_decimals, row.symbol) for row in await client.list_instruments()]
    decimals, symbol = max(scales, default=(0, ""))
    return {name: app.units.read(text, decimals, option, symbol), f"{name}_display": ""}


@limits.command("set-member", cls=Verb)
@click.argument("member")
@click.option("--fee-tier", type=Whole(0, 255), help="Fee tier.")
@click.option("--order-rate", type=Whole(0), help="Orders per second; 0 = unlimited.")
@click.option("--order-burst", type=Whole(0), help="Burst size; 0 = same as the rate.")
@click.option("--session-rate", type=Whole(0), help="Orders per second for each session.")
@click.option("--session-burst", type=Whole(0), help="Burst size for each session.")
@request_id_option
@with_app
def set_member(app: App, /, member: str, request_id: str | None, **fields: int | None) -> None:
    """Change a member's order rates and fee tier. Values that are not given stay as they are.

    \b
    Example:
      exctl limits set-member mm1 --order-rate 500 --order-burst 1000 --fee-tier 2
    """
    from exchange.client.messages import MemberLimits

    given = {name: value for name, value in fields.items() if value is not None}
    if not given:
        raise click.UsageError("nothing to change; see --help for the options")

    async def work(client: AsyncClient) -> None:
        wanted = MemberLimits()
        for row in (await client.risk_settings()).member_limits:
            if row.member == member:
                wanted.CopyFrom(row)
        for name, value in given.items():
            setattr(wanted, name, value)
        told = await client.set_member_limits(member, wanted, request_id=request_id)
        app.output.record(told, {"member": member, "limits": "set"})

    app.run(work)


@limits.command("get-members", cls=Verb)
@with_app
def get_members(app: App) -> None:
    """Show members' order rates and fee tiers.

    \b
    Example:
      exctl limits get-members
    """
    told = app.run(lambda client: client.risk_settings())
    app.output.rows(
        "member_limits",
        list(told.member_limits),
        {
            "member": lambda row: row.member,
            "fee tier": lambda row: row.fee_tier,
            "orders/s": lambda row: row.order_rate,
            "burst": lambda row: row.order_burst,
            "session orders/s": lambda row: row.session_rate,
            "session burst": lambda row: row.session_burst,
        },
    )


@limits.command("set-volume", cls=Verb)
@click.argument("symbol")
@click.argument("qty", type=NUMBER)
@request_id_option
@with_app
def set_volume(app: App, symbol: str, qty: str, request_id: str | None) -> None:
    """Set the average daily volume that the --adv-bp limit refers to.

    A QTY [units] of 0 turns the check off for the instrument.

    \b
    Example:
      exctl limits set-volume ABC 250000
    """
    from exchange.client import decimal_of

    decimals = app.run(lambda client: client.qty_decimals(symbol))
    units = app.units.read(qty, decimals, "QTY", symbol)
    told = app.run(
        lambda client: client.set_average_daily_volume(symbol, units, request_id=request_id)
    )
    app.output.record(told, {"symbol": symbol, "daily volume": decimal_of(units, decimals)})


@limits.command("get-volumes", cls=Verb)
@with_app
def get_volumes(app: App) -> None:
    """Show the average daily volumes.

    \b
    Example:
      exctl limits get-volumes
    """
    from exchange.client import decimal_of

    told = app.run(lambda client: client.risk_settings())
    listed = app.run(lambda client: client.list_instruments())
    scales = {row.symbol: row.qty_decimals for row in listed}
    app.output.rows(
        "volumes",
        list(told.volumes),
        {
            "symbol": lambda row: row.symbol,
            "daily volume": lambda row: decimal_of(row.adv_qty, scales[row.symbol]),
        },
    )
