"""Buy a little ETH with ccxt. The settings come from the environment; see README.md."""

from __future__ import annotations

import asyncio
import os
import re

import ccxt.pro


def connect(url: str, key: str, secret: str, name: str = "binance") -> ccxt.pro.binance:
    """A client whose every URL is the venue's. One that is left out would go to Binance."""

    def local(urls: dict[str, object] | str) -> dict[str, object] | str:
        if isinstance(urls, dict):
            return {api: local(value) for api, value in urls.items()}
        base = url.replace("http", "ws", 1) if urls.startswith("ws") else url
        if urls.startswith("wss://stream."):  # ccxt knows spot streams by this word in the URL
            base += "/stream"
        return re.sub(r"^\w+://[^/]+", base, urls)

    client = getattr(ccxt.pro, name)({"apiKey": key, "secret": secret})
    client.urls["api"] = local(client.urls["api"])
    if name == "binanceusdm":  # ccxt uses the futures error codes only for Binance's own hosts
        client.exceptions["exact"] |= client.exceptions["linear"]["exact"]
    return client


async def main() -> None:
    """Buy at the market, and show the fill and the balance."""
    settings = (os.environ[f"LOCKSTEP_{name}"] for name in ("URL", "KEY", "SECRET"))
    async with connect(*settings) as client:
        order = await client.create_order("ETH/USDT", "market", "buy", 0.1)
        print("bought", order["filled"], "at", order["average"], "fee", order["fee"]["cost"])
        print("ETH", (await client.fetch_balance())["ETH"]["total"])


if __name__ == "__main__":
    asyncio.run(main())
