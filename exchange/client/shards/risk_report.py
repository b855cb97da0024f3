"""The risk report of a venue with shards."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from exchange.client.errors import UnavailableError
from exchange.client.shards.delivery import Sent, UnroutedCall, all_of
from exchange.client.shards.perpetuals import PAGE_SIZE_DEFAULT


async def risk_report(client: Any, call: UnroutedCall) -> Sent:
    """Give each shard the prices of its own symbols, and rank the pools of all together."""
    request, directory, missing = call.request, client.shard_directory, dict[str, str]()

    async def ask(name: str) -> Sent:
        symbols = [one for one in request.symbols if directory.owner(one) == name]
        marks = [one for one in request.marks if directory.owner(one.symbol) == name]
        stays = request.symbols and not symbols
        part = call.changed(symbols=symbols, marks=marks, move_bp=0 if stays else request.move_bp)
        try:
            sent: Sent = await client.on(name, part)
        except UnavailableError as error:
            missing[name] = error.message
            return None, 0
        return sent

    parts = [part for part, _ in await all_of(map(ask, list(directory.shards))) if part]
    pools = [pool for part in parts for pool in part.pools]
    pools.sort(key=lambda pool: Decimal(pool.distance_percent))
    answer = call.rpc.response_class(
        header=parts[0].header if parts else None,
        totals=[total for part in parts for total in part.totals],
        pools=pools[: request.max_pools or PAGE_SIZE_DEFAULT],
    )
    client._fail_for(missing, answer if parts else None)
    return answer, 1
