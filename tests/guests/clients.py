"""REST and FIX clients that know only the venue's public name, and retry as the manual says."""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from contextlib import suppress
from itertools import cycle

import aiohttp

from exchange.protocols.fix.codec import FixDecoder, fields, frame, timestamp, to_wire
from tests.guests.acme import ROOT_FILE
from tests.guests.machines import PUBLIC_NAME

CONNECT_S, PAUSE_S, FIX_PORT = 1, 0.2, 9878


class Refused(Exception):
    """A 4xx answer; its argument is the problem document."""


class Rest:
    """Each attempt takes the first of the name's addresses that connects, as a browser does."""

    def __init__(self, token="", *, source=None, answer_s=10):
        self.token = token
        connector = aiohttp.TCPConnector(
            ssl=ssl.create_default_context(cafile=ROOT_FILE), local_addr=source and (source, 0)
        )
        timeout = aiohttp.ClientTimeout(sock_connect=CONNECT_S, sock_read=answer_s)
        self.session = aiohttp.ClientSession(
            f"https://{PUBLIC_NAME}", connector=connector, timeout=timeout
        )

    async def attempt(self, method, path, **request):
        """The answer, or None if the request should be repeated."""
        headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        headers |= request.pop("headers", {})
        with suppress(aiohttp.ClientError, TimeoutError):
            url = f"/api/v1{path}"
            async with self.session.request(method, url, headers=headers, **request) as response:
                if response.ok:
                    return await response.json()
                if response.status < 500 and response.status != 429:
                    raise Refused(await response.json(content_type=None) | {"path": path})
        await asyncio.sleep(PAUSE_S)
        return None

    async def call(self, method, path, **request):
        while (answer := await self.attempt(method, path, **request)) is None:
            pass
        return answer

    async def post(self, path, **body):
        return await self.call("POST", path, json=body)

    async def rows(self, path, key, **query):
        """All pages of a list."""
        page = await self.call("GET", path, params=query)
        if token := page.get("nextPageToken"):
            return page[key] + await self.rows(path, key, **query | {"pageToken": token})
        return page[key]


class FixInitiator:
    """A FIX 4.4 session that never resets its numbers, and fails if the venue's go back.

    `reports` has the ExecutionReports by MsgSeqNum.
    """

    SILENCE_S = 5

    def __init__(self, key):
        self.reports, self._key = {}, key.split(":")
        self._sent, self._next_in = [], 1
        self._writer = self._reader = self._decoder = None
        found = socket.getaddrinfo(PUBLIC_NAME, FIX_PORT, type=socket.SOCK_STREAM)
        self._addresses = cycle(address for *_, (address, _) in found)

    async def order(self, name, *terms):
        """Send a NewOrderSingle once; the session layer delivers it. Returns its first report."""
        is_sent = False
        while True:
            try:
                if not self._writer:
                    await self._log_on()
                if not is_sent:
                    self._send("D", (11, name), (60, timestamp(time.time())), *terms)
                    is_sent = True
                while not (own := [x for x in self.reports.values() if x[11] == name]):
                    await self._receive()
                return own[0]
            except OSError, EOFError:
                if self._writer:
                    self._writer.transport.abort()
                self._writer = None
                await asyncio.sleep(PAUSE_S)

    async def _log_on(self):
        tls = ssl.create_default_context(cafile="prod/pki/ca.pem")
        async with asyncio.timeout(self.SILENCE_S):
            self._reader, self._writer = await asyncio.open_connection(
                next(self._addresses), FIX_PORT, ssl=tls, server_hostname=PUBLIC_NAME
            )
        self._decoder = FixDecoder()
        self._send("A", (98, 0), (108, 3), (553, self._key[0]), (554, self._key[1]))
        while await self._receive() != "A":
            pass

    def _send(self, kind, *body):
        self._sent.append((kind, body, timestamp(time.time())))
        self._write(kind, len(self._sent), body)

    def _write(self, kind, number, body, *header):
        ids = (35, kind), (49, "BROKER"), (56, "LOCKSTEP"), (34, number)
        content = fields(*ids, (52, timestamp(time.time())), *header, *body)
        self._writer.write(to_wire(frame("FIX.4.4", content)))

    def _resend(self, first):
        for number, (kind, body, sent_at) in enumerate(self._sent[first - 1 :], first):
            again = (43, "Y"), (122, sent_at)
            if kind == "D":
                self._write(kind, number, body, *again)
            else:
                self._write("4", number, [(123, "Y"), (36, number + 1)], *again)

    async def _receive(self):
        """Handle one message, and return its type."""
        while (message := self._decoder.next_message()) is None:
            async with asyncio.timeout(self.SILENCE_S):
                data = await self._reader.read(65536)
            if not data:
                raise EOFError
            self._decoder.feed(data)
        kind, number = message[35], int(message[34])
        assert number >= self._next_in or message.get(43) == "Y", f"it went back: {message}"
        assert kind not in {"3", "j"}, message
        if kind == "2":
            self._resend(int(message[7]))
        elif kind == "1":
            self._send("0", (112, message[112]))
        if number > self._next_in and kind == "A":
            self._send("2", (7, self._next_in), (16, 0))
        elif number == self._next_in:
            self._next_in = int(message[36]) if kind == "4" else number + 1
            if kind == "8":
                self.reports[number] = message
        elif kind == "4":
            self._next_in = max(self._next_in, int(message[36]))
        return kind
