"""Runs in the judges' environment: trades through Nasdaq's SoupBinTCP client."""

from __future__ import annotations

import asyncio
import sys

from nasdaq_protocols import soup


async def trade(port, username, password, sequence, count, *messages):
    address = "127.0.0.1", int(port)
    session = await soup.connect_async(address, username, password, sequence=int(sequence))
    for message in messages:
        session.send_unseq_data(bytes.fromhex(message))
    for _ in range(int(count)):
        print(bytes((await session.receive_msg()).data).hex())
    await session.close()


if __name__ == "__main__":
    asyncio.run(trade(*sys.argv[1:]))
