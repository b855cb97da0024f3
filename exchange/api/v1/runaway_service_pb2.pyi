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

class RunawayLimits(_message.Message):
    __slots__ = ("member", "account", "currency", "window_ns", "max_loss", "max_notional", "max_executions", "max_rejections", "warning_bp")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    WINDOW_NS_FIELD_NUMBER: _ClassVar[int]
    MAX_LOSS_FIELD_NUMBER: _ClassVar[int]
    MAX_NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    MAX_EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    MAX_REJECTIONS_FIELD_NUMBER: _ClassVar[int]
    WARNING_BP_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    currency: str
    window_ns: int
    max_loss: str
    max_notional: str
    max_executions: int
    max_rejections: int
    warning_bp: int
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., currency: _Optional[str] = ..., window_ns: _Optional[int] = ..., max_loss: _Optional[str] = ..., max_notional: _Optional[str] = ..., max_executions: _Optional[int] = ..., max_rejections: _Optional[int] = ..., warning_bp: _Optional[int] = ...) -> None: ...

class RunawayStatus(_message.Message):
    __slots__ = ("limits", "shard", "window_end", "loss", "notional", "executions", "rejections", "killed", "share")
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    WINDOW_END_FIELD_NUMBER: _ClassVar[int]
    LOSS_FIELD_NUMBER: _ClassVar[int]
    NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    REJECTIONS_FIELD_NUMBER: _ClassVar[int]
    KILLED_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    limits: RunawayLimits
    shard: str
    window_end: _timestamp_pb2.Timestamp
    loss: str
    notional: str
    executions: int
    rejections: int
    killed: bool
    share: RunawayLimits
    def __init__(self, limits: _Optional[_Union[RunawayLimits, _Mapping]] = ..., shard: _Optional[str] = ..., window_end: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., loss: _Optional[str] = ..., notional: _Optional[str] = ..., executions: _Optional[int] = ..., rejections: _Optional[int] = ..., killed: _Optional[bool] = ..., share: _Optional[_Union[RunawayLimits, _Mapping]] = ...) -> None: ...

class RiskNotice(_message.Message):
    __slots__ = ("seq", "transact_time", "kind", "member", "account", "text", "symbol", "order_id")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TRANSACT_TIME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    seq: int
    transact_time: _timestamp_pb2.Timestamp
    kind: str
    member: str
    account: str
    text: str
    symbol: str
    order_id: int
    def __init__(self, seq: _Optional[int] = ..., transact_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., kind: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., text: _Optional[str] = ..., symbol: _Optional[str] = ..., order_id: _Optional[int] = ...) -> None: ...

class SetRunawayLimitsRequest(_message.Message):
    __slots__ = ("request_id", "limits")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    limits: RunawayLimits
    def __init__(self, request_id: _Optional[str] = ..., limits: _Optional[_Union[RunawayLimits, _Mapping]] = ...) -> None: ...

class SetRunawayLimitsResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListRunawayLimitsRequest(_message.Message):
    __slots__ = ("member", "account", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListRunawayLimitsResponse(_message.Message):
    __slots__ = ("header", "statuses", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    statuses: _containers.RepeatedCompositeFieldContainer[RunawayStatus]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., statuses: _Optional[_Iterable[_Union[RunawayStatus, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListRiskNoticesRequest(_message.Message):
    __slots__ = ("member", "account", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListRiskNoticesResponse(_message.Message):
    __slots__ = ("header", "notices", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    NOTICES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    notices: _containers.RepeatedCompositeFieldContainer[RiskNotice]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., notices: _Optional[_Iterable[_Union[RiskNotice, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...
