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

class MarginTerms(_message.Message):
    __slots__ = ("symbol", "initial_bp", "maintenance_bp", "initial_amount", "maintenance_amount", "spread_group", "spread_initial_amount", "spread_maintenance_amount", "option_bp", "option_floor_bp", "scan_bp")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    INITIAL_BP_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_BP_FIELD_NUMBER: _ClassVar[int]
    INITIAL_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    SPREAD_GROUP_FIELD_NUMBER: _ClassVar[int]
    SPREAD_INITIAL_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    SPREAD_MAINTENANCE_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    OPTION_BP_FIELD_NUMBER: _ClassVar[int]
    OPTION_FLOOR_BP_FIELD_NUMBER: _ClassVar[int]
    SCAN_BP_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    initial_bp: int
    maintenance_bp: int
    initial_amount: str
    maintenance_amount: str
    spread_group: str
    spread_initial_amount: str
    spread_maintenance_amount: str
    option_bp: int
    option_floor_bp: int
    scan_bp: int
    def __init__(self, symbol: _Optional[str] = ..., initial_bp: _Optional[int] = ..., maintenance_bp: _Optional[int] = ..., initial_amount: _Optional[str] = ..., maintenance_amount: _Optional[str] = ..., spread_group: _Optional[str] = ..., spread_initial_amount: _Optional[str] = ..., spread_maintenance_amount: _Optional[str] = ..., option_bp: _Optional[int] = ..., option_floor_bp: _Optional[int] = ..., scan_bp: _Optional[int] = ...) -> None: ...

class Mark(_message.Message):
    __slots__ = ("symbol", "mark_price", "index_price", "scenarios", "valid_until", "current_mark")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    MARK_PRICE_FIELD_NUMBER: _ClassVar[int]
    INDEX_PRICE_FIELD_NUMBER: _ClassVar[int]
    SCENARIOS_FIELD_NUMBER: _ClassVar[int]
    VALID_UNTIL_FIELD_NUMBER: _ClassVar[int]
    CURRENT_MARK_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    mark_price: str
    index_price: str
    scenarios: _containers.RepeatedScalarFieldContainer[str]
    valid_until: _timestamp_pb2.Timestamp
    current_mark: str
    def __init__(self, symbol: _Optional[str] = ..., mark_price: _Optional[str] = ..., index_price: _Optional[str] = ..., scenarios: _Optional[_Iterable[str]] = ..., valid_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., current_mark: _Optional[str] = ...) -> None: ...

class SetMarginTermsRequest(_message.Message):
    __slots__ = ("request_id", "terms", "validate_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    terms: _containers.RepeatedCompositeFieldContainer[MarginTerms]
    validate_only: bool
    def __init__(self, request_id: _Optional[str] = ..., terms: _Optional[_Iterable[_Union[MarginTerms, _Mapping]]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetMarginTermsResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListMarginTermsRequest(_message.Message):
    __slots__ = ("symbols", "page_size", "page_token")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListMarginTermsResponse(_message.Message):
    __slots__ = ("header", "terms", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    terms: _containers.RepeatedCompositeFieldContainer[MarginTerms]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., terms: _Optional[_Iterable[_Union[MarginTerms, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SetMarksRequest(_message.Message):
    __slots__ = ("request_id", "marks", "valid_ns", "validate_only", "reference_price", "manual")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MARKS_FIELD_NUMBER: _ClassVar[int]
    VALID_NS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    REFERENCE_PRICE_FIELD_NUMBER: _ClassVar[int]
    MANUAL_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    marks: _containers.RepeatedCompositeFieldContainer[Mark]
    valid_ns: int
    validate_only: bool
    reference_price: str
    manual: bool
    def __init__(self, request_id: _Optional[str] = ..., marks: _Optional[_Iterable[_Union[Mark, _Mapping]]] = ..., valid_ns: _Optional[int] = ..., validate_only: _Optional[bool] = ..., reference_price: _Optional[str] = ..., manual: _Optional[bool] = ...) -> None: ...

class SetMarksResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListMarksRequest(_message.Message):
    __slots__ = ("symbols", "page_size", "page_token")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListMarksResponse(_message.Message):
    __slots__ = ("header", "marks", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    MARKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    marks: _containers.RepeatedCompositeFieldContainer[Mark]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., marks: _Optional[_Iterable[_Union[Mark, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class GetRiskReportRequest(_message.Message):
    __slots__ = ("move_bp", "symbols", "marks", "max_pools")
    MOVE_BP_FIELD_NUMBER: _ClassVar[int]
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    MARKS_FIELD_NUMBER: _ClassVar[int]
    MAX_POOLS_FIELD_NUMBER: _ClassVar[int]
    move_bp: int
    symbols: _containers.RepeatedScalarFieldContainer[str]
    marks: _containers.RepeatedCompositeFieldContainer[Mark]
    max_pools: int
    def __init__(self, move_bp: _Optional[int] = ..., symbols: _Optional[_Iterable[str]] = ..., marks: _Optional[_Iterable[_Union[Mark, _Mapping]]] = ..., max_pools: _Optional[int] = ...) -> None: ...

class GetRiskReportResponse(_message.Message):
    __slots__ = ("header", "totals", "pools")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    POOLS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    totals: _containers.RepeatedCompositeFieldContainer[RiskTotal]
    pools: _containers.RepeatedCompositeFieldContainer[PoolRisk]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., totals: _Optional[_Iterable[_Union[RiskTotal, _Mapping]]] = ..., pools: _Optional[_Iterable[_Union[PoolRisk, _Mapping]]] = ...) -> None: ...

class RiskTotal(_message.Message):
    __slots__ = ("shard", "currency", "liquidations", "liquidated_value", "fund", "fund_loss", "uncovered_loss", "margin_calls", "margin_deficit")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    LIQUIDATIONS_FIELD_NUMBER: _ClassVar[int]
    LIQUIDATED_VALUE_FIELD_NUMBER: _ClassVar[int]
    FUND_FIELD_NUMBER: _ClassVar[int]
    FUND_LOSS_FIELD_NUMBER: _ClassVar[int]
    UNCOVERED_LOSS_FIELD_NUMBER: _ClassVar[int]
    MARGIN_CALLS_FIELD_NUMBER: _ClassVar[int]
    MARGIN_DEFICIT_FIELD_NUMBER: _ClassVar[int]
    shard: str
    currency: str
    liquidations: int
    liquidated_value: str
    fund: str
    fund_loss: str
    uncovered_loss: str
    margin_calls: int
    margin_deficit: str
    def __init__(self, shard: _Optional[str] = ..., currency: _Optional[str] = ..., liquidations: _Optional[int] = ..., liquidated_value: _Optional[str] = ..., fund: _Optional[str] = ..., fund_loss: _Optional[str] = ..., uncovered_loss: _Optional[str] = ..., margin_calls: _Optional[int] = ..., margin_deficit: _Optional[str] = ...) -> None: ...

class PoolRisk(_message.Message):
    __slots__ = ("shard", "member", "account", "kind", "symbol", "currency", "equity", "maintenance_margin", "gross_value", "distance_percent")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    EQUITY_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_MARGIN_FIELD_NUMBER: _ClassVar[int]
    GROSS_VALUE_FIELD_NUMBER: _ClassVar[int]
    DISTANCE_PERCENT_FIELD_NUMBER: _ClassVar[int]
    shard: str
    member: str
    account: str
    kind: str
    symbol: str
    currency: str
    equity: str
    maintenance_margin: str
    gross_value: str
    distance_percent: str
    def __init__(self, shard: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., kind: _Optional[str] = ..., symbol: _Optional[str] = ..., currency: _Optional[str] = ..., equity: _Optional[str] = ..., maintenance_margin: _Optional[str] = ..., gross_value: _Optional[str] = ..., distance_percent: _Optional[str] = ...) -> None: ...

class PreviewReferencePriceRequest(_message.Message):
    __slots__ = ("symbol", "price", "retires")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    RETIRES_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    price: str
    retires: bool
    def __init__(self, symbol: _Optional[str] = ..., price: _Optional[str] = ..., retires: _Optional[bool] = ...) -> None: ...

class PreviewReferencePriceResponse(_message.Message):
    __slots__ = ("header", "impact", "edition")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    IMPACT_FIELD_NUMBER: _ClassVar[int]
    EDITION_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    impact: str
    edition: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., impact: _Optional[str] = ..., edition: _Optional[str] = ...) -> None: ...
