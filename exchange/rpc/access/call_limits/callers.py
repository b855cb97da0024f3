"""Per-caller limits on concurrent calls, streams and queries.

| what                            | bound                 | at the bound                    |
|---------------------------------|-----------------------|---------------------------------|
| calls and streams of all        | `limits.calls`        | TOO_MANY_CALLS; never operators |
| those of anonymous callers      | what they leave free  | TOO_MANY_CALLS                  |
| calls and streams of one caller | `limits.caller_calls` | TOO_MANY_CALLS                  |
| one feed, read by one caller    | READERS_OF_A_FEED     | TOO_MANY_CALLS; never operators |
| queries of one caller that run  | QUERIES_AT_ONCE       | the next one waits for its turn |
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from exchange.errors import Overloaded
from exchange.rpc.access.principal import Principal

QUERIES_AT_ONCE = 4
"""All queries share one queue for the engine and the disk. This bounds one caller's share of it."""

READERS_OF_A_FEED = 100
"""One caller's streams of one kind about one instrument, or about all. Each update is written
separately to every reader, so some thousands of them would delay the exchange at each order."""

RETRY_AFTER_MS = 1000


class CallerUsage:
    """The open calls, feed subscriptions and running queries of one caller of a gRPC server.

    Attributes:
        turns: a query holds one of its slots while it runs.
    """

    __slots__ = ("_feeds", "_is_operator", "calls", "is_nobody", "name", "turns")

    def __init__(self, name: str, principal: Principal) -> None:
        self.name = name
        self.is_nobody = not principal.name
        self.calls = 0
        self.turns = asyncio.Semaphore(QUERIES_AT_ONCE)
        self._is_operator = bool(principal.operator)
        self._feeds: Counter[str] = Counter()

    @contextmanager
    def reads(self, feed: str) -> Iterator[None]:
        """Count a stream of a feed while it is open. Raises Overloaded at the limit."""
        if self._feeds[feed] >= READERS_OF_A_FEED and not self._is_operator:
            raise _too_many_calls(
                f"{self.name} reads {feed} {self._feeds[feed]} times already; end some"
            )
        self._feeds[feed] += 1
        try:
            yield
        finally:
            self._feeds[feed] -= 1
            if not self._feeds[feed]:
                del self._feeds[feed]


class CallLimiter:
    """Limits the concurrent calls of a gRPC server, in total and for each caller.

    Event loop thread only.

    Args:
        calls_max: the limit for all callers together.
        caller_calls_max: the limit for one caller.
    """

    def __init__(self, *, calls_max: int, caller_calls_max: int) -> None:
        self._calls_max = calls_max
        self._caller_calls_max = caller_calls_max
        self._calls = 0
        self._anonymous_calls = 0
        self._callers: dict[str, CallerUsage] = {}

    def enter(self, principal: Principal, peer: Callable[[], str]) -> CallerUsage:
        """Count a new call until `leave`. At a limit, raise Overloaded and count nothing.

        `peer` returns the caller's gRPC peer name. Anonymous callers are counted by their host.
        """
        name = _caller_name(principal, peer)
        is_anonymous = not principal.name
        call_count = self._calls
        if is_anonymous:
            # Their calls count twice, so they leave as much room free as they take.
            call_count += self._anonymous_calls
        if call_count >= self._calls_max and not principal.operator:
            raise _too_many_calls(
                f"{self._calls} calls and streams are open here, as many as there may be"
            )
        caller = self._callers.get(name) or CallerUsage(name, principal)
        if caller.calls >= self._caller_calls_max:
            raise _too_many_calls(f"{name} has {caller.calls} calls and streams open; end some")
        self._callers[name] = caller
        caller.calls += 1
        self._calls += 1
        if is_anonymous:
            self._anonymous_calls += 1
        return caller

    def leave(self, caller: CallerUsage) -> None:
        """Stop counting a call that has ended."""
        caller.calls -= 1
        self._calls -= 1
        if caller.is_nobody:
            self._anonymous_calls -= 1
        if not caller.calls:
            del self._callers[caller.name]


def _caller_name(principal: Principal, peer: Callable[[], str]) -> str:
    if principal.account:
        return f"account {principal.member}/{principal.account}"
    if principal.member:
        return f"member {principal.member}"
    if principal.operator:
        return f"operator {principal.operator}"
    if principal.address:
        return f"host {principal.address}"
    host, _, _ = peer().rpartition(":")
    return f"host {host}"


def _too_many_calls(reason: str) -> Overloaded:
    message = f"{reason}; nothing was done, try again later"
    return Overloaded("TOO_MANY_CALLS", message, retry_after_ms=RETRY_AFTER_MS)
