from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TransferLeg(_message.Message):
    __slots__ = ("member", "account", "asset", "amount", "symbol", "qty", "price", "position_side")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    POSITION_SIDE_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    asset: str
    amount: str
    symbol: str
    qty: int
    price: int
    position_side: _common_pb2.PositionSide
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., asset: _Optional[str] = ..., amount: _Optional[str] = ..., symbol: _Optional[str] = ..., qty: _Optional[int] = ..., price: _Optional[int] = ..., position_side: _Optional[_Union[_common_pb2.PositionSide, str]] = ...) -> None: ...

class TransferRequest(_message.Message):
    __slots__ = ("request_id", "legs", "reason", "allow_overdraft", "settles", "if_unchanged")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LEGS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ALLOW_OVERDRAFT_FIELD_NUMBER: _ClassVar[int]
    SETTLES_FIELD_NUMBER: _ClassVar[int]
    IF_UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    legs: _containers.RepeatedCompositeFieldContainer[TransferLeg]
    reason: str
    allow_overdraft: bool
    settles: str
    if_unchanged: TransferCondition
    def __init__(self, request_id: _Optional[str] = ..., legs: _Optional[_Iterable[_Union[TransferLeg, _Mapping]]] = ..., reason: _Optional[str] = ..., allow_overdraft: _Optional[bool] = ..., settles: _Optional[str] = ..., if_unchanged: _Optional[_Union[TransferCondition, _Mapping]] = ...) -> None: ...

class TransferCondition(_message.Message):
    __slots__ = ("symbol", "since_seq", "shard")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SINCE_SEQ_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    since_seq: int
    shard: str
    def __init__(self, symbol: _Optional[str] = ..., since_seq: _Optional[int] = ..., shard: _Optional[str] = ...) -> None: ...

class TransferResponse(_message.Message):
    __slots__ = ("header", "poss_dup", "next_since_seq")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    NEXT_SINCE_SEQ_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    next_since_seq: int
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ..., next_since_seq: _Optional[int] = ...) -> None: ...

class SetWithdrawalHoldRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "asset", "amount")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    asset: str
    amount: str
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., asset: _Optional[str] = ..., amount: _Optional[str] = ...) -> None: ...

class SetWithdrawalHoldResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class AmountOwed(_message.Message):
    __slots__ = ("member", "account", "asset", "amount", "name")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    asset: str
    amount: str
    name: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., asset: _Optional[str] = ..., amount: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class SetObligationsRequest(_message.Message):
    __slots__ = ("request_id", "name", "amounts", "reason")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    AMOUNTS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    name: str
    amounts: _containers.RepeatedCompositeFieldContainer[AmountOwed]
    reason: str
    def __init__(self, request_id: _Optional[str] = ..., name: _Optional[str] = ..., amounts: _Optional[_Iterable[_Union[AmountOwed, _Mapping]]] = ..., reason: _Optional[str] = ...) -> None: ...

class SetObligationsResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListAmountsOwedRequest(_message.Message):
    __slots__ = ("member", "account", "name", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    name: str
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., name: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListAmountsOwedResponse(_message.Message):
    __slots__ = ("header", "amounts", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    AMOUNTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    amounts: _containers.RepeatedCompositeFieldContainer[AmountOwed]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., amounts: _Optional[_Iterable[_Union[AmountOwed, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ApplyExerciseRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "symbol", "qty", "cash_settled", "reason", "validate_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    CASH_SETTLED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    symbol: str
    qty: int
    cash_settled: bool
    reason: str
    validate_only: bool
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., qty: _Optional[int] = ..., cash_settled: _Optional[bool] = ..., reason: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ApplyExerciseResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class BookPaymentRequest(_message.Message):
    __slots__ = ("request_id", "leg", "reason", "allow_overdraft")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LEG_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ALLOW_OVERDRAFT_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    leg: TransferLeg
    reason: str
    allow_overdraft: bool
    def __init__(self, request_id: _Optional[str] = ..., leg: _Optional[_Union[TransferLeg, _Mapping]] = ..., reason: _Optional[str] = ..., allow_overdraft: _Optional[bool] = ...) -> None: ...

class BookPaymentResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...
