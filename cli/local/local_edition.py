"""`exchange up --edition`: give a local venue its first edition, and say which one it has."""

from __future__ import annotations

import click

SETUP_S = 60.0
DEMO_EDITION_KEY = "demo_edition"


async def edition_of_demo(endpoints: str, wanted: str | None) -> str | None:
    """The edition to settle on a demo. Call this before the demo's setup.

    The edition must follow that setup, so the first start records it for a later one to finish.
    """
    from cli.local.demo.past_days import is_backdated
    from cli.local.own_clients import own_client
    from exchange.feeds.refdata.records import decode_record
    from exchange.model.store.namespaces import SETTINGS
    from exchange.model.versions.rules_version import RULES_12

    async with own_client(endpoints, timeout=SETUP_S) as client:
        if wanted and is_backdated():
            await client.put_record(SETTINGS, DEMO_EDITION_KEY, f'"{wanted}"'.encode())
            return wanted
        if await client.rules_version() < RULES_12 or (await client.get_edition()).is_named:
            return wanted
        record = await client.get_record(SETTINGS, DEMO_EDITION_KEY)
    if record is None:
        return wanted
    click.echo(
        "demo: the first start was interrupted, so the past days are incomplete; "
        "delete the data directory for a new demo",
        err=True,
    )
    return wanted or decode_record(SETTINGS, DEMO_EDITION_KEY, record.value, str)


async def settle_edition(
    endpoints: str, wanted: str | None, token: str | None = None, *, is_starting: bool = True
) -> str:
    """Set `wanted` if a starting venue names no edition. Returns the line to show.

    A named edition stays, so that an old start script cannot undo an operator's change.
    """
    from exchange.client import AsyncClient, ClientError
    from exchange.model.venue.editions import edition_notice

    # A starting shard asks only itself: the home shard may be down, or restored to another port.
    async with AsyncClient(
        endpoints, operator="local", token=token, timeout=SETUP_S, routed=bool(wanted)
    ) as client:
        try:
            present = await client.get_edition()
            if wanted and is_starting and not present.is_named:
                await client.set_edition(wanted)
                return edition_notice(wanted, is_named=True)
        except ClientError as error:
            return not_settled(wanted, error.message)
    if wanted in {None, present.edition}:
        return edition_notice(present.edition, is_named=present.is_named)
    return not_settled(wanted, f"this venue runs with edition {present.edition}")


def not_settled(wanted: str | None, why: str) -> str:
    """The line to show if the edition cannot be read or set."""
    if wanted:
        return f"--edition {wanted} WAS NOT APPLIED: {why}. `exctl edition set {wanted}` selects it"
    return f"the edition is not known: {why}"
