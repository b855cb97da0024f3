"""`exctl user`: people and programs with a role."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App, Verb, noun, with_app, yes_option

if TYPE_CHECKING:
    from cli.framework.output import Columns
    from exchange.api.v1.access_service_pb2 import User
    from exchange.client import AsyncClient

user = noun("user", "Users and their roles.")

COLUMNS: Columns[User] = {
    "user": lambda row: row.name,
    "role": lambda row: row.role,
    "member": lambda row: row.member,
    "account": lambda row: row.account,
    "state": lambda row: "disabled" if row.disabled else "active",
}
role_option = click.option(
    "--role",
    required=True,
    help="admin, market-operator, risk, compliance, auditor, support, broker, trader, investor "
    "or service.",
)
member_option = click.option("--member", metavar="NAME", help="Of a broker, trader or investor.")
account_option = click.option("--account", metavar="NAME", help="The one account of an investor.")


@user.command("add", cls=Verb)
@click.argument("name")
@role_option
@member_option
@account_option
@click.option("--invite", "invites", is_flag=True, help="Print the link of `user invite` instead.")
@with_app
def add(
    app: App,
    name: str,
    role: str,
    member: str | None,
    account: str | None,
    *,
    invites: bool = False,
) -> None:
    """Add a user. The name stays in the log for good, so prefer a pseudonym.

    \b
    Examples:
      exctl user add rita --role risk
      exctl user add ivy --role investor --member alice --account ivy
    """
    from exchange.client import ClientError

    async def create(client: AsyncClient) -> User:
        try:
            return await client.create_user(name, role, member=member or "", account=account or "")
        except ClientError as error:
            if invites and error.reason == "APPROVAL_REQUIRED":
                message = f"{error.message}; then get the link with `exctl user invite {name}`"
                error.fault = replace(error.fault, message=message)
            raise

    created = app.run(create)
    if invites:
        _invite(app, name)
    else:
        _show(app, created)


@user.command("list", cls=Verb)
@member_option
@with_app
def list_users(app: App, member: str | None) -> None:
    """List users.

    \b
    Examples:
      exctl user list --member alice
    """
    found = app.run(lambda client: client.list_users(member=member or ""))
    app.output.rows("users", found, COLUMNS)


@user.command("set-role", cls=Verb)
@click.argument("name")
@role_option
@member_option
@account_option
@with_app
def set_role(app: App, name: str, role: str, member: str | None, account: str | None) -> None:
    """Change a user's role. Their keys and sessions follow it.

    \b
    Examples:
      exctl user set-role rita --role auditor
    """
    to, only = member or "", account or ""
    _show(app, app.run(lambda client: client.update_user(name, role=role, member=to, account=only)))


@user.command("disable", cls=Verb)
@click.argument("name")
@with_app
def disable(app: App, name: str) -> None:
    """Block a user's keys and sessions. Open orders stay.

    \b
    Examples:
      exctl user disable rita
    """
    _show(app, app.run(lambda client: client.update_user(name, disabled=True)))


@user.command("enable", cls=Verb)
@click.argument("name")
@with_app
def enable(app: App, name: str) -> None:
    """Restore a disabled user's access.

    \b
    Examples:
      exctl user enable rita
    """
    _show(app, app.run(lambda client: client.update_user(name, disabled=False)))


@user.command("remove", cls=Verb)
@click.argument("name")
@yes_option
@with_app
def remove(app: App, name: str, yes: bool) -> None:
    """Remove a user. Their keys and sessions end for good.

    \b
    Examples:
      exctl user remove rita --yes
    """
    confirm(f"this removes user {name} with all keys and sessions", name, yes=yes)
    app.run(lambda client: client.delete_user(name))
    app.output.record({"removed": name}, {"removed": name})


@user.command("invite", cls=Verb)
@click.argument("name")
@with_app
def invite(app: App, name: str) -> None:
    """Print a link with which a user sets up password and TOTP, or single sign-on.

    It works once, within three days. Use it also when a password or device is lost.

    \b
    Examples:
      exctl user invite rita
    """
    _invite(app, name)


def _invite(app: App, name: str) -> None:
    services = app.run(lambda client: client.services())
    urls = [x.endpoints[key] for key in ("public", "http") for x in services if key in x.endpoints]
    token = app.run(lambda client: client.invite_user(name))
    if not urls:
        warn("the web service is not running yet; replace CONSOLE_URL with the console's address")
    link = f"{urls[0] if urls else 'CONSOLE_URL'}/#invitation={token}"
    app.output.record({"invitation": token, "link": link}, {"link": link})


@user.command("sign-out", cls=Verb)
@click.argument("name")
@with_app
def sign_out(app: App, name: str) -> None:
    """End all sign-in sessions of a user. API keys stay valid.

    \b
    Examples:
      exctl user sign-out rita
    """
    app.call("SignOut", user=name)
    app.output.record({"signed_out": name}, {"signed out": name})


@user.command("whoami", cls=Verb)
@with_app
def whoami(app: App) -> None:
    """Show the role and permissions of the credentials in use.

    \b
    Examples:
      exctl user whoami
    """
    found = app.run(lambda client: client.whoami())
    cells = {key: getattr(found, key) for key in ("name", "role", "member", "account")}
    app.output.record(found, cells | {"permissions": ", ".join(found.permissions)})


def _show(app: App, found: User) -> None:
    app.output.record(found, {name: cell(found) for name, cell in COLUMNS.items()})
