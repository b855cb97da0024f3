"""`exctl customer`: the support desk."""

from __future__ import annotations

from operator import attrgetter

import click

from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App, Verb, noun, with_app, yes_option

customer = noun("customer", "Customers: search, show, close.")

SHOWN = 100
COLUMNS = {
    name.replace("_", " "): attrgetter(name)
    for name in ("member", "account", "state", "full_name", "email", "matched")
}

account_argument = click.argument("name", metavar="MEMBER/ACCOUNT")


@customer.command("search", cls=Verb)
@click.argument("words", nargs=-1)
@with_app
def search(app: App, words: tuple[str, ...]) -> None:
    """Find customers by mail address, name, account, order id or payment reference.

    \b
    Examples:
      exctl customer search name@example.com
    """
    found = app.call("SearchCustomers", query=" ".join(words), page_size=SHOWN)
    app.output.rows("customers", found.customers, COLUMNS)
    for text in found.warnings:
        warn(text)
    if found.next_page_token:
        warn(f"these are the newest {SHOWN}; add a word to narrow the search")


@customer.command("show", cls=Verb)
@account_argument
@with_app
def show(app: App, name: str) -> None:
    """Show a customer's identity, state and users.

    \b
    Examples:
      exctl customer show alice/ivy
    """
    record = app.call("GetCustomer", **_names(name))
    fields = *record.customer.ListFields(), *record.profile.ListFields()
    cells = {field.name.replace("_", " "): value for field, value in fields}
    cells["accounts"] = ", ".join(record.accounts)
    cells["users"] = ", ".join(user.name for user in record.users)
    app.output.record(record, cells)


@customer.command("close", cls=Verb)
@account_argument
@click.option("--note", "--reason", "note", required=True, help="Why.")
@yes_option
@with_app
def close(app: App, name: str, note: str, yes: bool) -> None:
    """Close an empty account, and end its users' sessions and keys.

    \b
    Examples:
      exctl customer close alice/ivy --note "asked for by mail" --yes
    """
    confirm(f"this closes account {name} and disables its users", name, yes=yes)
    app.call("CloseCustomer", note=note, **_names(name))
    app.output.record({"closed": name}, {"closed": name})


def _names(name: str) -> dict[str, str]:
    member, _, account = name.strip().partition("/")
    return {"member": member, "account": account}
