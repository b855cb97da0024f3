"""Send a sanctions list to the identity service in parts."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App
from exchange.client import AsyncClient, new_id
from exchange.files.sanctions import SanctionsEntry
from exchange.files.sanctions_lists import INDEXING_S, import_parts
from exchange.rpc.catalogue import request_for

REMOVED_SHOWN = 20
GUARDED_NAMES = 100


def import_list(
    app: App, name: str, entries: Sequence[SanctionsEntry], *, dry_run: bool, yes: bool
) -> dict[str, object]:
    """Replace a list unless that is declined; the counts to show."""
    parts = import_parts(name, entries, new_id())

    async def send_all_but_the_last(client: AsyncClient) -> None:
        await client.call(request_for("ListSanctionsLists"))  # fails fast if nobody answers
        for part in parts[:-1]:
            await client.call(request_for("ImportSanctions", **part))

    app.run(send_all_but_the_last)
    app.connection = replace(app.connection, timeout_s=max(app.connection.timeout_s, INDEXING_S))
    changes = app.call("ImportSanctions", validate_only=True, **parts[-1])
    shown = changes.removed_names[: None if dry_run else REMOVED_SHOWN]
    for one in shown:
        warn(f"removes {one.name}" + (f" ({one.reference})" if one.reference else ""))
    if changes.removed > len(shown):
        warn(f"and {changes.removed - len(shown):,} more")
    if not dry_run:
        if changes.previous >= GUARDED_NAMES and 2 * changes.removed > changes.previous:
            impact = f"this removes {changes.removed:,} of the {changes.previous:,} names of {name}"
            confirm(impact, name, yes=yes)
        app.call("ImportSanctions", **parts[-1])
    counts = {"entries": len(entries), "names": parts[0]["total"]}
    return {"list": name, **counts, "added": changes.added, "removed": changes.removed}
