"""Quotes both sides of an instrument, and leans against what it has bought or sold.

    make run                                            in one terminal
    .venv/bin/python examples/market_maker.py ABC       in another

Kill the primary while it runs: it goes on. What was not answered is repeated under the same
`cl_ord_id`, which the exchange carries out once, and executions continue where they were.
"""

from __future__ import annotations

import argparse
import asyncio
import sys

from exchange.api.v1.common_pb2 import Instrument
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.client import AsyncClient, ClientError, cancel_order, decimal_price, new_id, new_order
from exchange.model.enums import ExecType, Side

ENDPOINTS = "127.0.0.1:7001,127.0.0.1:7002"
LOTS = 10
HALF_SPREAD_TICKS = 5
LEAN_LOTS = 10
"""So many lots bought move both quotes one tick down, so many sold one up."""


class MarketMaker:
    """Two quotes around the last price, renewed after every step."""

    def __init__(self, client: AsyncClient, symbol: str) -> None:
        self._client = client
        self._symbol = symbol
        self._quotes: list[str] = []
        self.position = 0  # base units, since the start

    async def follow_executions(self) -> None:
        """Keep the position; runs until canceled."""
        async for report in self._client.executions():
            if not isinstance(report, ExecutionReport) or report.symbol != self._symbol:
                continue
            if report.exec_type == int(ExecType.TRADE):
                self.position += (
                    report.last_qty if report.side == int(Side.BUY) else -report.last_qty
                )

    async def quote(self, steps: int, pause_s: float) -> None:
        """Renew the quotes `steps` times, then withdraw them."""
        instrument = await self._client.get_instrument(self._symbol)
        try:
            await self._renew(instrument, steps, pause_s)
        finally:  # after Ctrl-C too: nobody looks after them any more
            await self._client.mass_cancel(symbol=self._symbol)

    async def _renew(self, instrument: Instrument, steps: int, pause_s: float) -> None:
        tick, lot = instrument.tick_size, instrument.lot_size
        async with self._client.order_session() as session:
            for _ in range(steps):
                trades = await self._client.list_trades(self._symbol, limit=1)
                last = trades[0].price if trades else instrument.reference_price
                middle = last - self.position // (LEAN_LOTS * lot) * tick
                bid, ask = middle - HALF_SPREAD_TICKS * tick, middle + HALF_SPREAD_TICKS * tick
                old, self._quotes = self._quotes, [new_id(), new_id()]
                await session.send(
                    [
                        *(cancel_order(cl_ord_id) for cl_ord_id in old),
                        *(
                            new_order(
                                self._symbol,
                                side,
                                LOTS * lot,
                                price,
                                cl_ord_id=name,
                                post_only=True,
                            )
                            for side, price, name in zip(
                                ("buy", "sell"), (bid, ask), self._quotes, strict=True
                            )
                        ),
                    ]
                )
                print(
                    f"{decimal_price(bid):.2f} / {decimal_price(ask):.2f},"
                    f" position {self.position}",
                    flush=True,
                )
                await asyncio.sleep(pause_s)


async def main() -> None:
    """Quote until Ctrl-C, or for --steps."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("symbol")
    parser.add_argument("--member", default="mm1")
    parser.add_argument("--endpoints", default=ENDPOINTS)
    parser.add_argument("--steps", type=int, default=1_000_000)
    parser.add_argument("--pause-s", type=float, default=1.0)
    options = parser.parse_args()
    async with AsyncClient(options.endpoints, member=options.member, units="raw") as client:
        maker = MarketMaker(client, options.symbol)
        following = asyncio.create_task(maker.follow_executions())
        try:
            await maker.quote(options.steps, options.pause_s)
        finally:
            following.cancel()


if __name__ == "__main__":
    try:
        asyncio.run(main())
    except KeyboardInterrupt:
        pass
    except ClientError as error:  # nobody serves, or the exchange refused it
        sys.exit(str(error))
