"""`exctl edition`: the defaults that a venue runs with."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.market.venue import apply_source, dry_run_option
from cli.framework.params import EDITION
from cli.framework.verb import App, Verb, noun, with_app, yes_option

if TYPE_CHECKING:
    from exchange.client import AsyncClient

edition = noun("edition", "The edition, which selects the venue's defaults: show, set.")


@edition.command("show", cls=Verb)
@with_app
def show(app: App) -> None:
    """Show the edition and the value of each of its settings.

    \b
    Example:
      exctl edition show
    """
    from exchange.model.venue.editions import VENUE_KEYS, default_of, edition_notice, parse_edition
    from exchange.venue.edition import configured_overrides

    async def read(client: AsyncClient) -> tuple[Any, dict[str, Any]]:
        return await client.get_edition(), await configured_overrides(client)

    answer, explicit = app.run(read)
    name = parse_edition(answer.edition)
    explicit |= {key: json.loads(text) for key, text in answer.overrides.items()}
    rows = [
        {
            "setting": key,
            "value": explicit.get(key, default_of(name, key)),
            "source": "explicit" if key in explicit else "edition",
        }
        for key in VENUE_KEYS
    ]
    if app.output.is_table:
        app.output.note(edition_notice(name, is_named=answer.is_named))
        app.output.items("settings", rows)
    else:
        app.output.record({"edition": name, "is_named": answer.is_named, "settings": rows}, {})


@edition.command("set", cls=Verb)
@click.argument("name", metavar="EDITION", type=EDITION)
@dry_run_option
@yes_option
@with_app
def set_edition(app: App, name: str, dry_run: bool, yes: bool) -> None:
    """Show what another edition changes, then select it, as `edition` in a venue file does.

    \b
    Examples:
      exctl edition set 0.6 --dry-run
      exctl edition set 0.6 --yes
    """
    from exchange.venue.document import LoadedVenueFile, Venue

    apply_source(
        app, LoadedVenueFile(Path("edition set"), Venue(edition=name)), dry_run=dry_run, yes=yes
    )
