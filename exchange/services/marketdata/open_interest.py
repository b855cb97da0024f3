"""Sample the perpetuals' open interest after trades. No event has it, so a node is asked."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from exchange.api.v1.perpetual_service_pb2 import ListPerpetualsRequest
from exchange.client import ClientError
from exchange.model.enums import InstrumentStatus
from exchange.model.units import NS_PER_S
from exchange.rpc.translate.field_checks import LISTED_MAX
from exchange.services.marketdata.products import MarketProducts
from exchange.services.runtime import Context

PAUSE_S, RETRY_S = 0.25, 5.0
LATE_NS = 10 * NS_PER_S
"""If a trade waited longer than this for its sample, the values in between are unknown."""


async def sample(
    ctx: Context[Any], market: MarketProducts, catch_up: Callable[[], Awaitable[None]]
) -> None:
    """Run until cancelled. `catch_up` waits for the newest events."""
    sampled = market.tape.open_interest_seqs()
    with market.broadcast.watch("trades") as woken:
        while True:
            woken.clear()
            due = {
                one.symbol: number
                for one in market.directory.instruments()
                if ctx.directory.perpetual(number := one.instrument_id)
                and one.status == InstrumentStatus.ACTIVE
                and market.tickers[number].statistics_seq > sampled.get(number, -1)
            }
            request, seq = ListPerpetualsRequest(symbols=list(due)[:LISTED_MAX]), market.seq
            try:
                if due:
                    answer = await ctx.client.call(request)
                    await catch_up()
                    for row in answer.perpetuals:
                        number = due.pop(row.symbol)
                        _record(market, number, sampled.get(number, 0), seq, row.open_interest)
                        sampled[number] = seq
            except ClientError as error:
                ctx.log.warning("open interest is not sampled: %s", error)
                await asyncio.sleep(RETRY_S)
            await asyncio.sleep(PAUSE_S)
            if not due:
                await woken.wait()


def _record(market: MarketProducts, number: int, before: int, seq: int, value: str) -> None:
    """This sample has at least the trades up to `seq`, and the last one those up to `before`."""
    tape = market.tape
    first = [one.ts_ns for one in tape.prints(number, before, 1)]
    ts_ns = tape.printed_ns(number, market.seq + 1) if first else market.ts_ns
    if first and ts_ns - first[0] > LATE_NS:
        tape.add_open_interest(number, first[0], before, "")
    tape.add_open_interest(number, ts_ns, seq, value)
