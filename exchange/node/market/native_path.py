"""The event loop's side of the native path: it empties the ring, and lends OUCH sessions.

The ring is emptied at once if somebody here waits for an entry, the entry has more than order flow,
or the market was quiet. It is also emptied before each call of the API, and otherwise on a timer.
Feeds thus cost one pass for many entries, while clients still read their own writes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from exchange.engine.port import Engine
from exchange.errors import ExchangeError
from exchange.feeds.market.public_market import ORDER_FLOW
from exchange.model.batches.batch import EventBatch, Outcome
from exchange.native.loop import LOOP, new_loop
from exchange.node.market.inbox import CallbackQueue
from exchange.node.market.member_rates import BURST_S
from exchange.node_api.ouch import connection, reports
from exchange.rpc.access.access_log import RequestOrigin, record_rows
from exchange.rpc.ports import LentSession, Links
from exchange.sequencer.applier import AppliedEntry
from exchange.sequencer.granted import GrantSubmissions
from exchange.sequencer.latency import BOUNDS_NS
from exchange.sequencer.submission import Submission

if TYPE_CHECKING:
    from exchange.native._loop import Page

PAGE_S, SUBSCRIBED_PAGE_S = 0.1, 0.005
"""How long order flow waits in the ring under load: at most, and with a live gRPC subscriber."""

REVIEW_S = 0.25
"""How often the loop's clock is set, or a grant is considered, when nothing else happens."""

RING_ENTRIES, RING_BYTES = 32_768, 256 << 20
"""The ring's capacity. That is over 2 s of events at 250,000 orders a second."""


class MarketSettings(NamedTuple):
    """The limits and code tables with which the native loop handles orders.

    The limits and OUCH tables of the native loop, which its `MarketContext` reads by name.
    """

    entry_commands: int
    entry_bytes: int
    command_s: float
    session_commands: int
    burst_s: float = BURST_S
    bounds_ns: tuple[int, ...] = BOUNDS_NS
    cancel_codes: bytes = reports.CANCEL_CODES
    reject_codes: bytes = reports.REJECT_CODES
    reported_kinds: bytes = reports.REPORTED.flags
    recalling_kinds: bytes = bytes(
        map(max, reports.NAMES.flags, reports.DAY_END.flags, strict=True)
    )

    @property
    def order_flow_kinds(self) -> bytes:
        """A flag for each kind of event that may wait for a long page."""
        return ORDER_FLOW.flags

    @property
    def ring_entries(self) -> int:
        """The most entries that wait in the ring."""
        return RING_ENTRIES

    @property
    def ring_bytes(self) -> int:
        """The most bytes of events that wait in the ring."""
        return RING_BYTES

    @property
    def unsent_bytes(self) -> int:
        """An OUCH session with a longer send queue goes back to Python, which drops it."""
        return connection.UNSENT_BYTES_MAX


class CoreCalls(NamedTuple):
    """What the native path calls in the market.

    Attributes:
        deliver: consecutive entries of the ring.
        has_subscribers: whether any wants order flow sooner than PAGE_S.
        look_again: has the committer consider a grant.
    """

    deliver: Callable[[list[AppliedEntry]], None]
    closed_gate: Callable[[], str]
    has_subscribers: Callable[[], bool]
    look_again: Callable[[], None]
    on_fault: Callable[[BaseException], None]


class NativePath:
    """Python's side of the native order loop: it takes over its entries and lends it sessions.

    Event loop thread, except for the committer's calls (`NativeSide`).

    Attributes:
        is_overloaded: whether new orders have to wait, while cancels go on.
        on_throttled: gets each member that the loop has held to its rate.
    """

    def __init__(
        self,
        engine: Engine,
        settings: MarketSettings,
        inbox: CallbackQueue,
        core: CoreCalls,
        poll_us: int,
    ) -> None:
        self.market = LOOP.MarketContext()
        self.market.open(engine, settings)
        self._inbox, self._core, self._poll_us = inbox, core, poll_us
        self._loop = asyncio.get_running_loop()
        self._granted: GrantSubmissions | None = None
        self._lent: dict[int, LentSession] = {}
        self._awaiting: dict[int, LentSession] = {}  # returned with commands in the next entry
        self._page_timer: asyncio.TimerHandle | None = None
        self._page_wait_s = 0.0
        self._review_timer = self._loop.call_later(REVIEW_S, self._review_on)
        self._is_delivering = False
        self.links: Links | None = None
        self.is_overloaded: Callable[[], bool] = bool
        self.on_throttled: Callable[[int], None] = lambda _: None

    @property
    def closed_gate(self) -> str:
        """The first admission gate that is closed, or ""."""
        return self._core.closed_gate()

    def new_loop(self) -> LOOP.Loop:
        """The driver of the next grant, also a follower's. Any thread. Raises OSError."""
        loop = new_loop(self._poll_us)
        loop.record_stalls(self.market)
        return loop

    def begun(self, granted: GrantSubmissions) -> None:
        """Read its ring after the entries delivered so far."""
        self._inbox.put(self._begin, granted)

    def ended(self, granted: GrantSubmissions) -> None:
        """Read the rest of its ring before the entries that are delivered next."""
        self._inbox.put(self._end, granted)

    def stand_in(self, origins: bytes) -> Submission:
        """An empty submission for the sessions that have commands in the entry in flight."""

        def done(_: Outcome) -> None:
            record_rows(origins, self._origin_of)
            self._settle(None)

        def failed(error: ExchangeError) -> None:
            self._settle(error)
            if self.links is not None:
                self.links.abandon(error)

        return Submission(b"", 0, done, failed)

    def serve(self, links: Links | None) -> None:
        """Read and answer these links under every grant."""
        self.links = links
        if links is not None:
            links.read_by(self._granted and self._granted.loop)

    @property
    def is_serving(self) -> bool:
        """Whether sessions can be lent."""
        return self._granted is not None

    def lend(self, one: LentSession) -> bool:
        """Hand over a session that has nothing in flight, just after `catch_up`."""
        if self._granted is None or not self._granted.loop.lend(one.session, one.wire):
            return False
        self._lent[one.session_id] = one
        return True

    def recall(self, one: LentSession) -> None:
        """Have a session returned soon, if it is lent."""
        if self._granted is not None:
            self._granted.loop.recall(one.session_id)

    def review(self) -> None:
        """End the grant if a gate has closed, and hold orders back during an overload."""
        if self._granted is None:
            return
        self._granted.loop.hold_orders_back(self.is_overloaded())
        if gate := self.closed_gate:
            self._granted.loop.end(gate)

    def catch_up(self) -> None:
        """Deliver all that the loop has answered."""
        granted = self._granted
        if granted is None or self._is_delivering or not (page := granted.loop.take_page()):
            return
        self._is_delivering = True
        try:
            self._deliver(granted, page)
        except BaseException as error:  # outermost: entries that are lost here stop the node
            self._core.on_fault(error)
        finally:
            self._is_delivering = False
        # The loop does not call for the next rare event, but counts on the short wait.
        has_rare_event = page[-1]
        is_prompt = has_rare_event or self._core.has_subscribers()
        self._page_after(SUBSCRIBED_PAGE_S if is_prompt else PAGE_S)

    def on_subscriber(self) -> None:
        """Take the next page sooner if a new subscriber needs that."""
        is_long = self._page_timer is not None and self._page_wait_s > SUBSCRIBED_PAGE_S
        if is_long and self._core.has_subscribers():
            self._page_after(SUBSCRIBED_PAGE_S)

    def _page_after(self, wait_s: float) -> None:
        if self._page_timer is not None:
            self._page_timer.cancel()
        self._page_wait_s = wait_s
        self._page_timer = self._loop.call_later(wait_s, self._on_page_timer)

    def close(self) -> None:
        """After the committer has stopped."""
        self._review_timer.cancel()

    def _begin(self, granted: GrantSubmissions) -> None:
        self._granted = granted
        self._loop.add_reader(granted.loop.ring_fd(), self.catch_up)
        self.serve(self.links)
        self.review()

    def _end(self, granted: GrantSubmissions) -> None:
        self.catch_up()
        self._loop.remove_reader(granted.loop.ring_fd())
        self._granted = None
        self.serve(self.links)

    def _on_page_timer(self) -> None:
        self._page_timer = None
        self.catch_up()

    def _review_on(self) -> None:
        self._review_timer = self._loop.call_later(REVIEW_S, self._review_on)
        for member_id in self.market.take_throttled():
            self.on_throttled(member_id)
        if self._granted is None:
            self._core.look_again()
        else:
            self._granted.set_clock()
            self.review()

    def _deliver(self, granted: GrantSubmissions, page: Page) -> None:
        rows, returned, packets, origins, _ = page
        entries = [
            AppliedEntry(granted.answered(draft), EventBatch(raw), digest, rules_version)
            for draft, raw, digest, rules_version in rows
        ]
        record_rows(origins, self._origin_of)
        for session_id, count in packets:
            self._lent[session_id].sent(count)
        start = 0
        for place, session_id, in_flight in returned:
            self._deliver_run(entries[start:place])
            start, one = place, self._lent.pop(session_id)
            one.returned()
            if in_flight:
                self._awaiting[session_id] = one
            else:
                one.settled(None)
        self._deliver_run(entries[start:])

    def _deliver_run(self, entries: list[AppliedEntry]) -> None:
        if entries:
            self._core.deliver(entries)
            self._settle(None)

    def _settle(self, error: ExchangeError | None) -> None:
        while self._awaiting:
            self._awaiting.popitem()[1].settled(error)

    def _origin_of(self, session_id: int) -> RequestOrigin:
        origin: RequestOrigin = (self._lent.get(session_id) or self._awaiting[session_id]).origin
        return origin
