"""`exctl record`: the replicated key-value records (R12.1)."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

import click

from cli.framework.confirm import confirm
from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, request_id_option, with_app, yes_option

if TYPE_CHECKING:
    from exchange.client import AsyncClient


record = noun("record", "Read and write the replicated records in which services keep settings.")

version_option = click.option(
    "--if-version", "expected_version", type=Whole(0), help="Only at this version; 0 = if absent."
)


def _run[R](app: App, work: Callable[[AsyncClient], Awaitable[R]]) -> R:
    """Run a call. An unreadable shard directory turns routing off, so that it can be repaired."""
    from exchange.client import RefusedError

    async def routed_if_possible(client: AsyncClient) -> R:
        try:
            return await work(client)
        except RefusedError as refusal:
            if refusal.reason != "UNREADABLE_RECORD":
                raise
            return await work(client.with_routing(routed=False))

    return app.run(routed_if_possible)


@record.command("list", cls=Verb)
@click.argument("namespace")
@click.option("--prefix", default="", help="Only keys that start with this.")
@with_app
def list_records(app: App, namespace: str, prefix: str) -> None:
    """List a namespace by key.

    \b
    Example:
      exctl record list desk --prefix notice/
    """
    app.output.rows(
        "records",
        app.run(lambda client: client.list_records(namespace, prefix)),
        {
            "key": lambda row: row.key,
            "version": lambda row: row.version,
            "bytes": lambda row: len(row.value),
            "updated": lambda row: row.update_time.ToJsonString(),
            "by": lambda row: row.operator,
        },
    )


@record.command("get", cls=Verb)
@click.argument("namespace")
@click.argument("name", metavar="KEY")
@with_app
def get(app: App, namespace: str, name: str) -> None:
    """Show a record. With -o json the value is base64.

    \b
    Example:
      exctl record get desk notice/1
    """
    found = _run(app, lambda client: client.get_record(namespace, name))
    if found is None:
        raise click.ClickException(f"namespace {namespace!r} has no record {name!r}")
    value = found.value.decode(errors="backslashreplace")
    app.output.record(found, {"version": found.version, "by": found.operator, "value": value})


@record.command("put", cls=Verb)
@click.argument("namespace")
@click.argument("name", metavar="KEY")
@click.argument("value")
@version_option
@request_id_option
@with_app
def put(app: App, /, namespace: str, name: str, value: str, **options: Any) -> None:
    """Write a record of up to 16 KiB. A VALUE of - is read from standard input.

    \b
    Example:
      exctl record put desk notice/1 "Early close today" --if-version 0
    """
    data = sys.stdin.buffer.read() if value == "-" else value.encode()
    told = {
        "version": _run(app, lambda client: client.put_record(namespace, name, data, **options))
    }
    app.output.record(told, told)


@record.command("delete", cls=Verb)
@click.argument("namespace")
@click.argument("name", metavar="KEY")
@version_option
@yes_option
@request_id_option
@with_app
def delete(app: App, /, namespace: str, name: str, yes: bool, **options: Any) -> None:
    """Delete a record.

    \b
    Example:
      exctl record delete desk notice/1 --yes
    """
    confirm(f"deletes {name} from {namespace}", name, yes=yes)
    _run(app, lambda client: client.delete_record(namespace, name, **options))
    app.output.record({"deleted": name}, {"deleted": name})
