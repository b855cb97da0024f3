"""Call the clearing service and print its answer. Options are named after request fields."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from typing import Any

import click

from cli.framework.verb import App

_ABOUT_A_MEMBER = frozenset({"PostCollateral", "DeclareDefault"})
"""Operators' calls, whose `member` is not the caller."""

account_option = click.option("--account", metavar="NAME", help="One account of the member.")
from_option = click.option("--from", "start_date", metavar="DATE", help="First day.")
to_option = click.option("--to", "end_date", metavar="DATE", help="Last day.")


def call(app: App, rpc: str, **fields: Any) -> Any:
    """One call."""
    from exchange.client.clearing_calls import Clearing

    caller = None if rpc in _ABOUT_A_MEMBER else fields.get("member")
    return app.run(lambda client: Clearing(client).call(rpc, **fields), member=caller)


def rows(app: App, rpc: str, **fields: Any) -> list[Any]:
    """All pages of a listing."""
    from exchange.client.clearing_calls import Clearing

    return app.run(lambda client: Clearing(client).rows(rpc, **fields), member=fields.get("member"))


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
