from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OutsideFeed(_message.Message):
    __slots__ = ("name", "protocol", "state", "updates", "gaps", "reconnects", "problem")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    RECONNECTS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    name: str
    protocol: str
    state: str
    updates: int
    gaps: int
    reconnects: int
    problem: str
    def __init__(self, name: _Optional[str] = ..., protocol: _Optional[str] = ..., state: _Optional[str] = ..., updates: _Optional[int] = ..., gaps: _Optional[int] = ..., reconnects: _Optional[int] = ..., problem: _Optional[str] = ...) -> None: ...

class ConsolidatedLevel(_message.Message):
    __slots__ = ("price", "qty", "venues")
    class VenuesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PRICE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    VENUES_FIELD_NUMBER: _ClassVar[int]
    price: str
    qty: str
    venues: _containers.ScalarMap[str, str]
    def __init__(self, price: _Optional[str] = ..., qty: _Optional[str] = ..., venues: _Optional[_Mapping[str, str]] = ...) -> None: ...

class ConsolidatedBook(_message.Message):
    __slots__ = ("symbol", "bids", "asks", "index_price")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    BIDS_FIELD_NUMBER: _ClassVar[int]
    ASKS_FIELD_NUMBER: _ClassVar[int]
    INDEX_PRICE_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    bids: _containers.RepeatedCompositeFieldContainer[ConsolidatedLevel]
    asks: _containers.RepeatedCompositeFieldContainer[ConsolidatedLevel]
    index_price: str
    def __init__(self, symbol: _Optional[str] = ..., bids: _Optional[_Iterable[_Union[ConsolidatedLevel, _Mapping]]] = ..., asks: _Optional[_Iterable[_Union[ConsolidatedLevel, _Mapping]]] = ..., index_price: _Optional[str] = ...) -> None: ...

class ConsolidatedTrade(_message.Message):
    __slots__ = ("seq", "symbol", "venue", "trade_id", "price", "qty", "aggressor", "kind", "time_ns")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    VENUE_FIELD_NUMBER: _ClassVar[int]
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    AGGRESSOR_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_NS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    symbol: str
    venue: str
    trade_id: str
    price: str
    qty: str
    aggressor: str
    kind: str
    time_ns: int
    def __init__(self, seq: _Optional[int] = ..., symbol: _Optional[str] = ..., venue: _Optional[str] = ..., trade_id: _Optional[str] = ..., price: _Optional[str] = ..., qty: _Optional[str] = ..., aggressor: _Optional[str] = ..., kind: _Optional[str] = ..., time_ns: _Optional[int] = ...) -> None: ...

class ConsolidatedQuote(_message.Message):
    __slots__ = ("time_ns", "bid", "ask", "index_price")
    TIME_NS_FIELD_NUMBER: _ClassVar[int]
    BID_FIELD_NUMBER: _ClassVar[int]
    ASK_FIELD_NUMBER: _ClassVar[int]
    INDEX_PRICE_FIELD_NUMBER: _ClassVar[int]
    time_ns: int
    bid: str
    ask: str
    index_price: str
    def __init__(self, time_ns: _Optional[int] = ..., bid: _Optional[str] = ..., ask: _Optional[str] = ..., index_price: _Optional[str] = ...) -> None: ...

class MarketSource(_message.Message):
    __slots__ = ("venue", "state", "bid", "ask", "index_status", "deviation_bp", "at_best_percent")
    VENUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    BID_FIELD_NUMBER: _ClassVar[int]
    ASK_FIELD_NUMBER: _ClassVar[int]
    INDEX_STATUS_FIELD_NUMBER: _ClassVar[int]
    DEVIATION_BP_FIELD_NUMBER: _ClassVar[int]
    AT_BEST_PERCENT_FIELD_NUMBER: _ClassVar[int]
    venue: str
    state: str
    bid: str
    ask: str
    index_status: str
    deviation_bp: float
    at_best_percent: float
    def __init__(self, venue: _Optional[str] = ..., state: _Optional[str] = ..., bid: _Optional[str] = ..., ask: _Optional[str] = ..., index_status: _Optional[str] = ..., deviation_bp: _Optional[float] = ..., at_best_percent: _Optional[float] = ...) -> None: ...

class ConsolidatedMarket(_message.Message):
    __slots__ = ("book", "sources", "crossed_percent", "variance_ratio", "median_price", "supplies")
    class SuppliesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    BOOK_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    CROSSED_PERCENT_FIELD_NUMBER: _ClassVar[int]
    VARIANCE_RATIO_FIELD_NUMBER: _ClassVar[int]
    MEDIAN_PRICE_FIELD_NUMBER: _ClassVar[int]
    SUPPLIES_FIELD_NUMBER: _ClassVar[int]
    book: ConsolidatedBook
    sources: _containers.RepeatedCompositeFieldContainer[MarketSource]
    crossed_percent: float
    variance_ratio: float
    median_price: str
    supplies: _containers.ScalarMap[str, str]
    def __init__(self, book: _Optional[_Union[ConsolidatedBook, _Mapping]] = ..., sources: _Optional[_Iterable[_Union[MarketSource, _Mapping]]] = ..., crossed_percent: _Optional[float] = ..., variance_ratio: _Optional[float] = ..., median_price: _Optional[str] = ..., supplies: _Optional[_Mapping[str, str]] = ...) -> None: ...

class ListFeedsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListFeedsResponse(_message.Message):
    __slots__ = ("feeds",)
    FEEDS_FIELD_NUMBER: _ClassVar[int]
    feeds: _containers.RepeatedCompositeFieldContainer[OutsideFeed]
    def __init__(self, feeds: _Optional[_Iterable[_Union[OutsideFeed, _Mapping]]] = ...) -> None: ...

class ListConsolidatedMarketsRequest(_message.Message):
    __slots__ = ("symbols", "depth")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    depth: int
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., depth: _Optional[int] = ...) -> None: ...

class ListConsolidatedMarketsResponse(_message.Message):
    __slots__ = ("markets",)
    MARKETS_FIELD_NUMBER: _ClassVar[int]
    markets: _containers.RepeatedCompositeFieldContainer[ConsolidatedMarket]
    def __init__(self, markets: _Optional[_Iterable[_Union[ConsolidatedMarket, _Mapping]]] = ...) -> None: ...

class ListConsolidatedTradesRequest(_message.Message):
    __slots__ = ("symbol", "start_ns", "end_ns", "page_size", "page_token")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_NS_FIELD_NUMBER: _ClassVar[int]
    END_NS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    start_ns: int
    end_ns: int
    page_size: int
    page_token: str
    def __init__(self, symbol: _Optional[str] = ..., start_ns: _Optional[int] = ..., end_ns: _Optional[int] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListConsolidatedTradesResponse(_message.Message):
    __slots__ = ("trades", "next_page_token")
    TRADES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    trades: _containers.RepeatedCompositeFieldContainer[ConsolidatedTrade]
    next_page_token: str
    def __init__(self, trades: _Optional[_Iterable[_Union[ConsolidatedTrade, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListConsolidatedQuotesRequest(_message.Message):
    __slots__ = ("symbol", "start_ns", "end_ns", "page_size", "page_token")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_NS_FIELD_NUMBER: _ClassVar[int]
    END_NS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    start_ns: int
    end_ns: int
    page_size: int
    page_token: str
    def __init__(self, symbol: _Optional[str] = ..., start_ns: _Optional[int] = ..., end_ns: _Optional[int] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListConsolidatedQuotesResponse(_message.Message):
    __slots__ = ("quotes", "next_page_token")
    QUOTES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    quotes: _containers.RepeatedCompositeFieldContainer[ConsolidatedQuote]
    next_page_token: str
    def __init__(self, quotes: _Optional[_Iterable[_Union[ConsolidatedQuote, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SubscribeConsolidatedRequest(_message.Message):
    __slots__ = ("symbols", "depth", "start_seq")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    START_SEQ_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    depth: int
    start_seq: int
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., depth: _Optional[int] = ..., start_seq: _Optional[int] = ...) -> None: ...

class SubscribeConsolidatedResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "books", "trades", "trades_missed")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    BOOKS_FIELD_NUMBER: _ClassVar[int]
    TRADES_FIELD_NUMBER: _ClassVar[int]
    TRADES_MISSED_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    books: _containers.RepeatedCompositeFieldContainer[ConsolidatedBook]
    trades: _containers.RepeatedCompositeFieldContainer[ConsolidatedTrade]
    trades_missed: bool
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., books: _Optional[_Iterable[_Union[ConsolidatedBook, _Mapping]]] = ..., trades: _Optional[_Iterable[_Union[ConsolidatedTrade, _Mapping]]] = ..., trades_missed: _Optional[bool] = ...) -> None: ...
