"""A test venue's clock, and the hooks by which the node and the gateways of this process read it.

From edition 0.5 it is the time of the whole process. Before, only the market follows it.
"""

from __future__ import annotations

import sys
import time
from collections import deque
from collections.abc import Callable
from contextvars import ContextVar
from datetime import UTC
from types import SimpleNamespace
from typing import Any
from weakref import WeakSet

from exchange.model.units import DAY_NS, NS_PER_MS, NS_PER_S
from exchange.protocols.fix import acceptor, session
from exchange.protocols.fix.codec import FixMessage, timestamp_ns
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import is_date, parse_bound, parse_moment
from exchange.sequencer.clock import SystemClock
from exchange.services.fix import gateway as fix_gateway
from exchange.services.web.binance import endpoints, klines, listen_keys, tickers
from exchange.services.web.binance.futures import countdown
from exchange.services.web.problems import Problem
from exchange.sim import arguments as a

Hook = tuple[object, str, object]
"""An object, the name of its attribute, and what replaces that."""
EARLIEST_NS, LATEST_NS = 365 * DAY_NS, 84_006 * DAY_NS  # 1971 and 2200
READINGS_KEPT = 16
_MACHINE = SimpleNamespace(**vars(time))
_tried_ns: ContextVar[int] = ContextVar("tried_ns", default=0)


def moment_ns(name: str, given: object) -> int:
    """A date or time, in UTC unless it has a zone, or a Unix time in any unit. ValueError."""
    text = str(given).strip()
    try:
        if text.replace(".", "", 1).isdecimal():
            number = a.number(name, text)
            ns = next((x for n in (9, 6, 3) if (x := int(number * 10**n)) < LATEST_NS), int(number))
        elif is_date(text):
            ns = parse_bound(text, now_ns=0)
        else:
            ns = parse_moment(text, now_ns=_MACHINE.time_ns(), zone=UTC)
    except TimeFault as fault:
        raise ValueError(f"{name}: {fault}") from None
    if not EARLIEST_NS <= ns < LATEST_NS:
        raise ValueError(f"{name}: {text:.50} must lie in the years 1971 to 2199")
    return ns


class VenueClock(SystemClock):
    """A test venue's settable clock. It runs at an offset from the machine's, or stands still.

    Attributes:
        is_shared: the gateways have its time too.
        followed_ns: the last time of the test process that it follows, or 0.
        kline_streams: those that are open.
    """

    def __init__(self) -> None:
        super().__init__(_MACHINE.time_ns)
        self.is_shared = False
        self._fix_followers: WeakSet[session.FixSession] = WeakSet()
        self.restart()

    def restart(self, start_ns: int = 0, *, is_running: bool = True) -> None:
        """Begin at a time, or with 0 at the machine's."""
        self._state, self._moved_s, self.followed_ns = (0, 0), 0.0, 0
        self._read_offsets: deque[int] = deque(maxlen=READINGS_KEPT)
        self.kline_streams: WeakSet[klines.KlineEvents] = WeakSet()
        if start_ns:
            self.set(start_ns, is_running=is_running)

    def now_ns(self) -> int:
        """The venue's time. Any thread may ask."""
        offset_ns, stopped_ns = self._state
        return stopped_ns or super().now_ns() + offset_ns

    @property
    def is_running(self) -> bool:
        """Whether it moves by itself."""
        return not self._state[1]

    @property
    def offset_ns(self) -> int:
        """How far it is ahead of the machine."""
        offset_ns, stopped_ns = self._state
        return stopped_ns - super().now_ns() if stopped_ns else offset_ns

    @offset_ns.setter
    def offset_ns(self, offset_ns: int) -> None:
        self._state, self._moved_s = (offset_ns, 0), time.monotonic()

    def set(self, ns: int, *, is_running: bool) -> None:
        """Jump to a time."""
        if not self.followed_ns or abs(ns - self.now_ns()) >= NS_PER_S:  # not a ticking clock
            self._moved_s = time.monotonic()
        self._state = (ns - super().now_ns(), 0) if is_running else (0, ns)

    def note_reading(self) -> None:
        """A client has asked for the server's time, and may correct its own by the difference."""
        if self.is_shared:
            self._read_offsets.append(self.offset_ns)

    def hooks(self) -> list[Hook]:
        """Patches that replace `time.time` and `time.time_ns`, except where real time must pass."""
        market = SimpleNamespace(**vars(_MACHINE) | {"time_ns": self.now_ns})
        renewing = SimpleNamespace(**vars(_MACHINE) | {"time": self._bot_s})
        fresh, loaded = endpoints.check_fresh, list(sys.modules.items())
        check_fresh = self._fresh_by_any_clock(fresh)
        # gRPC's core compares deadlines with the machine's clock.
        grpc = [x for name, x in loaded if name.startswith("grpc.") and "time" in vars(x)]
        web = [x for name, x in loaded if name.startswith("exchange.services.web.")]
        return [
            (time, "time_ns", self._process_ns),
            (time, "time", lambda: self._process_ns() / NS_PER_S),
            *((module, "time", _MACHINE) for module in (*grpc, fix_gateway)),
            *((module, "time", market) for module in (klines, tickers, countdown)),
            (listen_keys, "time", renewing),
            *((x, "check_fresh", check_fresh) for x in web if vars(x).get("check_fresh") is fresh),
            (klines.KlineEvents, "advance", self._settled(klines.KlineEvents.advance)),
            (klines.KlineEvents, "begin", self._noted(klines.KlineEvents.begin)),
            *self._fix_hooks(),
        ]

    def _process_ns(self) -> int:
        return (_tried_ns.get() or self.now_ns()) if self.is_shared else int(_MACHINE.time_ns())

    def _bot_s(self) -> float:
        """A bot renews its listen key by its own clock."""
        return float((self.now_ns() if self.followed_ns else _MACHINE.time_ns()) / NS_PER_S)

    def _other_clocks(self) -> list[int]:
        """The times that an honest client may have, besides this one."""
        if self.followed_ns:
            return [self.followed_ns]
        now_ns = _MACHINE.time_ns()
        return [now_ns + offset_ns for offset_ns in (0, *self._read_offsets)]

    def _fresh_by_any_clock(self, check: Callable[..., None]) -> object:
        def passes_at(now_ns: int, *arguments: Any, **options: Any) -> bool:
            token = _tried_ns.set(now_ns)
            try:
                check(*arguments, **options)
            except Problem:
                return False
            finally:
                _tried_ns.reset(token)
            return True

        def check_fresh(*arguments: Any, **options: Any) -> None:
            try:
                check(*arguments, **options)
            except Problem:
                if not any(passes_at(x, *arguments, **options) for x in self._other_clocks()):
                    raise

        return check_fresh

    def _noted(self, begin: Callable[..., list[Any]]) -> object:
        def noted(events: klines.KlineEvents, parts: object) -> list[Any]:
            self.kline_streams.add(events)
            return begin(events, parts)

        return noted

    def _settled(self, advance: Callable[[klines.KlineEvents, int], list[Any]]) -> object:
        """After a jump, a kline stream waits in real time for late trades before it closes one."""

        def settled(events: klines.KlineEvents, now_ns: int) -> list[Any]:
            if not self.is_shared:
                return advance(events, now_ns)
            if time.monotonic() < self._moved_s + klines.GRACE_MS * NS_PER_MS / NS_PER_S:
                return []
            return advance(events, now_ns if self.is_running else self.now_ns())

        return settled

    def _fix_hooks(self) -> list[Hook]:
        """A session's timers run in real time. Its SendingTime follows the client's clock."""
        check, receive = session.check_sending_time, session.FixSession.receive
        stamp = session.FixSession._timestamp  # noqa: SLF001

        def follows(message: FixMessage) -> bool:
            sent_ns = timestamp_ns(message.get(52, "")) or 0
            is_nearer = abs(sent_ns - self.now_ns()) < abs(sent_ns - _MACHINE.time_ns())
            return self.is_shared and is_nearer

        def check_sending_time(message: FixMessage, now: float) -> None:
            check(message, self.now_ns() / NS_PER_S if follows(message) else now)

        def noting(own: session.FixSession, message: FixMessage) -> None:
            if self.is_shared:
                (self._fix_followers.add if follows(message) else self._fix_followers.discard)(own)
            receive(own, message)

        def timestamp(own: session.FixSession, now: float) -> str:
            return stamp(own, self.now_ns() / NS_PER_S if own in self._fix_followers else now)

        return [
            *((x, "check_sending_time", check_sending_time) for x in (session, acceptor)),
            (session.FixSession, "receive", noting),
            (session.FixSession, "_timestamp", timestamp),
        ]
