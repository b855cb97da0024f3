"""The process whose TCP relays forward, hold or delay the traffic between nodes.

It is a separate process, so the checker's work does not slow the links. Held bytes arrive when the
partition heals, unless the connection was closed.

stdin, one JSON object a line, each answered with a line on stdout once it holds:

    {"open": [["n1", "n2", "127.0.0.1:7102"], ...]}       -> {"n1>n2": "127.0.0.1:PORT", ...}
    {"hold": [["n1", "n2"]]}      bytes from n1 to n2 stand still           -> {}
    {"free": [["n1", "n2"]]}      they go on                                -> {}
    {"delay_ms": 20}              each direction of each pair from now on   -> {}
    {"lag_ms": [["n1", "dr", 50]]}  latency from n1 to dr, of new connections -> {}
    {"cut": [["n1", "n2"]]}       connections between the two break         -> {}
    {"count": true}               bytes carried so far                      -> {"n1>n2": "512", ...}
"""

from __future__ import annotations

import asyncio
import json
import sys
from collections import Counter, defaultdict
from typing import Any

from exchange.tcp_relay import Direction, TcpRelay

CONNECT_S = 2.0
"""A new connection gives up on a held link, or all retries would arrive at once when it heals."""

Pair = tuple[str, str]
"""From, to."""


class NodeRelays:
    """The TCP relays between all pairs of a cluster's nodes, with faults by pair and direction."""

    def __init__(self) -> None:
        self._delay_s = 0.0
        self._directions: dict[Pair, Direction] = {}
        self._relays: defaultdict[Pair, list[TcpRelay]] = defaultdict(list)

    async def open(self, dialer: str, peer: str, target: str) -> str:
        """Open a port for `dialer` that leads to `peer` at `target`. Returns its HOST:PORT."""
        relay = TcpRelay(
            target,
            requests=self._direction((dialer, peer)),
            answers=self._direction((peer, dialer)),
            connect_timeout_s=CONNECT_S,
        )
        await relay.listen()
        self._relays[dialer, peer].append(relay)
        return relay.address

    def hold(self, pair: Pair) -> None:
        """Let nothing through from the first node to the second."""
        self._direction(pair).pause()

    def free(self, pair: Pair) -> None:
        """End a `hold`."""
        self._direction(pair).resume()

    def cut(self, pair: Pair) -> None:
        """Break the connections between the two nodes, whichever of them has dialled."""
        first, second = pair
        for relay in self._relays[first, second] + self._relays[second, first]:
            relay.cut()

    def set_latency(self, pair: Pair, latency_s: float) -> None:
        """Give new connections a latency from the first node to the second."""
        self._direction(pair).latency_s = latency_s

    @property
    def delay_s(self) -> float:
        """The wait before each chunk, in every direction."""
        return self._delay_s

    @delay_s.setter
    def delay_s(self, delay_s: float) -> None:
        self._delay_s = delay_s
        for direction in self._directions.values():
            direction.delay_s = delay_s

    @property
    def carried(self) -> Counter[Pair]:
        """The bytes forwarded so far, for each direction that has had any."""
        directions = self._directions.items()
        return Counter(
            {pair: direction.byte_count for pair, direction in directions if direction.byte_count}
        )

    def _direction(self, pair: Pair) -> Direction:
        if pair not in self._directions:
            self._directions[pair] = Direction()
            self._directions[pair].delay_s = self._delay_s
        return self._directions[pair]


async def obey(relay: NodeRelays, order: dict[str, Any]) -> dict[str, str]:
    """Carry out one line of stdin. Returns the answer."""
    answer: dict[str, str] = {}
    for dialer, peer, target in order.get("open", ()):
        answer[f"{dialer}>{peer}"] = await relay.open(dialer, peer, target)
    for first, second in order.get("hold", ()):
        relay.hold((first, second))
    for first, second in order.get("free", ()):
        relay.free((first, second))
    for first, second in order.get("cut", ()):
        relay.cut((first, second))
    for first, second, lag_ms in order.get("lag_ms", ()):
        relay.set_latency((first, second), lag_ms / 1000)
    if "count" in order:
        answer |= {">".join(pair): str(size) for pair, size in relay.carried.items()}
    if "delay_ms" in order:
        relay.delay_s = order["delay_ms"] / 1000
    return answer


async def main() -> None:
    """Carry out the lines of stdin until it ends."""
    loop = asyncio.get_running_loop()
    orders = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    relay = NodeRelays()
    while line := await orders.readline():
        answer = await obey(relay, json.loads(line))
        sys.stdout.write(json.dumps(answer) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    asyncio.run(main())
