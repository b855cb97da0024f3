"""`exchange up --edition`: give a local venue its first edition, and say which one it has."""

from __future__ import annotations

SETUP_S = 60.0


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
