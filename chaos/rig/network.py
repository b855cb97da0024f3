"""Partitions and delays between nodes, through a relay that needs no root.

The node whose name sorts first dials, so one port per pair is enough.
"""

from __future__ import annotations

import json
import subprocess
import sys
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations
from typing import Any

Pair = tuple[str, str]
"""From, to."""

CLIENTS = "clients"


class Network(ABC):
    """The network between the nodes under test, which can be partitioned, delayed and healed.

    Args:
        names: of the nodes.
    """

    def __init__(self, names: Iterable[str]) -> None:
        self.names = sorted(names)

    @abstractmethod
    def peers_of(self, node: str) -> Mapping[str, str]:
        """HOST:PORT where `node` dials each of the peers that it does not reach at their own."""

    @abstractmethod
    def hold(self, pairs: Iterable[Pair]) -> None:
        """Let nothing through from the first to the second of each pair."""

    @abstractmethod
    def delay(self, delay_ms: float) -> None:
        """Everything takes so much longer, one way."""

    @abstractmethod
    def cut(self, pairs: Iterable[Pair]) -> None:
        """Break the connections of these pairs; they reconnect."""

    @abstractmethod
    def heal(self) -> None:
        """Everything passes again, without delay."""

    @abstractmethod
    def close(self) -> None:
        """Give back what the network is made of."""

    def isolate(self, node: str) -> None:
        """Neither hears anything of the other any more: `node` and all the rest."""
        others = self._others(node)
        self.hold([(node, other) for other in others] + [(other, node) for other in others])

    def part(self, left: Sequence[str], right: Sequence[str]) -> None:
        """Nothing passes between the two sides."""
        pairs = [(a, b) for a in left for b in right]
        self.hold(pairs + [(b, a) for a, b in pairs])

    def deafen(self, node: str) -> None:
        """It is heard by the others, and hears none of them (asymmetric)."""
        self.hold([(other, node) for other in self._others(node)])

    def mute(self, node: str) -> None:
        """It hears the others, and is heard by none of them (asymmetric)."""
        self.hold([(node, other) for other in self._others(node)])

    def _others(self, node: str) -> list[str]:
        return [name for name in self.names if name != node]


class RelayNetwork(Network):
    """A test network that leads the nodes' links over a TCP relay process.

    Bytes that are held are late, not lost.

    Args:
        peers: node name -> HOST:PORT where it listens for the others.
    """

    def __init__(self, peers: Mapping[str, str]) -> None:
        super().__init__(peers)
        self._process = subprocess.Popen(
            [sys.executable, "-m", "chaos.rig.relay"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,  # Ctrl-C is for the run; the relay ends with its stdin
        )
        pairs = [(a, b) for a in self.names for b in self.names if a < b]
        self._ports = self._ask({"open": [[a, b, peers[b]] for a, b in pairs]})

    def close(self) -> None:
        if self._process.stdin is not None:
            self._process.stdin.close()
        self._process.wait(10)

    def peers_of(self, node: str) -> dict[str, str]:
        """The relay's port for each peer that `node` dials."""
        return {b: self._ports[f"{node}>{b}"] for b in self.names if node < b}

    def hold(self, pairs: Iterable[Pair]) -> None:
        """Let bytes stand still from the first to the second of each pair."""
        self._ask({"hold": [list(pair) for pair in pairs]})

    def delay(self, delay_ms: float) -> None:
        """Everything takes so much longer, one way."""
        self._ask({"delay_ms": delay_ms})

    def cut(self, pairs: Iterable[Pair]) -> None:
        """Break the connections of these pairs; they reconnect."""
        self._ask({"cut": [list(pair) for pair in pairs]})

    def heal(self) -> None:
        """Everything passes again, without delay."""
        pairs = permutations([*self.names, CLIENTS], 2)
        self._ask({"free": [list(pair) for pair in pairs], "delay_ms": 0})

    def lag(self, node: str, lag_ms: float) -> None:
        """Give the links of `node` a latency each way. Call it before the nodes start; it stays."""
        pairs = [pair for pair in permutations(self.names, 2) if node in pair]
        self._ask({"lag_ms": [[*pair, lag_ms] for pair in pairs]})

    def front(self, node: str, api: str) -> str:
        """HOST:PORT that leads to a node's API. In a partition, its users are named CLIENTS."""
        return self._ask({"open": [[CLIENTS, node, api]]})[f"{CLIENTS}>{node}"]

    def carried(self) -> Counter[Pair]:
        """Bytes that have passed so far."""
        sizes = self._ask({"count": True}).items()
        return Counter(
            {(pair.split(">")[0], pair.split(">")[1]): int(size) for pair, size in sizes}
        )

    def _ask(self, order: Mapping[str, Any]) -> dict[str, str]:
        if self._process.stdin is None or self._process.stdout is None:
            raise RuntimeError("the relay has no pipes")
        self._process.stdin.write(json.dumps(order) + "\n")
        self._process.stdin.flush()
        line = self._process.stdout.readline()
        if not line:
            raise RuntimeError(f"the relay ended with status {self._process.wait()}")
        answer: dict[str, str] = json.loads(line)
        return answer
