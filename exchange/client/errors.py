"""The client's exceptions, and their mapping from gRPC statuses.

A rejected order does not raise: see `OrderOutcome.is_rejected`.

    ClientError
      InvalidRequestError      the request is malformed or out of range; sending it again is no use
      RefusedError             an operator's command or a query was refused by the market
        NotFoundError          what it names does not exist
      AuthenticationError      credentials are missing or invalid
      PermissionDeniedError    the caller is authenticated but not authorized
      OverloadedError          a bound of the exchange was reached; nothing was done
      UnavailableError         no endpoint answered in time; nothing was sent, or it only reads
        ClientBusyError        also an OverloadedError: this process was too busy to connect in time
      OutcomeUnknownError      a command may have taken effect: retry it with the same id
      ShardsUnconfirmedError   a command for all shards is not confirmed by some; the others have it
      SeqNotAvailableError     the history does not reach back to the sequence number asked for
        HistoryDivergedError   the reader has seen events that a restore or DR promotion took back
      ServerFaultError         the exchange failed on the request

`reason` is `google.rpc.ErrorInfo.reason` (docs/trading/api.md lists them), or the name of the gRPC
status for errors that come from the transport.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from google.rpc.error_details_pb2 import ErrorInfo, RetryInfo
from google.rpc.status_pb2 import Status

from exchange.model.store.shards import id_base, shard_number

DETAILS_KEY = "grpc-status-details-bin"
DOMAIN = "lockstep.exchange"


@dataclass(frozen=True, slots=True)
class Fault:
    """A parsed gRPC error status.

    code: name of the gRPC status, for example "UNAVAILABLE".
    reason: ErrorInfo reason; the code where there is none.
    message: human-readable description.
    is_of_exchange: whether it came from the exchange rather than the transport.
    retry_after_s: seconds to wait before a retry; 0 = unspecified.
    metadata: ErrorInfo metadata.
    """

    code: str
    reason: str
    message: str
    is_of_exchange: bool = False
    retry_after_s: float = 0.0
    metadata: dict[str, str] = field(default_factory=dict)


class ClientError(Exception):
    """Base class of the errors that client calls raise.

    Attributes:
        fault: the underlying gRPC status.
    """

    def __init__(self, fault: Fault) -> None:
        super().__init__(fault.message)
        self.fault = fault

    @property
    def reason(self) -> str:
        """UPPER_SNAKE code, part of the API."""
        return self.fault.reason

    @property
    def message(self) -> str:
        """Human-readable description of the error."""
        return self.fault.message

    @property
    def field(self) -> str:
        """The request field at fault; "" where there is none."""
        return self.fault.metadata.get("field", "")


class InvalidRequestError(ClientError):
    """The client's error for a malformed or out-of-range request (INVALID_ARGUMENT)."""


class RefusedError(ClientError):
    """FAILED_PRECONDITION, ALREADY_EXISTS: the exchange understood and refused."""


class NotFoundError(RefusedError):
    """NOT_FOUND: what the request names does not exist."""


class AuthenticationError(ClientError):
    """UNAUTHENTICATED: the caller gave no valid credentials."""


class PermissionDeniedError(ClientError):
    """PERMISSION_DENIED: the caller may not do this."""


class OverloadedError(ClientError):
    """RESOURCE_EXHAUSTED: a bound was reached; nothing was done."""


class UnavailableError(ClientError):
    """No endpoint answered within the timeout, and nothing was changed by this call."""


class ClientBusyError(OverloadedError, UnavailableError):
    """The client's own event loop was too busy to connect within the timeout; nothing was done.

    It is overload, with a time to retry, and handlers of a missed connection catch it too.
    """


class OutcomeUnknownError(ClientError):
    """The command was sent and no answer came within the timeout.

    Retry it with the same key. An order that `get_order` does not find may still be in flight;
    docs/trading/api.md explains how to cancel it definitively.

    Attributes:
        key: `cl_ord_id` of the order command, or `request_id` of the operator's command;
            empty if it has neither.
        keys: the keys of all affected commands, in order; more than one in a session.
        attempts: how often they were sent.
    """

    def __init__(self, fault: Fault, key: str, attempts: int, keys: tuple[str, ...] = ()) -> None:
        advice = "repeat it with the same id" if key else "check before you repeat it"
        super().__init__(
            Fault(
                fault.code,
                "OUTCOME_UNKNOWN",
                f"{key or 'the command'}: sent {attempts} times, not answered ({fault.message}); "
                f"it may or may not have taken effect: {advice}",
                fault.is_of_exchange,
                metadata=fault.metadata,
            )
        )
        self.key = key
        self.keys = keys or (key,)
        self.attempts = attempts

    @property
    def cl_ord_id(self) -> str:
        """Alias of `key` for order commands."""
        return self.key


class ShardsUnconfirmedError(ClientError):
    """Some shards did not confirm a venue-wide command. Retry it with the same id.

    Attributes:
        shards: the failure reason for each unconfirmed shard, by name.
        answer: the response of the shards that applied it; None if none had to.
    """

    def __init__(self, shards: dict[str, str], answer: Any) -> None:
        why = "; ".join(
            f"{name} ({text.removeprefix(f'shard {name}: ')})" for name, text in shards.items()
        )
        message = f"not confirmed by shard {why}"
        super().__init__(Fault("UNAVAILABLE", "SHARDS_UNCONFIRMED", message))
        self.shards = shards
        self.answer = answer


class SeqNotAvailableError(ClientError):
    """OUT_OF_RANGE: events from that sequence number on are not kept or do not exist yet."""

    @property
    def oldest_seq(self) -> int:
        """Oldest available sequence number."""
        return int(self.fault.metadata.get("oldest_seq", "0"))

    @property
    def newest_seq(self) -> int:
        """Newest available sequence number."""
        return int(self.fault.metadata.get("newest_seq", "0"))


class HistoryDivergedError(SeqNotAvailableError, RefusedError):
    """HISTORY_DIVERGED: discard what came after `fork_seq`, and resume at `resume_seq`.

    The figures are 0 where the fork is not known: the position is of another market, or the
    market runs rules version 8 or 9.
    """

    @property
    def fork_seq(self) -> int:
        """The last event that was kept."""
        return int(self.fault.metadata.get("fork_seq", "0"))

    @property
    def fork_ts_ns(self) -> int:
        """Log time of the last entry that was kept."""
        return int(self.fault.metadata.get("fork_ts_ns", "0"))

    @property
    def first_seq(self) -> int:
        """The first event of the new history."""
        return int(self.fault.metadata.get("first_seq", "0"))

    @property
    def shard(self) -> str:
        """In a stream of several shards, the one whose events these are; otherwise ""."""
        return self.fault.metadata.get("shard", "")

    @property
    def resume_seq(self) -> int:
        """The `start_seq` to resume from; a merged stream keeps its other shards' positions."""
        return int(self.fault.metadata.get("resume_seq", self.fork_seq + 1))

    def voids(self, exec_id: int, order_id: int) -> bool:
        """Return whether the fork discarded execution report `exec_id` of order `order_id`."""
        base = self.fault.metadata.get("id_base")
        is_own = base is None or id_base(shard_number(order_id)) == int(base)
        return is_own and self.fork_seq < exec_id < self.first_seq


class ServerFaultError(ClientError):
    """INTERNAL or an unexpected status: the exchange failed; its log has the cause."""


_KINDS: dict[str, type[ClientError]] = {
    "INVALID_ARGUMENT": InvalidRequestError,
    "FAILED_PRECONDITION": RefusedError,
    "ALREADY_EXISTS": RefusedError,
    "NOT_FOUND": NotFoundError,
    "UNAUTHENTICATED": AuthenticationError,
    "PERMISSION_DENIED": PermissionDeniedError,
    "RESOURCE_EXHAUSTED": OverloadedError,
    "UNAVAILABLE": UnavailableError,
    "DEADLINE_EXCEEDED": UnavailableError,
    "OUT_OF_RANGE": SeqNotAvailableError,
}


@contextmanager
def ignoring(*reasons: str) -> Iterator[None]:
    """Suppress a ClientError with one of these reasons, such as NO_CHANGE."""
    try:
        yield
    except ClientError as error:
        if error.reason not in reasons:
            raise


def error_of(fault: Fault) -> ClientError:
    """Return the exception for a fault that will not be retried."""
    if fault.reason == "HISTORY_DIVERGED":
        return HistoryDivergedError(fault)
    return _KINDS.get(fault.code, ServerFaultError)(fault)


def read_fault(error: grpc.aio.AioRpcError) -> Fault:
    """Parse a gRPC error into a Fault, including the exchange's error details if present."""
    code = error.code().name
    details = _details(error)
    message = error.details() or code
    if details is None:
        return Fault(code, code, message)
    info, retry = ErrorInfo(), RetryInfo()
    for part in details.details:
        part.Unpack(info)
        part.Unpack(retry)
    if info.domain != DOMAIN:
        return Fault(code, info.reason or code, message)
    delay = retry.retry_delay
    return Fault(
        code,
        info.reason,
        message,
        is_of_exchange=True,
        retry_after_s=delay.seconds + delay.nanos / 1e9,
        metadata=dict(info.metadata),
    )


def _details(error: grpc.aio.AioRpcError) -> Status | None:
    for key, value in error.trailing_metadata() or ():
        if key == DETAILS_KEY and isinstance(value, bytes):
            try:
                return Status.FromString(value)
            except DecodeError:
                return None  # a proxy between us put something else there
    return None
