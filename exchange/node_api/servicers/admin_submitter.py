"""The path of every admin RPC: authorise, build the command, log it, answer.

An RPC that only acknowledges is a function from request to command under `admin_rpc`. One that
returns more calls `signature` and `carry_out` itself.

With `validate_only` nothing is logged: the engine says what would come of the command.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Protocol, TypedDict

from exchange.api.v1.common_pb2 import ResponseHeader
from exchange.errors import ClientFault, InvariantViolation
from exchange.model.command import Command
from exchange.model.wire.codec import encode_command
from exchange.model.wire.records import COMMAND_KIND
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import (
    AdminOutcome,
    accepted_seq,
    raise_if_refused,
    read_outcome,
    refusal,
)
from exchange.rpc.translate.field_checks import identifier
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.newer_rules import refuse_newer_kind
from exchange.rpc.translate.not_for_perpetuals import perpetual_refusal
from exchange.rpc.translate.rejected_value import with_value
from exchange.rpc.translate.unknown_id import named_refusal
from exchange.rpc.translate.wrong_phase import explained_refusal


class Acknowledgement(Protocol):
    """The fields that the response of every admin RPC has."""

    poss_dup: bool

    @property
    def header(self) -> ResponseHeader:
        """Where the command stands in the log."""


class AdminFields(TypedDict):
    """The fields that every admin command has: its idempotency key, and its operator."""

    request_id: str
    operator: str


def admin_rpc[A: Acknowledgement](
    response: type[A],
) -> Callable[
    [Callable[[Any, Any, AdminFields], Command]], Callable[[Any, Any, Call], Awaitable[A]]
]:
    """Turn a method that builds a command into an RPC handler of a servicer with a `_desk`."""

    def decorate(
        build: Callable[[Any, Any, AdminFields], Command],
    ) -> Callable[[Any, Any, Call], Awaitable[A]]:
        async def handle(self: Any, request: Any, call: Call) -> A:
            desk: AdminSubmitter = self._desk
            by = desk.signature(call, request.request_id)
            command, checks = build(self, request, by), getattr(request, "validate_only", False)
            return (await desk.carry_out(command, response, validate_only=checks))[0]

        return handle

    return decorate


class AdminSubmitter:
    """Submits admin commands to the log and answers them, or runs them dry."""

    def __init__(self, core: Core) -> None:
        self._core = core

    def signature(self, call: Call, request_id: str) -> AdminFields:
        """Who calls under which key; ClientFault if it is no operator, or the key no identifier."""
        operator = operator_of(call.principal)
        return AdminFields(request_id=identifier(request_id, "request_id"), operator=operator)

    async def answer[A: Acknowledgement](self, command: Command, response: type[A]) -> A:
        """As `carry_out`, the response alone."""
        return (await self.carry_out(command, response))[0]

    async def submit(self, command: Command) -> None:
        """Log a command without decoding its effects. Raises ClientFault if it was refused."""
        raise_if_refused(await self._core.submit(encode_command(command), 1))

    async def carry_out[A: Acknowledgement](
        self,
        command: Command,
        response: type[A],
        *,
        validate_only: bool = False,
        then: Command | None = None,
    ) -> tuple[A, AdminOutcome]:
        """Put a command into the log; its response with header and poss_dup, and its outcome.

        With `validate_only` it is not put there: the outcome tells how many orders it would end.
        `then` follows in the same entry, and its outcome is not told.

        Raises ClientFault with the reason if the engine refused it, or would.
        """
        try:
            log_index, outcome = await self._outcome(command, then, validate_only=validate_only)
        except ClientFault as refused:
            raise self._explained(refused, command) from refused
        answer = response()
        answer.header.CopyFrom(response_header(self._core, log_index))
        answer.poss_dup = outcome.poss_dup
        return answer, outcome

    async def answer_with_seq[A: Acknowledgement](
        self, command: Command, response: type[A]
    ) -> tuple[A, int]:
        """As `answer`, with the seq of the acknowledgement; 0 for a retry."""
        try:
            outcome = await self._core.submit(encode_command(command), 1)
            seq = accepted_seq(outcome)
        except ClientFault as refused:
            raise self._explained(refused, command) from refused
        answer = response()
        answer.header.CopyFrom(response_header(self._core, outcome.batch.head.log_index))
        answer.poss_dup = not seq
        return answer, seq

    def _explained(self, refused: ClientFault, command: Command) -> ClientFault:
        directory = self._core.directory
        named = named_refusal(with_value(refused, command, directory), command)
        perpetuals = self._core.feeds.history.perpetuals.listed_at
        named = perpetual_refusal(named, command, directory, perpetuals)
        return explained_refusal(named, command, directory)

    async def _outcome(
        self, command: Command, then: Command | None, *, validate_only: bool
    ) -> tuple[int, AdminOutcome]:
        if validate_only:
            ended_count = await self.foresee(command)
            return 0, AdminOutcome(0, poss_dup=False, canceled_count=ended_count, symbols=[])
        commands = [command, then] if then else [command]
        told = await self._core.submit(b"".join(map(encode_command, commands)), len(commands))
        told = told._replace(command_count=1)
        return told.batch.head.log_index, read_outcome(told, self._core.directory)

    async def foresee(self, command: Command) -> int:
        """Orders that the command would end now; nothing is logged.

        Raises ClientFault with the reason if the engine would refuse it.
        """
        record, kind = encode_command(command), COMMAND_KIND[type(command)]
        version = await self._core.query(lambda engine: engine.rules_version)
        refuse_newer_kind(kind, version)
        told = await self._core.query(lambda engine: engine.foresee(record))
        if told is None:
            raise InvariantViolation("NOT_AN_OPERATORS_COMMAND", command=type(command).__name__)
        if told.reason:
            raise refusal(told.reason, told.detail)
        return told.ended_count
