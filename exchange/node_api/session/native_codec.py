"""The order codec in native code: the same answers as the Python codec, which stays its oracle.

Keeps the tables of names and limits up to date and hands messages over. What the native code does
not take (malformed bytes, groups, text beyond ASCII, busts and corrections) goes to the Python
codec as it came, so that errors have one wording.
"""

from __future__ import annotations

from array import array

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import Outcome
from exchange.model.batches.excerpt import Excerpt
from exchange.model.market.instrument import Instrument
from exchange.model.reject import TEXT
from exchange.native.topics import CODEC
from exchange.rpc.translate.field_checks import check_count
from exchange.rpc.translate.order_codec import (
    NATIVE,
    REPORTS_MAX,
    UNBOUNDED,
    PythonOrderCodec,
    RefusedCommand,
    SessionMessage,
)
from exchange.rpc.translate.orders import order_command

BYTES_PER_NUMBER = 8


class NativeOrderCodec:
    """The C++ codec of order sessions and report streams.

    Besides names, limits and the newest batches, it keeps nothing between calls.
    """

    name = NATIVE
    events_per_message = REPORTS_MAX // 2  # a trade with oneself has two reports

    def __init__(self) -> None:
        self._python = PythonOrderCodec()
        self._directory: Directory | None = None
        self._revision = 0
        self._named_count = 0
        self._limits_revision = 0
        self._codec = _codec_with_reasons()

    def decode(
        self,
        raw: bytes,
        member_id: int,
        session_id: int,
        directory: Directory,
        *,
        commands_max: int = UNBOUNDED,
    ) -> SessionMessage:
        self.learn(directory)
        found = self._codec.decode(raw, member_id, session_id, bool(directory.shards.own))
        if found is None:
            return self._python.decode(
                raw, member_id, session_id, directory, commands_max=commands_max
            )
        logon, request_nos, body, count, odd, mass_cancels = found
        check_count(len(request_nos) // BYTES_PER_NUMBER, commands_max)
        refused: list[RefusedCommand] = []
        for position, command in odd:
            fault = _fault_of(command, member_id, directory)
            if fault is None:  # the two disagree: the specification decides
                return self._python.decode(raw, member_id, session_id, directory)
            refused.append(RefusedCommand(position, fault.reason, fault.message, fault.field, 0))
        numbers = memoryview(request_nos).cast("Q")
        return SessionMessage(logon, numbers, body, count, refused, mass_cancels)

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
        self.learn(directory)
        numbers = message.request_nos
        parts = self._codec.encode(
            numbers if isinstance(numbers, memoryview) else array("Q", numbers).tobytes(),
            message.refused,
            message.mass_cancels,
            outcome.batch.raw if outcome else None,
            outcome.first_command_no if outcome else 0,
            member_id,
            bytes_max,
            reports_max,
        )
        if parts is None:
            return self._python.encode(
                message,
                outcome,
                member_id,
                directory,
                bytes_max=bytes_max,
                reports_max=reports_max,
            )
        return parts

    def executions(self, excerpt: Excerpt, directory: Directory) -> bytes:
        self.learn(directory)
        part = self._codec.executions(
            excerpt.raw, excerpt.owner_id, excerpt.log_index, excerpt.ts_ns
        )
        return self._python.executions(excerpt, directory) if part is None else part

    def trades(self, excerpt: Excerpt, directory: Directory) -> bytes:
        self.learn(directory)
        part = self._codec.trades(excerpt.raw, excerpt.owner_id, excerpt.log_index, excerpt.ts_ns)
        return self._python.trades(excerpt, directory) if part is None else part

    def learn(self, directory: Directory) -> None:
        if directory is not self._directory:
            self._codec = _codec_with_reasons()
            self._directory = directory
            self._named_count = 0
            self._limits_revision = 0
        elif directory.revision == self._revision:
            return
        self._revision = directory.revision
        for one in directory.named_from(self._named_count):
            if isinstance(one, Instrument):
                self._codec.instrument(one.instrument_id, one.symbol)
            else:
                self._codec.account(one.account_id, one.member_id, one.name)
        self._named_count = directory.named_count
        for change in directory.limits.packed_after(self._limits_revision):
            self._codec.limits(*change)
        self._limits_revision = directory.limits.revision


def _codec_with_reasons() -> CODEC.Codec:
    codec = CODEC.Codec()
    for reason, text in TEXT.items():
        codec.reason(int(reason), text)
    return codec


def _fault_of(command: bytes, member_id: int, directory: Directory) -> ClientFault | None:
    try:
        order_command(pb.OrderCommand.FromString(command), member_id, directory)
    except ClientFault as fault:
        return fault
    return None
