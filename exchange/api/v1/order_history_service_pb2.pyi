import datetime

from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import market_data_service_pb2 as _market_data_service_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from exchange.api.v1 import order_service_pb2 as _order_service_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SyncOrderShardRequest(_message.Message):
    __slots__ = ("document",)
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    def __init__(self, document: _Optional[bytes] = ...) -> None: ...

class SyncOrderShardResponse(_message.Message):
    __slots__ = ("document",)
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    def __init__(self, document: _Optional[bytes] = ...) -> None: ...

class ReadOrderShardRequest(_message.Message):
    __slots__ = ("document",)
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    def __init__(self, document: _Optional[bytes] = ...) -> None: ...

class ReadOrderShardResponse(_message.Message):
    __slots__ = ("document", "progress")
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    progress: bytes
    def __init__(self, document: _Optional[bytes] = ..., progress: _Optional[bytes] = ...) -> None: ...

class PurgeOrderShardRequest(_message.Message):
    __slots__ = ("document",)
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    def __init__(self, document: _Optional[bytes] = ...) -> None: ...

class PurgeOrderShardResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DisplayTerms(_message.Message):
    __slots__ = ("qty_decimals", "price_decimals", "price_offset", "currency", "contract_multiplier")
    QTY_DECIMALS_FIELD_NUMBER: _ClassVar[int]
    PRICE_DECIMALS_FIELD_NUMBER: _ClassVar[int]
    PRICE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_MULTIPLIER_FIELD_NUMBER: _ClassVar[int]
    qty_decimals: int
    price_decimals: int
    price_offset: int
    currency: str
    contract_multiplier: int
    def __init__(self, qty_decimals: _Optional[int] = ..., price_decimals: _Optional[int] = ..., price_offset: _Optional[int] = ..., currency: _Optional[str] = ..., contract_multiplier: _Optional[int] = ...) -> None: ...

class OrderRecord(_message.Message):
    __slots__ = ("order", "display", "cancel_reason", "text", "first_order_id", "first_cl_ord_id", "order_ids", "cl_ord_ids")
    ORDER_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_FIELD_NUMBER: _ClassVar[int]
    CANCEL_REASON_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    FIRST_ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_CL_ORD_ID_FIELD_NUMBER: _ClassVar[int]
    ORDER_IDS_FIELD_NUMBER: _ClassVar[int]
    CL_ORD_IDS_FIELD_NUMBER: _ClassVar[int]
    order: _common_pb2.Order
    display: DisplayTerms
    cancel_reason: _common_pb2.CancelReason
    text: str
    first_order_id: int
    first_cl_ord_id: str
    order_ids: _containers.RepeatedScalarFieldContainer[int]
    cl_ord_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, order: _Optional[_Union[_common_pb2.Order, _Mapping]] = ..., display: _Optional[_Union[DisplayTerms, _Mapping]] = ..., cancel_reason: _Optional[_Union[_common_pb2.CancelReason, str]] = ..., text: _Optional[str] = ..., first_order_id: _Optional[int] = ..., first_cl_ord_id: _Optional[str] = ..., order_ids: _Optional[_Iterable[int]] = ..., cl_ord_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class FillRecord(_message.Message):
    __slots__ = ("report", "display", "member", "first_order_id")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    FIRST_ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    report: _order_service_pb2.ExecutionReport
    display: DisplayTerms
    member: str
    first_order_id: int
    def __init__(self, report: _Optional[_Union[_order_service_pb2.ExecutionReport, _Mapping]] = ..., display: _Optional[_Union[DisplayTerms, _Mapping]] = ..., member: _Optional[str] = ..., first_order_id: _Optional[int] = ...) -> None: ...

class TradeHistoryRow(_message.Message):
    __slots__ = ("trade", "display")
    TRADE_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_FIELD_NUMBER: _ClassVar[int]
    trade: _market_data_service_pb2.Trade
    display: DisplayTerms
    def __init__(self, trade: _Optional[_Union[_market_data_service_pb2.Trade, _Mapping]] = ..., display: _Optional[_Union[DisplayTerms, _Mapping]] = ...) -> None: ...

class GetOrderRecordRequest(_message.Message):
    __slots__ = ("order_id", "cl_ord_id", "member", "account", "symbol", "id_scope")
    ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    CL_ORD_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    ID_SCOPE_FIELD_NUMBER: _ClassVar[int]
    order_id: int
    cl_ord_id: str
    member: str
    account: str
    symbol: str
    id_scope: int
    def __init__(self, order_id: _Optional[int] = ..., cl_ord_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., id_scope: _Optional[int] = ...) -> None: ...

class GetOrderRecordResponse(_message.Message):
    __slots__ = ("record",)
    RECORD_FIELD_NUMBER: _ClassVar[int]
    record: OrderRecord
    def __init__(self, record: _Optional[_Union[OrderRecord, _Mapping]] = ...) -> None: ...

class ListOrderHistoryRequest(_message.Message):
    __slots__ = ("member", "account", "symbol", "start_time", "end_time", "from_order_id", "executed_only", "oldest_first", "page_size", "page_token", "accepted_only")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    FROM_ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTED_ONLY_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_ONLY_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    symbol: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    from_order_id: int
    executed_only: bool
    oldest_first: bool
    page_size: int
    page_token: str
    accepted_only: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., from_order_id: _Optional[int] = ..., executed_only: _Optional[bool] = ..., oldest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., accepted_only: _Optional[bool] = ...) -> None: ...

class ListOrderHistoryResponse(_message.Message):
    __slots__ = ("records", "next_page_token", "complete_since")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_SINCE_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[OrderRecord]
    next_page_token: str
    complete_since: _timestamp_pb2.Timestamp
    def __init__(self, records: _Optional[_Iterable[_Union[OrderRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., complete_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListFillsRequest(_message.Message):
    __slots__ = ("member", "account", "symbol", "start_time", "end_time", "order_id", "from_trade_id", "net", "oldest_first", "page_size", "page_token", "allow_partial")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    NET_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ALLOW_PARTIAL_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    symbol: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    order_id: int
    from_trade_id: int
    net: bool
    oldest_first: bool
    page_size: int
    page_token: str
    allow_partial: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., order_id: _Optional[int] = ..., from_trade_id: _Optional[int] = ..., net: _Optional[bool] = ..., oldest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., allow_partial: _Optional[bool] = ...) -> None: ...

class ListFillsResponse(_message.Message):
    __slots__ = ("fills", "next_page_token", "complete_since", "seqs", "unavailable_shards")
    class SeqsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: int
        def __init__(self, key: _Optional[int] = ..., value: _Optional[int] = ...) -> None: ...
    FILLS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_SINCE_FIELD_NUMBER: _ClassVar[int]
    SEQS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    fills: _containers.RepeatedCompositeFieldContainer[FillRecord]
    next_page_token: str
    complete_since: _timestamp_pb2.Timestamp
    seqs: _containers.ScalarMap[int, int]
    unavailable_shards: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, fills: _Optional[_Iterable[_Union[FillRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., complete_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., seqs: _Optional[_Mapping[int, int]] = ..., unavailable_shards: _Optional[_Iterable[str]] = ...) -> None: ...

class ListTradeHistoryRequest(_message.Message):
    __slots__ = ("symbol", "start_time", "end_time", "from_trade_id", "net", "oldest_first", "page_size", "page_token")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    FROM_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    NET_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    from_trade_id: int
    net: bool
    oldest_first: bool
    page_size: int
    page_token: str
    def __init__(self, symbol: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., from_trade_id: _Optional[int] = ..., net: _Optional[bool] = ..., oldest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListTradeHistoryResponse(_message.Message):
    __slots__ = ("trades", "next_page_token", "complete_since")
    TRADES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_SINCE_FIELD_NUMBER: _ClassVar[int]
    trades: _containers.RepeatedCompositeFieldContainer[TradeHistoryRow]
    next_page_token: str
    complete_since: _timestamp_pb2.Timestamp
    def __init__(self, trades: _Optional[_Iterable[_Union[TradeHistoryRow, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., complete_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class LostActivity(_message.Message):
    __slots__ = ("fork_time", "order", "restored", "fill", "arrived_in")
    FORK_TIME_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    RESTORED_FIELD_NUMBER: _ClassVar[int]
    FILL_FIELD_NUMBER: _ClassVar[int]
    ARRIVED_IN_FIELD_NUMBER: _ClassVar[int]
    fork_time: _timestamp_pb2.Timestamp
    order: OrderRecord
    restored: OrderRecord
    fill: FillRecord
    arrived_in: str
    def __init__(self, fork_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., order: _Optional[_Union[OrderRecord, _Mapping]] = ..., restored: _Optional[_Union[OrderRecord, _Mapping]] = ..., fill: _Optional[_Union[FillRecord, _Mapping]] = ..., arrived_in: _Optional[str] = ...) -> None: ...

class HistoryFork(_message.Message):
    __slots__ = ("shard", "fork_time", "last_order_id", "last_trade_id", "first_id")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FORK_TIME_FIELD_NUMBER: _ClassVar[int]
    LAST_ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    LAST_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_ID_FIELD_NUMBER: _ClassVar[int]
    shard: str
    fork_time: _timestamp_pb2.Timestamp
    last_order_id: int
    last_trade_id: int
    first_id: int
    def __init__(self, shard: _Optional[str] = ..., fork_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_order_id: _Optional[int] = ..., last_trade_id: _Optional[int] = ..., first_id: _Optional[int] = ...) -> None: ...

class ListLostActivityRequest(_message.Message):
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

class ListLostActivityResponse(_message.Message):
    __slots__ = ("rows", "next_page_token", "forks")
    ROWS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FORKS_FIELD_NUMBER: _ClassVar[int]
    rows: _containers.RepeatedCompositeFieldContainer[LostActivity]
    next_page_token: str
    forks: _containers.RepeatedCompositeFieldContainer[HistoryFork]
    def __init__(self, rows: _Optional[_Iterable[_Union[LostActivity, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., forks: _Optional[_Iterable[_Union[HistoryFork, _Mapping]]] = ...) -> None: ...
