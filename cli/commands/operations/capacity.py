"""`exctl capacity`: memory, the engine's tables and the id window."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.framework.params import Whole
from cli.framework.times import LENGTH
from cli.framework.verb import App, Verb, noun, request_id_option, with_app

if TYPE_CHECKING:
    from exchange.api.v1.cluster_service_pb2 import IdWindow

COUNT = Whole(1, 2**32 - 1)

capacity = noun("capacity", "Memory, tables and the id window.")


@capacity.command("show", cls=Verb)
@with_app
def show(app: App) -> None:
    """Show the id window, and how much of its memory and tables the primary uses.

    \b
    Examples:
      exctl capacity show
    """
    found = app.run(lambda client: client.capacity())
    cells = _cells(found.window)
    for one in found.resources:
        share = f" of {one.limit:,} ({one.used / one.limit:.0%})" if one.limit else ""
        cells[one.name] = f"{one.used:,}{share}"
    app.output.record(found, {**cells, "busiest member": found.busiest_member or None})


@capacity.command("set", cls=Verb)
@click.option("--ids-per-member", type=COUNT, help="Ids of a member that stay unique within a day.")
@click.option("--retry-horizon", "horizon_ns", type=LENGTH, help="No id expires sooner: 1s to 24h.")
@click.option("--recent", type=COUNT, help="Newest ids kept in memory with their orders.")
@request_id_option
@with_app
def set_window(
    app: App,
    ids_per_member: int | None,
    horizon_ns: int | None,
    recent: int | None,
    request_id: str | None,
) -> None:
    """Change how many client order ids the market remembers, and for how long.

    \b
    Examples:
      exctl capacity set --ids-per-member 20000000 --retry-horizon 10m
    """
    from exchange.model.orders.retirement import HORIZON_S_MAX
    from exchange.model.units import NS_PER_S

    if ids_per_member is horizon_ns is recent is None:
        raise click.UsageError("give --ids-per-member, --retry-horizon or --recent")
    seconds = -(-(horizon_ns or 0) // NS_PER_S)
    if horizon_ns is not None and not 1 <= seconds <= HORIZON_S_MAX:
        raise click.UsageError(f"--retry-horizon is {seconds}s and must be 1s to 24h")
    done = app.run(
        lambda client: client.set_id_window(
            ids_per_member=ids_per_member or 0,
            horizon_s=seconds,
            recent=recent or 0,
            request_id=request_id,
        )
    )
    app.output.record(done, _cells(done.window))


def _cells(window: IdWindow) -> dict[str, object]:
    return {
        "ids per member": f"{window.ids_per_member:,}",
        "retry horizon": f"{window.horizon_s} s",
        "recent ids": f"{window.recent:,}",
    }
