from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class ReadBackupRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReadBackupResponse(_message.Message):
    __slots__ = ("name", "data")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    name: str
    data: bytes
    def __init__(self, name: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...

class ReadStoresRequest(_message.Message):
    __slots__ = ("services", "dumped", "lists_shards")
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    DUMPED_FIELD_NUMBER: _ClassVar[int]
    LISTS_SHARDS_FIELD_NUMBER: _ClassVar[int]
    services: _containers.RepeatedScalarFieldContainer[str]
    dumped: _containers.RepeatedScalarFieldContainer[str]
    lists_shards: bool
    def __init__(self, services: _Optional[_Iterable[str]] = ..., dumped: _Optional[_Iterable[str]] = ..., lists_shards: _Optional[bool] = ...) -> None: ...

class ReadStoresResponse(_message.Message):
    __slots__ = ("kind", "service", "name", "data")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    kind: str
    service: str
    name: str
    data: bytes
    def __init__(self, kind: _Optional[str] = ..., service: _Optional[str] = ..., name: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...
