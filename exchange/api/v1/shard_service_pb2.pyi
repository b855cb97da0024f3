from exchange.api.v1 import admin_service_pb2 as _admin_service_pb2
from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from exchange.api.v1 import record_service_pb2 as _record_service_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Shard(_message.Message):
    __slots__ = ("name", "number", "endpoints", "symbols", "copied_seq", "problem")
    NAME_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    COPIED_SEQ_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    name: str
    number: int
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    copied_seq: int
    problem: str
    def __init__(self, name: _Optional[str] = ..., number: _Optional[int] = ..., endpoints: _Optional[_Iterable[str]] = ..., symbols: _Optional[_Iterable[str]] = ..., copied_seq: _Optional[int] = ..., problem: _Optional[str] = ...) -> None: ...

class GetShardsRequest(_message.Message):
    __slots__ = ("with_symbols",)
    WITH_SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    with_symbols: bool
    def __init__(self, with_symbols: _Optional[bool] = ...) -> None: ...

class GetShardsResponse(_message.Message):
    __slots__ = ("header", "own", "shards", "shared_seq")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    SHARED_SEQ_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    own: str
    shards: _containers.RepeatedCompositeFieldContainer[Shard]
    shared_seq: int
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., own: _Optional[str] = ..., shards: _Optional[_Iterable[_Union[Shard, _Mapping]]] = ..., shared_seq: _Optional[int] = ...) -> None: ...

class JoinShardRequest(_message.Message):
    __slots__ = ("name", "number", "home_cluster_id", "shards")
    NAME_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    HOME_CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    number: int
    home_cluster_id: str
    shards: _containers.RepeatedCompositeFieldContainer[Shard]
    def __init__(self, name: _Optional[str] = ..., number: _Optional[int] = ..., home_cluster_id: _Optional[str] = ..., shards: _Optional[_Iterable[_Union[Shard, _Mapping]]] = ...) -> None: ...

class JoinShardResponse(_message.Message):
    __slots__ = ("header",)
    HEADER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ...) -> None: ...

class SetShardRequest(_message.Message):
    __slots__ = ("shard",)
    SHARD_FIELD_NUMBER: _ClassVar[int]
    shard: Shard
    def __init__(self, shard: _Optional[_Union[Shard, _Mapping]] = ...) -> None: ...

class SetShardResponse(_message.Message):
    __slots__ = ("header",)
    HEADER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ...) -> None: ...

class SymbolPlacement(_message.Message):
    __slots__ = ("symbol", "shard", "near", "unused_on")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    NEAR_FIELD_NUMBER: _ClassVar[int]
    UNUSED_ON_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    shard: str
    near: str
    unused_on: str
    def __init__(self, symbol: _Optional[str] = ..., shard: _Optional[str] = ..., near: _Optional[str] = ..., unused_on: _Optional[str] = ...) -> None: ...

class PlaceSymbolsRequest(_message.Message):
    __slots__ = ("placements",)
    PLACEMENTS_FIELD_NUMBER: _ClassVar[int]
    placements: _containers.RepeatedCompositeFieldContainer[SymbolPlacement]
    def __init__(self, placements: _Optional[_Iterable[_Union[SymbolPlacement, _Mapping]]] = ...) -> None: ...

class PlaceSymbolsResponse(_message.Message):
    __slots__ = ("header", "shards")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    shards: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., shards: _Optional[_Iterable[str]] = ...) -> None: ...

class SharedState(_message.Message):
    __slots__ = ("members", "accounts", "records", "deleted")
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[_admin_service_pb2.Member]
    accounts: _containers.RepeatedCompositeFieldContainer[_admin_service_pb2.Account]
    records: _containers.RepeatedCompositeFieldContainer[_record_service_pb2.Record]
    deleted: _containers.RepeatedCompositeFieldContainer[_record_service_pb2.Record]
    def __init__(self, members: _Optional[_Iterable[_Union[_admin_service_pb2.Member, _Mapping]]] = ..., accounts: _Optional[_Iterable[_Union[_admin_service_pb2.Account, _Mapping]]] = ..., records: _Optional[_Iterable[_Union[_record_service_pb2.Record, _Mapping]]] = ..., deleted: _Optional[_Iterable[_Union[_record_service_pb2.Record, _Mapping]]] = ...) -> None: ...

class ReadSharedStateRequest(_message.Message):
    __slots__ = ("after_seq",)
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    after_seq: int
    def __init__(self, after_seq: _Optional[int] = ...) -> None: ...

class ReadSharedStateResponse(_message.Message):
    __slots__ = ("header", "seq", "state", "risk_changed", "needs_full_copy")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    RISK_CHANGED_FIELD_NUMBER: _ClassVar[int]
    NEEDS_FULL_COPY_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    seq: int
    state: SharedState
    risk_changed: bool
    needs_full_copy: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., seq: _Optional[int] = ..., state: _Optional[_Union[SharedState, _Mapping]] = ..., risk_changed: _Optional[bool] = ..., needs_full_copy: _Optional[bool] = ...) -> None: ...

class CopySharedStateRequest(_message.Message):
    __slots__ = ("shard", "state")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    shard: str
    state: SharedState
    def __init__(self, shard: _Optional[str] = ..., state: _Optional[_Union[SharedState, _Mapping]] = ...) -> None: ...

class CopySharedStateResponse(_message.Message):
    __slots__ = ("header",)
    HEADER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ...) -> None: ...
