"""A subscriber that costs the machine little: of each message it reads how far the stream is."""

from __future__ import annotations

import select
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.message import Message

from tests.bench.http2_stream import Http2Stream, message_frames

Field = descriptor_pb2.FieldDescriptorProto


def class_of(field: Field) -> Any:
    """A message class that knows one field, and so decodes no other."""
    file = descriptor_pb2.FileDescriptorProto(name="bench/one.proto", package="bench")
    file.message_type.add(name="One").field.append(field)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("bench.One"))


def first_message(call: Http2Stream, request: Message) -> bytes:
    """Begin a call, and wait for its answer. RuntimeError if it is refused."""
    call.queue(message_frames(request.SerializeToString()))
    while not (messages := list(call.received())):
        select.select([call], [], [], 1)
    return messages[0]


class LoadReader:
    """One stream, open once this is made.

    Args:
        request: of a method `Subscribe...`, which its class names.

    Attributes:
        seq: everything up to it was told.
    """

    def __init__(self, endpoint: str, request: Message, metadata: dict[str, str]) -> None:
        (service,) = request.DESCRIPTOR.file.services_by_name.values()
        method = service.methods_by_name[request.DESCRIPTOR.name.removesuffix("Request")]
        number = method.output_type.fields_by_name["seq"].number
        self._told = class_of(Field(name="seq", number=number, type=Field.TYPE_UINT64))
        self.call = Http2Stream(endpoint, f"/{service.full_name}/{method.name}", metadata)
        self.seq: int = self._told.FromString(first_message(self.call, request)).seq

    def receive(self) -> None:
        """Take what has come. RuntimeError if the stream was cut."""
        for message in self.call.received():
            self.seq = self._told.FromString(message).seq
