"""A real server's errors, read with nothing but the messages of errors.proto."""

from __future__ import annotations

import grpc
import pytest
from grpc import aio

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.errors_pb2 import ErrorFields, ErrorReason, ErrorRetry, ErrorStatus
from exchange.errors import ClientFault, NotLeader, Overloaded
from exchange.feeds.readers.subscription import SlowReader
from tests.exchange.node_api.venue import M1, Venue, limit

MESSAGES = {
    "google.rpc.ErrorInfo": ErrorReason,
    "google.rpc.BadRequest": ErrorFields,
    "google.rpc.RetryInfo": ErrorRetry,
}


async def details_of(call):
    """The parts of a failed call's details, after checking them against the rest of its status."""
    with pytest.raises(aio.AioRpcError) as caught:
        await call
    error = caught.value
    trailers = error.trailing_metadata()
    status = ErrorStatus.FromString(trailers["grpc-status-details-bin"])
    assert (status.code, status.message) == (error.code().value[0], error.details())
    parts = [MESSAGES[x.type_url.rpartition("/")[2]].FromString(x.value) for x in status.details]
    assert trailers.get_all("lockstep-reason") == [parts[0].reason]
    assert parts[0].domain == "lockstep.exchange"
    return parts


def failing_submit(venue, monkeypatch, error):
    def submit(*_, **__):
        raise error

    monkeypatch.setattr(venue.core, "submit", submit)
    return venue.orders.SubmitOrder(
        pb.SubmitOrderRequest(order=limit("a", "buy", 1, 9)), metadata=M1
    )


async def test_an_invalid_request_names_its_field(venue: Venue) -> None:
    request = pb.SubmitOrderRequest(order=limit("a" * 99, "buy", 1, 9))

    reason, fields = await details_of(venue.orders.SubmitOrder(request, metadata=M1))

    (violation,) = fields.field_violations
    assert violation.field == reason.metadata["field"] == "cl_ord_id"
    assert "36" in violation.description


async def test_a_stream_ends_with_its_reason(venue: Venue) -> None:
    request = pb.SubscribeExecutionsRequest(start_seq=10**9)

    (reason,) = await details_of(venue.orders.SubscribeExecutions(request, metadata=M1).read())

    assert reason.reason == "SEQ_NOT_AVAILABLE"
    assert int(reason.metadata["newest_seq"]) == venue.core.last_seq


@pytest.mark.parametrize(
    ("error", "name", "metadata"),
    [
        (
            NotLeader("n2", "10.0.0.2:7001", 5),
            "NOT_LEADER",
            {"leader_id": "n2", "leader_endpoint": "10.0.0.2:7001", "epoch": "5"},
        ),
        (SlowReader(42), "SLOW_READER", {"resume_seq": "42"}),
    ],
)
async def test_a_reason_has_its_values(venue: Venue, monkeypatch, error, name, metadata) -> None:
    (reason,) = await details_of(failing_submit(venue, monkeypatch, error))

    assert (reason.reason, dict(reason.metadata)) == (name, metadata)


async def test_an_overloaded_node_gives_the_retry_delay(venue: Venue, monkeypatch) -> None:
    error = Overloaded("QUEUE_FULL", "the queue is full", retry_after_ms=1250)

    reason, retry = await details_of(failing_submit(venue, monkeypatch, error))

    assert (reason.reason, retry.retry_delay.ToMilliseconds()) == ("QUEUE_FULL", 1250)


async def test_the_longest_status_fits_a_header_block_of_8_kib(venue: Venue, monkeypatch) -> None:
    options = [("grpc.max_metadata_size", 8192), ("grpc.absolute_max_metadata_size", 8192)]
    await venue.channel.close()
    venue.connect(aio.insecure_channel(f"127.0.0.1:{venue.server.port}", options))
    error = ClientFault("COLD_STORAGE_UNAVAILABLE", "ä" * 9000, field="cl_ord_id")
    call = failing_submit(venue, monkeypatch, error)

    reason, _ = await details_of(call)

    assert (await call.code(), reason.reason) == (grpc.StatusCode.UNAVAILABLE, error.reason)
