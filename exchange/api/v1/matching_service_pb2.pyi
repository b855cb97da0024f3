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

class MatchingRules(_message.Message):
    __slots__ = ("limit_band_bp", "limit_window_ns", "limit_state_ns", "top_order", "top_min_qty", "top_max_qty", "min_allocation_qty", "lead_member", "lead_bp")
    LIMIT_BAND_BP_FIELD_NUMBER: _ClassVar[int]
    LIMIT_WINDOW_NS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_STATE_NS_FIELD_NUMBER: _ClassVar[int]
    TOP_ORDER_FIELD_NUMBER: _ClassVar[int]
    TOP_MIN_QTY_FIELD_NUMBER: _ClassVar[int]
    TOP_MAX_QTY_FIELD_NUMBER: _ClassVar[int]
    MIN_ALLOCATION_QTY_FIELD_NUMBER: _ClassVar[int]
    LEAD_MEMBER_FIELD_NUMBER: _ClassVar[int]
    LEAD_BP_FIELD_NUMBER: _ClassVar[int]
    limit_band_bp: int
    limit_window_ns: int
    limit_state_ns: int
    top_order: bool
    top_min_qty: str
    top_max_qty: str
    min_allocation_qty: str
    lead_member: str
    lead_bp: int
    def __init__(self, limit_band_bp: _Optional[int] = ..., limit_window_ns: _Optional[int] = ..., limit_state_ns: _Optional[int] = ..., top_order: _Optional[bool] = ..., top_min_qty: _Optional[str] = ..., top_max_qty: _Optional[str] = ..., min_allocation_qty: _Optional[str] = ..., lead_member: _Optional[str] = ..., lead_bp: _Optional[int] = ...) -> None: ...

class InstrumentMatching(_message.Message):
    __slots__ = ("symbol", "rules", "band_reference", "limit_down", "limit_up", "pause_time")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    BAND_REFERENCE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_DOWN_FIELD_NUMBER: _ClassVar[int]
    LIMIT_UP_FIELD_NUMBER: _ClassVar[int]
    PAUSE_TIME_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    rules: MatchingRules
    band_reference: str
    limit_down: str
    limit_up: str
    pause_time: _timestamp_pb2.Timestamp
    def __init__(self, symbol: _Optional[str] = ..., rules: _Optional[_Union[MatchingRules, _Mapping]] = ..., band_reference: _Optional[str] = ..., limit_down: _Optional[str] = ..., limit_up: _Optional[str] = ..., pause_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SetMatchingRulesRequest(_message.Message):
    __slots__ = ("request_id", "symbol", "rules")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    rules: MatchingRules
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ..., rules: _Optional[_Union[MatchingRules, _Mapping]] = ...) -> None: ...

class SetMatchingRulesResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListMatchingRulesRequest(_message.Message):
    __slots__ = ("symbols", "page_size", "page_token")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListMatchingRulesResponse(_message.Message):
    __slots__ = ("header", "instruments", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    INSTRUMENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    instruments: _containers.RepeatedCompositeFieldContainer[InstrumentMatching]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., instruments: _Optional[_Iterable[_Union[InstrumentMatching, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class StartIpoRequest(_message.Message):
    __slots__ = ("request_id", "symbol")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ...) -> None: ...

class StartIpoResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ReleaseIpoRequest(_message.Message):
    __slots__ = ("request_id", "symbol")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ...) -> None: ...

class ReleaseIpoResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class Valuation(_message.Message):
    __slots__ = ("symbol", "price", "source", "price_time", "is_stale", "protection_bp", "is_explicit", "lowest_sale", "highest_buy", "withheld_price", "awaits_corporate_action", "lending_price")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    PRICE_TIME_FIELD_NUMBER: _ClassVar[int]
    IS_STALE_FIELD_NUMBER: _ClassVar[int]
    PROTECTION_BP_FIELD_NUMBER: _ClassVar[int]
    IS_EXPLICIT_FIELD_NUMBER: _ClassVar[int]
    LOWEST_SALE_FIELD_NUMBER: _ClassVar[int]
    HIGHEST_BUY_FIELD_NUMBER: _ClassVar[int]
    WITHHELD_PRICE_FIELD_NUMBER: _ClassVar[int]
    AWAITS_CORPORATE_ACTION_FIELD_NUMBER: _ClassVar[int]
    LENDING_PRICE_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    price: str
    source: str
    price_time: _timestamp_pb2.Timestamp
    is_stale: bool
    protection_bp: int
    is_explicit: bool
    lowest_sale: str
    highest_buy: str
    withheld_price: str
    awaits_corporate_action: bool
    lending_price: str
    def __init__(self, symbol: _Optional[str] = ..., price: _Optional[str] = ..., source: _Optional[str] = ..., price_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., is_stale: _Optional[bool] = ..., protection_bp: _Optional[int] = ..., is_explicit: _Optional[bool] = ..., lowest_sale: _Optional[str] = ..., highest_buy: _Optional[str] = ..., withheld_price: _Optional[str] = ..., awaits_corporate_action: _Optional[bool] = ..., lending_price: _Optional[str] = ...) -> None: ...

class SetPriceProtectionRequest(_message.Message):
    __slots__ = ("request_id", "symbol", "protection_bp", "use_default")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    PROTECTION_BP_FIELD_NUMBER: _ClassVar[int]
    USE_DEFAULT_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    protection_bp: int
    use_default: bool
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ..., protection_bp: _Optional[int] = ..., use_default: _Optional[bool] = ...) -> None: ...

class SetPriceProtectionResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListValuationsRequest(_message.Message):
    __slots__ = ("symbols", "page_size", "page_token")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListValuationsResponse(_message.Message):
    __slots__ = ("header", "valuations", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    VALUATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    valuations: _containers.RepeatedCompositeFieldContainer[Valuation]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., valuations: _Optional[_Iterable[_Union[Valuation, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...
