"""Small clients of a test venue, from the standard library."""

from __future__ import annotations

import hmac
import json
import socket
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from http.client import HTTPConnection
from itertools import count
from urllib.parse import urlencode, urlsplit

import pytest

from tests.waiting import TIMEOUT_S

MARCH_4_S, HOUR_S = 1_709_510_400, 3600  # of 2024, a Monday


def signed(key, **params):
    params = {"timestamp": int(time.time() * 1000)} | params
    query = urlencode(sorted(params.items()))
    return params | {"signature": hmac.digest(key.secret.encode(), query.encode(), "sha256").hex()}


class Bot:
    """Binance's REST API, for ETHUSDT."""

    def __init__(self, venue, prefix="/api/v3/"):
        self.venue, self.prefix, self.key = venue, prefix, venue.keys["alice"]
        self.status = 0

    def get(self, path, method="GET", **params):
        address = urlsplit(self.venue.url).netloc
        with closing(HTTPConnection(address, timeout=TIMEOUT_S)) as connection:
            query = urlencode(sorted(params.items()))
            headers = {"X-MBX-APIKEY": self.key.key}
            connection.request(method, f"{self.prefix}{path}?{query}", headers=headers)
            response = connection.getresponse()
            self.status = response.status
            return json.load(response)

    def call(self, method, path, **params):
        return self.get(path, method, **signed(self.key, **params))

    def order(self, side="BUY", kind="MARKET", quantity=1, **terms):
        terms |= {"timeInForce": "GTC"} if kind == "LIMIT" else {}
        terms |= {"symbol": "ETHUSDT", "side": side, "type": kind, "quantity": quantity}
        return self.call("POST", "order", **terms)

    def server_ms(self):
        return self.get("time")["serverTime"]

    def code_at(self, **timing):
        """The error code of a signed request; None if it is accepted."""
        return self.call("GET", "account", **timing).get("code")

    def candles(self, interval="1h"):
        """Each with its start in seconds, its prices and its volume."""
        rows = self.get("klines", symbol="ETHUSDT", interval=interval)
        return [(row[0] // 1000, *map(float, row[1:6])) for row in rows]

    def fills(self, path="myTrades"):
        rows = self.call("GET", path, symbol="ETHUSDT")
        return [(float(row["price"]), float(row["qty"])) for row in rows]


@contextmanager
def fix_session(venue, now_s=time.time):
    """Gives `send` and `receive` of a session that is logged on."""

    def send(kind, fields):
        now = f"{datetime.fromtimestamp(now_s(), UTC):%Y%m%d-%H:%M:%S}"
        body = f"35={kind}|49=BOT|56=LOCKSTEP|34={next(numbers)}|52={now}|{fields}|"
        body = body.replace("NOW", now)
        message = f"8=FIX.4.4|9={len(body)}|{body}".replace("|", "\x01").encode()
        connection.sendall(message + b"10=%03d\x01" % (sum(message) % 256))

    def receive(*tags):
        data = b""
        while not data[-8:].startswith(b"\x0110="):
            data += connection.recv(1) or pytest.fail("closed")
        fields = dict(one.split("=", 1) for one in data.decode().split("\x01")[:-1])
        return " ".join(fields.get(str(tag), "-") for tag in tags)

    numbers = count(1)
    with socket.create_connection(venue.fix_address, TIMEOUT_S) as connection:
        send("A", "98=0|108=30|141=Y|553={}|554={}".format(*venue.keys["alice"]))
        assert receive(35) == "A"
        yield send, receive


def recording(folder, heading, rows, step_s=HOUR_S):
    """A file of ETHUSDT with a row for each step from 4 March 2024."""
    lines = (",".join(map(str, (MARCH_4_S + n * step_s, *row))) for n, row in enumerate(rows))
    (path := folder / "ETHUSDT.csv").write_text("\n".join([f"time,{heading}", *lines, ""]))
    return path


def bars(folder, rows):
    return recording(folder, "open,high,low,close,volume", rows)
