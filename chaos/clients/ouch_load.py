"""An OUCH trader under load: orders, replaces and cancels, resumed by sequence number."""

from __future__ import annotations

import asyncio
import itertools
import random
import ssl
import time
from collections.abc import Sequence
from contextlib import closing, suppress

from chaos.checks.ouch_stream import ReceivedMessages
from chaos.clients.load import MID_TICKS, REFUSED_PAUSE_S, SESSION_TIMEOUT_S, SYMBOLS
from chaos.clients.ouch import OuchClient, cancel, enter, replace

ORDERS = 4
"""In a round, which also replaces one of them and cancels those of the round before."""

TICK = 100
SILENCE_S = 5.0
"""Without an answer for so long, it tries the next node."""

SESSION_GONE = "no such session"


class OuchLoad:
    """An OUCH trader for chaos runs, which resends its unfinished round after each login.

    A repeated request gets no answer, so a round ends with an order that is always rejected.

    Attributes:
        received: for `chaos.checks.ouch_stream`.
        rounds: that are finished.
        logins: that were accepted.
    """

    def __init__(
        self,
        endpoints: Sequence[str],
        login: tuple[str, str],
        *,
        seed: int,
        commands_per_s: float,
        symbol: str = SYMBOLS[0],
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self.received = ReceivedMessages()
        self.rounds = self.logins = 0
        self._endpoints, self._login, self._symbol, self._tls = endpoints, login, symbol, tls
        self._chance = random.Random(seed)
        self._rate = self._full_rate = commands_per_s
        self._session, self._sequence = "", 1
        self._round = self._draw()
        self._stopping = False
        self._answered_at = time.monotonic()

    def pace(self, share: float) -> None:
        """Trade at this share of the full rate from now on."""
        self._rate = self._full_rate * share

    def stop(self) -> None:
        """`run` returns at the end of this round."""
        self._stopping = True

    async def run(self) -> None:
        """Trade on whichever node leads. Raises TimeoutError if none answers for a minute."""
        for endpoint in itertools.cycle(self._endpoints):
            with suppress(OSError, EOFError):  # also TimeoutError
                await self._visit(endpoint)
                return
            if time.monotonic() - self._answered_at > SESSION_TIMEOUT_S:
                raise TimeoutError(f"no node has answered round {self.rounds} over OUCH")
            await asyncio.sleep(REFUSED_PAUSE_S)

    async def _visit(self, endpoint: str) -> None:
        async with asyncio.timeout(SILENCE_S):
            client = await OuchClient.connect(endpoint, tls=self._tls)
        with closing(client):
            async with asyncio.timeout(SILENCE_S):
                await client.log_in(*self._login, session=self._session, sequence=self._sequence)
                if client.rejected:
                    if SESSION_GONE in await client.farewell():
                        self._session, self._sequence = "", 1
                        self.received.runs.append([])
                    raise ConnectionRefusedError(client.rejected)
            if client.sequence > self._sequence:
                self.received.runs.append([])
            self._session, self._sequence = client.session, client.sequence
            self.logins += 1
            client.reads_on = True  # a shard comments on the unknown symbol
            await self._trade_round(client)
            while not self._stopping:
                await self._trade_round(client)

    async def _trade_round(self, client: OuchClient) -> None:
        end, token = f"e{self.rounds}.{self.logins}", ""
        sending = asyncio.create_task(self._send(client, [*self._round, enter(end, stock="NONE")]))
        try:
            while token != end:
                async with asyncio.timeout(SILENCE_S):
                    message = await client.next()
                self._sequence += 1
                if token := getattr(message, "token", ""):
                    self.received.runs[-1].append(message)
        finally:
            sending.cancel()
        self.received.entered += _tokens(self.rounds)
        self.rounds += 1
        self._round, self._answered_at = self._draw(), time.monotonic()

    async def _send(self, client: OuchClient, requests: Sequence[bytes]) -> None:
        for request in requests:
            client.send(request)
            if self._chance.getrandbits(1):  # so that some share an entry
                await asyncio.sleep(2 / self._rate)

    def _draw(self) -> list[bytes]:
        number, pick = self.rounds, self._chance.randrange
        tokens = _tokens(number)

        def price() -> int:
            return (MID_TICKS + pick(-15, 16)) * TICK

        return [
            *(enter(x, "BS"[pick(2)], pick(1, 50), price(), stock=self._symbol) for x in tokens),
            replace(tokens[0], f"r{number}", 60, price()),
            *map(cancel, (f"r{number - 1}", *_tokens(number - 1)[1:])),
        ]


def _tokens(number: int) -> list[str]:
    return [f"{number}.{order}" for order in range(ORDERS)]
