"""`exctl digest`: digests of state and events, equal on every node at equal index."""

from __future__ import annotations

import sys
from contextlib import ExitStack
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.framework.verb import App, Verb, code_of, print_client_error, with_app


@click.command("digest", cls=Verb)
@click.option(
    "--diff",
    nargs=2,
    metavar="A B",
    help="Compare two copies: a node by its name or HOST:PORT, or a data directory.",
)
@with_app
def digest(app: App, diff: tuple[str, str] | None) -> None:
    """Compute the state and event digests at the last applied entry.

    --diff finds the first event that differs between two copies, or else the first differing row of
    state. Exits with 5 if the copies differ or have no entries in common.

    \b
    Examples:
      exctl -o json digest
      exctl digest --diff n1 n2
      exctl digest --diff 127.0.0.1:7001 127.0.0.1:7002
      exctl digest --diff ./a/data ./b/data
    """
    if diff is not None:
        _diff(app, *diff)
    told = app.run(lambda client: client.digest())
    app.output.record(
        told,
        {
            "log index": told.log_index,
            "state digest": told.state_digest,
            "events digest": told.events_digest,
        },
    )


def _diff(app: App, left: str, right: str) -> None:
    from cli.inspection.copies import open_copy
    from cli.inspection.first_difference import first_difference
    from exchange.client import ClientError

    places = _places(app, left, right)
    with ExitStack() as copies:
        try:
            one, two = (copies.enter_context(open_copy(at, app.connection)) for at in places)
            found = first_difference(one, two)
        except ClientError as error:
            print_client_error(error)
            sys.exit(code_of(error))
    cells: dict[str, object] = {"difference": found.kind, "compared": found.compared}
    if found.subject:
        cells |= {
            "log index": found.log_index,
            "event seq": found.seq or "",
            "first object": found.subject,
            left: found.left or "(not there)",
            right: found.right or "(not there)",
        }
    app.output.record(found._asdict(), cells)
    sys.exit(exit_codes.OK if found.kind == "none" else exit_codes.UNHEALTHY)


# What is neither a directory nor HOST:PORT is the name of a node.
def _places(app: App, *names: str) -> list[str]:
    nodes = [name for name in names if ":" not in name and not Path(name).is_dir()]
    if not nodes:
        return list(names)
    from cli.inspection.cluster_view import ask_all

    view = app.drive(lambda: ask_all(app.connection))
    endpoints = {node.name: node.endpoint for node in view.nodes}
    for name in nodes:
        if name not in endpoints:
            known = ", ".join(endpoints) or f"none answers at {app.connection.endpoints}"
            raise click.UsageError(
                f"{name!r} is not a data directory, HOST:PORT or node name (nodes: {known})"
            )
    return [endpoints[name] if name in nodes else name for name in names]
