from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BookAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BOOK_ACTION_UNSPECIFIED: _ClassVar[BookAction]
    BOOK_ACTION_ADD: _ClassVar[BookAction]
    BOOK_ACTION_EXECUTE: _ClassVar[BookAction]
    BOOK_ACTION_CANCEL: _ClassVar[BookAction]

class CandleBasis(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CANDLE_BASIS_UNSPECIFIED: _ClassVar[CandleBasis]
    CANDLE_BASIS_MARK: _ClassVar[CandleBasis]
    CANDLE_BASIS_INDEX: _ClassVar[CandleBasis]
BOOK_ACTION_UNSPECIFIED: BookAction
BOOK_ACTION_ADD: BookAction
BOOK_ACTION_EXECUTE: BookAction
BOOK_ACTION_CANCEL: BookAction
CANDLE_BASIS_UNSPECIFIED: CandleBasis
CANDLE_BASIS_MARK: CandleBasis
CANDLE_BASIS_INDEX: CandleBasis

class Quote(_message.Message):
    __slots__ = ("symbol", "bid_price", "bid_qty", "ask_price", "ask_qty", "last_price", "last_qty", "ts_ns", "seq")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    BID_PRICE_FIELD_NUMBER: _ClassVar[int]
    BID_QTY_FIELD_NUMBER: _ClassVar[int]
    ASK_PRICE_FIELD_NUMBER: _ClassVar[int]
    ASK_QTY_FIELD_NUMBER: _ClassVar[int]
    LAST_PRICE_FIELD_NUMBER: _ClassVar[int]
    LAST_QTY_FIELD_NUMBER: _ClassVar[int]
    TS_NS_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    bid_price: int
    bid_qty: int
    ask_price: int
    ask_qty: int
    last_price: int
    last_qty: int
    ts_ns: int
    seq: int
    def __init__(self, symbol: _Optional[str] = ..., bid_price: _Optional[int] = ..., bid_qty: _Optional[int] = ..., ask_price: _Optional[int] = ..., ask_qty: _Optional[int] = ..., last_price: _Optional[int] = ..., last_qty: _Optional[int] = ..., ts_ns: _Optional[int] = ..., seq: _Optional[int] = ...) -> None: ...

class Candle(_message.Message):
    __slots__ = ("start_ns", "open", "high", "low", "close", "volume", "notional", "vwap", "trade_count", "buy_volume", "buy_notional", "first_trade_id", "last_trade_id")
    START_NS_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    HIGH_FIELD_NUMBER: _ClassVar[int]
    LOW_FIELD_NUMBER: _ClassVar[int]
    CLOSE_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    VWAP_FIELD_NUMBER: _ClassVar[int]
    TRADE_COUNT_FIELD_NUMBER: _ClassVar[int]
    BUY_VOLUME_FIELD_NUMBER: _ClassVar[int]
    BUY_NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    FIRST_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    LAST_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    start_ns: int
    open: int
    high: int
    low: int
    close: int
    volume: str
    notional: str
    vwap: int
    trade_count: int
    buy_volume: str
    buy_notional: str
    first_trade_id: int
    last_trade_id: int
    def __init__(self, start_ns: _Optional[int] = ..., open: _Optional[int] = ..., high: _Optional[int] = ..., low: _Optional[int] = ..., close: _Optional[int] = ..., volume: _Optional[str] = ..., notional: _Optional[str] = ..., vwap: _Optional[int] = ..., trade_count: _Optional[int] = ..., buy_volume: _Optional[str] = ..., buy_notional: _Optional[str] = ..., first_trade_id: _Optional[int] = ..., last_trade_id: _Optional[int] = ...) -> None: ...

class MarketStatistics(_message.Message):
    __slots__ = ("symbol", "day", "rolling", "previous_close", "quote")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    DAY_FIELD_NUMBER: _ClassVar[int]
    ROLLING_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_CLOSE_FIELD_NUMBER: _ClassVar[int]
    QUOTE_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    day: Candle
    rolling: Candle
    previous_close: int
    quote: Quote
    def __init__(self, symbol: _Optional[str] = ..., day: _Optional[_Union[Candle, _Mapping]] = ..., rolling: _Optional[_Union[Candle, _Mapping]] = ..., previous_close: _Optional[int] = ..., quote: _Optional[_Union[Quote, _Mapping]] = ...) -> None: ...

class BookOrder(_message.Message):
    __slots__ = ("reference", "price", "qty", "position", "qty_ahead")
    REFERENCE_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    QTY_AHEAD_FIELD_NUMBER: _ClassVar[int]
    reference: int
    price: int
    qty: int
    position: int
    qty_ahead: int
    def __init__(self, reference: _Optional[int] = ..., price: _Optional[int] = ..., qty: _Optional[int] = ..., position: _Optional[int] = ..., qty_ahead: _Optional[int] = ...) -> None: ...

class BookOrderUpdate(_message.Message):
    __slots__ = ("action", "reference", "side", "price", "qty", "remaining_qty", "trade_id", "ts_ns")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    REFERENCE_FIELD_NUMBER: _ClassVar[int]
    SIDE_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    REMAINING_QTY_FIELD_NUMBER: _ClassVar[int]
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    TS_NS_FIELD_NUMBER: _ClassVar[int]
    action: BookAction
    reference: int
    side: _common_pb2.Side
    price: int
    qty: int
    remaining_qty: int
    trade_id: int
    ts_ns: int
    def __init__(self, action: _Optional[_Union[BookAction, str]] = ..., reference: _Optional[int] = ..., side: _Optional[_Union[_common_pb2.Side, str]] = ..., price: _Optional[int] = ..., qty: _Optional[int] = ..., remaining_qty: _Optional[int] = ..., trade_id: _Optional[int] = ..., ts_ns: _Optional[int] = ...) -> None: ...

class IndexConstituent(_message.Message):
    __slots__ = ("symbol", "shares")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SHARES_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    shares: str
    def __init__(self, symbol: _Optional[str] = ..., shares: _Optional[str] = ...) -> None: ...

class MarketIndex(_message.Message):
    __slots__ = ("name", "value", "divisor", "weighting", "drives_breaker", "constituents")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    DIVISOR_FIELD_NUMBER: _ClassVar[int]
    WEIGHTING_FIELD_NUMBER: _ClassVar[int]
    DRIVES_BREAKER_FIELD_NUMBER: _ClassVar[int]
    CONSTITUENTS_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    divisor: str
    weighting: str
    drives_breaker: bool
    constituents: _containers.RepeatedCompositeFieldContainer[IndexConstituent]
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ..., divisor: _Optional[str] = ..., weighting: _Optional[str] = ..., drives_breaker: _Optional[bool] = ..., constituents: _Optional[_Iterable[_Union[IndexConstituent, _Mapping]]] = ...) -> None: ...

class MarketQuality(_message.Message):
    __slots__ = ("symbol", "quoted_spread_bp", "effective_spread_bp", "bid_depth", "ask_depth", "imbalance", "buy_impact_bp", "sell_impact_bp", "volatility_bp", "breaches")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QUOTED_SPREAD_BP_FIELD_NUMBER: _ClassVar[int]
    EFFECTIVE_SPREAD_BP_FIELD_NUMBER: _ClassVar[int]
    BID_DEPTH_FIELD_NUMBER: _ClassVar[int]
    ASK_DEPTH_FIELD_NUMBER: _ClassVar[int]
    IMBALANCE_FIELD_NUMBER: _ClassVar[int]
    BUY_IMPACT_BP_FIELD_NUMBER: _ClassVar[int]
    SELL_IMPACT_BP_FIELD_NUMBER: _ClassVar[int]
    VOLATILITY_BP_FIELD_NUMBER: _ClassVar[int]
    BREACHES_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    quoted_spread_bp: float
    effective_spread_bp: float
    bid_depth: float
    ask_depth: float
    imbalance: float
    buy_impact_bp: float
    sell_impact_bp: float
    volatility_bp: float
    breaches: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, symbol: _Optional[str] = ..., quoted_spread_bp: _Optional[float] = ..., effective_spread_bp: _Optional[float] = ..., bid_depth: _Optional[float] = ..., ask_depth: _Optional[float] = ..., imbalance: _Optional[float] = ..., buy_impact_bp: _Optional[float] = ..., sell_impact_bp: _Optional[float] = ..., volatility_bp: _Optional[float] = ..., breaches: _Optional[_Iterable[str]] = ...) -> None: ...

class GetQuotesRequest(_message.Message):
    __slots__ = ("symbols",)
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, symbols: _Optional[_Iterable[str]] = ...) -> None: ...

class GetQuotesResponse(_message.Message):
    __slots__ = ("seq", "quotes")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    QUOTES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    quotes: _containers.RepeatedCompositeFieldContainer[Quote]
    def __init__(self, seq: _Optional[int] = ..., quotes: _Optional[_Iterable[_Union[Quote, _Mapping]]] = ...) -> None: ...

class SubscribeQuotesRequest(_message.Message):
    __slots__ = ("symbols",)
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, symbols: _Optional[_Iterable[str]] = ...) -> None: ...

class SubscribeQuotesResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "quotes")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    QUOTES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    quotes: _containers.RepeatedCompositeFieldContainer[Quote]
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., quotes: _Optional[_Iterable[_Union[Quote, _Mapping]]] = ...) -> None: ...

class GetStatisticsRequest(_message.Message):
    __slots__ = ("symbols", "window")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    window: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., window: _Optional[str] = ...) -> None: ...

class GetStatisticsResponse(_message.Message):
    __slots__ = ("seq", "statistics")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    STATISTICS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    statistics: _containers.RepeatedCompositeFieldContainer[MarketStatistics]
    def __init__(self, seq: _Optional[int] = ..., statistics: _Optional[_Iterable[_Union[MarketStatistics, _Mapping]]] = ...) -> None: ...

class SubscribeStatisticsRequest(_message.Message):
    __slots__ = ("symbols",)
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, symbols: _Optional[_Iterable[str]] = ...) -> None: ...

class SubscribeStatisticsResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "statistics")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    STATISTICS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    statistics: _containers.RepeatedCompositeFieldContainer[MarketStatistics]
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., statistics: _Optional[_Iterable[_Union[MarketStatistics, _Mapping]]] = ...) -> None: ...

class GetCandlesRequest(_message.Message):
    __slots__ = ("symbol", "interval", "start_ns", "end_ns", "limit", "adjusted", "basis")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    START_NS_FIELD_NUMBER: _ClassVar[int]
    END_NS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ADJUSTED_FIELD_NUMBER: _ClassVar[int]
    BASIS_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    interval: str
    start_ns: int
    end_ns: int
    limit: int
    adjusted: bool
    basis: CandleBasis
    def __init__(self, symbol: _Optional[str] = ..., interval: _Optional[str] = ..., start_ns: _Optional[int] = ..., end_ns: _Optional[int] = ..., limit: _Optional[int] = ..., adjusted: _Optional[bool] = ..., basis: _Optional[_Union[CandleBasis, str]] = ...) -> None: ...

class GetCandlesResponse(_message.Message):
    __slots__ = ("seq", "candles")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CANDLES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    candles: _containers.RepeatedCompositeFieldContainer[Candle]
    def __init__(self, seq: _Optional[int] = ..., candles: _Optional[_Iterable[_Union[Candle, _Mapping]]] = ...) -> None: ...

class GetOpenInterestRequest(_message.Message):
    __slots__ = ("symbol", "times_ns")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    TIMES_NS_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    times_ns: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, symbol: _Optional[str] = ..., times_ns: _Optional[_Iterable[int]] = ...) -> None: ...

class GetOpenInterestResponse(_message.Message):
    __slots__ = ("seq", "open_interest")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    OPEN_INTEREST_FIELD_NUMBER: _ClassVar[int]
    seq: int
    open_interest: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, seq: _Optional[int] = ..., open_interest: _Optional[_Iterable[str]] = ...) -> None: ...

class SubscribeCandlesRequest(_message.Message):
    __slots__ = ("symbol", "interval")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    interval: str
    def __init__(self, symbol: _Optional[str] = ..., interval: _Optional[str] = ...) -> None: ...

class SubscribeCandlesResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "candles")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    CANDLES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    candles: _containers.RepeatedCompositeFieldContainer[Candle]
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., candles: _Optional[_Iterable[_Union[Candle, _Mapping]]] = ...) -> None: ...

class GetVolumeCurveRequest(_message.Message):
    __slots__ = ("symbol", "interval", "days")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    DAYS_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    interval: str
    days: int
    def __init__(self, symbol: _Optional[str] = ..., interval: _Optional[str] = ..., days: _Optional[int] = ...) -> None: ...

class GetVolumeCurveResponse(_message.Message):
    __slots__ = ("seq", "volumes")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    volumes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, seq: _Optional[int] = ..., volumes: _Optional[_Iterable[str]] = ...) -> None: ...

class GetBookOrdersRequest(_message.Message):
    __slots__ = ("symbol", "depth")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    depth: int
    def __init__(self, symbol: _Optional[str] = ..., depth: _Optional[int] = ...) -> None: ...

class GetBookOrdersResponse(_message.Message):
    __slots__ = ("seq", "bids", "asks")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    BIDS_FIELD_NUMBER: _ClassVar[int]
    ASKS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    bids: _containers.RepeatedCompositeFieldContainer[BookOrder]
    asks: _containers.RepeatedCompositeFieldContainer[BookOrder]
    def __init__(self, seq: _Optional[int] = ..., bids: _Optional[_Iterable[_Union[BookOrder, _Mapping]]] = ..., asks: _Optional[_Iterable[_Union[BookOrder, _Mapping]]] = ...) -> None: ...

class SubscribeBookOrdersRequest(_message.Message):
    __slots__ = ("symbol",)
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    def __init__(self, symbol: _Optional[str] = ...) -> None: ...

class SubscribeBookOrdersResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "snapshot", "continues", "updates")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    CONTINUES_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    snapshot: bool
    continues: bool
    updates: _containers.RepeatedCompositeFieldContainer[BookOrderUpdate]
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., snapshot: _Optional[bool] = ..., continues: _Optional[bool] = ..., updates: _Optional[_Iterable[_Union[BookOrderUpdate, _Mapping]]] = ...) -> None: ...

class GetQueuePositionRequest(_message.Message):
    __slots__ = ("order_id", "account")
    ORDER_ID_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    order_id: int
    account: str
    def __init__(self, order_id: _Optional[int] = ..., account: _Optional[str] = ...) -> None: ...

class GetQueuePositionResponse(_message.Message):
    __slots__ = ("seq", "symbol", "order")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    seq: int
    symbol: str
    order: BookOrder
    def __init__(self, seq: _Optional[int] = ..., symbol: _Optional[str] = ..., order: _Optional[_Union[BookOrder, _Mapping]] = ...) -> None: ...

class GetIndicesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetIndicesResponse(_message.Message):
    __slots__ = ("seq", "indices")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    INDICES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    indices: _containers.RepeatedCompositeFieldContainer[MarketIndex]
    def __init__(self, seq: _Optional[int] = ..., indices: _Optional[_Iterable[_Union[MarketIndex, _Mapping]]] = ...) -> None: ...

class SubscribeIndicesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SubscribeIndicesResponse(_message.Message):
    __slots__ = ("seq", "heartbeat", "indices")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    INDICES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    heartbeat: bool
    indices: _containers.RepeatedCompositeFieldContainer[MarketIndex]
    def __init__(self, seq: _Optional[int] = ..., heartbeat: _Optional[bool] = ..., indices: _Optional[_Iterable[_Union[MarketIndex, _Mapping]]] = ...) -> None: ...

class DefineIndexRequest(_message.Message):
    __slots__ = ("name", "constituents", "base_value", "drives_breaker")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONSTITUENTS_FIELD_NUMBER: _ClassVar[int]
    BASE_VALUE_FIELD_NUMBER: _ClassVar[int]
    DRIVES_BREAKER_FIELD_NUMBER: _ClassVar[int]
    name: str
    constituents: _containers.RepeatedCompositeFieldContainer[IndexConstituent]
    base_value: str
    drives_breaker: bool
    def __init__(self, name: _Optional[str] = ..., constituents: _Optional[_Iterable[_Union[IndexConstituent, _Mapping]]] = ..., base_value: _Optional[str] = ..., drives_breaker: _Optional[bool] = ...) -> None: ...

class DefineIndexResponse(_message.Message):
    __slots__ = ("index",)
    INDEX_FIELD_NUMBER: _ClassVar[int]
    index: MarketIndex
    def __init__(self, index: _Optional[_Union[MarketIndex, _Mapping]] = ...) -> None: ...

class DeleteIndexRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DeleteIndexResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetMarketQualityRequest(_message.Message):
    __slots__ = ("symbols", "window", "impact_qty")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    IMPACT_QTY_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    window: str
    impact_qty: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., window: _Optional[str] = ..., impact_qty: _Optional[str] = ...) -> None: ...

class GetMarketQualityResponse(_message.Message):
    __slots__ = ("seq", "instruments")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    INSTRUMENTS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    instruments: _containers.RepeatedCompositeFieldContainer[MarketQuality]
    def __init__(self, seq: _Optional[int] = ..., instruments: _Optional[_Iterable[_Union[MarketQuality, _Mapping]]] = ...) -> None: ...
