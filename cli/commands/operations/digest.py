"""`exctl digest`: digests of state and events, equal on every node at equal index."""

from __future__ import annotations

import sys
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.verb import App, Verb, code_of, print_client_error, with_app
from storage.presence import is_dir

if TYPE_CHECKING:
    from cli.inspection.copy_digests import CopyDigest
    from exchange.client import AsyncClient
    from exchange.client.messages import GetDigestResponse


@click.command("digest", cls=Verb)
@click.option(
    "--diff",
    nargs=2,
    metavar="A B",
    help="Compare two copies: a node by its name or HOST:PORT, or a data directory.",
)
@click.option("--require-all", is_flag=True, help="Exit with 3 if a copy could not be compared.")
@with_app
def digest(app: App, diff: tuple[str, str] | None, require_all: bool) -> None:
    """Compute the state and event digests at the last applied entry, and compare all copies.

    It asks every node of the cluster that has a log; with shards, --shard chooses the cluster.
    While orders flow, nodes are at different entries, so only their newest events are compared.
    Exits with 5 if a copy differs. A copy that does not answer is named.

    --diff finds the first event that differs between two copies, or else the first differing row of
    state. Exits with 5 if the copies differ or have no entries in common.

    \b
    Examples:
      exctl digest
      exctl -o json digest --require-all
      exctl digest --diff n1 n2
      exctl digest --diff 127.0.0.1:7001 127.0.0.1:7002
      exctl digest --diff ./a/data ./b/data
    """
    if diff is None:
        sys.exit(_compare_all(app, require_all=require_all))
    if require_all:
        raise click.UsageError("--diff compares two copies; leave out --require-all")
    _diff(app, *diff)


def _compare_all(app: App, *, require_all: bool) -> int:
    from cli.inspection.copy_digests import DIFFERS, NOT_COMPARED, UNREACHABLE, compare_copies
    from exchange.client import as_dict

    async def ask(client: AsyncClient) -> tuple[GetDigestResponse, list[CopyDigest]]:
        reference = await client.digest()
        return reference, await compare_copies(app.connection, client, reference)

    reference, copies = app.run(ask)
    # As in proto-JSON, a 64-bit number is a string.
    rows = [{**copy._asdict(), "log_index": str(copy.log_index)} for copy in copies]
    app.output.record(
        {**as_dict(reference), "copies": rows},
        {
            "log index": reference.log_index,
            "state digest": reference.state_digest,
            "events digest": reference.events_digest,
        },
    )
    if app.output.is_table:
        for line in _comparison_lines(reference.header.node, copies, app.connection.shard):
            app.output.note(line)
    results = {copy.result for copy in copies}
    if DIFFERS in results:
        return exit_codes.UNHEALTHY
    if require_all and results & {UNREACHABLE, NOT_COMPARED}:
        return exit_codes.UNREACHABLE
    return exit_codes.OK


def _comparison_lines(reference: str, copies: list[CopyDigest], shard: str | None) -> list[str]:
    from cli.inspection.copy_digests import DIFFERS, EQUAL, EVENTS_EQUAL, NOT_COMPARED, UNREACHABLE

    command = f"exctl --shard {shard} digest" if shard else "exctl digest"
    equal = [copy.node for copy in copies if copy.result == EQUAL]
    lines = [f"digests equal on {', '.join(equal)}"] if len(equal) > 1 else []
    for copy in copies:
        if copy.result == EVENTS_EQUAL:
            lines.append(
                f"{copy.detail} equal on {reference}, {copy.node}; state not compared, "
                f"because {copy.node} is at entry {copy.log_index}"
            )
        elif copy.result == DIFFERS:
            lines.append(
                f"{copy.node} DIFFERS from {reference} in its {copy.detail}; "
                f"see `{command} --diff {reference} {copy.node}`"
            )
        elif copy.result == UNREACHABLE:
            lines.append(f"{copy.node} cannot be reached: {copy.detail}")
        elif copy.result == NOT_COMPARED:
            lines.append(f"{copy.node} was not compared: {copy.detail}")
    return lines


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
    nodes = [name for name in names if ":" not in name and not is_dir(Path(name))]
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
