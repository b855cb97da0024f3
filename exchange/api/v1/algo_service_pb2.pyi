import datetime

from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ParentOrder(_message.Message):
    __slots__ = ("parent_id", "member", "account", "symbol", "side", "strategy", "state", "qty", "filled_qty", "working_qty", "remaining_qty", "limit", "avg_price", "note", "start_time", "end_time", "filled_value")
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SIDE_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    FILLED_QTY_FIELD_NUMBER: _ClassVar[int]
    WORKING_QTY_FIELD_NUMBER: _ClassVar[int]
    REMAINING_QTY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    AVG_PRICE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    FILLED_VALUE_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    member: str
    account: str
    symbol: str
    side: str
    strategy: str
    state: str
    qty: str
    filled_qty: str
    working_qty: str
    remaining_qty: str
    limit: str
    avg_price: str
    note: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    filled_value: str
    def __init__(self, parent_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., side: _Optional[str] = ..., strategy: _Optional[str] = ..., state: _Optional[str] = ..., qty: _Optional[str] = ..., filled_qty: _Optional[str] = ..., working_qty: _Optional[str] = ..., remaining_qty: _Optional[str] = ..., limit: _Optional[str] = ..., avg_price: _Optional[str] = ..., note: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., filled_value: _Optional[str] = ...) -> None: ...

class ChildOrder(_message.Message):
    __slots__ = ("cl_ord_id", "venue", "qty", "price", "filled_qty", "outcome", "reason", "time")
    CL_ORD_ID_FIELD_NUMBER: _ClassVar[int]
    VENUE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    FILLED_QTY_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    cl_ord_id: str
    venue: str
    qty: str
    price: str
    filled_qty: str
    outcome: str
    reason: str
    time: _timestamp_pb2.Timestamp
    def __init__(self, cl_ord_id: _Optional[str] = ..., venue: _Optional[str] = ..., qty: _Optional[str] = ..., price: _Optional[str] = ..., filled_qty: _Optional[str] = ..., outcome: _Optional[str] = ..., reason: _Optional[str] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class VenueLevel(_message.Message):
    __slots__ = ("venue", "price", "qty")
    VENUE_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    venue: str
    price: str
    qty: str
    def __init__(self, venue: _Optional[str] = ..., price: _Optional[str] = ..., qty: _Optional[str] = ...) -> None: ...

class VenueCost(_message.Message):
    __slots__ = ("venue", "sent_qty", "filled_qty", "avg_price", "fees", "arrival_bp")
    VENUE_FIELD_NUMBER: _ClassVar[int]
    SENT_QTY_FIELD_NUMBER: _ClassVar[int]
    FILLED_QTY_FIELD_NUMBER: _ClassVar[int]
    AVG_PRICE_FIELD_NUMBER: _ClassVar[int]
    FEES_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_BP_FIELD_NUMBER: _ClassVar[int]
    venue: str
    sent_qty: str
    filled_qty: str
    avg_price: str
    fees: str
    arrival_bp: float
    def __init__(self, venue: _Optional[str] = ..., sent_qty: _Optional[str] = ..., filled_qty: _Optional[str] = ..., avg_price: _Optional[str] = ..., fees: _Optional[str] = ..., arrival_bp: _Optional[float] = ...) -> None: ...

class CostPoint(_message.Message):
    __slots__ = ("seconds", "filled_percent", "arrival_bp")
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    FILLED_PERCENT_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_BP_FIELD_NUMBER: _ClassVar[int]
    seconds: float
    filled_percent: float
    arrival_bp: float
    def __init__(self, seconds: _Optional[float] = ..., filled_percent: _Optional[float] = ..., arrival_bp: _Optional[float] = ...) -> None: ...

class MarkOut(_message.Message):
    __slots__ = ("seconds", "bp")
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    BP_FIELD_NUMBER: _ClassVar[int]
    seconds: int
    bp: float
    def __init__(self, seconds: _Optional[int] = ..., bp: _Optional[float] = ...) -> None: ...

class ExecutionCost(_message.Message):
    __slots__ = ("parent", "arrival_bp", "vwap_bp", "close_bp", "fees", "mark_outs", "venues", "points", "opportunity_bp", "shortfall_bp")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_BP_FIELD_NUMBER: _ClassVar[int]
    VWAP_BP_FIELD_NUMBER: _ClassVar[int]
    CLOSE_BP_FIELD_NUMBER: _ClassVar[int]
    FEES_FIELD_NUMBER: _ClassVar[int]
    MARK_OUTS_FIELD_NUMBER: _ClassVar[int]
    VENUES_FIELD_NUMBER: _ClassVar[int]
    POINTS_FIELD_NUMBER: _ClassVar[int]
    OPPORTUNITY_BP_FIELD_NUMBER: _ClassVar[int]
    SHORTFALL_BP_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    arrival_bp: float
    vwap_bp: float
    close_bp: float
    fees: str
    mark_outs: _containers.RepeatedCompositeFieldContainer[MarkOut]
    venues: _containers.RepeatedCompositeFieldContainer[VenueCost]
    points: _containers.RepeatedCompositeFieldContainer[CostPoint]
    opportunity_bp: float
    shortfall_bp: float
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ..., arrival_bp: _Optional[float] = ..., vwap_bp: _Optional[float] = ..., close_bp: _Optional[float] = ..., fees: _Optional[str] = ..., mark_outs: _Optional[_Iterable[_Union[MarkOut, _Mapping]]] = ..., venues: _Optional[_Iterable[_Union[VenueCost, _Mapping]]] = ..., points: _Optional[_Iterable[_Union[CostPoint, _Mapping]]] = ..., opportunity_bp: _Optional[float] = ..., shortfall_bp: _Optional[float] = ...) -> None: ...

class MakerObligation(_message.Message):
    __slots__ = ("member", "symbol", "max_spread_bp", "min_qty", "min_presence", "samples", "presence", "two_sided", "spread_bp", "qty", "met")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    MAX_SPREAD_BP_FIELD_NUMBER: _ClassVar[int]
    MIN_QTY_FIELD_NUMBER: _ClassVar[int]
    MIN_PRESENCE_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    PRESENCE_FIELD_NUMBER: _ClassVar[int]
    TWO_SIDED_FIELD_NUMBER: _ClassVar[int]
    SPREAD_BP_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    MET_FIELD_NUMBER: _ClassVar[int]
    member: str
    symbol: str
    max_spread_bp: float
    min_qty: str
    min_presence: float
    samples: int
    presence: float
    two_sided: float
    spread_bp: float
    qty: str
    met: bool
    def __init__(self, member: _Optional[str] = ..., symbol: _Optional[str] = ..., max_spread_bp: _Optional[float] = ..., min_qty: _Optional[str] = ..., min_presence: _Optional[float] = ..., samples: _Optional[int] = ..., presence: _Optional[float] = ..., two_sided: _Optional[float] = ..., spread_bp: _Optional[float] = ..., qty: _Optional[str] = ..., met: _Optional[bool] = ...) -> None: ...

class SubmitParentRequest(_message.Message):
    __slots__ = ("request_id", "symbol", "side", "qty", "strategy", "limit", "duration", "interval", "participation", "urgency", "display_qty", "variance", "account", "passive", "time_in_force", "source", "retry_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SIDE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    PARTICIPATION_FIELD_NUMBER: _ClassVar[int]
    URGENCY_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_QTY_FIELD_NUMBER: _ClassVar[int]
    VARIANCE_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    PASSIVE_FIELD_NUMBER: _ClassVar[int]
    TIME_IN_FORCE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    RETRY_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    side: str
    qty: str
    strategy: str
    limit: str
    duration: str
    interval: str
    participation: str
    urgency: str
    display_qty: str
    variance: str
    account: str
    passive: str
    time_in_force: str
    source: str
    retry_only: bool
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ..., side: _Optional[str] = ..., qty: _Optional[str] = ..., strategy: _Optional[str] = ..., limit: _Optional[str] = ..., duration: _Optional[str] = ..., interval: _Optional[str] = ..., participation: _Optional[str] = ..., urgency: _Optional[str] = ..., display_qty: _Optional[str] = ..., variance: _Optional[str] = ..., account: _Optional[str] = ..., passive: _Optional[str] = ..., time_in_force: _Optional[str] = ..., source: _Optional[str] = ..., retry_only: _Optional[bool] = ...) -> None: ...

class SubmitParentResponse(_message.Message):
    __slots__ = ("parent", "poss_dup")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    poss_dup: bool
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class AmendParentRequest(_message.Message):
    __slots__ = ("parent_id", "request_id", "qty", "limit", "duration", "participation")
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    PARTICIPATION_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    request_id: str
    qty: str
    limit: str
    duration: str
    participation: str
    def __init__(self, parent_id: _Optional[str] = ..., request_id: _Optional[str] = ..., qty: _Optional[str] = ..., limit: _Optional[str] = ..., duration: _Optional[str] = ..., participation: _Optional[str] = ...) -> None: ...

class AmendParentResponse(_message.Message):
    __slots__ = ("parent",)
    PARENT_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ...) -> None: ...

class PauseParentRequest(_message.Message):
    __slots__ = ("parent_id",)
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    def __init__(self, parent_id: _Optional[str] = ...) -> None: ...

class PauseParentResponse(_message.Message):
    __slots__ = ("parent",)
    PARENT_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ...) -> None: ...

class ResumeParentRequest(_message.Message):
    __slots__ = ("parent_id",)
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    def __init__(self, parent_id: _Optional[str] = ...) -> None: ...

class ResumeParentResponse(_message.Message):
    __slots__ = ("parent",)
    PARENT_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ...) -> None: ...

class CancelParentRequest(_message.Message):
    __slots__ = ("parent_id",)
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    def __init__(self, parent_id: _Optional[str] = ...) -> None: ...

class CancelParentResponse(_message.Message):
    __slots__ = ("parent",)
    PARENT_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ...) -> None: ...

class GetParentRequest(_message.Message):
    __slots__ = ("parent_id", "children")
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    parent_id: str
    children: int
    def __init__(self, parent_id: _Optional[str] = ..., children: _Optional[int] = ...) -> None: ...

class GetParentResponse(_message.Message):
    __slots__ = ("parent", "children")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    parent: ParentOrder
    children: _containers.RepeatedCompositeFieldContainer[ChildOrder]
    def __init__(self, parent: _Optional[_Union[ParentOrder, _Mapping]] = ..., children: _Optional[_Iterable[_Union[ChildOrder, _Mapping]]] = ...) -> None: ...

class ListParentsRequest(_message.Message):
    __slots__ = ("member", "live_only")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    LIVE_ONLY_FIELD_NUMBER: _ClassVar[int]
    member: str
    live_only: bool
    def __init__(self, member: _Optional[str] = ..., live_only: _Optional[bool] = ...) -> None: ...

class ListParentsResponse(_message.Message):
    __slots__ = ("parents",)
    PARENTS_FIELD_NUMBER: _ClassVar[int]
    parents: _containers.RepeatedCompositeFieldContainer[ParentOrder]
    def __init__(self, parents: _Optional[_Iterable[_Union[ParentOrder, _Mapping]]] = ...) -> None: ...

class GetConsolidatedBookRequest(_message.Message):
    __slots__ = ("symbol",)
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    def __init__(self, symbol: _Optional[str] = ...) -> None: ...

class GetConsolidatedBookResponse(_message.Message):
    __slots__ = ("bids", "asks", "dropped", "dark_midpoint")
    BIDS_FIELD_NUMBER: _ClassVar[int]
    ASKS_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    DARK_MIDPOINT_FIELD_NUMBER: _ClassVar[int]
    bids: _containers.RepeatedCompositeFieldContainer[VenueLevel]
    asks: _containers.RepeatedCompositeFieldContainer[VenueLevel]
    dropped: _containers.RepeatedScalarFieldContainer[str]
    dark_midpoint: str
    def __init__(self, bids: _Optional[_Iterable[_Union[VenueLevel, _Mapping]]] = ..., asks: _Optional[_Iterable[_Union[VenueLevel, _Mapping]]] = ..., dropped: _Optional[_Iterable[str]] = ..., dark_midpoint: _Optional[str] = ...) -> None: ...

class GetExecutionCostsRequest(_message.Message):
    __slots__ = ("member", "parent_id", "date")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    DATE_FIELD_NUMBER: _ClassVar[int]
    member: str
    parent_id: str
    date: str
    def __init__(self, member: _Optional[str] = ..., parent_id: _Optional[str] = ..., date: _Optional[str] = ...) -> None: ...

class GetExecutionCostsResponse(_message.Message):
    __slots__ = ("costs", "truncated")
    COSTS_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    costs: _containers.RepeatedCompositeFieldContainer[ExecutionCost]
    truncated: bool
    def __init__(self, costs: _Optional[_Iterable[_Union[ExecutionCost, _Mapping]]] = ..., truncated: _Optional[bool] = ...) -> None: ...

class DesignateMakerRequest(_message.Message):
    __slots__ = ("member", "symbol", "max_spread_bp", "min_qty", "min_presence", "remove")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    MAX_SPREAD_BP_FIELD_NUMBER: _ClassVar[int]
    MIN_QTY_FIELD_NUMBER: _ClassVar[int]
    MIN_PRESENCE_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    member: str
    symbol: str
    max_spread_bp: float
    min_qty: str
    min_presence: float
    remove: bool
    def __init__(self, member: _Optional[str] = ..., symbol: _Optional[str] = ..., max_spread_bp: _Optional[float] = ..., min_qty: _Optional[str] = ..., min_presence: _Optional[float] = ..., remove: _Optional[bool] = ...) -> None: ...

class DesignateMakerResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListMakerObligationsRequest(_message.Message):
    __slots__ = ("member", "date")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    DATE_FIELD_NUMBER: _ClassVar[int]
    member: str
    date: str
    def __init__(self, member: _Optional[str] = ..., date: _Optional[str] = ...) -> None: ...

class ListMakerObligationsResponse(_message.Message):
    __slots__ = ("obligations",)
    OBLIGATIONS_FIELD_NUMBER: _ClassVar[int]
    obligations: _containers.RepeatedCompositeFieldContainer[MakerObligation]
    def __init__(self, obligations: _Optional[_Iterable[_Union[MakerObligation, _Mapping]]] = ...) -> None: ...
