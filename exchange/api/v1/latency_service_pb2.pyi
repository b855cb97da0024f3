import datetime

from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetLatencyRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetLatencyResponse(_message.Message):
    __slots__ = ("header", "start_time", "stages", "stalls")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    STAGES_FIELD_NUMBER: _ClassVar[int]
    STALLS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    start_time: _timestamp_pb2.Timestamp
    stages: _containers.RepeatedCompositeFieldContainer[LatencyHistogram]
    stalls: _containers.RepeatedCompositeFieldContainer[LatencyHistogram]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., stages: _Optional[_Iterable[_Union[LatencyHistogram, _Mapping]]] = ..., stalls: _Optional[_Iterable[_Union[LatencyHistogram, _Mapping]]] = ...) -> None: ...

class GetFairnessRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetFairnessResponse(_message.Message):
    __slots__ = ("header", "start_time", "settings", "members")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    start_time: _timestamp_pb2.Timestamp
    settings: FairnessSettings
    members: _containers.RepeatedCompositeFieldContainer[LatencyHistogram]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., settings: _Optional[_Union[FairnessSettings, _Mapping]] = ..., members: _Optional[_Iterable[_Union[LatencyHistogram, _Mapping]]] = ...) -> None: ...

class SetFairnessRequest(_message.Message):
    __slots__ = ("settings",)
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    settings: FairnessSettings
    def __init__(self, settings: _Optional[_Union[FairnessSettings, _Mapping]] = ...) -> None: ...

class SetFairnessResponse(_message.Message):
    __slots__ = ("header", "settings")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    settings: FairnessSettings
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., settings: _Optional[_Union[FairnessSettings, _Mapping]] = ...) -> None: ...

class FairnessSettings(_message.Message):
    __slots__ = ("speed_bump_us", "exempt_cancels", "batch_window_us")
    SPEED_BUMP_US_FIELD_NUMBER: _ClassVar[int]
    EXEMPT_CANCELS_FIELD_NUMBER: _ClassVar[int]
    BATCH_WINDOW_US_FIELD_NUMBER: _ClassVar[int]
    speed_bump_us: int
    exempt_cancels: bool
    batch_window_us: int
    def __init__(self, speed_bump_us: _Optional[int] = ..., exempt_cancels: _Optional[bool] = ..., batch_window_us: _Optional[int] = ...) -> None: ...

class LatencyHistogram(_message.Message):
    __slots__ = ("name", "count", "min_us", "mean_us", "p50_us", "p99_us", "p999_us", "max_us", "buckets")
    NAME_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MIN_US_FIELD_NUMBER: _ClassVar[int]
    MEAN_US_FIELD_NUMBER: _ClassVar[int]
    P50_US_FIELD_NUMBER: _ClassVar[int]
    P99_US_FIELD_NUMBER: _ClassVar[int]
    P999_US_FIELD_NUMBER: _ClassVar[int]
    MAX_US_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    name: str
    count: int
    min_us: float
    mean_us: float
    p50_us: float
    p99_us: float
    p999_us: float
    max_us: float
    buckets: _containers.RepeatedCompositeFieldContainer[LatencyBucket]
    def __init__(self, name: _Optional[str] = ..., count: _Optional[int] = ..., min_us: _Optional[float] = ..., mean_us: _Optional[float] = ..., p50_us: _Optional[float] = ..., p99_us: _Optional[float] = ..., p999_us: _Optional[float] = ..., max_us: _Optional[float] = ..., buckets: _Optional[_Iterable[_Union[LatencyBucket, _Mapping]]] = ...) -> None: ...

class LatencyBucket(_message.Message):
    __slots__ = ("up_to_us", "count")
    UP_TO_US_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    up_to_us: float
    count: int
    def __init__(self, up_to_us: _Optional[float] = ..., count: _Optional[int] = ...) -> None: ...
