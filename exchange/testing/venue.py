"""Start a test venue in a process of its own, and control it. Needs only the standard library."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from datetime import timedelta
from decimal import Decimal
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit

Number = int | float | str | Decimal
Levels = Iterable[tuple[Number, Number]]
C = TypeVar("C")
ANSWER_S, STOP_S = 600, 30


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
    """

    def __init__(self, control_url: str) -> None:
        self._control = urlsplit(control_url)
        self._read(self._call("describe"))

    def _read(self, found: dict[str, Any]) -> None:
        host, _, port = found["fix"].rpartition(":")
        self.url: str = found["url"]
        self.ws_url: str = found["ws_url"]
        self.fix_address: tuple[str, int] = host, int(port)
        self.grpc_endpoint: str = found["grpc"]
        self.edition: str = found.get("edition", "0.4")  # release 0.4.0 does not report it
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
        if ccxt.id == "binanceusdm":  # ccxt uses these codes only for Binance's own hosts
            ccxt.exceptions["exact"] |= ccxt.exceptions["linear"]["exact"]
        return client

    def _local(self, urls: Any) -> Any:
        if isinstance(urls, dict):
            return {name: self._local(value) for name, value in urls.items()}
        if isinstance(urls, list):
            return list(map(self._local, urls))
        if isinstance(urls, str):
            return re.sub(r"^\w+://[^/]+", self.ws_url if urls[:2] == "ws" else self.url, urls)
        return urls

    def reset(self) -> None:
        """Go back to the start. Connections are closed; addresses and keys stay."""
        self._call("reset")

    def set_up(self, **setup: Any) -> None:
        """Reset to other `markets`, `traders`, `funds`, `replay`, `symbols`, fees or `edition`."""
        self._read(self._call("set_up", **_with_full_paths(setup)))

    def set_book(self, symbol: str, bids: Levels = (), asks: Levels = ()) -> None:
        """Replace the other traders' orders by these prices and quantities."""
        self._call("set_book", symbol=symbol, bids=list(bids), asks=list(asks))

    def trade(self, symbol: str, side: str, qty: Number, price: Number) -> None:
        """Let another trader buy or sell at a price. Orders that are as good or better fill."""
        self._call("trade", symbol=symbol, side=side, qty=qty, price=price)

    def step(self, duration: str | timedelta | None = None) -> bool:
        """Play the recording's next instant, or so much of its time. False once it has ended."""
        return bool(self._call("step", duration=duration))

    def advance(self, duration: str | timedelta) -> int:
        """Move the market's clock forward, and return its time in nanoseconds since 1970."""
        return int(self._call("advance", duration=duration))

    def orders(self, trader: str = "") -> list[Order]:
        """Open and finished orders, oldest first. The default is the first trader."""
        rows = self._call("orders", trader=trader)
        numbers = "qty", "filled", "price"
        return [Order(**row | {k: row[k] and Decimal(row[k]) for k in numbers}) for row in rows]

    def balances(self, trader: str = "") -> dict[str, Decimal]:
        """Totals by asset, and positions by symbol."""
        return {k: Decimal(v) for k, v in self._call("balances", trader=trader).items()}

    def reject_next(self, reason: str = "INSUFFICIENT_BALANCE", count: int = 1) -> None:
        """Reject the next orders with one of the engine's reasons."""
        self._call("reject_next", reason=reason, count=count)

    def time_out_next(self, count: int = 1, *, accepted: bool = True, silent: bool = False) -> None:
        """Enter the next orders, but answer that their outcome is unknown.

        With `silent` there is no answer at all. Without `accepted` the orders are lost.
        """
        self._call("time_out_next", count=count, accepted=accepted, silent=silent)

    def rate_limit_next(self, count: int = 1) -> None:
        """Refuse the next HTTP requests, or orders over WebSocket and FIX, as too many."""
        self._call("rate_limit_next", count=count)

    def drop_next(self, count: int = 1, containing: str = "") -> None:
        """Make a gap: lose the next WebSocket events or FIX reports that contain a text."""
        self._call("drop_next", count=count, containing=containing)

    def disconnect(self) -> int:
        """Cut every client's connection, and return how many there were."""
        return int(self._call("disconnect"))

    def _call(self, name: str, /, **arguments: Any) -> Any:
        body = json.dumps(arguments, default=_text)
        with closing(HTTPConnection(self._control.netloc, timeout=ANSWER_S)) as connection:
            connection.request("POST", f"{self._control.path}/{name}", body)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status == HTTPStatus.BAD_REQUEST:
            raise ValueError(json.loads(text)["error"])
        if response.status != HTTPStatus.OK:
            raise RuntimeError(f"the test venue failed in {name}: {text}")
        return json.loads(text)


def _text(value: object) -> str:
    return f"{value.total_seconds():f}s" if isinstance(value, timedelta) else str(value)


def _with_full_paths(setup: dict[str, Any]) -> dict[str, Any]:
    files = setup.get("replay", ())
    files = [files] if isinstance(files, str | os.PathLike) else files
    return setup | {"replay": list(map(os.path.abspath, files))}


@contextmanager
def lockstep_venue(**setup: Any) -> Iterator[Venue]:
    """A venue on free ports of this machine. `setup` is as for `Venue.set_up`."""
    given = json.dumps(_with_full_paths(setup), default=_text)
    command = [sys.executable, "-P", "-m", "exchange.testing.process", given]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:  # noqa: S603
        try:
            if not (line := process.stdout and process.stdout.readline()):
                raise RuntimeError("the test venue did not start; its error is on stderr")
            if "error" in (found := json.loads(line)):
                raise ValueError(found["error"])
            yield Venue(found["control"])
        finally:
            try:
                process.communicate(timeout=STOP_S)  # it stops when its input ends
            finally:
                process.kill()
