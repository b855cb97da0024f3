"""Voters read each other's clocks, over links of their own.

Release 0.2.0 refuses links of this purpose, so its clock stays unknown and its other links are
unaffected. A frame is `u8 kind, i64 the asker's monotonic time, i64 time, i64 pending step`,
little-endian. Longer frames and other kinds are left to later releases.
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Callable, Sequence

from exchange.config.node_config import NodeConfig
from exchange.node.cluster.clock_vote import ClockReading, ClockVerdict, better, judge
from exchange.node.cluster.links import cluster_of
from exchange.sequencer.clock import SystemClock, monotonic_ns
from replication.links.tls import TlsEndpoint

PURPOSE = "clock"
ALARM = "clock-offset"
ASK, ANSWER = 1, 2
PERIOD_S = 0.5
FIRST_READING_NS = 1_500_000_000
"""A voter that is linked for this long without an answer is taken to be of an older release."""

REMEMBERED_NS = 3600 * 10**9
FRAME = struct.Struct("<Bqqq")


class ClockWatch:
    """Compares this node's clock with the other voters', and raises an alarm if it is wrong.

    Made before the endpoint starts; then `run`. Event loop thread, except for the `on_` calls.

    Args:
        clock: the one that stamps entries.
        alarm: sets or clears an alarm by name.
        report: gets each verdict, and whether it is too early to trust it.
    """

    def __init__(
        self,
        config: NodeConfig,
        endpoint: TlsEndpoint,
        clock: SystemClock,
        alarm: Callable[[str, str], None],
        report: Callable[[ClockVerdict, bool], None] = lambda _verdict, _is_early: None,
    ) -> None:
        self._peers: Sequence[str] = [v for v in cluster_of(config).voters if v != config.node_name]
        self._endpoint, self._links = endpoint, endpoint.links(PURPOSE, self._peers)
        self._clock, self._alarm, self._report = clock, alarm, report
        self._tolerance_ns = config.clock.max_offset_ms * 1_000_000
        self._loop = asyncio.get_running_loop()
        self._readings: dict[str, ClockReading] = {}
        self._alarmed: tuple[tuple[object, ...], str] = (), ""
        self._linked_at_ns: int | None = None
        self._judge()

    async def run(self) -> None:
        """Compare clocks until cancelled."""
        self._links.start(self)
        while True:
            await asyncio.sleep(PERIOD_S)
            for peer in self._peers:
                self._ask(peer)
            self._judge()

    def on_up(self, peer: str, generation: int) -> None:
        """Ask at once, since a takeover may be waiting."""
        self._ask(peer)

    def on_frame(self, peer: str, generation: int, frame: bytes) -> None:
        """Answer on the link's thread, so that a busy event loop adds no error."""
        if len(frame) < FRAME.size:
            return
        kind, asked_ns, time_ns, step_ns = FRAME.unpack_from(frame)
        if kind == ASK:
            answer = FRAME.pack(ANSWER, asked_ns, self._clock.now_ns(), self._clock.step_ns)
            self._links.send(peer, answer)
        elif kind == ANSWER:
            now_ns = monotonic_ns()
            error_ns = (now_ns - asked_ns) // 2
            reading = ClockReading(time_ns - (now_ns - error_ns), step_ns, error_ns, now_ns)
            self._loop.call_soon_threadsafe(self._take, peer, reading)

    def on_down(self, peer: str, generation: int, why: str) -> None:
        """The last reading stays: a dead primary's clock still breaks a tie."""

    def _ask(self, peer: str) -> None:
        self._links.send(peer, FRAME.pack(ASK, monotonic_ns(), 0, 0))

    def _take(self, peer: str, reading: ClockReading) -> None:
        known = self._readings.get(peer)
        self._readings[peer] = kept = better(known, reading)
        if known is None or not kept.agrees(known, 0):
            self._judge()

    def _judge(self) -> None:
        if not self._tolerance_ns:
            self._report(ClockVerdict(), False)  # noqa: FBT003 - a callback
            return
        before_ns, time_ns, now_ns = monotonic_ns(), self._clock.now_ns(), monotonic_ns()
        own = ClockReading(time_ns - now_ns, self._clock.step_ns, now_ns - before_ns)
        peers = {
            name: reading.aged(now_ns)
            for name, reading in self._readings.items()
            if now_ns - reading.taken_ns < REMEMBERED_NS
        }
        verdict = judge(own, peers, self._tolerance_ns)
        if own.step_ns and peers:
            stepped = {name: reading.stepped for name, reading in peers.items()}
            if judge(own.stepped, stepped, self._tolerance_ns).difference:
                self._clock.ignore_step()
            elif (
                verdict.difference and not judge(own.stepped, peers, self._tolerance_ns).difference
            ):
                self._clock.follow_step()  # somebody has corrected it
                verdict = ClockVerdict()
        self._alarm(ALARM, self._alarm_text(verdict))
        is_certain = len(peers) == len(self._peers) or (bool(peers) and not verdict.difference)
        self._report(verdict, self._is_early(now_ns) and not is_certain)

    def _is_early(self, now_ns: int) -> bool:
        if self._linked_at_ns is None and self._endpoint.linked().intersection(self._peers):
            self._linked_at_ns = now_ns
        return self._linked_at_ns is None or now_ns - self._linked_at_ns < FIRST_READING_NS

    def _alarm_text(self, verdict: ClockVerdict) -> str:
        if not verdict.difference:
            self._alarmed = (), ""
            return ""
        if self._alarmed[0] == (kind := (*verdict[1:], verdict.difference.count("behind"))):
            return self._alarmed[1]  # the figures wobble, and each new text is logged
        which = "this clock" if verdict.is_outvoted else "whichever clock is wrong"
        effect = "" if verdict.may_lead else " This node does not take the lead."
        text = (
            f"this node's clock differs from the other voters' by more than clock.max_offset_ms = "
            f"{self._tolerance_ns // 1_000_000}: it is {verdict.difference}.{effect} Fix {which}"
        )
        self._alarmed = kind, text
        return text
