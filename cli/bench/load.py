"""The load generator of `exchange bench`: sends requests at rising rates.

By default they are immediate-or-cancel orders, which never rest.
"""

from __future__ import annotations

import asyncio
import itertools
import math
import secrets
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from typing import NamedTuple

import click

from cli.bench.gateways import traded
from cli.bench.lag import SAMPLE_S, LagWatch
from cli.bench.maker import tick_at
from cli.bench.open_loop import open_loop
from exchange.api.v1.order_service_pb2 import CommandResult, NewOrder
from exchange.client import AsyncClient, new_order
from exchange.client.orders.session import OrderSession
from exchange.model.notation.price_scale import PriceScale

MESSAGES_PER_S = 500
"""Higher rates put several orders into a message."""

SATURATED = 0.8
SUSTAINED = 0.95
P99_US_MAX = 500_000
WARM_UP = 10

Send = Callable[[list[str]], Awaitable[list[str]]]
"""Sends a message with an order for each id. Returns why each was refused; "" if it was not."""


class RateResult(NamedTuple):
    """The throughput and latency that `exchange bench` measured at one rate, in orders a second.

    Attributes:
        lag_ms: of the slowest service at the end; None if this caller sees no positions.
        behind: the services whose lag was not bounded.
        kept_up: the rate was achieved, without refusals, a p99 above 0.5 s or a service behind.
    """

    rate: int
    achieved: int
    refused: int
    p50_us: int
    p90_us: int
    p99_us: int
    max_us: int
    seconds: float
    lag_ms: int | None
    behind: str
    kept_up: bool


async def passive_order(client: AsyncClient, symbol: str, price: str | None) -> NewOrder:
    """The smallest buy order, by default at the lowest price of the static band."""
    listed = await client.get_instrument(symbol)
    scale = PriceScale.of(listed)
    if price is None:
        band_bp = listed.static_band_bp or 10_000
        low = max(listed.reference_price * (10_000 - band_bp) // 10_000, 1)
        units = low + -low % tick_at(listed, low)
    else:
        units = scale.units(price)
    asks = (await client.order_book(symbol, depth=1)).asks
    if asks and asks[0].price <= units:
        raise click.ClickException(
            f"a buy at {scale.text(units)} would trade; give a lower --price"
        )
    qty = listed.min_order_qty + -listed.min_order_qty % listed.lot_size
    return new_order(symbol, "buy", qty, units, tif="ioc", scale=scale)


def grpc_sender(session: OrderSession, order: NewOrder) -> Send:
    """A function that sends copies of an order over a gRPC order session."""
    raw = order.SerializeToString()

    async def send(ids: list[str]) -> list[str]:
        copies = [NewOrder.FromString(raw) for _ in ids]
        for copy, cl_ord_id in zip(copies, ids, strict=True):
            copy.cl_ord_id = cl_ord_id
        return [_refusal(result) for result in await session.send(copies)]

    return send


class LoadGenerator:
    """The load generator of `exchange bench`: sends orders at given rates, round-robin by session.

    `observer` reads the services' lag.
    """

    def __init__(self, observer: AsyncClient, senders: Sequence[Send], *, batches: bool) -> None:
        run = secrets.token_hex(4)
        self._ids: Iterator[str] = (f"bench-{run}-{number}" for number in itertools.count())
        self._observer, self._senders, self._batches = observer, senders, batches
        self.first_refusal = ""

    async def measure(
        self, rates: Sequence[int], seconds: float, sustain_s: float | None
    ) -> AsyncIterator[RateResult]:
        """One step for each rate, until the exchange or this client falls behind.

        With `sustain_s`, the rates that kept up are then tried for so long, from the highest down.
        """
        await self._warm_up()
        held = []
        for rate in rates:
            yield (step := await self._step(rate, seconds))
            held += [rate] if step.kept_up else []
            if step.achieved < SATURATED * rate:
                break
        while sustain_s and held:
            yield (step := await self._step(held.pop(), sustain_s))
            if step.kept_up:
                return

    async def _warm_up(self) -> None:
        count = len(self._senders)
        for number in range(max(WARM_UP, count)):
            (why,) = await self._senders[number % count]([next(self._ids)])
            if why and number < count:
                raise click.ClickException(
                    f"the order is rejected: {why}; check the symbol, --price, --member, --keys "
                    "and the account's funds"
                )

    async def _step(self, rate: int, seconds: float) -> RateResult:
        size, refused = math.ceil(rate / MESSAGES_PER_S) if self._batches else 1, 0
        count, turns, watch = (
            math.ceil(rate * seconds / size),
            itertools.cycle(self._senders),
            LagWatch(),
        )

        async def send() -> None:
            nonlocal refused
            reasons = await next(turns)(list(itertools.islice(self._ids, size)))
            refused += sum(map(bool, reasons))
            self.first_refusal = self.first_refusal or next(filter(None, reasons), "")

        await self._sample(watch)
        began, sending = time.monotonic(), asyncio.create_task(open_loop(send, rate / size, count))
        try:
            while not (await asyncio.wait([sending], timeout=SAMPLE_S))[0]:
                await self._sample(watch)
        finally:
            sending.cancel()
        samples = sorted(sending.result())
        elapsed_s = max(time.monotonic() - began, count * size / rate)
        await self._sample(watch)
        p50, p90, p99, most = (
            samples[math.ceil(x * count) - 1] // 1000 for x in (0.5, 0.9, 0.99, 1)
        )
        achieved, lags = round((count * size - refused) / elapsed_s), watch.lags_s().values()
        lag_ms, behind = round(max(lags) * 1000) if lags else None, " ".join(watch.behind())
        kept_up = achieved >= SUSTAINED * rate and p99 < P99_US_MAX and not (refused or behind)
        return RateResult(
            rate, achieved, refused, p50, p90, p99, most, seconds, lag_ms, behind, kept_up
        )

    async def _sample(self, watch: LagWatch) -> None:
        status, services = await asyncio.gather(self._observer.status(), self._observer.services())
        watch.add(time.monotonic(), status.last_seq, services)


def verdict(last: RateResult, sustain_s: float) -> str:
    """The sustained rate, given the last step of a run."""
    if not last.kept_up:
        return "none of the rates was sustained"
    unseen = "; no service's lag was visible" if last.lag_ms is None else ""
    return f"sustained {last.rate:,} orders/s for {sustain_s:g} s{unseen}"


def _refusal(result: CommandResult) -> str:
    if not result.reports:
        return result.fault.message
    last = result.reports[-1]
    if last.cum_qty:
        raise traded(last.order_id)
    return last.text if last.reject_reason else ""
