"""Preview a manual price, and ask for confirmation if it is far from the valuation price."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.verb import App

if TYPE_CHECKING:
    from exchange.client import AsyncClient

PREVIEW_S = 2.0
"""How long a price that needs no confirmation waits for its preview."""
Preview = Callable[["AsyncClient"], Awaitable[tuple[str, str]]]
"""Returns the impact of a far price, or "", and the venue's edition."""


async def confirm_price(client: AsyncClient, preview: Preview, word: str, *, yes: bool) -> None:
    """Return if the price may be sent; else end the command with NOT_CONFIRMED."""
    _confirm(*await _previewed(client, preview, yes=yes), word, yes=yes)


def ask_about_price(app: App, preview: Preview, word: str, *, yes: bool) -> None:
    """Confirm a manual price from outside the event loop, or end the command with NOT_CONFIRMED."""
    _confirm(*app.run(lambda client: _previewed(client, preview, yes=yes)), word, yes=yes)


def preview_by(rpc: str, **fields: object) -> Preview:
    """A function that previews a price through an RPC."""
    from exchange.rpc.catalogue import request_for

    async def preview(client: AsyncClient) -> tuple[str, str]:
        answer = await client.call(request_for(rpc, **fields))
        return answer.impact, answer.edition

    return preview


def _protects_prices(edition: str) -> bool:
    """Whether the edition protects prices. One that this exctl does not know is newer, and does."""
    from exchange.model.venue.editions import EDITIONS, default_of

    return edition not in EDITIONS or bool(default_of(edition, "price_protection"))


def _confirm(impact: str, edition: str, word: str, *, yes: bool) -> None:
    if impact:
        # On an older edition, a script that feeds prices this way must not stop in a crash.
        asks = sys.stdin.isatty() or _protects_prices(edition)
        confirm(impact, word, yes=yes or not asks)


async def _previewed(client: AsyncClient, preview: Preview, *, yes: bool) -> tuple[str, str]:
    """Only a price that may need confirmation depends on its preview."""
    import asyncio

    from exchange.client import ClientError

    is_needed = not yes and (sys.stdin.isatty() or await _may_ask_scripts(client))
    try:
        async with asyncio.timeout(None if is_needed else PREVIEW_S):
            return await preview(client)
    except (ClientError, TimeoutError) as error:
        is_older = isinstance(error, ClientError) and error.fault.code == "UNIMPLEMENTED"
        if is_needed and not is_older:
            raise
        warn(f"going on without a preview: {str(error) or 'it takes too long'}")
        return "", ""


async def _may_ask_scripts(client: AsyncClient) -> bool:
    import asyncio

    from exchange.client import ClientError

    try:
        async with asyncio.timeout(PREVIEW_S):
            answer = await client.get_edition()
    except ClientError, TimeoutError:
        return True  # the preview names the edition too, and needs no home shard
    return _protects_prices(answer.edition)
