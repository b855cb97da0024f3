from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Obligation(_message.Message):
    __slots__ = ("member", "symbol", "net_qty", "net_amount", "settlement_date", "currency", "status", "id", "settled_qty", "age", "reason")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    NET_QTY_FIELD_NUMBER: _ClassVar[int]
    NET_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    SETTLEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    SETTLED_QTY_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    member: str
    symbol: str
    net_qty: str
    net_amount: str
    settlement_date: str
    currency: str
    status: str
    id: int
    settled_qty: str
    age: int
    reason: str
    def __init__(self, member: _Optional[str] = ..., symbol: _Optional[str] = ..., net_qty: _Optional[str] = ..., net_amount: _Optional[str] = ..., settlement_date: _Optional[str] = ..., currency: _Optional[str] = ..., status: _Optional[str] = ..., id: _Optional[int] = ..., settled_qty: _Optional[str] = ..., age: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class ClearedTrade(_message.Message):
    __slots__ = ("trade_id", "trade_date", "member", "account", "symbol", "side", "qty", "price", "fee", "commission", "accrued_interest", "net_amount", "currency", "settlement_date", "status", "trade_time")
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    TRADE_DATE_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SIDE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    FEE_FIELD_NUMBER: _ClassVar[int]
    COMMISSION_FIELD_NUMBER: _ClassVar[int]
    ACCRUED_INTEREST_FIELD_NUMBER: _ClassVar[int]
    NET_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    SETTLEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    TRADE_TIME_FIELD_NUMBER: _ClassVar[int]
    trade_id: int
    trade_date: str
    member: str
    account: str
    symbol: str
    side: str
    qty: str
    price: str
    fee: str
    commission: str
    accrued_interest: str
    net_amount: str
    currency: str
    settlement_date: str
    status: str
    trade_time: str
    def __init__(self, trade_id: _Optional[int] = ..., trade_date: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., side: _Optional[str] = ..., qty: _Optional[str] = ..., price: _Optional[str] = ..., fee: _Optional[str] = ..., commission: _Optional[str] = ..., accrued_interest: _Optional[str] = ..., net_amount: _Optional[str] = ..., currency: _Optional[str] = ..., settlement_date: _Optional[str] = ..., status: _Optional[str] = ..., trade_time: _Optional[str] = ...) -> None: ...

class SettledBalance(_message.Message):
    __slots__ = ("member", "account", "asset", "settled", "pending", "total")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    asset: str
    settled: str
    pending: str
    total: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., asset: _Optional[str] = ..., settled: _Optional[str] = ..., pending: _Optional[str] = ..., total: _Optional[str] = ...) -> None: ...

class ClearingEntry(_message.Message):
    __slots__ = ("date", "member", "account", "kind", "asset", "amount", "detail")
    DATE_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    date: str
    member: str
    account: str
    kind: str
    asset: str
    amount: str
    detail: str
    def __init__(self, date: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., kind: _Optional[str] = ..., asset: _Optional[str] = ..., amount: _Optional[str] = ..., detail: _Optional[str] = ...) -> None: ...

class ClearingExposure(_message.Message):
    __slots__ = ("member", "currency", "gross", "mark_to_market", "scenario_loss", "requirement", "collateral", "default_fund", "call", "deadline", "status")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    GROSS_FIELD_NUMBER: _ClassVar[int]
    MARK_TO_MARKET_FIELD_NUMBER: _ClassVar[int]
    SCENARIO_LOSS_FIELD_NUMBER: _ClassVar[int]
    REQUIREMENT_FIELD_NUMBER: _ClassVar[int]
    COLLATERAL_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_FUND_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    member: str
    currency: str
    gross: str
    mark_to_market: str
    scenario_loss: str
    requirement: str
    collateral: str
    default_fund: str
    call: str
    deadline: str
    status: str
    def __init__(self, member: _Optional[str] = ..., currency: _Optional[str] = ..., gross: _Optional[str] = ..., mark_to_market: _Optional[str] = ..., scenario_loss: _Optional[str] = ..., requirement: _Optional[str] = ..., collateral: _Optional[str] = ..., default_fund: _Optional[str] = ..., call: _Optional[str] = ..., deadline: _Optional[str] = ..., status: _Optional[str] = ...) -> None: ...

class CorporateAction(_message.Message):
    __slots__ = ("id", "symbol", "kind", "amount", "ratio", "new_symbol", "announcement_date", "ex_date", "record_date", "pay_date", "status", "withholding_percent", "cost_percent")
    ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    RATIO_FIELD_NUMBER: _ClassVar[int]
    NEW_SYMBOL_FIELD_NUMBER: _ClassVar[int]
    ANNOUNCEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    EX_DATE_FIELD_NUMBER: _ClassVar[int]
    RECORD_DATE_FIELD_NUMBER: _ClassVar[int]
    PAY_DATE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    WITHHOLDING_PERCENT_FIELD_NUMBER: _ClassVar[int]
    COST_PERCENT_FIELD_NUMBER: _ClassVar[int]
    id: int
    symbol: str
    kind: str
    amount: str
    ratio: str
    new_symbol: str
    announcement_date: str
    ex_date: str
    record_date: str
    pay_date: str
    status: str
    withholding_percent: str
    cost_percent: str
    def __init__(self, id: _Optional[int] = ..., symbol: _Optional[str] = ..., kind: _Optional[str] = ..., amount: _Optional[str] = ..., ratio: _Optional[str] = ..., new_symbol: _Optional[str] = ..., announcement_date: _Optional[str] = ..., ex_date: _Optional[str] = ..., record_date: _Optional[str] = ..., pay_date: _Optional[str] = ..., status: _Optional[str] = ..., withholding_percent: _Optional[str] = ..., cost_percent: _Optional[str] = ...) -> None: ...

class Entitlement(_message.Message):
    __slots__ = ("action_id", "member", "account", "symbol", "qty", "claim_qty", "amount", "currency", "pay_date", "withheld")
    ACTION_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    CLAIM_QTY_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    PAY_DATE_FIELD_NUMBER: _ClassVar[int]
    WITHHELD_FIELD_NUMBER: _ClassVar[int]
    action_id: int
    member: str
    account: str
    symbol: str
    qty: str
    claim_qty: str
    amount: str
    currency: str
    pay_date: str
    withheld: str
    def __init__(self, action_id: _Optional[int] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., qty: _Optional[str] = ..., claim_qty: _Optional[str] = ..., amount: _Optional[str] = ..., currency: _Optional[str] = ..., pay_date: _Optional[str] = ..., withheld: _Optional[str] = ...) -> None: ...

class TaxLot(_message.Message):
    __slots__ = ("lot_id", "asset", "open_date", "close_date", "qty", "cost", "value", "pnl", "currency")
    LOT_ID_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    OPEN_DATE_FIELD_NUMBER: _ClassVar[int]
    CLOSE_DATE_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    PNL_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    lot_id: str
    asset: str
    open_date: str
    close_date: str
    qty: str
    cost: str
    value: str
    pnl: str
    currency: str
    def __init__(self, lot_id: _Optional[str] = ..., asset: _Optional[str] = ..., open_date: _Optional[str] = ..., close_date: _Optional[str] = ..., qty: _Optional[str] = ..., cost: _Optional[str] = ..., value: _Optional[str] = ..., pnl: _Optional[str] = ..., currency: _Optional[str] = ...) -> None: ...

class AccountPerformance(_message.Message):
    __slots__ = ("currency", "value", "net_deposits", "realised", "unrealised", "income", "return_percent")
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    NET_DEPOSITS_FIELD_NUMBER: _ClassVar[int]
    REALISED_FIELD_NUMBER: _ClassVar[int]
    UNREALISED_FIELD_NUMBER: _ClassVar[int]
    INCOME_FIELD_NUMBER: _ClassVar[int]
    RETURN_PERCENT_FIELD_NUMBER: _ClassVar[int]
    currency: str
    value: str
    net_deposits: str
    realised: str
    unrealised: str
    income: str
    return_percent: str
    def __init__(self, currency: _Optional[str] = ..., value: _Optional[str] = ..., net_deposits: _Optional[str] = ..., realised: _Optional[str] = ..., unrealised: _Optional[str] = ..., income: _Optional[str] = ..., return_percent: _Optional[str] = ...) -> None: ...

class ClearingBreak(_message.Message):
    __slots__ = ("item", "field", "ours", "theirs")
    ITEM_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    OURS_FIELD_NUMBER: _ClassVar[int]
    THEIRS_FIELD_NUMBER: _ClassVar[int]
    item: str
    field: str
    ours: str
    theirs: str
    def __init__(self, item: _Optional[str] = ..., field: _Optional[str] = ..., ours: _Optional[str] = ..., theirs: _Optional[str] = ...) -> None: ...

class SettlementInstruction(_message.Message):
    __slots__ = ("id", "xml", "missing")
    ID_FIELD_NUMBER: _ClassVar[int]
    XML_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    id: int
    xml: str
    missing: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[int] = ..., xml: _Optional[str] = ..., missing: _Optional[_Iterable[str]] = ...) -> None: ...

class DepositoryAdvice(_message.Message):
    __slots__ = ("request_id", "obligation_id", "reference", "status", "security", "qty", "is_face_amount", "amount", "currency", "safekeeping_account", "message_id", "may_be_duplicate", "transaction_id", "previously_settled_qty")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    OBLIGATION_ID_FIELD_NUMBER: _ClassVar[int]
    REFERENCE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    SECURITY_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    IS_FACE_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    SAFEKEEPING_ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    MAY_BE_DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_ID_FIELD_NUMBER: _ClassVar[int]
    PREVIOUSLY_SETTLED_QTY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    obligation_id: int
    reference: str
    status: str
    security: str
    qty: str
    is_face_amount: bool
    amount: str
    currency: str
    safekeeping_account: str
    message_id: str
    may_be_duplicate: bool
    transaction_id: str
    previously_settled_qty: str
    def __init__(self, request_id: _Optional[str] = ..., obligation_id: _Optional[int] = ..., reference: _Optional[str] = ..., status: _Optional[str] = ..., security: _Optional[str] = ..., qty: _Optional[str] = ..., is_face_amount: _Optional[bool] = ..., amount: _Optional[str] = ..., currency: _Optional[str] = ..., safekeeping_account: _Optional[str] = ..., message_id: _Optional[str] = ..., may_be_duplicate: _Optional[bool] = ..., transaction_id: _Optional[str] = ..., previously_settled_qty: _Optional[str] = ...) -> None: ...

class ClearingCommandOutcome(_message.Message):
    __slots__ = ("request_id", "command_id", "error", "reason", "shortfall", "cash", "investor_accounts", "margins")
    class CashEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class MarginsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: str
        def __init__(self, key: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    COMMAND_ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SHORTFALL_FIELD_NUMBER: _ClassVar[int]
    CASH_FIELD_NUMBER: _ClassVar[int]
    INVESTOR_ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    MARGINS_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    command_id: str
    error: str
    reason: str
    shortfall: str
    cash: _containers.ScalarMap[str, str]
    investor_accounts: _containers.RepeatedScalarFieldContainer[int]
    margins: _containers.ScalarMap[int, str]
    def __init__(self, request_id: _Optional[str] = ..., command_id: _Optional[str] = ..., error: _Optional[str] = ..., reason: _Optional[str] = ..., shortfall: _Optional[str] = ..., cash: _Optional[_Mapping[str, str]] = ..., investor_accounts: _Optional[_Iterable[int]] = ..., margins: _Optional[_Mapping[int, str]] = ...) -> None: ...

class GetClearingStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetClearingStatusResponse(_message.Message):
    __slots__ = ("business_date", "last_trade_id", "open_obligations", "fails", "queued_commands", "refused_commands", "house_balances", "waits", "default_debts")
    BUSINESS_DATE_FIELD_NUMBER: _ClassVar[int]
    LAST_TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    OPEN_OBLIGATIONS_FIELD_NUMBER: _ClassVar[int]
    FAILS_FIELD_NUMBER: _ClassVar[int]
    QUEUED_COMMANDS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_COMMANDS_FIELD_NUMBER: _ClassVar[int]
    HOUSE_BALANCES_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_DEBTS_FIELD_NUMBER: _ClassVar[int]
    business_date: str
    last_trade_id: int
    open_obligations: int
    fails: int
    queued_commands: int
    refused_commands: _containers.RepeatedScalarFieldContainer[str]
    house_balances: _containers.RepeatedCompositeFieldContainer[SettledBalance]
    waits: _containers.RepeatedScalarFieldContainer[str]
    default_debts: _containers.RepeatedCompositeFieldContainer[DefaultShare]
    def __init__(self, business_date: _Optional[str] = ..., last_trade_id: _Optional[int] = ..., open_obligations: _Optional[int] = ..., fails: _Optional[int] = ..., queued_commands: _Optional[int] = ..., refused_commands: _Optional[_Iterable[str]] = ..., house_balances: _Optional[_Iterable[_Union[SettledBalance, _Mapping]]] = ..., waits: _Optional[_Iterable[str]] = ..., default_debts: _Optional[_Iterable[_Union[DefaultShare, _Mapping]]] = ...) -> None: ...

class VerifyClearingRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class VerifyClearingResponse(_message.Message):
    __slots__ = ("seq", "compared", "breaks")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    COMPARED_FIELD_NUMBER: _ClassVar[int]
    BREAKS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    compared: int
    breaks: _containers.RepeatedCompositeFieldContainer[ClearingBreak]
    def __init__(self, seq: _Optional[int] = ..., compared: _Optional[int] = ..., breaks: _Optional[_Iterable[_Union[ClearingBreak, _Mapping]]] = ...) -> None: ...

class GetClearingRulesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetClearingRulesResponse(_message.Message):
    __slots__ = ("rules_json",)
    RULES_JSON_FIELD_NUMBER: _ClassVar[int]
    rules_json: str
    def __init__(self, rules_json: _Optional[str] = ...) -> None: ...

class ListObligationsRequest(_message.Message):
    __slots__ = ("member", "account", "symbol", "settlement_date", "status", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    SETTLEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    symbol: str
    settlement_date: str
    status: str
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., settlement_date: _Optional[str] = ..., status: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListObligationsResponse(_message.Message):
    __slots__ = ("obligations", "next_page_token")
    OBLIGATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    obligations: _containers.RepeatedCompositeFieldContainer[Obligation]
    next_page_token: str
    def __init__(self, obligations: _Optional[_Iterable[_Union[Obligation, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListClearedTradesRequest(_message.Message):
    __slots__ = ("member", "account", "start_date", "end_date", "page_size", "page_token", "newest_first")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    END_DATE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    start_date: str
    end_date: str
    page_size: int
    page_token: str
    newest_first: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., start_date: _Optional[str] = ..., end_date: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., newest_first: _Optional[bool] = ...) -> None: ...

class ListClearedTradesResponse(_message.Message):
    __slots__ = ("trades", "next_page_token")
    TRADES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    trades: _containers.RepeatedCompositeFieldContainer[ClearedTrade]
    next_page_token: str
    def __init__(self, trades: _Optional[_Iterable[_Union[ClearedTrade, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListSettledBalancesRequest(_message.Message):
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

class ListSettledBalancesResponse(_message.Message):
    __slots__ = ("balances", "next_page_token")
    BALANCES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    balances: _containers.RepeatedCompositeFieldContainer[SettledBalance]
    next_page_token: str
    def __init__(self, balances: _Optional[_Iterable[_Union[SettledBalance, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListClearingEntriesRequest(_message.Message):
    __slots__ = ("member", "account", "start_date", "end_date", "page_size", "page_token", "newest_first")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    END_DATE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    start_date: str
    end_date: str
    page_size: int
    page_token: str
    newest_first: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., start_date: _Optional[str] = ..., end_date: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., newest_first: _Optional[bool] = ...) -> None: ...

class ListClearingEntriesResponse(_message.Message):
    __slots__ = ("entries", "next_page_token")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[ClearingEntry]
    next_page_token: str
    def __init__(self, entries: _Optional[_Iterable[_Union[ClearingEntry, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListExposuresRequest(_message.Message):
    __slots__ = ("member", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListExposuresResponse(_message.Message):
    __slots__ = ("exposures", "next_page_token")
    EXPOSURES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    exposures: _containers.RepeatedCompositeFieldContainer[ClearingExposure]
    next_page_token: str
    def __init__(self, exposures: _Optional[_Iterable[_Union[ClearingExposure, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListCorporateActionsRequest(_message.Message):
    __slots__ = ("page_size", "page_token")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListCorporateActionsResponse(_message.Message):
    __slots__ = ("actions", "next_page_token")
    ACTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    actions: _containers.RepeatedCompositeFieldContainer[CorporateAction]
    next_page_token: str
    def __init__(self, actions: _Optional[_Iterable[_Union[CorporateAction, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListEntitlementsRequest(_message.Message):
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

class ListEntitlementsResponse(_message.Message):
    __slots__ = ("entitlements", "next_page_token")
    ENTITLEMENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    entitlements: _containers.RepeatedCompositeFieldContainer[Entitlement]
    next_page_token: str
    def __init__(self, entitlements: _Optional[_Iterable[_Union[Entitlement, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListTaxLotsRequest(_message.Message):
    __slots__ = ("member", "account", "closed", "page_size", "page_token")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    closed: bool
    page_size: int
    page_token: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., closed: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListTaxLotsResponse(_message.Message):
    __slots__ = ("lots", "next_page_token")
    LOTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    lots: _containers.RepeatedCompositeFieldContainer[TaxLot]
    next_page_token: str
    def __init__(self, lots: _Optional[_Iterable[_Union[TaxLot, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class GetPerformanceRequest(_message.Message):
    __slots__ = ("member", "account", "start_date", "end_date")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    END_DATE_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    start_date: str
    end_date: str
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., start_date: _Optional[str] = ..., end_date: _Optional[str] = ...) -> None: ...

class GetPerformanceResponse(_message.Message):
    __slots__ = ("results", "reporting_currency")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    REPORTING_CURRENCY_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[AccountPerformance]
    reporting_currency: str
    def __init__(self, results: _Optional[_Iterable[_Union[AccountPerformance, _Mapping]]] = ..., reporting_currency: _Optional[str] = ...) -> None: ...

class GetStatementRequest(_message.Message):
    __slots__ = ("member", "account", "start_date", "end_date", "format", "confirmations")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    END_DATE_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    CONFIRMATIONS_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    start_date: str
    end_date: str
    format: str
    confirmations: bool
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., start_date: _Optional[str] = ..., end_date: _Optional[str] = ..., format: _Optional[str] = ..., confirmations: _Optional[bool] = ...) -> None: ...

class GetStatementResponse(_message.Message):
    __slots__ = ("file_name", "media_type", "content", "warnings")
    FILE_NAME_FIELD_NUMBER: _ClassVar[int]
    MEDIA_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    file_name: str
    media_type: str
    content: bytes
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, file_name: _Optional[str] = ..., media_type: _Optional[str] = ..., content: _Optional[bytes] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class GetAccruedInterestRequest(_message.Message):
    __slots__ = ("symbol", "qty", "settlement_date", "trade_id")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    SETTLEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    qty: str
    settlement_date: str
    trade_id: int
    def __init__(self, symbol: _Optional[str] = ..., qty: _Optional[str] = ..., settlement_date: _Optional[str] = ..., trade_id: _Optional[int] = ...) -> None: ...

class GetAccruedInterestResponse(_message.Message):
    __slots__ = ("settlement_date", "amount", "currency")
    SETTLEMENT_DATE_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    settlement_date: str
    amount: str
    currency: str
    def __init__(self, settlement_date: _Optional[str] = ..., amount: _Optional[str] = ..., currency: _Optional[str] = ...) -> None: ...

class ReconcileFileRequest(_message.Message):
    __slots__ = ("member", "account", "content", "decimal_mark", "sheet", "date_order", "tolerance", "columns")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    DECIMAL_MARK_FIELD_NUMBER: _ClassVar[int]
    SHEET_FIELD_NUMBER: _ClassVar[int]
    DATE_ORDER_FIELD_NUMBER: _ClassVar[int]
    TOLERANCE_FIELD_NUMBER: _ClassVar[int]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    member: str
    account: str
    content: bytes
    decimal_mark: str
    sheet: str
    date_order: str
    tolerance: str
    columns: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, member: _Optional[str] = ..., account: _Optional[str] = ..., content: _Optional[bytes] = ..., decimal_mark: _Optional[str] = ..., sheet: _Optional[str] = ..., date_order: _Optional[str] = ..., tolerance: _Optional[str] = ..., columns: _Optional[_Iterable[str]] = ...) -> None: ...

class ReconcileFileResponse(_message.Message):
    __slots__ = ("breaks", "warnings")
    BREAKS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    breaks: _containers.RepeatedCompositeFieldContainer[ClearingBreak]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, breaks: _Optional[_Iterable[_Union[ClearingBreak, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ListSettlementInstructionsRequest(_message.Message):
    __slots__ = ("page_size", "page_token")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListSettlementInstructionsResponse(_message.Message):
    __slots__ = ("instructions", "next_page_token")
    INSTRUCTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    instructions: _containers.RepeatedCompositeFieldContainer[SettlementInstruction]
    next_page_token: str
    def __init__(self, instructions: _Optional[_Iterable[_Union[SettlementInstruction, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SubmitDepositoryMessageRequest(_message.Message):
    __slots__ = ("request_id", "content")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    content: bytes
    def __init__(self, request_id: _Optional[str] = ..., content: _Optional[bytes] = ...) -> None: ...

class SubmitDepositoryMessageResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class SetClearingRulesRequest(_message.Message):
    __slots__ = ("request_id", "rules_json")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RULES_JSON_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    rules_json: str
    def __init__(self, request_id: _Optional[str] = ..., rules_json: _Optional[str] = ...) -> None: ...

class SetClearingRulesResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class RunSettlementRequest(_message.Message):
    __slots__ = ("request_id", "through_date")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    THROUGH_DATE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    through_date: str
    def __init__(self, request_id: _Optional[str] = ..., through_date: _Optional[str] = ...) -> None: ...

class RunSettlementResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class AdvanceBusinessDateRequest(_message.Message):
    __slots__ = ("request_id",)
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    def __init__(self, request_id: _Optional[str] = ...) -> None: ...

class AdvanceBusinessDateResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class BuyInRequest(_message.Message):
    __slots__ = ("request_id", "obligation_id", "seller", "price")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    OBLIGATION_ID_FIELD_NUMBER: _ClassVar[int]
    SELLER_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    obligation_id: int
    seller: str
    price: str
    def __init__(self, request_id: _Optional[str] = ..., obligation_id: _Optional[int] = ..., seller: _Optional[str] = ..., price: _Optional[str] = ...) -> None: ...

class BuyInResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class CompensateFailRequest(_message.Message):
    __slots__ = ("request_id", "obligation_id", "price")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    OBLIGATION_ID_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    obligation_id: int
    price: str
    def __init__(self, request_id: _Optional[str] = ..., obligation_id: _Optional[int] = ..., price: _Optional[str] = ...) -> None: ...

class CompensateFailResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class PostCollateralRequest(_message.Message):
    __slots__ = ("request_id", "member", "currency", "amount", "purpose")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    currency: str
    amount: str
    purpose: str
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., currency: _Optional[str] = ..., amount: _Optional[str] = ..., purpose: _Optional[str] = ...) -> None: ...

class PostCollateralResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class DeclareDefaultRequest(_message.Message):
    __slots__ = ("request_id", "member", "successor", "prices", "rates")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    PRICES_FIELD_NUMBER: _ClassVar[int]
    RATES_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    successor: str
    prices: _containers.RepeatedScalarFieldContainer[str]
    rates: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., successor: _Optional[str] = ..., prices: _Optional[_Iterable[str]] = ..., rates: _Optional[_Iterable[str]] = ...) -> None: ...

class ClearingDefault(_message.Message):
    __slots__ = ("request_id", "member", "successor", "prices", "rates", "check")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    PRICES_FIELD_NUMBER: _ClassVar[int]
    RATES_FIELD_NUMBER: _ClassVar[int]
    CHECK_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    successor: str
    prices: _containers.RepeatedScalarFieldContainer[str]
    rates: _containers.RepeatedScalarFieldContainer[str]
    check: ClearingDefaultCheck
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., successor: _Optional[str] = ..., prices: _Optional[_Iterable[str]] = ..., rates: _Optional[_Iterable[str]] = ..., check: _Optional[_Union[ClearingDefaultCheck, _Mapping]] = ...) -> None: ...

class ClearingDefaultCheck(_message.Message):
    __slots__ = ("investor_accounts", "margins")
    class MarginsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: str
        def __init__(self, key: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...
    INVESTOR_ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    MARGINS_FIELD_NUMBER: _ClassVar[int]
    investor_accounts: _containers.RepeatedScalarFieldContainer[int]
    margins: _containers.ScalarMap[int, str]
    def __init__(self, investor_accounts: _Optional[_Iterable[int]] = ..., margins: _Optional[_Mapping[int, str]] = ...) -> None: ...

class PreviewDefaultRequest(_message.Message):
    __slots__ = ("member", "successor", "prices", "rates")
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    PRICES_FIELD_NUMBER: _ClassVar[int]
    RATES_FIELD_NUMBER: _ClassVar[int]
    member: str
    successor: str
    prices: _containers.RepeatedScalarFieldContainer[str]
    rates: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, member: _Optional[str] = ..., successor: _Optional[str] = ..., prices: _Optional[_Iterable[str]] = ..., rates: _Optional[_Iterable[str]] = ...) -> None: ...

class PreviewDefaultResponse(_message.Message):
    __slots__ = ("shares", "prices", "impact", "shortfall", "notes", "customers", "customer_count", "summary")
    class CustomersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    SHARES_FIELD_NUMBER: _ClassVar[int]
    PRICES_FIELD_NUMBER: _ClassVar[int]
    IMPACT_FIELD_NUMBER: _ClassVar[int]
    SHORTFALL_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    CUSTOMERS_FIELD_NUMBER: _ClassVar[int]
    CUSTOMER_COUNT_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    shares: _containers.RepeatedCompositeFieldContainer[DefaultShare]
    prices: _containers.RepeatedScalarFieldContainer[str]
    impact: str
    shortfall: str
    notes: _containers.RepeatedScalarFieldContainer[str]
    customers: _containers.ScalarMap[str, str]
    customer_count: int
    summary: str
    def __init__(self, shares: _Optional[_Iterable[_Union[DefaultShare, _Mapping]]] = ..., prices: _Optional[_Iterable[str]] = ..., impact: _Optional[str] = ..., shortfall: _Optional[str] = ..., notes: _Optional[_Iterable[str]] = ..., customers: _Optional[_Mapping[str, str]] = ..., customer_count: _Optional[int] = ..., summary: _Optional[str] = ...) -> None: ...

class DefaultShare(_message.Message):
    __slots__ = ("layer", "party", "currency", "amount", "defaulter")
    LAYER_FIELD_NUMBER: _ClassVar[int]
    PARTY_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    DEFAULTER_FIELD_NUMBER: _ClassVar[int]
    layer: str
    party: str
    currency: str
    amount: str
    defaulter: str
    def __init__(self, layer: _Optional[str] = ..., party: _Optional[str] = ..., currency: _Optional[str] = ..., amount: _Optional[str] = ..., defaulter: _Optional[str] = ...) -> None: ...

class DeclareDefaultResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class AnnounceCorporateActionRequest(_message.Message):
    __slots__ = ("request_id", "action")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    action: CorporateAction
    def __init__(self, request_id: _Optional[str] = ..., action: _Optional[_Union[CorporateAction, _Mapping]] = ...) -> None: ...

class AnnounceCorporateActionResponse(_message.Message):
    __slots__ = ("summary", "warning")
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    summary: str
    warning: str
    def __init__(self, summary: _Optional[str] = ..., warning: _Optional[str] = ...) -> None: ...

class CancelCorporateActionRequest(_message.Message):
    __slots__ = ("request_id", "action_id")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_ID_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    action_id: int
    def __init__(self, request_id: _Optional[str] = ..., action_id: _Optional[int] = ...) -> None: ...

class CancelCorporateActionResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class SetFinalPriceRequest(_message.Message):
    __slots__ = ("request_id", "symbol", "price")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    symbol: str
    price: str
    def __init__(self, request_id: _Optional[str] = ..., symbol: _Optional[str] = ..., price: _Optional[str] = ...) -> None: ...

class SetFinalPriceResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class ExerciseOptionRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "symbol", "qty", "abandon")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    QTY_FIELD_NUMBER: _ClassVar[int]
    ABANDON_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    symbol: str
    qty: str
    abandon: bool
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., symbol: _Optional[str] = ..., qty: _Optional[str] = ..., abandon: _Optional[bool] = ...) -> None: ...

class ExerciseOptionResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class SelectTaxLotsRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "method", "trade_id", "lot_ids")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    TRADE_ID_FIELD_NUMBER: _ClassVar[int]
    LOT_IDS_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    method: str
    trade_id: int
    lot_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., method: _Optional[str] = ..., trade_id: _Optional[int] = ..., lot_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class SelectTaxLotsResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class SetReportingCurrencyRequest(_message.Message):
    __slots__ = ("request_id", "member", "account", "currency")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    member: str
    account: str
    currency: str
    def __init__(self, request_id: _Optional[str] = ..., member: _Optional[str] = ..., account: _Optional[str] = ..., currency: _Optional[str] = ...) -> None: ...

class SetReportingCurrencyResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class RetryClearingCommandsRequest(_message.Message):
    __slots__ = ("request_id", "discard")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DISCARD_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    discard: bool
    def __init__(self, request_id: _Optional[str] = ..., discard: _Optional[bool] = ...) -> None: ...

class RetryClearingCommandsResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class PreviewClearingPriceRequest(_message.Message):
    __slots__ = ("symbol", "obligation_id", "price")
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    OBLIGATION_ID_FIELD_NUMBER: _ClassVar[int]
    PRICE_FIELD_NUMBER: _ClassVar[int]
    symbol: str
    obligation_id: int
    price: str
    def __init__(self, symbol: _Optional[str] = ..., obligation_id: _Optional[int] = ..., price: _Optional[str] = ...) -> None: ...

class PreviewClearingPriceResponse(_message.Message):
    __slots__ = ("impact", "edition")
    IMPACT_FIELD_NUMBER: _ClassVar[int]
    EDITION_FIELD_NUMBER: _ClassVar[int]
    impact: str
    edition: str
    def __init__(self, impact: _Optional[str] = ..., edition: _Optional[str] = ...) -> None: ...
