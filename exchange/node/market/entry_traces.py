"""Turn the stage times of log entries into spans, for the sampled orders in them."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, NamedTuple

from exchange.feeds.refdata.directory import Directory
from exchange.model.wire.codec import command_records, decode_command, encode_entry
from exchange.rpc.access.access_log import ORIGIN
from exchange.sequencer.latency import STAGES
from exchange.sequencer.sequencer import Draft
from exchange.sequencer.submission import Submission

if TYPE_CHECKING:
    from exchange.rpc.order_traces import OrderTraces

TRACING_GATEWAYS = {"fix", "web"}
WAITING_MAX = 1024
"""Submissions that failed are never answered here; they drop out when this many wait."""


class _Sampled(NamedTuple):
    """A submission whose orders were sampled for tracing."""

    submission: Submission
    member: str
    gateway: str
    commands: list[tuple[int, str, str]]
    """Trace id, kind and client order id."""


class EntryTraces:
    """Turns the stage times of log entries into tracing spans for sampled orders.

    Event loop thread only.
    """

    def __init__(self, traces: OrderTraces) -> None:
        self._traces = traces
        self._waiting: dict[int, _Sampled] = {}

    def admitted(self, submission: Submission, directory: Directory) -> None:
        """Sample a member's commands, in the context of the call that sent them."""
        found, owner = [], directory.member(submission.owner)
        member = owner.name if owner else ""
        entry = encode_entry(0, 0, 0, submission.command_count, submission.body)
        for command in map(decode_command, command_records(entry)):
            cl_ord_id = _client_id(command)
            if trace_id := self._traces.sample(member, cl_ord_id):
                found.append((trace_id, type(command).__name__, cl_ord_id))
        if found:
            if len(self._waiting) >= WAITING_MAX:
                del self._waiting[next(iter(self._waiting))]
            gateway = origin.principal.gateway if (origin := ORIGIN.get()) else ""
            self._waiting[id(submission)] = _Sampled(submission, member, gateway, found)

    def answered(self, draft: Draft) -> None:
        """Record the spans of an entry whose answers have been sent."""
        for submission, _ in draft.submissions if self._waiting else ():
            if sampled := self._waiting.pop(id(submission), None):
                self._record(sampled, draft)

    def _record(self, sampled: _Sampled, draft: Draft) -> None:
        times, to_unix_ns = draft.times, time.time_ns() - time.monotonic_ns()
        written = min(times.written or times.committed, times.committed)
        passed = (times.sequenced, written, times.committed, times.matched, times.answered)
        marks = [mark + to_unix_ns for mark in (sampled.submission.arrived_ns, *passed)]
        stages = list(zip(STAGES, marks, marks[1:], strict=False))
        for trace_id, kind, cl_ord_id in sampled.commands:
            attributes: dict[str, str | int] = {
                "lockstep.member": sampled.member,
                "lockstep.cl_ord_id": cl_ord_id,
                "lockstep.log_index": draft.log_index,
                "lockstep.entry_commands": draft.command_count,
            }
            whole = f"node {kind}", marks[0], marks[-1]
            has_gateway = sampled.gateway in TRACING_GATEWAYS
            self._traces.node(trace_id, whole, stages, attributes, has_gateway=has_gateway)


def _client_id(command: object) -> str:
    """A list goes by its first order."""
    command = getattr(command, "orders", [command])[0]
    return getattr(getattr(command, "order", getattr(command, "replace", command)), "cl_ord_id", "")
