"""Read valuation prices, for the commands that only add a remark about them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from exchange.api.v1.matching_service_pb2 import Valuation
    from exchange.client import AsyncClient


async def valuations(client: AsyncClient, symbols: Sequence[str] = ()) -> list[Valuation]:
    """The valuations of the symbols, or of all. Nodes before release 0.4.0 have none."""
    from exchange.client import ClientError

    try:
        return await client.valuations(symbols)
    except ClientError as error:
        if error.fault.code != "UNIMPLEMENTED":
            raise
        return []


async def ex_date_notice(client: AsyncClient, symbols: Sequence[str] = ()) -> str:
    """A notice that names the instruments with an ex-date hold, and the remedy; "" if none has."""
    from exchange.model.money.clearing_holds import EX_DATE_NOTICE
    from exchange.model.venue.findings import some_of

    held = [row.symbol for row in await valuations(client, symbols) if row.awaits_corporate_action]
    return EX_DATE_NOTICE.format(some_of(held)) if held else ""
