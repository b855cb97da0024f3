import datetime

from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class MarginMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    MARGIN_MODE_UNSPECIFIED: _ClassVar[MarginMode]
    MARGIN_MODE_CROSS: _ClassVar[MarginMode]
    MARGIN_MODE_ISOLATED: _ClassVar[MarginMode]

class PositionMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    POSITION_MODE_UNSPECIFIED: _ClassVar[PositionMode]
    POSITION_MODE_ONE_WAY: _ClassVar[PositionMode]
    POSITION_MODE_HEDGE: _ClassVar[PositionMode]

class IncomeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    INCOME_KIND_UNSPECIFIED: _ClassVar[IncomeKind]
    INCOME_KIND_FUNDING: _ClassVar[IncomeKind]
    INCOME_KIND_LIQUIDATION_FEE: _ClassVar[IncomeKind]
    INCOME_KIND_INSURANCE: _ClassVar[IncomeKind]
    INCOME_KIND_LOSS_SHARE: _ClassVar[IncomeKind]
    INCOME_KIND_REALISED_PNL: _ClassVar[IncomeKind]
    INCOME_KIND_FEE: _ClassVar[IncomeKind]
    INCOME_KIND_TRANSFER: _ClassVar[IncomeKind]
MARGIN_MODE_UNSPECIFIED: MarginMode
MARGIN_MODE_CROSS: MarginMode
MARGIN_MODE_ISOLATED: MarginMode
POSITION_MODE_UNSPECIFIED: PositionMode
POSITION_MODE_ONE_WAY: PositionMode
POSITION_MODE_HEDGE: PositionMode
INCOME_KIND_UNSPECIFIED: IncomeKind
INCOME_KIND_FUNDING: IncomeKind
INCOME_KIND_LIQUIDATION_FEE: IncomeKind
INCOME_KIND_INSURANCE: IncomeKind
INCOME_KIND_LOSS_SHARE: IncomeKind
INCOME_KIND_REALISED_PNL: IncomeKind
INCOME_KIND_FEE: IncomeKind
INCOME_KIND_TRANSFER: IncomeKind

class MarginTier(_message.Message):
    __slots__ = ("notional_cap", "max_leverage", "maintenance_rate", "maintenance_amount")
    NOTIONAL_CAP_FIELD_NUMBER: _ClassVar[int]
    MAX_LEVERAGE_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_RATE_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    notional_cap: str
    max_leverage: int
    maintenance_rate: str
    maintenance_amount: str
    def __init__(self, notional_cap: _Optional[str] = ..., max_leverage: _Optional[int] = ..., maintenance_rate: _Optional[str] = ..., maintenance_amount: _Optional[str] = ...) -> None: ...

class PerpetualTerms(_message.Message):
    __slots__ = ("symbol", "insurance_member", "insurance_account", "tiers", "default_leverage", "funding_interval_ns", "interest_rate", "interest_clamp", "funding_cap", "impact_notional", "basis_window_ns", "basis_cap", "price_band", "liquidation_fee", "premium_period_ns", "open_interest_cap", "fund_budget", "backstop_ns")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    INSURANCE_MEMBER_FIELD_NUMBER: _ClassVar[int]
    INSURANCE_ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    TIERS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_LEVERAGE_FIELD_NUMBER: _ClassVar[int]
    FUNDING_INTERVAL_NS_FIELD_NUMBER: _ClassVar[int]
    INTEREST_RATE_FIELD_NUMBER: _ClassVar[int]
    INTEREST_CLAMP_FIELD_NUMBER: _ClassVar[int]
    FUNDING_CAP_FIELD_NUMBER: _ClassVar[int]
    IMPACT_NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    BASIS_WINDOW_NS_FIELD_NUMBER: _ClassVar[int]
    BASIS_CAP_FIELD_NUMBER: _ClassVar[int]
    PRICE_BAND_FIELD_NUMBER: _ClassVar[int]
    LIQUIDATION_FEE_FIELD_NUMBER: _ClassVar[int]
    PREMIUM_PERIOD_NS_FIELD_NUMBER: _ClassVar[int]
    OPEN_INTEREST_CAP_FIELD_NUMBER: _ClassVar[int]
    FUND_BUDGET_FIELD_NUMBER: _ClassVar[int]
    BACKSTOP_NS_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    insurance_member: str
    insurance_account: str
    tiers: _containers.RepeatedCompositeFieldContainer[MarginTier]
    default_leverage: int
    funding_interval_ns: int
    interest_rate: str
    interest_clamp: str
    funding_cap: str
    impact_notional: str
    basis_window_ns: int
    basis_cap: str
    price_band: str
    liquidation_fee: str
    premium_period_ns: int
    open_interest_cap: str
    fund_budget: str
    backstop_ns: int
    def __init__(self, symbol: _Optional[str] = ..., insurance_member: _Optional[str] = ..., insurance_account: _Optional[str] = ..., tiers: _Optional[_Iterable[_Union[MarginTier, _Mapping]]] = ..., default_leverage: _Optional[int] = ..., funding_interval_ns: _Optional[int] = ..., interest_rate: _Optional[str] = ..., interest_clamp: _Optional[str] = ..., funding_cap: _Optional[str] = ..., impact_notional: _Optional[str] = ..., basis_window_ns: _Optional[int] = ..., basis_cap: _Optional[str] = ..., price_band: _Optional[str] = ..., liquidation_fee: _Optional[str] = ..., premium_period_ns: _Optional[int] = ..., open_interest_cap: _Optional[str] = ..., fund_budget: _Optional[str] = ..., backstop_ns: _Optional[int] = ...) -> None: ...

class Perpetual(_message.Message):
    __slots__ = ("symbol", "currency", "terms", "mark_price", "index_price", "is_stale", "funding_rate", "last_funding_rate", "next_funding_time", "open_interest", "insurance_fund", "liquidating_pools")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    MARK_PRICE_FIELD_NUMBER: _ClassVar[int]
    INDEX_PRICE_FIELD_NUMBER: _ClassVar[int]
    IS_STALE_FIELD_NUMBER: _ClassVar[int]
    FUNDING_RATE_FIELD_NUMBER: _ClassVar[int]
    LAST_FUNDING_RATE_FIELD_NUMBER: _ClassVar[int]
    NEXT_FUNDING_TIME_FIELD_NUMBER: _ClassVar[int]
    OPEN_INTEREST_FIELD_NUMBER: _ClassVar[int]
    INSURANCE_FUND_FIELD_NUMBER: _ClassVar[int]
    LIQUIDATING_POOLS_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    currency: str
    terms: PerpetualTerms
    mark_price: str
    index_price: str
    is_stale: bool
    funding_rate: str
    last_funding_rate: str
    next_funding_time: _timestamp_pb2.Timestamp
    open_interest: str
    insurance_fund: str
    liquidating_pools: int
    def __init__(self, symbol: _Optional[str] = ..., currency: _Optional[str] = ..., terms: _Optional[_Union[PerpetualTerms, _Mapping]] = ..., mark_price: _Optional[str] = ..., index_price: _Optional[str] = ..., is_stale: _Optional[bool] = ..., funding_rate: _Optional[str] = ..., last_funding_rate: _Optional[str] = ..., next_funding_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., open_interest: _Optional[str] = ..., insurance_fund: _Optional[str] = ..., liquidating_pools: _Optional[int] = ...) -> None: ...

class PerpetualWallet(_message.Message):
    __slots__ = ("currency", "balance", "isolated_margin", "unrealised", "initial_margin", "order_margin", "maintenance_margin", "available", "transferable", "symbols")
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    BALANCE_FIELD_NUMBER: _ClassVar[int]
    ISOLATED_MARGIN_FIELD_NUMBER: _ClassVar[int]
    UNREALISED_FIELD_NUMBER: _ClassVar[int]
    INITIAL_MARGIN_FIELD_NUMBER: _ClassVar[int]
    ORDER_MARGIN_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_MARGIN_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    TRANSFERABLE_FIELD_NUMBER: _ClassVar[int]
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    currency: str
    balance: str
    isolated_margin: str
    unrealised: str
    initial_margin: str
    order_margin: str
    maintenance_margin: str
    available: str
    transferable: str
    symbols: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, currency: _Optional[str] = ..., balance: _Optional[str] = ..., isolated_margin: _Optional[str] = ..., unrealised: _Optional[str] = ..., initial_margin: _Optional[str] = ..., order_margin: _Optional[str] = ..., maintenance_margin: _Optional[str] = ..., available: _Optional[str] = ..., transferable: _Optional[str] = ..., symbols: _Optional[_Iterable[str]] = ...) -> None: ...

class PerpetualPosition(_message.Message):
    __slots__ = ("symbol", "currency", "leverage", "mode", "qty", "entry_price", "mark_price", "liquidation_price", "notional", "unrealised", "isolated_margin", "initial_margin", "order_margin", "maintenance_margin", "max_notional", "adl_rank", "adl_count", "position_side")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    LEVERAGE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    ENTRY_PRICE_FIELD_NUMBER: _ClassVar[int]
    MARK_PRICE_FIELD_NUMBER: _ClassVar[int]
    LIQUIDATION_PRICE_FIELD_NUMBER: _ClassVar[int]
    NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    UNREALISED_FIELD_NUMBER: _ClassVar[int]
    ISOLATED_MARGIN_FIELD_NUMBER: _ClassVar[int]
    INITIAL_MARGIN_FIELD_NUMBER: _ClassVar[int]
    ORDER_MARGIN_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_MARGIN_FIELD_NUMBER: _ClassVar[int]
    MAX_NOTIONAL_FIELD_NUMBER: _ClassVar[int]
    ADL_RANK_FIELD_NUMBER: _ClassVar[int]
    ADL_COUNT_FIELD_NUMBER: _ClassVar[int]
    POSITION_SIDE_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    currency: str
    leverage: int
    mode: MarginMode
    qty: str
    entry_price: str
    mark_price: str
    liquidation_price: str
    notional: str
    unrealised: str
    isolated_margin: str
    initial_margin: str
    order_margin: str
    maintenance_margin: str
    max_notional: str
    adl_rank: int
    adl_count: int
    position_side: _common_pb2.PositionSide
    def __init__(self, symbol: _Optional[str] = ..., currency: _Optional[str] = ..., leverage: _Optional[int] = ..., mode: _Optional[_Union[MarginMode, str]] = ..., qty: _Optional[str] = ..., entry_price: _Optional[str] = ..., mark_price: _Optional[str] = ..., liquidation_price: _Optional[str] = ..., notional: _Optional[str] = ..., unrealised: _Optional[str] = ..., isolated_margin: _Optional[str] = ..., initial_margin: _Optional[str] = ..., order_margin: _Optional[str] = ..., maintenance_margin: _Optional[str] = ..., max_notional: _Optional[str] = ..., adl_rank: _Optional[int] = ..., adl_count: _Optional[int] = ..., position_side: _Optional[_Union[_common_pb2.PositionSide, str]] = ...) -> None: ...

class FundingRate(_message.Message):
    __slots__ = ("symbol", "funding_time", "rate", "mark_price", "open_interest")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    FUNDING_TIME_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    MARK_PRICE_FIELD_NUMBER: _ClassVar[int]
    OPEN_INTEREST_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    funding_time: _timestamp_pb2.Timestamp
    rate: str
    mark_price: str
    open_interest: str
    def __init__(self, symbol: _Optional[str] = ..., funding_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., rate: _Optional[str] = ..., mark_price: _Optional[str] = ..., open_interest: _Optional[str] = ...) -> None: ...

class PerpetualIncome(_message.Message):
    __slots__ = ("seq", "time", "symbol", "kind", "amount", "currency", "trade_id")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    seq: int
    time: _timestamp_pb2.Timestamp
    symbol: str
    kind: IncomeKind
    amount: str
    currency: str
    trade_id: int
    def __init__(self, seq: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., symbol: _Optional[str] = ..., kind: _Optional[_Union[IncomeKind, str]] = ..., amount: _Optional[str] = ..., currency: _Optional[str] = ..., trade_id: _Optional[int] = ...) -> None: ...

class SetPerpetualRequest(_message.Message):
    __slots__ = ("request_id", "terms", "validate_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TERMS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    terms: PerpetualTerms
    validate_only: bool
    def __init__(self, request_id: _Optional[str] = ..., terms: _Optional[_Union[PerpetualTerms, _Mapping]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetPerpetualResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class ListPerpetualsRequest(_message.Message):
    __slots__ = ("symbols", "page_size", "page_token")
    SYMBOLS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbols: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    def __init__(self, symbols: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListPerpetualsResponse(_message.Message):
    __slots__ = ("header", "perpetuals", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    PERPETUALS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    perpetuals: _containers.RepeatedCompositeFieldContainer[Perpetual]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., perpetuals: _Optional[_Iterable[_Union[Perpetual, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SetLeverageRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "symbol", "leverage", "mode", "validate_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    LEVERAGE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    symbol: str
    leverage: int
    mode: MarginMode
    validate_only: bool
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., leverage: _Optional[int] = ..., mode: _Optional[_Union[MarginMode, str]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetLeverageResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class MoveMarginRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "symbol", "amount", "isolated", "validate_only", "position_side")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    ISOLATED_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    POSITION_SIDE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    symbol: str
    amount: str
    isolated: bool
    validate_only: bool
    position_side: _common_pb2.PositionSide
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., amount: _Optional[str] = ..., isolated: _Optional[bool] = ..., validate_only: _Optional[bool] = ..., position_side: _Optional[_Union[_common_pb2.PositionSide, str]] = ...) -> None: ...

class MoveMarginResponse(_message.Message):
    __slots__ = ("header", "poss_dup", "seq")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    seq: int
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ..., seq: _Optional[int] = ...) -> None: ...

class SetPositionModeRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "mode", "validate_only")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    mode: PositionMode
    validate_only: bool
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., mode: _Optional[_Union[PositionMode, str]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class SetPositionModeResponse(_message.Message):
    __slots__ = ("header", "poss_dup")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    POSS_DUP_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    poss_dup: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., poss_dup: _Optional[bool] = ...) -> None: ...

class GetPerpetualAccountRequest(_message.Message):
    __slots__ = ("member", "account", "with_rank")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    WITH_RANK_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    with_rank: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., with_rank: _Optional[bool] = ...) -> None: ...

class GetPerpetualAccountResponse(_message.Message):
    __slots__ = ("header", "wallets", "positions", "position_mode")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    WALLETS_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_MODE_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    wallets: _containers.RepeatedCompositeFieldContainer[PerpetualWallet]
    positions: _containers.RepeatedCompositeFieldContainer[PerpetualPosition]
    position_mode: PositionMode
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., wallets: _Optional[_Iterable[_Union[PerpetualWallet, _Mapping]]] = ..., positions: _Optional[_Iterable[_Union[PerpetualPosition, _Mapping]]] = ..., position_mode: _Optional[_Union[PositionMode, str]] = ...) -> None: ...

class ListFundingRatesRequest(_message.Message):
    __slots__ = ("symbol", "start_ns", "end_ns", "newest_first", "page_size", "page_token")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    START_NS_FIELD_NUMBER: _ClassVar[int]
    END_NS_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    start_ns: int
    end_ns: int
    newest_first: bool
    page_size: int
    page_token: str
    def __init__(self, symbol: _Optional[str] = ..., start_ns: _Optional[int] = ..., end_ns: _Optional[int] = ..., newest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListFundingRatesResponse(_message.Message):
    __slots__ = ("header", "rates", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    RATES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    rates: _containers.RepeatedCompositeFieldContainer[FundingRate]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., rates: _Optional[_Iterable[_Union[FundingRate, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListPerpetualIncomeRequest(_message.Message):
    __slots__ = ("member", "account", "symbol", "kind", "start_ns", "end_ns", "newest_first", "page_size", "page_token", "after_seq")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    START_NS_FIELD_NUMBER: _ClassVar[int]
    END_NS_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    symbol: str
    kind: IncomeKind
    start_ns: int
    end_ns: int
    newest_first: bool
    page_size: int
    page_token: str
    after_seq: int
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., kind: _Optional[_Union[IncomeKind, str]] = ..., start_ns: _Optional[int] = ..., end_ns: _Optional[int] = ..., newest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., after_seq: _Optional[int] = ...) -> None: ...

class ListPerpetualIncomeResponse(_message.Message):
    __slots__ = ("header", "income", "next_page_token")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    INCOME_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    income: _containers.RepeatedCompositeFieldContainer[PerpetualIncome]
    next_page_token: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., income: _Optional[_Iterable[_Union[PerpetualIncome, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...
