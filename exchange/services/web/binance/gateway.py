"""The state that the dialect adds to the web service."""

from __future__ import annotations

from typing import get_args

from aiohttp import web

from exchange.services.runtime import Context
from exchange.services.web.binance.listen_keys import ListenKeys
from exchange.services.web.binance.movements import (
    FuturesChange,
    Liquidations,
    Movements,
    SpotChange,
)
from exchange.services.web.binance.pairs import PairsByStyle
from exchange.services.web.config import Config
from exchange.services.web.gateway import WebGateway
from exchange.services.web.rate_limit import RateLimit

COUNTDOWNS_PER_S = 10
"""Of one account, since each is written to the log."""


class DialectGateway(WebGateway):
    """The state of the running web service, extended for the Binance dialect's endpoints.

    Attributes:
        takes_no_retries: a repeated order is a duplicate or a new order, as on Binance.
        first_trades: by instrument id, the start of a perpetual's first candle.
    """

    def __init__(self, ctx: Context[Config], url: str) -> None:
        super().__init__(ctx, url)
        self.spellings = PairsByStyle(ctx)
        self.listen_keys = ListenKeys(ctx, self.hub)
        self.movements = Movements[SpotChange](ctx, *get_args(SpotChange))
        self.futures_movements = Movements[FuturesChange](ctx, *get_args(FuturesChange))
        self.liquidations = Liquidations(ctx)
        self.countdowns = RateLimit(COUNTDOWNS_PER_S)
        self.takes_no_retries = False
        self.first_trades: dict[int, int] = {}


DIALECT = web.AppKey("dialect", DialectGateway)
