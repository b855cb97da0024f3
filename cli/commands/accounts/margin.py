"""`exctl margin`: margin requirements and margin calls (RULEBOOK R8.11)."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import click

from cli.commands.accounts.margin_risk import risk
from cli.commands.accounts.margin_terms import load, set_terms, show_terms
from cli.framework.output import CSV, JSON, TABLE
from cli.framework.params import Whole
from cli.framework.settings import require_rules_10
from cli.framework.times import LENGTH
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.api.v1.perpetual_service_pb2 import GetPerpetualAccountResponse
    from exchange.client import AsyncClient
    from exchange.client.messages import Balance, Portfolio

SECOND_NS = 1_000_000_000
margin = noun("margin", "Show and set margin requirements.")
margin.add_command(set_terms)
margin.add_command(show_terms)
margin.add_command(load)
margin.add_command(risk)


@margin.command("show", cls=Verb)
@click.argument("member", default="")
@click.argument("account", default="")
@click.option("--calls", is_flag=True, help="Only accounts with a margin call.")
@with_app
def show(app: App, member: str, account: str, calls: bool) -> None:
    """Show equity and margin requirements, for all members or one.

    Excess is equity minus maintenance margin. A negative excess triggers a margin call, and the
    exchange liquidates positions at its deadline. A pool of perpetuals is liquidated at once.

    \b
    Examples:
      exctl margin show
      exctl margin show alice
      exctl -o json margin show --calls
    """

    async def read(client: AsyncClient) -> list[tuple[Portfolio, Balance, str]]:
        names = [member] if member else [row.name for row in await client.list_members()]
        perpetuals, found = {row.symbol for row in await client.perpetuals()}, []
        for name in names:
            for owner in await client.portfolios(name, account):
                found += [(owner, row, "margin") for row in owner.balances if _counts(row, calls)]
                if not calls and any(row.symbol in perpetuals for row in owner.holdings):
                    held = await client.perpetual_account(owner.account, member=name)
                    found += [(owner, *pool) for pool in _pools(held)]
        return found

    rows = app.run(read)
    headings = ["account", "currency", "equity", "initial", "maintenance", "excess", "call"]
    if app.output.form == TABLE:
        app.output.table([*headings, "pool"], [[*_cells(x, row), pool] for x, row, pool in rows])
        return
    if app.output.form == CSV:
        app.output.table(headings, [_cells(x, row) for x, row, pool in rows if pool == "margin"])
        return
    from exchange.client import as_dict

    plain = [
        ({"member": x.member, "account": x.account, **as_dict(row)}, pool) for x, row, pool in rows
    ]
    margins = [row for row, pool in plain if pool == "margin"]
    pools = [{**row, "pool": pool} for row, pool in plain if pool != "margin"]
    if pools and app.output.form == JSON:
        app.output.record({"margins": margins, "pools": pools}, {})
    else:
        app.output.items("margins", margins)


@margin.command("set", cls=Verb)
@click.argument("member")
@click.argument("account")
@click.option(
    "--initial-bp", type=Whole(0), help="Initial margin rate; 0 = the default, 5000 (50 %)."
)
@click.option(
    "--maintenance-bp", type=Whole(0), help="Maintenance margin rate; 0 = the default, 2500 (25 %)."
)
@click.option(
    "--grace",
    "grace_ns",
    type=LENGTH,
    help="Time from margin call to liquidation; 0s = the default, 1h.",
)
@click.option(
    "--house-add-on/--no-house-add-on",
    default=None,
    help="Add the two rates to each instrument's, instead of using them as a floor.",
)
@click.option(
    "--portfolio-margin/--no-portfolio-margin", default=None, help="Margin by price scenarios."
)
@request_id_option
@with_app
def set_margin(
    app: App,
    /,
    member: str,
    account: str,
    initial_bp: int | None,
    maintenance_bp: int | None,
    grace_ns: int | None,
    request_id: str | None,
    **flags: bool | None,
) -> None:
    """Make an account a margin account. Rates that are not given stay as they are.

    \b
    Examples:
      exctl margin set bob bob
      exctl margin set bob bob --initial-bp 4000 --maintenance-bp 2000 --grace 30m
    """
    from exchange.client.messages import AccountLimits
    from exchange.model.money.risk import AccountType

    if grace_ns is not None and grace_ns % SECOND_NS:
        raise click.UsageError("--grace must be whole seconds")

    async def work(client: AsyncClient) -> None:
        for name in filter(flags.get, flags):
            await require_rules_10(client, "--" + name.replace("_", "-"))
        wanted = AccountLimits()
        for row in (await client.risk_settings()).account_limits:
            if (row.member, row.account) == (member, account):
                wanted.CopyFrom(row)
        wanted.account_type = AccountType.MARGIN.value  # type: ignore[assignment]
        changes: dict[str, Any] = {
            "initial_margin_bp": initial_bp,
            "maintenance_margin_bp": maintenance_bp,
            "call_grace_s": None if grace_ns is None else grace_ns // SECOND_NS,
            **flags,
        }
        for field, value in changes.items():
            if value is not None:
                setattr(wanted, field, value)
        told = await client.set_account_limits(member, account, wanted, request_id=request_id)
        app.output.record(told, {"account": f"{member}/{account}", "margin": "set"})

    app.run(work)


def _pools(held: GetPerpetualAccountResponse) -> Iterator[tuple[Balance, str]]:
    """An account's pools that have positions, each in the shape of a balance."""
    from exchange.client.messages import Balance
    from exchange.model.enums import PositionSide
    from exchange.model.money.perpetual import MarginMode

    pools: list[tuple[Any, str, str]] = [(x, x.balance, "cross") for x in held.wallets]
    isolated = (x for x in held.positions if x.mode == MarginMode.ISOLATED.value)
    for one in isolated:
        side = f" {PositionSide(one.position_side).name.lower()}" if one.position_side else ""
        pools.append((one, one.isolated_margin, f"isolated {one.symbol}{side}"))
    for pool, cash, name in pools:
        if Decimal(pool.initial_margin):
            balance = Balance(
                currency=pool.currency,
                cash=cash,
                equity=f"{Decimal(cash) + Decimal(pool.unrealised):f}",
                initial_margin=pool.initial_margin,
                maintenance_margin=pool.maintenance_margin,
            )
            yield balance, name


def _counts(row: Balance, calls: bool) -> bool:
    if calls:
        return row.HasField("call_deadline")
    return Decimal(row.initial_margin) != 0 or row.HasField("call_deadline")


def _cells(owner: Portfolio, row: Balance) -> list[object]:
    deadline = row.call_deadline.ToJsonString() if row.HasField("call_deadline") else "none"
    return [
        f"{owner.member}/{owner.account}",
        row.currency,
        Decimal(row.equity),
        Decimal(row.initial_margin),
        Decimal(row.maintenance_margin),
        Decimal(row.equity) - Decimal(row.maintenance_margin),
        deadline,
    ]
