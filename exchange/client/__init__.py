"""Typed Python client for the exchange, with asyncio and blocking interfaces.

    async with AsyncClient("127.0.0.1:7001", member="alice") as client:
        outcome = await client.submit_order("ABC", "buy", 10, "101.25")
        async for report in client.executions():
            ...

Numbers: an `int` price is units of 1e-9 of the quote currency, an `int` quantity smallest units; a
`str` or `Decimal` is a decimal number; a float is a TypeError (`decimals.py`). With
`units="display"`, ints and answers are in displayed units too.

The client retries a command under the same `cl_ord_id` or `request_id`, and the exchange applies it
once. If time runs out it raises OutcomeUnknownError (`retry.py`).

Imports point downward: `display`, `calls`, then `shards`, `orders` and `transport`.
"""

from __future__ import annotations

from exchange.client.aio import AsyncClient
from exchange.client.blocking import BlockingSession, Client
from exchange.client.calls.admin import instrument
from exchange.client.calls.market import kill_target
from exchange.client.calls.quote import Quote
from exchange.client.decimals import (
    Number,
    decimal_of,
    decimal_price,
    price_units,
    qty_decimals_at,
    quantity_units,
)
from exchange.client.displayed import Displayed
from exchange.client.errors import (
    AuthenticationError,
    ClientBusyError,
    ClientError,
    Fault,
    HistoryDivergedError,
    InvalidRequestError,
    NotFoundError,
    OutcomeUnknownError,
    OverloadedError,
    PermissionDeniedError,
    RefusedError,
    SeqNotAvailableError,
    ServerFaultError,
    ShardsUnconfirmedError,
    UnavailableError,
)
from exchange.client.feeds.local_book import BookGapError, Level, LocalBook
from exchange.client.loop_thread import BlockingStream
from exchange.client.messages import as_dict
from exchange.client.orders.commands import (
    Command,
    cancel_order,
    mass_cancel,
    new_id,
    new_order,
    replace_order,
)
from exchange.client.orders.outcome import MassCancelOutcome, OrderOutcome
from exchange.client.orders.session import OrderSession
from exchange.client.orders.terms import Terms
from exchange.client.transport.endpoints import Tls, parse_endpoints
from exchange.client.transport.streams import ResumingStream
from exchange.client.transport.tls_files import TlsFiles
from exchange.client.units_warning import UnitsWarning
from exchange.model.notation.price_scale import PriceScale

__all__ = [
    "AsyncClient",
    "AuthenticationError",
    "BlockingSession",
    "BlockingStream",
    "BookGapError",
    "Client",
    "ClientBusyError",
    "ClientError",
    "Command",
    "Displayed",
    "Fault",
    "HistoryDivergedError",
    "InvalidRequestError",
    "Level",
    "LocalBook",
    "MassCancelOutcome",
    "NotFoundError",
    "Number",
    "OrderOutcome",
    "OrderSession",
    "OutcomeUnknownError",
    "OverloadedError",
    "PermissionDeniedError",
    "PriceScale",
    "Quote",
    "RefusedError",
    "ResumingStream",
    "SeqNotAvailableError",
    "ServerFaultError",
    "ShardsUnconfirmedError",
    "Terms",
    "Tls",
    "TlsFiles",
    "UnavailableError",
    "UnitsWarning",
    "as_dict",
    "cancel_order",
    "decimal_of",
    "decimal_price",
    "instrument",
    "kill_target",
    "mass_cancel",
    "new_id",
    "new_order",
    "parse_endpoints",
    "price_units",
    "qty_decimals_at",
    "quantity_units",
    "replace_order",
]
