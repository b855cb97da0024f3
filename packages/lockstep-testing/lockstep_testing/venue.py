"""The client of a test venue."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager
from datetime import date, timedelta
from decimal import Decimal
from typing import Any, NamedTuple, TypeVar, Union
from urllib.parse import urlsplit

from .control import Control, as_sent, present_ns

Number = Union[int, float, str, Decimal]
Levels = Iterable[tuple[Number, Number]]
Moment = Union[date, str, int, float]
C = TypeVar("C")
_TRANSCRIPT_S = 10
_CCXT_HOSTS = {"fapi": "fapi", "futures": "fapi", "ws-fapi": "fapi", "dapi": "dapi"}
"""Binance's host for each first part of a path."""


class Key(NamedTuple):
    """An API key, for REST, WebSocket, the Binance dialect and FIX."""

    key: str
    secret: str

    @property
    def token(self) -> str:
        """The bearer token of the REST API."""
        return f"{self.key}:{self.secret}"


class Order(NamedTuple):
    """An order that the engine accepted."""

    client_id: str
    symbol: str
    side: str
    status: str
    qty: Decimal
    filled: Decimal
    price: Decimal | None


class Venue:
    """A running test venue. A call returns when its effect is visible, or raises ValueError.

    Attributes:
        url: of REST and the Binance dialect.
        ws_url: the same for WebSocket.
        fix_address: host and port; the TargetCompID is LOCKSTEP.
        grpc_endpoint: for `exchange.client` and `exctl`.
        keys: by trader.
        edition: whose defaults the venue has.
        rules: the rules version that it runs.
    """

    def __init__(self, control_url: str, *, edition: str = "") -> None:
        self._control = Control(control_url)
        self._defaults = {"edition": edition} if edition else {}
        self._read(self._call("describe"))

    def _read(self, found: dict[str, Any]) -> None:
        host, _, port = found["fix"].rpartition(":")
        self.url: str = found["url"]
        self.ws_url: str = found["ws_url"]
        self.fix_address: tuple[str, int] = host, int(port)
        self.grpc_endpoint: str = found["grpc"]
        self.edition: str = found.get("edition", "0.4")  # release 0.4.0 does not report it
        self._has_stream_path = "protocol" in found  # nor does it serve /stream/ws
        self.rules: int = found.get("rules", 12 if "protocol" in found else 11)  # 0.5.0, 0.4.0
        self.keys = {name: Key(**key) for name, key in found["keys"].items()}

    def connect_ccxt(self, client: C, trader: str = "") -> C:
        """Give one of ccxt's Binance clients this venue for every URL, and a trader's key."""
        ccxt: Any = client
        if isinstance(client, type):
            raise ValueError(f"{ccxt.__name__} is a class; pass {ccxt.__name__}()")  # noqa: TRY004
        if trader and trader not in self.keys:
            raise ValueError(f"{trader}: no such trader; there are: {', '.join(self.keys)}")
        if not ccxt.id.startswith("binance"):
            raise ValueError(f"the venue speaks Binance's API, not {ccxt.id}'s; use ccxt.binance")
        ccxt.urls = self._local(ccxt.urls)
        ccxt.apiKey, ccxt.secret = self.keys[trader or next(iter(self.keys))]
        if by_url := getattr(type(ccxt), "get_exceptions_by_url", None):
            ccxt.get_exceptions_by_url = lambda url, kind: by_url(
                ccxt, self._at_binance(url, ccxt.hostname or "binance.com"), kind
            )
        return client

    def _at_binance(self, url: str, domain: str) -> str:
        """The URL by which ccxt chooses its table of error codes. Nothing is sent to it."""
        first = urlsplit(url).path.lstrip("/").partition("/")[0]
        is_spot = first in {"api", "sapi"} and self.edition not in {"0.2", "0.3", "0.4"}
        host = "api" if is_spot else _CCXT_HOSTS.get(first)
        return f"https://{host}.{domain}/" if host else url

    def _local(self, urls: Any) -> Any:
        if isinstance(urls, dict):
            return {name: self._local(value) for name, value in urls.items()}
        if isinstance(urls, list):
            return list(map(self._local, urls))
        if isinstance(urls, str):
            base = self.ws_url if urls[:2] == "ws" else self.url
            if urls.startswith("wss://stream.") and self._has_stream_path:
                base += "/stream"  # ccxt knows spot streams by this word in the URL
            return re.sub(r"^\w+://[^/]+", base, urls)
        return urls

    def reset(self) -> None:
        """Go back to the start. Connections are closed; addresses and keys stay."""
        self._call("reset")

    def set_up(self, **setup: Any) -> None:
        """Reset to other `markets`, `traders`, `funds`, `replay`, `start`, `edition` and so on."""
        self._read(self._call("set_up", **as_sent(self._defaults | setup)))

    def set_book(self, symbol: str, bids: Levels = (), asks: Levels = ()) -> None:
        """Replace the other traders' orders by these prices and quantities."""
        self._call("set_book", symbol=symbol, bids=list(bids), asks=list(asks))

    def trade(self, symbol: str, side: str, qty: Number, price: Number) -> None:
        """Let another trader buy or sell at a price. Orders that are as good or better fill."""
        self._call("trade", symbol=symbol, side=side, qty=qty, price=price)

    def add_candles(self, symbol: str, interval: str, candles: Iterable[Sequence[Number]]) -> None:
        """Give a market a past: open, high, low, close and volume of each candle, oldest first.

        The last one ends where the present interval begins, and its close is the market's price.
        """
        self._call("add_candles", symbol=symbol, interval=interval, candles=[*map(list, candles)])

    def step(self, duration: str | timedelta | None = None) -> bool:
        """Play the recording's next instant, or so much of its time. False once it has ended."""
        return bool(self._call("step", duration=duration))

    def advance(self, duration: str | timedelta) -> int:
        """Move the clock forward, and return its time in nanoseconds since 1970."""
        return int(self._call("advance", duration=duration))

    def now(self) -> int:
        """The clock's time in nanoseconds since 1970."""
        return int(self._call("now"))

    def set_time(self, time: Moment, *, running: bool = False) -> None:
        """Move the clock to a time, where it stands still unless it is `running`.

        It can go back only while the test has not changed the market.
        """
        self._call("set_time", time=time, running=running)

    def follow_clock(self) -> None:
        """Take the time from this process until the next reset: from freezegun or time-machine."""
        self._control.serve_time(self._call("follow_clock", time=present_ns()))

    def orders(self, trader: str = "") -> list[Order]:
        """Open and finished orders, oldest first. The default is the first trader."""
        rows = self._call("orders", trader=trader)
        numbers = "qty", "filled", "price"
        return [Order(**row | {k: row[k] and Decimal(row[k]) for k in numbers}) for row in rows]

    def balances(self, trader: str = "") -> dict[str, Decimal]:
        """Totals by asset, and positions by symbol. Hedge mode adds "SYMBOL LONG" and SHORT."""
        return {k: Decimal(v) for k, v in self._call("balances", trader=trader).items()}

    def reject_next(self, reason: str = "INSUFFICIENT_BALANCE", count: int = 1) -> None:
        """Reject the next orders with one of the engine's reasons."""
        self._call("reject_next", reason=reason, count=count)

    def time_out_next(
        self,
        count: int = 1,
        *,
        accepted: bool = True,
        silent: bool = False,
        method: str = "",
        path: str = "",
    ) -> None:
        """Carry out the next requests, but answer that their outcome is unknown.

        With `silent` there is no answer at all. Without `accepted` the requests are lost.
        `method` and `path` choose requests as in `fail_next`. Without them it applies to new
        orders, and from edition 0.5 also to cancels and amendments.
        """
        route = {"method": method, "path": path} if method or path else {}
        self._call("time_out_next", count=count, accepted=accepted, silent=silent, **route)

    def fail_next(
        self,
        count: int = 1,
        *,
        method: str = "",
        path: str = "",
        status: int = 503,
        code: int | None = None,
        message: str = "",
        accepted: bool = False,
    ) -> None:
        """Answer the next REST requests or WebSocket API calls with an error.

        Args:
            count: how many.
            method: such as "DELETE" or "order.cancel". The default is any.
            path: such as "/api/v3/order", "order" or "/fapi/*". The default is any.
            status: of HTTP, from 400 to 599.
            code: Binance's, such as -1001. The default is its usual one for the status.
            message: the error's text.
            accepted: carry the requests out all the same.
        """
        answer = {"status": status, "code": code, "message": message}
        self._call("fail_next", count=count, method=method, path=path, accepted=accepted, **answer)

    def rate_limit_next(self, count: int = 1) -> None:
        """Refuse the next HTTP requests, or orders over WebSocket and FIX, as too many."""
        self._call("rate_limit_next", count=count)

    def drop_next(self, count: int = 1, containing: str = "") -> None:
        """Make a gap: lose the next WebSocket events or FIX reports that contain a text."""
        self._call("drop_next", count=count, containing=containing)

    def disconnect(self) -> int:
        """Cut every client's connection, and return how many there were."""
        return int(self._call("disconnect"))

    def transcript(self) -> str:
        """The last requests, answers, controls and faults since the reset, as printable lines."""
        return "\n".join(self._control.call("transcript", {}, _TRANSCRIPT_S))

    def turn(self) -> AbstractContextManager[None]:
        """Wait until no other process is in such a block. For tests that share a running venue."""
        return self._control.turn()

    def _call(self, name: str, /, **arguments: Any) -> Any:
        return self._control.call(name, arguments)
