"""What the native path of all FIX sessions shares: constants, counts and the limit of templates."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any

from prometheus_client.core import CounterMetricFamily

from exchange.api.v1 import common_pb2 as api
from exchange.client.channel.command_tracker import CommandMessage, PendingBatch
from exchange.errors import OperatorFault
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.fix.session import ACTIVE, CLOCK_SKEW_S
from exchange.services.fix.application.translation.commands import LiveOrder
from exchange.services.fix.config import Config
from exchange.services.runtime import Context

TEMPLATES_MAX = 32_768
"""Of all sessions together. At this many, the largest table is emptied."""


class NativePath:
    """The gateway's native path. C++ reads its attributes, and counts in them.

    Raises OperatorFault if `order_path` is "native" and that cannot serve.

    Attributes:
        is_on: whether sessions use it.
        take_reports: sends a feed's frame of fixed records, or returns False.
        revision: the sum of the directories' revisions from which the templates were made.
    """

    __slots__ = (
        "_tables",
        "_template_count",
        "active",
        "batch_class",
        "clock_skew_s",
        "command_message_class",
        "directories",
        "forced_sources",
        "is_on",
        "live_order_class",
        "message_class",
        "native_reports",
        "native_requests",
        "python_reports",
        "python_requests",
        "replaced_to_cum_qty",
        "revision",
        "take_reports",
    )

    def __init__(self, ctx: Context[Config]) -> None:
        problem = _why_unavailable(ctx)
        if problem and ctx.config.order_path == "native":
            raise OperatorFault(f'fix.order_path is "native", but {problem}, or set it to "auto"')
        self.is_on = not problem and ctx.config.order_path != "python"
        self.take_reports = partial(NATIVE.take_reports, self) if self.is_on else None
        self.native_requests = self.python_requests = 0
        self.native_reports = self.python_reports = 0
        self.directories = [shard.directory for shard in ctx.shards]
        self.revision = -1
        self._tables: list[dict[bytes, Any]] = []
        self._template_count = 0

        self.active = ACTIVE
        self.clock_skew_s = CLOCK_SKEW_S - 1  # Python decides near the limit.
        self.forced_sources = FORCED_SOURCES
        self.replaced_to_cum_qty = api.CANCEL_REASON_REPLACED_TO_CUM_QTY
        self.message_class = FixMessage
        self.command_message_class = CommandMessage
        self.batch_class = PendingBatch
        self.live_order_class = LiveOrder

    def keep(self, table: dict[bytes, Any], shape: bytes, template: object) -> None:
        """Add a template to a session's table."""
        if self._template_count >= TEMPLATES_MAX:
            self._make_room()
        if not table:
            self._tables.append(table)
        table[shape] = template
        self._template_count += 1

    def _make_room(self) -> None:
        """Empty the largest table, so that a session of ever new shapes evicts only its own."""
        kept = sum(map(len, self._tables))  # Sessions that have ended took theirs along.
        if kept >= TEMPLATES_MAX * 7 // 8:
            max(self._tables, key=len).clear()
        self._tables = [table for table in self._tables if table]
        self._template_count = sum(map(len, self._tables))

    def forget_templates(self) -> None:
        """Empty the tables of all sessions."""
        while self._tables:
            self._tables.pop().clear()
        self._template_count = 0
        self.revision = sum(directory.revision for directory in self.directories)

    def collect(self) -> Iterator[CounterMetricFamily]:
        """The Prometheus metrics."""
        requests = CounterMetricFamily(
            "lockstep_fix_requests", "FIX order requests, by the path they took.", labels=["path"]
        )
        requests.add_metric(["native"], self.native_requests)
        requests.add_metric(["python"], self.python_requests)
        yield requests
        reports = CounterMetricFamily(
            "lockstep_fix_reports", "FIX reports of events, by the path they took.", labels=["path"]
        )
        reports.add_metric(["native"], self.native_reports)
        reports.add_metric(["python"], self.python_reports)
        yield reports


def _why_unavailable(ctx: Context[Config]) -> str:
    if NATIVE is None:
        return "the native module is not built; run `make setup`"
    if ctx.traces is not None:
        return "only the Python path records traces; turn tracing off"
    return ""
