"""The contract of the order codec, for each one that is built."""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.api.v1 import order_service_pb2 as pb
from exchange.engine.reference.engine import ReferenceEngine
from exchange.errors import ClientFault, OperatorFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch, Outcome
from exchange.model.command import CreateInstrument, CreateMember, NewOrder, OpenSession
from exchange.model.enums import AssetClass, OrdType, Side, StpMode, TimeInForce
from exchange.model.market.instrument import Instrument
from exchange.model.wire.codec import (
    command_records,
    decode_command,
    encode_command,
    encode_entry,
)
from exchange.node_api.session.codec_choice import BUILT_CODECS, build_codec
from exchange.rpc.translate.order_codec import OrderCodec
from tests.exchange.node_api.venue import PX, limit

ABC = Instrument(
    0, "ABC", AssetClass.EQUITY, "USD", "XEXC", PX // 100, 1, 0, 1, 1000, 0, 0, 0, 1, StpMode.ALLOW
)


class _Market:
    def __init__(self) -> None:
        self.engine = ReferenceEngine()
        self.directory = Directory()
        self.apply(
            b"".join(
                (
                    encode_command(CreateMember(name="m1", request_id="1", operator="op")),
                    encode_command(CreateInstrument(instrument=ABC, request_id="2", operator="op")),
                    encode_command(OpenSession(instrument_id=0, request_id="3", operator="op")),
                )
            ),
            3,
        )

    def apply(self, body: bytes, count: int) -> Outcome:
        index = self.engine.applied_index + 1
        batch = EventBatch(self.engine.apply(encode_entry(index, 1, index, count, body)))
        self.directory.on_batch(batch)
        return Outcome(batch, 0, count)


def _request(count: int) -> bytes:
    commands = [
        pb.OrderCommand(request_no=100 + number, submit=limit(f"o{number}", "buy", 1, 10))
        for number in range(count)
    ]
    return pb.OrderSessionRequest(commands=commands).SerializeToString()


@pytest.fixture(params=BUILT_CODECS)
def codec(request: pytest.FixtureRequest) -> OrderCodec:
    """Each codec in turn."""
    return build_codec(request.param)


def test_decoded_records_are_the_commands_with_their_session(codec: OrderCodec) -> None:
    market = _Market()
    message = codec.decode(_request(2), 1, 7, market.directory)

    entry = encode_entry(1, 1, 1, message.record_count, message.body)
    records = command_records(entry)
    assert [record.session_id for record in records] == [7, 7]
    assert decode_command(records[0]) == NewOrder(
        1, 1, 1, Side.BUY, OrdType.LIMIT, TimeInForce.DAY, 0, 0, 1, 10 * PX, 0, "o0"
    )
    assert (list(message.request_nos), message.logon, message.refused) == ([100, 101], None, [])


def test_parts_joined_are_one_response_with_results_in_order(codec: OrderCodec) -> None:
    """Serialized messages that are concatenated merge: that is what the session relies on."""
    market = _Market()
    message = codec.decode(_request(50), 1, 0, market.directory)
    outcome = market.apply(message.body, message.record_count)
    whole = codec.encode(message, outcome, 1, market.directory, bytes_max=1 << 20)
    split = codec.encode(message, outcome, 1, market.directory, bytes_max=500)

    assert len(whole) == 1
    assert len(split) > 3
    response = pb.OrderSessionResponse.FromString(b"".join(split))
    assert response == pb.OrderSessionResponse.FromString(whole[0])
    assert [result.request_no for result in response.results] == list(range(100, 150))


def test_reports_of_another_member_are_not_told(codec: OrderCodec) -> None:
    market = _Market()
    message = codec.decode(_request(1), 1, 0, market.directory)
    outcome = market.apply(message.body, message.record_count)
    (part,) = codec.encode(message, outcome, 2, market.directory, bytes_max=1 << 20)

    (result,) = pb.OrderSessionResponse.FromString(part).results
    assert not result.reports


def test_a_command_that_cannot_be_translated_does_not_stop_the_others(codec: OrderCodec) -> None:
    """api.md: its result is a fault that names the field; the others are carried out."""
    market = _Market()
    commands = [
        pb.OrderCommand(request_no=1, submit=limit("a", "buy", 1, 10)),
        pb.OrderCommand(request_no=2, submit=pb.NewOrder(cl_ord_id="b", symbol="ABC")),
        pb.OrderCommand(request_no=3),
        pb.OrderCommand(request_no=4, mass_cancel=pb.MassCancel(cl_ord_id="all")),
    ]
    raw = pb.OrderSessionRequest(commands=commands).SerializeToString()
    message = codec.decode(raw, 1, 0, market.directory)
    assert [(row.position, row.field) for row in message.refused] == [(1, "side"), (2, "command")]
    assert (message.record_count, set(message.mass_cancels)) == (2, {3})

    outcome = market.apply(message.body, message.record_count)
    (part,) = codec.encode(message, outcome, 1, market.directory, bytes_max=1 << 20)
    results = pb.OrderSessionResponse.FromString(part).results
    assert [result.request_no for result in results] == [1, 2, 3, 4]
    assert [bool(result.fault.reason) for result in results] == [False, True, True, False]
    assert results[3].mass_cancel_report.canceled_count == 1


def test_too_many_commands_are_refused_before_any_is_explained(codec: OrderCodec) -> None:
    """A message of a megabyte holds half a million bad ones: the market must not wait for it."""

    class Asked(Exception):
        pass

    class Names(Directory):
        def instrument_by_symbol(self, symbol: str) -> Instrument | None:
            raise Asked

    without_side = pb.OrderCommand(submit=pb.NewOrder(cl_ord_id="a"))
    raw = pb.OrderSessionRequest(commands=[without_side] * 3).SerializeToString()
    with pytest.raises(Asked):
        codec.decode(raw, 1, 0, Names(), commands_max=3)
    with pytest.raises(ClientFault, match="more than 2 commands in one message") as told:
        codec.decode(raw, 1, 0, Names(), commands_max=2)
    assert told.value.reason == "TOO_MANY_COMMANDS"


@pytest.mark.parametrize("before", [b"", b"\x9b\x06\x12\x00\x9c\x06", b"\x99\x06" + b"x" * 8])
def test_commands_are_counted_before_they_are_read(codec: OrderCodec, before: bytes) -> None:
    """To read half a million empty ones took 60 ms, whatever stands before them or is broken."""
    count, broken = 1 << 19, b"\x12\x7f"
    with mock.patch("exchange.rpc.translate.order_codec.pb.OrderSessionRequest") as message:
        with pytest.raises(ClientFault, match="more than 4096 commands in one message"):
            codec.decode(
                before + b"\x12\x00" * count + broken, 1, 0, Directory(), commands_max=4096
            )
        message.FromString.assert_not_called()
    with pytest.raises(ClientFault) as told:
        codec.decode(before + b"\x12\x00" * 4095 + broken, 1, 0, Directory(), commands_max=4096)
    assert told.value.reason == "MALFORMED_MESSAGE"


def test_a_number_that_does_not_end_is_no_message(codec: OrderCodec) -> None:
    for raw in (b"\xff" * 1000, b"\x12" + b"\xff" * 1000, b"\x12\x00" * 9 + b"\x08"):
        with pytest.raises(ClientFault) as told:
            codec.decode(raw, 1, 0, Directory(), commands_max=9)
        assert told.value.reason == "MALFORMED_MESSAGE"


def test_a_name_that_is_not_built_here_is_refused() -> None:
    with pytest.raises(OperatorFault, match="no codec is named"):
        build_codec("rust")
