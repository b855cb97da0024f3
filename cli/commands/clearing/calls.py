"""Call the clearing service and print its answer. Options are named after request fields."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from typing import Any

import click

from cli.framework.verb import App

account_option = click.option("--account", metavar="NAME", help="One account of the member.")
from_option = click.option("--from", "start_date", metavar="DATE", help="First day.")
to_option = click.option("--to", "end_date", metavar="DATE", help="Last day.")


def call(app: App, rpc: str, **fields: Any) -> Any:
    """Call the clearing service. `member` is also the caller, unless only operators may call."""
    from exchange.rpc.catalogue import rpc_named

    is_for_operators = rpc_named(rpc).rules.permission == "clearing"
    return app.call(rpc, caller=None if is_for_operators else fields.get("member"), **fields)


def rows(app: App, rpc: str, **fields: Any) -> list[Any]:
    """All pages of a listing."""
    return app.rows(rpc, caller=fields.get("member"), page_size=5_000, **fields)


def change(app: App, rpc: str, **fields: Any) -> None:
    """Make a change and print its summary."""
    response = call(app, rpc, **fields)
    app.output.record(response, {"result": response.summary})


def show(app: App, name: str, messages: Sequence[Any], columns: str) -> None:
    """Print the named fields; # marks a decimal."""

    def cell(row: Any, column: str) -> object:
        value = getattr(row, column.lstrip("#"))
        return (Decimal(value) if value else None) if column.startswith("#") else value

    app.output.rows(
        name, messages, {c.lstrip("#"): partial(cell, column=c) for c in columns.split()}
    )
