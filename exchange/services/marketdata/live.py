"""What only a live service does: wait for the cluster, define indices and publish their values."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Iterable
from decimal import Decimal
from typing import Any

import msgspec

from exchange.api.v1 import market_product_service_pb2 as pb
from exchange.client import ClientError
from exchange.errors import ClientFault, invalid
from exchange.feeds.market.adjustments import watch_adjustments
from exchange.feeds.market.indices import IndexDefinition
from exchange.model.enums import BreakerScope, InstrumentStatus
from exchange.model.market.instrument import NAME_PATTERN, Account
from exchange.model.notation.price_scale import PriceScale
from exchange.model.store.namespaces import ADJUSTMENTS
from exchange.model.store.namespaces import INDICES as NAMESPACE
from exchange.model.venue.findings import some_of
from exchange.rpc.call import Call
from exchange.rpc.translate.named import named_instrument
from exchange.services.marketdata import messages
from exchange.services.marketdata.products import MarketProducts
from exchange.services.marketdata.quality import QualityConfig
from exchange.services.marketdata.servicer import ProductServicer, positive_decimal
from exchange.services.runtime import Context
from exchange.services.runtime.cluster.live_feed import LiveFeed

CONSTITUENTS_MAX = 600
INDICES_MAX = 100
BASE_VALUE = Decimal(1000)
PUBLISH_S = 1.0


class LiveServicer(ProductServicer):
    """The gRPC servicer for quotes, candles and indices on the live event stream."""

    def __init__(
        self,
        ctx: Context[Any],
        market: MarketProducts,
        quality: QualityConfig,
        *,
        live: LiveFeed | None = None,
    ) -> None:
        super().__init__(market, quality, lambda: max(time.time_ns(), market.ts_ns))
        self._ctx, self._live = ctx, live or LiveFeed()
        ctx.records.watch(NAMESPACE, IndexDefinition)
        watch_adjustments(ctx.records)
        self._moved = asyncio.Event()
        self._heard_ns = time.monotonic_ns()

    def on_page(self) -> None:
        """Call after each page of events was folded."""
        self._heard_ns = time.monotonic_ns()
        self._moved.set()
        self._moved.clear()

    def age_ns(self) -> int:
        """How long the cluster has been out of reach."""
        return 0 if self._ctx.connected else time.monotonic_ns() - self._heard_ns

    async def catch_up(self) -> None:
        """Wait for every event that the primary has now."""
        seq = (await self._ctx.client.status()).last_seq
        while self._market.seq < seq:
            self._live.hurry()
            await self._moved.wait()

    async def _account(self, account_id: int) -> Account | None:
        """The market keeps no accounts, and may be ahead of the process's directory."""
        if self._ctx.directory.account(account_id) is None:
            await self._ctx.sync()
        return self._ctx.directory.account(account_id)

    async def GetOpenInterest(
        self, request: pb.GetOpenInterestRequest, call: Call
    ) -> pb.GetOpenInterestResponse:
        """Refuse other instruments. Only the process's directory knows the perpetuals."""
        number, symbol = await self._number(request.symbol), request.symbol
        if not self._ctx.directory.perpetual(number):
            await self._ctx.sync()
        if not self._ctx.directory.perpetual(number):
            raise invalid("symbol", f"{symbol} is not a perpetual; see `exctl perpetual list`")
        return await super().GetOpenInterest(request, call)

    async def GetCandles(self, request: pb.GetCandlesRequest, call: Call) -> pb.GetCandlesResponse:
        """Refuse adjusted candles with trades that an unreadable adjustment may concern."""
        number = await self._number(request.symbol)
        response = await super().GetCandles(request, call)
        market, records = self._market, self._ctx.records

        def is_needed(key: str) -> bool:
            last_ns = market.tape.printed_ns(number, records.version(ADJUSTMENTS, key))
            return response.candles[0].start_ns <= (last_ns or market.state.pruned_ns)

        if request.adjusted and response.candles and not request.basis:
            records.require(ADJUSTMENTS, is_needed)
        return response

    async def DefineIndex(
        self, request: pb.DefineIndexRequest, call: Call
    ) -> pb.DefineIndexResponse:
        """Create or recompose an index."""
        await self.catch_up()
        market, name = self._market, request.name
        if not NAME_PATTERN.fullmatch(name):
            raise invalid("name", f"{name!r} must be 1 to 32 of A-Z a-z 0-9 . _ -")
        former = market.state.indices.get(name)
        if former is None and len(market.state.indices) >= INDICES_MAX:
            raise invalid("name", f"there are {INDICES_MAX} indices already; delete one first")
        value = await self._breaker_value(name) if request.drives_breaker else BASE_VALUE
        if request.base_value:
            value = positive_decimal(request.base_value, "base_value")
        elif former and former.drives_breaker >= request.drives_breaker:
            value = former.value(market.mark)
        weighted = any(one.shares for one in request.constituents)
        shares = self._shares(request, weighted=weighted)
        if moved := self._moved_away(shares.keys() - (former.shares if former else ())):
            raise invalid("constituents", f"{moved} left this shard; an index needs all on one")
        index = IndexDefinition(market.seq, shares, Decimal(1), weighted, request.drives_breaker)
        index = index.rebased(market.mark, value)
        await self._write(self._ctx.client.put_record(NAMESPACE, name, msgspec.json.encode(index)))
        return pb.DefineIndexResponse(index=messages.index(market, name, index))

    async def DeleteIndex(
        self, request: pb.DeleteIndexRequest, call: Call
    ) -> pb.DeleteIndexResponse:
        await self.catch_up()
        if request.name not in self._market.state.indices:
            raise ClientFault("NOT_FOUND", f"there is no index {request.name!r}", field="name")
        await self._write(self._ctx.client.delete_record(NAMESPACE, request.name))
        return pb.DeleteIndexResponse()

    async def _write(self, command: Awaitable[object]) -> None:
        try:
            await command
        except ClientError as error:
            raise ClientFault("FAILED_PRECONDITION", error.message) from error
        await self.catch_up()

    def _shares(self, request: pb.DefineIndexRequest, *, weighted: bool) -> dict[int, Decimal]:
        if not 1 <= (count := len(request.constituents)) <= CONSTITUENTS_MAX:
            raise invalid("constituents", f"{count} given; an index has 1 to {CONSTITUENTS_MAX}")
        shares, currencies = {}, set()
        for one in request.constituents:
            instrument = named_instrument(self._market.directory, one.symbol, "constituents")
            number = instrument.instrument_id
            if number in shares or one.symbol == request.name:
                raise invalid("constituents", f"{one.symbol} is named twice")
            if self._market.mark(number) <= 0:
                raise invalid("constituents", f"{one.symbol} has no price; set its reference price")
            if weighted and not one.shares:
                raise invalid(
                    "constituents", f"{one.symbol} has no shares; give them for all or none"
                )
            shares[number] = positive_decimal(one.shares or "1", "shares")
            currencies.add(instrument.currency)
        if len(currencies) > 1:
            raise invalid(
                "constituents", f"quoted in {', '.join(sorted(currencies))}; use one currency"
            )
        return shares

    def _moved_away(self, numbers: Iterable[int]) -> str:
        listed = map(self._market.directory.instrument, numbers)
        return some_of([x.symbol for x in listed if x and x.status == InstrumentStatus.MOVED])

    async def _breaker_value(self, name: str) -> Decimal:
        instrument = self._market.directory.instrument_by_symbol(name)
        if instrument is not None and instrument.reference_price:
            rules = (await self._ctx.client.trading_state(name)).rules
            if int(rules.breaker_scope) == BreakerScope.MARKET:
                return self._market.mark(instrument.instrument_id)
        raise ClientFault(
            "FAILED_PRECONDITION",
            f"to drive the breaker, {name} must be an instrument with a reference price; "
            f"add it, then run `exctl breaker set {name} market`",
        )

    async def publish_indices(self) -> None:
        """Write adjusted divisors and breaker values to the log, until cancelled."""
        with self._market.broadcast.watch("trades") as woken:
            while True:
                woken.clear()
                failures = []
                for name, index in list(self._market.state.indices.items()):
                    if moved := self._moved_away(index.shares):
                        failures.append(
                            f"index {name} has a frozen price for {moved}, which left this shard; "
                            "redefine it with `exctl index define`"
                        )
                    try:
                        await self._publish(name)
                    except ClientError as error:
                        woken.set()
                        if error.reason not in ("VERSION_MISMATCH", "DUPLICATE_REQUEST_ID"):
                            failures.append(f"cannot publish index {name}: {error.message}")
                self._ctx.alarm("index", "; ".join(failures))
                await asyncio.sleep(PUBLISH_S)
                await woken.wait()

    # Both writes are conditional, so copies of the service need no lease: one of them wins.
    async def _publish(self, name: str) -> None:
        ctx, market = self._ctx, self._market
        index = market.state.indices.get(name)
        # The last readable definition still drives its breaker.
        stored = ctx.records.decoded_or(NAMESPACE, name, IndexDefinition, index)
        if index is None or stored is None:
            return
        if index.seq > stored.seq:
            version = ctx.records.version(NAMESPACE, name)
            await ctx.put_record(NAMESPACE, name, msgspec.json.encode(index), version)
        instrument = market.directory.instrument_by_symbol(name)
        if not index.drives_breaker or instrument is None:
            return
        await self.catch_up()
        if market.state.indices.get(name) != index:
            return  # changed meanwhile, which wakes the caller again
        number, tick = (
            instrument.instrument_id,
            PriceScale.of(instrument).steps.decimal(instrument.tick_size),
        )
        value = max(round(index.value(market.mark) / tick), 1) * tick
        if value != market.mark(number):
            previous = max(market.tickers[number].statistics_seq, index.seq)
            await ctx.client.set_index(name, value, request_id=f"index-{number}-{previous}")
