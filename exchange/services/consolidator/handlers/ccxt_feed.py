"""A crypto exchange through ccxt.pro, which keeps the book and checks its sequence."""

from __future__ import annotations

from typing import Any

from exchange.services.consolidator.feed import GapError, VenueFeed, check_while_quiet, together
from exchange.services.consolidator.sources import DEPTH, Levels, SourceBook, number
from exchange.services.runtime.outbound.outside_venue import OutsideVenue


async def follow(venue: OutsideVenue, feed: VenueFeed) -> None:
    """Load the markets and watch the configured ones."""
    client = venue.ccxt_client()
    try:
        markets = await client.load_markets()
        await together(*(_follow(client, x, markets.get(x.name)) for x in feed.sources.values()))
    except venue.ccxt.InvalidNonce as error:
        raise GapError(str(error)) from error
    finally:
        await client.close()


async def _follow(client: Any, source: SourceBook, market: dict[str, Any] | None) -> None:
    if market is None or market.get("inverse"):
        source.fail(f"{source.name} is no spot or linear market there; write it as in BTC/USDT")
        return
    size = number(market.get("contractSize") or 1)

    def sides(book: Any) -> list[Levels]:
        return [
            [(number(row[0]), number(row[1]) * size) for row in book[side][:DEPTH]]
            for side in ("bids", "asks")
        ]

    async def books() -> None:
        while True:
            source.set_book(*sides(await client.watch_order_book(source.name)))

    async def trades() -> None:
        while True:
            for trade in await client.watch_trades(source.name):
                amounts = number(trade["price"]), number(trade["amount"]) * size
                side = trade["side"] if trade["side"] in {"buy", "sell"} else ""
                source.trade(trade["id"], *amounts, side)

    async def fetch() -> list[Levels]:
        return sides(await client.fetch_order_book(source.name))

    await together(trades(), books(), check_while_quiet(source, fetch))
