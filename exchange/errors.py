"""The exchange's exceptions, by who is at fault.

    ExchangeError
      ClientFault            the caller sent something that cannot be carried out as sent
        WrongShard           another shard serves this request; says which
      Overloaded             a bound was reached; nothing was done, try again later
      NotServing             this node may not answer now (starting, stopping, fenced)
        NotLeader            another node leads; says which, where that is known
      OutcomeUnknown         the command may or may not take effect; ask or repeat it
      OperatorFault          configuration, flags, directories: the operator can mend it
      InvariantViolation     our own fault: the process must stop

A *business refusal* (unknown symbol, wrong tick, halted ...) is none of these: it is an event
with a `RejectReason`, computed by the engine and written in the log like any other result.
"""

from __future__ import annotations

from exchange.redaction import redact

MESSAGE_CHARS_MAX = 1000


class ExchangeError(Exception):
    """Base class of the exchange's exceptions; never raised itself."""


class ClientFault(ExchangeError):
    """The request is malformed or not allowed.

    Args:
        reason: UPPER_SNAKE code that is part of the API (`ErrorInfo.reason`).
        message: what is wrong and what to do, for a person.
        field: the request field that is at fault, or "".
        metadata: values for programs (`ErrorInfo.metadata`).
    """

    def __init__(
        self, reason: str, message: str, *, field: str = "", metadata: dict[str, str] | None = None
    ) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.field = field
        self.metadata = metadata or {}


def invalid(field: str, problem: str) -> ClientFault:
    """The error for a request field with a bad value."""
    return ClientFault("INVALID_FIELD", f"{field}: {problem}"[:MESSAGE_CHARS_MAX], field=field)


class WrongShard(ClientFault):
    """Another shard owns a symbol or, if there is none, the request is for the home shard."""

    def __init__(self, shard: str, endpoints: tuple[str, ...], symbol: str = "") -> None:
        what = f"{symbol[:50]} belongs to shard" if symbol else "this request is for the home shard"
        super().__init__("WRONG_SHARD", f"{what} {shard} at {','.join(endpoints)}")
        self.shard = shard
        self.endpoints = endpoints
        self.symbol = symbol


class Overloaded(ExchangeError):
    """A bounded queue is full; nothing was admitted. Retry after `retry_after_ms`."""

    def __init__(self, reason: str, message: str, *, retry_after_ms: int = 50) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.retry_after_ms = retry_after_ms


class NotServing(ExchangeError):
    """This node cannot take the request now; another one, or this one later, can."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message


class NotLeader(NotServing):
    """Commands go to the primary, which is another node, or not known at present.

    Args:
        leader_id: name of the primary; "" = not known.
        leader_endpoint: HOST:PORT of its public API; "" = not known.
        epoch: leadership that this node follows.
    """

    def __init__(self, leader_id: str, leader_endpoint: str, epoch: int) -> None:
        where = f"{leader_id} at {leader_endpoint} leads" if leader_id else "no leader"
        super().__init__("NOT_LEADER", f"{where} (epoch {epoch}); nothing was done here")
        self.leader_id = leader_id
        self.leader_endpoint = leader_endpoint
        self.epoch = epoch


class OutcomeUnknown(ExchangeError):
    """The command was handed to the log and its fate is not known (RULEBOOK R10.2).

    Repeat it with the same `cl_ord_id` or `request_id`.
    """


class OperatorFault(ExchangeError):
    """A configuration, flag, port or directory is wrong; the message says how to fix it."""

    def __str__(self) -> str:
        return redact(super().__str__())


class InvariantViolation(ExchangeError):
    """An internal invariant is broken, so the process stops (`fail_stop.py`)."""

    def __init__(self, code: str, **context: object) -> None:
        detail = ", ".join(f"{key}={value!r}" for key, value in context.items())
        super().__init__(f"invariant {code} is broken ({detail}); the node must stop")
        self.code = code
        self.context = context


def check(condition: bool, code: str, **context: object) -> None:
    """Raise InvariantViolation unless `condition`; unlike `assert` it stays on under -O."""
    if not condition:
        raise InvariantViolation(code, **context)
