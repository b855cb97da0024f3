"""One FIX session's native path: the objects that C++ changes, and the templates it fills in."""

from __future__ import annotations

from copy import copy
from functools import partial
from typing import Any

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.client.channel.command_tracker import CommandTracker
from exchange.client.shards.moved_symbols import without_moves
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import FixMessage, has_plain_fields, parse, to_wire
from exchange.protocols.fix.validation import validate
from exchange.protocols.gateway_link.commands import PlainCommand, PlainOrder
from exchange.protocols.gateway_link.reports import PlainReport, read_reports
from exchange.services.fix.application.execution_reports.shared_feeds import FOR_OWNER_ONLY
from exchange.services.fix.application.execution_reports.tracker import LIVE_ORDERS_MAX
from exchange.services.fix.application.fields.values import SENT_SYMBOL
from exchange.services.fix.application.native_path.shared import NativePath
from exchange.services.fix.application.orders import order_entry
from exchange.services.fix.application.orders.order_entry import FixOrderEntry
from exchange.services.fix.application.orders.parent_orders import ParentOrderHandler
from exchange.services.fix.application.orders.shard_sender import ShardOrderSender
from exchange.services.runtime import Shard

_RESEND_TAGS = frozenset({43, 97})  # PossDupFlag, PossResend
_ONE_RECORD = b"\1\0"
_ANSWERED_TYPES: dict[int, str] = {api.EXEC_TYPE_REPLACED: "G", api.EXEC_TYPE_CANCELED: "F"}


class RequestTemplate(msgspec.Struct):
    """The translation of a FIX request, which holds for all of its shape.

    Attributes:
        record: the fixed record of `command`, without the client order ids.
        has_order_id: the command carries the request's OrderID (37).
        listed_symbol: the fields that the translation adds to the request.
        sender, machine: those of the command's shard.
        shards: that shard; empty if the venue has only one.
    """

    command: PlainCommand
    record: bytes
    has_order_id: bool
    listed_symbol: dict[int, str]
    sender: ShardOrderSender
    machine: CommandTracker[Any]
    shards: list[Shard]
    price_decimals: int
    price_offset: int
    qty_decimals: int


class ReportTemplate(msgspec.Struct):
    """The body of one ExecutionReport, and what holds for all reports of its shape.

    `answered_type` is the MsgType of the request that such a report can answer, or "".
    """

    body: bytes
    answered_type: str
    is_acknowledgement: bool
    is_for_owner_only: bool
    symbol: str
    account: str
    price_decimals: int
    price_offset: int
    qty_decimals: int


class NativeSession:
    """One FIX session's native path. `request_step.hpp` and `report_step.hpp` use its attributes.

    `dispatcher` is the session's FixRequestDispatcher.
    """

    __slots__ = (
        "_parent_handler",
        "_peer",
        "_senders",
        "adjustments",
        "askers",
        "checks_transact_time",
        "connection",
        "dispatcher",
        "in_flight_max",
        "journal",
        "live",
        "live_orders_max",
        "naming",
        "order_age_max_s",
        "order_sessions",
        "orders",
        "parents",
        "report_templates",
        "request_templates",
        "session",
        "shared",
        "take",
        "take_alone",
        "targets",
        "terms",
        "time_digits",
        "tracker",
        "waiting",
    )

    def __init__(
        self,
        shared: NativePath,
        dispatcher: object,
        orders: FixOrderEntry,
        parents: ParentOrderHandler,
    ) -> None:
        peer, tracker = orders.peer, orders.executions
        self.shared, self.dispatcher, self.orders, self.tracker = (
            shared,
            dispatcher,
            orders,
            tracker,
        )
        self.session, self.journal = peer.session, peer.journal
        self.connection = peer.connection
        self.naming = tracker.naming
        self.waiting, self.targets, self.live = tracker.waiting, tracker.targets, tracker.live
        self.askers, self.order_sessions = tracker.member.askers, tracker.order_sessions
        self.terms, self.adjustments = tracker.reporter.terms, tracker.reporter.adjustments
        self.parents = parents.notes
        self.checks_transact_time = peer.config.check_transact_time
        self.order_age_max_s = peer.config.order_age_max_s
        self.in_flight_max = order_entry.IN_FLIGHT_MAX
        self.live_orders_max = LIVE_ORDERS_MAX
        self.time_digits = peer.time_digits
        self.request_templates: dict[bytes, RequestTemplate] = {}
        self.report_templates: dict[bytes, ReportTemplate] = {}
        self.take = partial(NATIVE.take_request, self)
        self.take_alone = partial(NATIVE.send_request, self)
        self._peer, self._parent_handler = peer, parents
        # With a shared database, the request's commit is also the fence between gateways.
        peer.journal.sends_ahead = peer.config.overlap_commit and peer.journal.is_owned
        self._senders = list(orders.senders.values())

    def close(self) -> None:
        """Free the templates."""
        self.request_templates.clear()
        self.report_templates.clear()

    def pass_on(self) -> None:
        """Send what `take` has queued after the next commit."""
        for sender in self._senders:
            sender.send_queued()

    def learn_request(self, shape: bytes, raw: str) -> RequestTemplate | None:
        """Make and keep the template of a request's shape; None if the request is not ordinary."""
        try:
            template = self._request_template(parse(raw))
        except Exception:  # outermost: the Python path meets the same error, and answers it
            return None
        if template is not None:
            self.shared.keep(self.request_templates, shape, template)
        return template

    def _request_template(self, message: FixMessage) -> RequestTemplate | None:
        ctx = self._peer.ctx
        if not has_plain_fields(message) or not _RESEND_TAGS.isdisjoint(message.tags):
            return None
        if (message[8], message.get(56), message.get(49)) != self.session.identity:
            return None
        validate(message, self.session.tolerance)
        if self._parent_handler.takes(message):
            return None
        command, routing_symbol = self.orders.translate_now(message) or (None, "")
        if not isinstance(command, PlainCommand):
            return None
        is_order = isinstance(command, PlainOrder)
        symbol = command.symbol if is_order else self.live[message[41]].symbol
        instrument = ctx.directory.instrument_by_symbol(symbol)
        if instrument is None:
            return None
        blank = copy(command)
        blank.cl_ord_id = ""
        if not isinstance(blank, PlainOrder):
            blank.orig_cl_ord_id = ""
        try:
            record = blank.record()
        except ValueError:  # It needs a message instead.
            return None
        shard = ctx.shard_of(routing_symbol)
        return RequestTemplate(
            command,
            record,
            not is_order and self.naming.form.has_identity,
            {tag: message[tag] for tag in (SENT_SYMBOL, 55)} if SENT_SYMBOL in message else {},
            self.orders.senders[shard],
            self.orders.senders[shard].machine,
            [shard] if ctx.is_sharded else [],
            instrument.price_decimals,
            instrument.price_offset,
            instrument.qty_decimals,
        )

    def learn_report(self, shard: Shard, record: bytes) -> ReportTemplate | None:
        """The template of a report's shape; None if the report is not ordinary."""
        try:
            (report,), _ = read_reports(_ONE_RECORD + record)
            return self._report_template(shard, report)
        except Exception:  # outermost: the Python path meets the same error, and ends one session
            return None

    def _report_template(self, shard: Shard, report: PlainReport) -> ReportTemplate | None:
        ctx = self._peer.ctx
        report.exec_id += shard.id_base
        instrument = shard.directory.instrument_by_symbol(report.symbol)
        # A report from before a change of the instrument says nothing about later ones.
        if instrument is None or ctx.instrument_at(report.symbol, report.exec_id) is not instrument:
            return None
        if not ctx.directory.instrument_by_symbol(report.symbol):
            return None
        if shard.name and not without_moves([report]):
            return None
        exec_type = report.exec_type
        answered_type = _ANSWERED_TYPES.get(exec_type, "") if report.orig_cl_ord_id else ""
        return ReportTemplate(
            to_wire(self.tracker.reporter.body_of(report)),
            "D" if exec_type == api.EXEC_TYPE_NEW else answered_type,
            exec_type in {api.EXEC_TYPE_NEW, api.EXEC_TYPE_REPLACED},
            exec_type in FOR_OWNER_ONLY,
            report.symbol,
            report.account,
            instrument.price_decimals,
            instrument.price_offset,
            instrument.qty_decimals,
        )
