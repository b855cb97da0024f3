"""Serves a past period through the live market-data API, on loopback."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from prometheus_client import CollectorRegistry

from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.units import NS_PER_S
from exchange.rpc.access.access_log import AccessLog
from exchange.rpc.access.auth import OpenAuthenticator
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.dispatch import Dispatcher
from exchange.rpc.metrics import CallMetrics
from exchange.rpc.server_options import LAST_WORDS_S, server_options
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.steady_server import build_server
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.marketdata.public_servicers import node_api
from exchange.services.marketdata.quality import QualityConfig
from exchange.services.marketdata.servicer import DESCRIPTOR, ProductServicer
from exchange.services.marketdata.tape import SCHEMA, Tape
from exchange.services.runtime.folding.local_cache import LocalCache

POLL_S = 0.05


class MarketReplay:
    """Plays a past period of market data to the clients of a loopback server."""

    def __init__(self, image: MarketImage) -> None:
        self._cache = LocalCache("", SCHEMA)  # a temporary file
        state = ProductState(image, first_seq=image.seq + 1, day_start_ns=image.ts_ns)
        self.market = market = MarketProducts(state, Tape(self._cache.db))
        config, self._shutdown = NodeConfig(data_dir=""), Shutdown()
        self._server, limits = build_server(server_options(config), []), config.limits
        dispatcher = Dispatcher(
            OpenAuthenticator(),
            CallMetrics(CollectorRegistry()),
            self._shutdown,
            CallLimiter(calls_max=limits.calls, caller_calls_max=limits.caller_calls),
            access_log=AccessLog(),
            fail=lambda _: self._shutdown.begin(),
            deadline_s_max=limits.deadline_s_max,
            message_bytes_max=limits.message_bytes,
        )
        products = ProductServicer(market, QualityConfig(), lambda: market.ts_ns)
        for api in ((DESCRIPTOR, products), *node_api(market, "replay", lambda: 0)):
            dispatcher.add_to(self._server, *api)

    async def start(self, port: int) -> str:
        """Listen, on a free port for 0; returns the endpoint."""
        try:
            port = self._server.add_insecure_port(f"127.0.0.1:{port}")
        except RuntimeError as error:
            raise OperatorFault(f"cannot listen on port {port}; choose another") from error
        await self._server.start()
        return f"127.0.0.1:{port}"

    async def await_streams(self, count: int) -> None:
        """Wait until so many streams are open."""
        feeds = self.market.books, self.market.trading_status, self.market.broadcast
        while sum(feed.subscriber_count for feed in feeds) < count:  # noqa: ASYNC110 - no event
            await asyncio.sleep(POLL_S)

    async def play(self, segments: Iterator[list[EventBatch]], speed: float) -> None:
        """Publish batches at a multiple of their own pace, which may be infinite."""
        loop = asyncio.get_running_loop()
        origin: tuple[float, int] | None = None
        while batches := await asyncio.to_thread(lambda: next(segments, None)):
            origin = origin or (loop.time(), batches[0].head.ts_ns)
            for batch in batches:
                due = origin[0] + (batch.head.ts_ns - origin[1]) / NS_PER_S / speed
                await asyncio.sleep(due - loop.time())
                self.market.fold([batch])

    async def stop(self) -> None:
        """End the streams and stop serving."""
        self._shutdown.begin()
        self.market.close()
        await self._server.stop(LAST_WORDS_S)
        await self._shutdown.settled(LAST_WORDS_S)
        self._cache.close()
