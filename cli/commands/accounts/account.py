"""`exctl account`: members' accounts, with their cash and positions."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.output import enum_name
from cli.framework.scales import Scales, scales_of
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Account, Balance, Holding, Order, Portfolio

account = noun("account", "Manage members' accounts.")


@account.command("add", cls=Verb)
@click.argument("member")
@click.argument("name")
@click.option("--independent", is_flag=True, help="A customer's: see `exctl account independent`.")
@request_id_option
@with_app
def add(app: App, member: str, name: str, independent: bool, request_id: str | None) -> None:
    """Add an account to a member.

    \b
    Example:
      exctl account add alice alice-2
    """
    told = app.run(
        lambda client: client.create_account(
            member, name, independent=independent, request_id=request_id
        )
    )
    _show(app, told.account)


@account.command("independent", cls=Verb)
@click.argument("member")
@click.argument("name")
@click.option("--off", is_flag=True, help="Share them with the member again.")
@request_id_option
@with_app
def make_independent(app: App, member: str, name: str, off: bool, request_id: str | None) -> None:
    """Give an account its own client order ids, self-trade scope and order rate.

    Attaching an investor does this too.

    \b
    Example:
      exctl account independent broker ann
    """
    told = app.run(
        lambda client: client.set_independent(member, name, not off, request_id=request_id)
    )
    _show(app, told.account)


@account.command("reduce-only", cls=Verb)
@click.argument("member")
@click.argument("name")
@click.option("--off", is_flag=True, help="Let it open positions again.")
@request_id_option
@with_app
def reduce_only(app: App, member: str, name: str, off: bool, request_id: str | None) -> None:
    """Let an account and its sub-accounts only reduce their positions.

    Open orders that could open or increase a position are lowered or canceled.

    \b
    Example:
      exctl account reduce-only broker ann
    """
    answer = app.run(
        lambda client: client.set_reduce_only(member, name, not off, request_id=request_id)
    )
    _show(app, answer.account)


@account.command("require-cash", cls=Verb)
@click.option("--off", is_flag=True, help="New accounts have no limits until they are given some.")
@with_app
def require_cash(app: App, off: bool) -> None:
    """Make every new account a cash account, which spends only what it holds.

    Existing accounts stay as they are, and `exctl limits` can still change a type.

    \b
    Example:
      exctl account require-cash
    """
    app.run(lambda client: client.require_cash_accounts(not off))
    app.output.record({"cash_only": not off}, {"new accounts": "no limits" if off else "cash"})


@account.command("disable", cls=Verb)
@click.argument("member")
@click.argument("name")
@request_id_option
@with_app
def disable(app: App, member: str, name: str, request_id: str | None) -> None:
    """Reject an account's new orders. Open orders stay and can be canceled.

    \b
    Example:
      exctl account disable alice alice-2
    """
    _set(app, member, name, "DISABLED", request_id)


@account.command("enable", cls=Verb)
@click.argument("member")
@click.argument("name")
@request_id_option
@with_app
def enable(app: App, member: str, name: str, request_id: str | None) -> None:
    """Accept an account's orders again.

    \b
    Example:
      exctl account enable alice alice-2
    """
    _set(app, member, name, "ACTIVE", request_id)


@account.command("list", cls=Verb)
@click.argument("member", default="")
@with_app
def list_accounts(app: App, member: str) -> None:
    """List all accounts, or those of one member.

    \b
    Example:
      exctl account list alice
    """
    app.output.rows(
        "accounts",
        app.run(lambda client: client.list_accounts(member)),
        {
            "account": lambda row: row.name,
            "id": lambda row: row.account_id,
            "member": lambda row: row.member,
            "standing": _standing,
        },
    )


@account.command("show", cls=Verb)
@click.argument("member")
@click.argument("name", default="")
@with_app
def show(app: App, member: str, name: str) -> None:
    """Show cash, buying power, margin, positions, open orders and P&L of a member's accounts.

    \b
    Examples:
      exctl account show alice
      exctl -o json account show alice alice-2
    """

    async def ask(client: AsyncClient) -> tuple[Scales, list[Portfolio], list[Order]]:
        scales = scales_of(await client.list_instruments())
        found = await client.portfolios(member, name)
        orders = await client.list_orders(member=member, account=name, live_only=True)
        return scales, found, orders

    scales, found, orders = app.run(ask)
    if not app.output.is_table:
        if name:
            app.output.record(found[0], {})
        else:  # a list, however many there are: scripts must not learn it from the second account
            app.output.rows("accounts", found, {})
        return
    for row in found:
        app.output.table(MONEY, [_money(f"{row.member}/{row.account}", x) for x in row.balances])
        app.output.table(HOLDING, [_holding(held, scales) for held in row.holdings])
        for line in _notes(row, scales):
            app.output.note(line)
    app.output.table(ORDER, [_order(row, scales) for row in orders])


MONEY = [
    *("account", "currency", "cash", "reserved", "buying power", "equity"),
    *("realised", "unrealised", "margin", "call"),
]
HOLDING = [
    *("symbol", "qty", "average", "cost", "mark", "value"),
    *("realised", "unrealised", "open buys", "open sells"),
]
ORDER = ["open order", "account", "symbol", "side", "leaves", "price", "cl_ord_id"]


def _set(app: App, member: str, name: str, standing: str, request_id: str | None) -> None:
    from exchange.model.enums import Standing

    wanted = Standing[standing]
    told = app.run(
        lambda client: client.update_account(member, name, wanted, request_id=request_id)
    )
    _show(app, told.account)


def _standing(row: Account) -> str:
    traits = ", independent" * row.independent + ", reduce-only" * row.reduce_only
    traits += ", hedge mode" * row.hedge_mode
    main = f", under {row.main_account}" if row.main_account else ""
    return enum_name(row, "standing") + traits + main


def _show(app: App, row: Account) -> None:
    cells = {
        "account": row.name,
        "id": row.account_id,
        "member": row.member,
        "standing": _standing(row),
    }
    app.output.record(row, cells)


def _notes(row: Portfolio, scales: Scales) -> list[str]:
    """What few accounts have, such as amounts owed and position limits that a split converted."""
    owed = [x for x in row.balances if {x.receivable, x.payable} - {"", "0"}]
    return [
        *["reduce-only"] * row.reduce_only,
        *[f"credit limit on each shard: {row.credit_share}"] * bool(row.credit_share),
        *(f"{x.currency}: receivable {x.receivable}, payable {x.payable}" for x in owed),
        *(
            f"{held.symbol}: position limit {scales[held.symbol].qty(held.max_position):f}"
            for held in row.holdings
            if held.max_position
        ),
        *(
            f"{held.symbol}: long {qty(held.long_qty):f}, short {qty(held.short_qty):f}"
            for held in row.holdings
            if held.long_qty or held.short_qty
            for qty in [scales[held.symbol].qty]
        ),
    ]


def _money(account_name: str, money: Balance) -> list[object]:
    due = money.call_deadline.ToJsonString() if money.HasField("call_deadline") else ""
    return [
        account_name,
        money.currency,
        money.cash,
        money.reserved,
        money.buying_power,
        money.equity,
        money.realised,
        money.unrealised,
        f"{money.maintenance_margin} of {money.initial_margin}",
        due,
    ]


def _holding(held: Holding, scales: Scales) -> list[object]:

    scale = scales[held.symbol]
    return [
        held.symbol,
        f"{scale.qty(held.qty):f}",
        f"{scale.price(held.average_px):f}",
        held.cost,
        f"{scale.price(held.mark_px):f}" if held.mark_px else "none",
        held.market_value,
        held.realised,
        held.unrealised,
        f"{scale.qty(held.open_buy_qty):f}",
        f"{scale.qty(held.open_sell_qty):f}",
    ]


def _order(row: Order, scales: Scales) -> list[object]:

    return [
        row.order_id,
        row.account,
        row.symbol,
        enum_name(row, "side"),
        f"{scales[row.symbol].qty(row.leaves_qty):f}",
        f"{scales[row.symbol].price(row.price):f}" if row.price else "",
        row.cl_ord_id,
    ]
