"""The codec of order sessions and streams: raw gRPC bytes <-> command records and events.

The port `OrderCodec` and its implementation on the generated protobuf classes. A session message is
handed over as it came and the answer is given as it goes, so that a codec in native code can take
the place of this one; this one is its specification.

A command that cannot be translated gets a `CommandFault` as its result; the other commands of the
message are executed. Results stand in the order of the commands. Protobuf's own rule that
concatenated messages merge lets answers of one log entry be joined without being read again.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from google.protobuf.message import DecodeError

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.market_data_service_pb2 import SubscribeTradesResponse
from exchange.errors import ClientFault
from exchange.feeds.market.trades import ticks
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import Outcome
from exchange.model.batches.excerpt import EXCERPT_EVENTS, Excerpt
from exchange.model.wire.codec import EventRecord, encode_command
from exchange.rpc.translate.command_count import check_command_count
from exchange.rpc.translate.field_checks import check_count, malformed
from exchange.rpc.translate.orders import order_command
from exchange.rpc.translate.reports import ExecutionReportBuilder
from exchange.rpc.translate.trades import trade_message

PYTHON, NATIVE = "python", "native"
UNBOUNDED = (1 << 32) - 1

REPORTS_MAX = 4096
"""Reports told in the answer to one command: at their largest they stay, with 1 MiB of other
results, below the 4 MiB that clients take by default. A mass cancel may cause any number."""


class RefusedCommand(NamedTuple):
    """A command that never reached the log, by its position in the message."""

    position: int
    reason: str
    message: str
    field: str
    retry_after_ms: int


class SessionMessage(NamedTuple):
    """A client's message on an order session, decoded into command records.

    Attributes:
        logon: None, or whether it asks for cancel-on-disconnect.
        request_nos: of all commands, in order; a list, or a view of u64.
        body: command records of those that were not refused, one after the other.
        record_count: records in `body`.
        refused: by position, ascending.
        mass_cancels: positions of mass cancels, whose refusal has its own report.
    """

    logon: bool | None
    request_nos: Sequence[int] | memoryview[int]
    body: bytes
    record_count: int
    refused: list[RefusedCommand]
    mass_cancels: frozenset[int]


class OrderCodec(Protocol):
    """The interface of codecs between order session bytes and commands or events.

    It has no state. Event loop thread only.
    """

    @property
    def name(self) -> str:
        """As GetStatus shows it."""

    @property
    def events_per_message(self) -> int:
        """Of a stream: what clients take, and is written in 4 ms, for which all orders wait."""

    def learn(self, directory: Directory) -> None:
        """Copy new names now. Otherwise the first order after a failover waits for them all."""

    def decode(
        self,
        raw: bytes,
        member_id: int,
        session_id: int,
        directory: Directory,
        *,
        commands_max: int = UNBOUNDED,
    ) -> SessionMessage:
        """A message of a client; ClientFault MALFORMED_MESSAGE if it is none.

        More than `commands_max` are TOO_MANY_COMMANDS before any is read: an empty command takes
        two bytes, and the words for half a million of them take seconds.
        """

    def encode(
        self,
        message: SessionMessage,
        outcome: Outcome | None,
        member_id: int,
        directory: Directory,
        *,
        bytes_max: int,
        reports_max: int = REPORTS_MAX,
    ) -> list[bytes]:
        """The results of a message as serialized parts of an OrderSessionResponse, in order.

        Of more than `reports_max` reports a result holds the first, and in the last place the
        newest of the order that its first report is about; `omitted_count` counts the others.

        Args:
            message: as decoded.
            outcome: of its records; None if there were none.
            member_id: whose reports to tell.
            directory: names.
            bytes_max: a part is closed once it has this many bytes; one result may exceed it.
            reports_max: reports of one result, 1 or more.
        """

    def executions(self, excerpt: Excerpt, directory: Directory) -> bytes:
        """A member's events as a serialized part of a SubscribeExecutionsResponse."""

    def trades(self, excerpt: Excerpt, directory: Directory) -> bytes:
        """An instrument's trades as a serialized part of a SubscribeTradesResponse."""


class PythonOrderCodec:
    """The Python codec of order sessions and report streams, on the protobuf classes."""

    name = PYTHON
    events_per_message = EXCERPT_EVENTS

    def learn(self, directory: Directory) -> None:
        """This codec keeps no names."""

    def decode(
        self,
        raw: bytes,
        member_id: int,
        session_id: int,
        directory: Directory,
        *,
        commands_max: int = UNBOUNDED,
    ) -> SessionMessage:
        check_command_count(raw, commands_max)
        try:
            request = pb.OrderSessionRequest.FromString(raw)
        except DecodeError as error:
            raise malformed("OrderSessionRequest", error) from error
        check_count(len(request.commands), commands_max)
        request_nos: list[int] = []
        records: list[bytes] = []
        refused: list[RefusedCommand] = []
        mass_cancels: set[int] = set()
        for position, item in enumerate(request.commands):
            request_nos.append(item.request_no)
            try:
                command = order_command(item, member_id, directory)
            except ClientFault as error:
                refused.append(
                    RefusedCommand(position, error.reason, error.message, error.field, 0)
                )
                continue
            if item.HasField("mass_cancel"):
                mass_cancels.add(position)
            records.append(encode_command(command, session_id))
        return SessionMessage(
            request.logon.cancel_on_disconnect if request.HasField("logon") else None,
            request_nos,
            b"".join(records),
            len(records),
            refused,
            frozenset(mass_cancels),
        )

    def encode(
        self,
        message: SessionMessage,
        outcome: Outcome | None,
        member_id: int,
        directory: Directory,
        *,
        bytes_max: int,
        reports_max: int = REPORTS_MAX,
    ) -> list[bytes]:
        writer = _ResultWriter(outcome, member_id, ExecutionReportBuilder(directory), reports_max)
        refused = {row.position: row for row in message.refused}
        parts: list[bytes] = []
        response = pb.OrderSessionResponse()
        size = submitted = 0
        for position, request_no in enumerate(message.request_nos):
            result = response.results.add(request_no=request_no)
            row = refused.get(position)
            if row is not None:
                result.fault.reason = row.reason
                result.fault.message = row.message
                result.fault.field = row.field
                result.fault.retry_after_ms = row.retry_after_ms
            else:
                writer.write(result, submitted, is_mass_cancel=position in message.mass_cancels)
                submitted += 1
            size += result.ByteSize()
            if size >= bytes_max:
                parts.append(response.SerializeToString())
                response, size = pb.OrderSessionResponse(), 0
        if response.results:
            parts.append(response.SerializeToString())
        return parts

    def executions(self, excerpt: Excerpt, directory: Directory) -> bytes:
        reporter, part = ExecutionReportBuilder(directory), pb.SubscribeExecutionsResponse()
        for record in excerpt.records:
            place = (record, excerpt.owner_id, excerpt.log_index, excerpt.ts_ns)
            report = reporter.mass_cancel_report(*place)
            if report is not None:
                part.mass_cancel_reports.append(report)
            else:
                part.reports.extend(reporter.reports(*place))
        return part.SerializeToString()

    def trades(self, excerpt: Excerpt, directory: Directory) -> bytes:
        symbol = directory.symbol(excerpt.owner_id)
        trades = [trade_message(symbol, tick) for tick in ticks(excerpt)]
        return SubscribeTradesResponse(trades=trades).SerializeToString()


class _ResultWriter:
    """Builds the protobuf results of a session message's commands from their events."""

    def __init__(
        self,
        outcome: Outcome | None,
        member_id: int,
        reporter: ExecutionReportBuilder,
        reports_max: int,
    ) -> None:
        self._outcome = outcome
        self._member_id = member_id
        self._reporter = reporter
        self._reports_max = reports_max

    def write(self, result: pb.CommandResult, submitted: int, *, is_mass_cancel: bool) -> None:
        if self._outcome is None:
            return
        head = self._outcome.batch.head
        for record in self._outcome.of(submitted):
            place = (record, self._member_id, head.log_index, head.ts_ns)
            if is_mass_cancel and not result.HasField("mass_cancel_report"):
                answer = mass_cancel_answer(self._reporter, *place)
                if answer is not None:
                    result.mass_cancel_report.CopyFrom(answer)
                    continue
            for report in self._reporter.reports(*place):
                self._tell(result, report)

    def _tell(self, result: pb.CommandResult, report: pb.ExecutionReport) -> None:
        reports = result.reports
        if len(reports) < self._reports_max:
            reports.append(report)
            return
        result.omitted_count += 1
        if report.order_id == reports[0].order_id:
            reports[-1].CopyFrom(report)


def mass_cancel_answer(
    reporter: ExecutionReportBuilder,
    record: EventRecord,
    member_id: int,
    log_index: int,
    ts_ns: int,
) -> pb.MassCancelReport | None:
    """The acknowledgement or refusal of a mass cancel, if this event is it."""
    return reporter.mass_cancel_report(
        record, member_id, log_index, ts_ns
    ) or reporter.refused_mass_cancel(record, member_id, log_index, ts_ns)
