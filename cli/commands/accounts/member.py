"""`exctl member`: trading firms."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.commands.market.venue import import_members
from cli.framework.output import enum_name, warn
from cli.framework.params import CODE
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Member

member = noun("member", "Manage members (trading firms).")
member.add_command(import_members)


@member.command("add", cls=Verb)
@click.option("--lei", type=CODE, default="", help="Legal entity identifier (ISO 17442).")
@click.argument("name")
@request_id_option
@with_app
def add(app: App, name: str, lei: str, request_id: str | None) -> None:
    """Add a member with one account of the same name.

    It is a cash account from edition 0.4 on, or after `exctl account require-cash`. Otherwise it
    has no limits until `exctl limits set`.

    \b
    Example:
      exctl member add alice
    """

    async def create(client: AsyncClient) -> tuple[Member, bool]:
        answer = await client.create_member(name, lei=lei, request_id=request_id)
        return answer.member, await _requires_cash(client)

    created, is_cash = app.run(create)
    _show(app, created)
    if not is_cash:
        warn(
            f"warning: {name} has no limits and can trade any amount; "
            f"set some with `exctl limits set {name} {name} --type cash`"
        )


async def _requires_cash(client: AsyncClient) -> bool:
    """False if the node is too old to say, or the caller may not read the policy."""
    from exchange.client import ClientError

    try:
        return await client.requires_cash_accounts()
    except ClientError:
        return False


@member.command("update", cls=Verb)
@click.argument("name")
@click.option("--lei", type=CODE, required=True, help="Legal entity identifier (ISO 17442).")
@request_id_option
@with_app
def update(app: App, name: str, lei: str, request_id: str | None) -> None:
    """Set a member's legal entity identifier.

    \b
    Example:
      exctl member update alice --lei 5493001KJTIIGC8Y1R12
    """
    _show(
        app, app.run(lambda client: client.set_member_lei(name, lei, request_id=request_id)).member
    )


@member.command("list", cls=Verb)
@with_app
def list_members(app: App) -> None:
    """List members.

    \b
    Example:
      exctl -o json member list
    """
    found = app.run(lambda client: client.list_members())
    app.output.rows(
        "members",
        found,
        {
            "member": lambda row: row.name,
            "id": lambda row: row.member_id,
            "standing": lambda row: enum_name(row, "standing"),
            "accounts": _accounts,
        },
    )


@member.command("disable", cls=Verb)
@click.argument("name")
@request_id_option
@with_app
def disable(app: App, name: str, request_id: str | None) -> None:
    """Reject a member's new orders. Open orders stay and can be canceled.

    \b
    Example:
      exctl member disable alice
    """
    _set(app, name, "DISABLED", request_id)


@member.command("enable", cls=Verb)
@click.argument("name")
@request_id_option
@with_app
def enable(app: App, name: str, request_id: str | None) -> None:
    """Accept a member's orders again.

    \b
    Example:
      exctl member enable alice
    """
    _set(app, name, "ACTIVE", request_id)


def _set(app: App, name: str, standing: str, request_id: str | None) -> None:
    from exchange.model.enums import Standing

    told = app.run(
        lambda client: client.update_member(name, Standing[standing], request_id=request_id)
    )
    _show(app, told.member)


def _show(app: App, row: Member) -> None:
    cells = {
        "member": row.name,
        "id": row.member_id,
        "standing": enum_name(row, "standing"),
        "accounts": _accounts(row),
        **({"lei": row.lei} if row.lei else {}),
    }
    app.output.record(row, cells)


def _accounts(row: Member) -> str:
    names = [account.name for account in row.accounts]
    more = row.account_count - len(names)
    return ", ".join([*names, f"{more} more"] if more else names)
