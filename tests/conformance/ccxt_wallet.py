"""The wallet calls of unmodified ccxt. Runs in the judges' environment.

Usage: ccxt_wallet.py URL TOKEN
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

import ccxt
import pytest

sys.path.insert(0, str(Path(__file__).parent))
from ccxt_client import check, connect, until


async def main(url, token):
    async with connect("binance", url, token) as ann, asyncio.timeout(80):
        assert "ABC/USD" in await ann.load_markets()
        check(ann.currencies["BTC"], deposit=True, withdraw=True, fee=0.1, precision=1e-8)
        check(ann.currencies["BTC"]["info"], free="10.00000000")
        check(await ann.fetch_deposit_address("BTC"), address="bc1-alice/ann", currency="BTC")
        check(*await ann.fetch_deposits("BTC"), amount=10, status="ok", txid="a", type="deposit")
        made, again = [
            await ann.withdraw("BTC", 2, "home", params={"withdrawOrderId": "w", "network": "BTC"})
            for _ in range(2)
        ]
        assert made["id"] == again["id"]
        (paid,) = await until(ann.fetch_withdrawals, lambda rows: rows[0]["status"] == "ok")
        check(paid, id=made["id"], amount=1.9, address="home", fee={"currency": "BTC", "cost": 0.1})
        assert not await ann.fetch_withdrawals("BTC", paid["timestamp"] + 1000)
        check((await ann.fetch_balance())["BTC"], total=8)
        with pytest.raises(ccxt.InsufficientFunds):
            await ann.withdraw("BTC", 9, "home")
        with pytest.raises(ccxt.BadRequest, match="allow-list"):
            await ann.withdraw("BTC", 1, "elsewhere")


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
