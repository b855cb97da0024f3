from exchange.api.v1 import options_pb2 as _options_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HouseBalance(_message.Message):
    __slots__ = ("name", "asset", "section", "amount")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    SECTION_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    name: str
    asset: str
    section: str
    amount: str
    def __init__(self, name: _Optional[str] = ..., asset: _Optional[str] = ..., section: _Optional[str] = ..., amount: _Optional[str] = ...) -> None: ...

class ListHouseAccountsRequest(_message.Message):
    __slots__ = ("asset", "date")
    ASSET_FIELD_NUMBER: _ClassVar[int]
    DATE_FIELD_NUMBER: _ClassVar[int]
    asset: str
    date: str
    def __init__(self, asset: _Optional[str] = ..., date: _Optional[str] = ...) -> None: ...

class ListHouseAccountsResponse(_message.Message):
    __slots__ = ("balances", "losses")
    BALANCES_FIELD_NUMBER: _ClassVar[int]
    LOSSES_FIELD_NUMBER: _ClassVar[int]
    balances: _containers.RepeatedCompositeFieldContainer[HouseBalance]
    losses: _containers.RepeatedCompositeFieldContainer[HouseBalance]
    def __init__(self, balances: _Optional[_Iterable[_Union[HouseBalance, _Mapping]]] = ..., losses: _Optional[_Iterable[_Union[HouseBalance, _Mapping]]] = ...) -> None: ...

class GetBalanceSheetRequest(_message.Message):
    __slots__ = ("asset", "date", "start_date")
    ASSET_FIELD_NUMBER: _ClassVar[int]
    DATE_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    asset: str
    date: str
    start_date: str
    def __init__(self, asset: _Optional[str] = ..., date: _Optional[str] = ..., start_date: _Optional[str] = ...) -> None: ...

class AssetSheet(_message.Message):
    __slots__ = ("asset", "lines", "assets", "liabilities", "equity", "customers", "income", "net_income", "shortfall", "spare")
    ASSET_FIELD_NUMBER: _ClassVar[int]
    LINES_FIELD_NUMBER: _ClassVar[int]
    ASSETS_FIELD_NUMBER: _ClassVar[int]
    LIABILITIES_FIELD_NUMBER: _ClassVar[int]
    EQUITY_FIELD_NUMBER: _ClassVar[int]
    CUSTOMERS_FIELD_NUMBER: _ClassVar[int]
    INCOME_FIELD_NUMBER: _ClassVar[int]
    NET_INCOME_FIELD_NUMBER: _ClassVar[int]
    SHORTFALL_FIELD_NUMBER: _ClassVar[int]
    SPARE_FIELD_NUMBER: _ClassVar[int]
    asset: str
    lines: _containers.RepeatedCompositeFieldContainer[HouseBalance]
    assets: str
    liabilities: str
    equity: str
    customers: str
    income: _containers.RepeatedCompositeFieldContainer[HouseBalance]
    net_income: str
    shortfall: str
    spare: str
    def __init__(self, asset: _Optional[str] = ..., lines: _Optional[_Iterable[_Union[HouseBalance, _Mapping]]] = ..., assets: _Optional[str] = ..., liabilities: _Optional[str] = ..., equity: _Optional[str] = ..., customers: _Optional[str] = ..., income: _Optional[_Iterable[_Union[HouseBalance, _Mapping]]] = ..., net_income: _Optional[str] = ..., shortfall: _Optional[str] = ..., spare: _Optional[str] = ...) -> None: ...

class GetBalanceSheetResponse(_message.Message):
    __slots__ = ("date", "closed", "start_date", "sheets")
    DATE_FIELD_NUMBER: _ClassVar[int]
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    SHEETS_FIELD_NUMBER: _ClassVar[int]
    date: str
    closed: bool
    start_date: str
    sheets: _containers.RepeatedCompositeFieldContainer[AssetSheet]
    def __init__(self, date: _Optional[str] = ..., closed: _Optional[bool] = ..., start_date: _Optional[str] = ..., sheets: _Optional[_Iterable[_Union[AssetSheet, _Mapping]]] = ...) -> None: ...

class ListJournalLinesRequest(_message.Message):
    __slots__ = ("asset", "start_date", "end_date", "page_size", "page_token")
    ASSET_FIELD_NUMBER: _ClassVar[int]
    START_DATE_FIELD_NUMBER: _ClassVar[int]
    END_DATE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    asset: str
    start_date: str
    end_date: str
    page_size: int
    page_token: str
    def __init__(self, asset: _Optional[str] = ..., start_date: _Optional[str] = ..., end_date: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class JournalLine(_message.Message):
    __slots__ = ("date", "entry", "kind", "reference", "name", "asset", "debit", "credit")
    DATE_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REFERENCE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    DEBIT_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    date: str
    entry: int
    kind: str
    reference: str
    name: str
    asset: str
    debit: str
    credit: str
    def __init__(self, date: _Optional[str] = ..., entry: _Optional[int] = ..., kind: _Optional[str] = ..., reference: _Optional[str] = ..., name: _Optional[str] = ..., asset: _Optional[str] = ..., debit: _Optional[str] = ..., credit: _Optional[str] = ...) -> None: ...

class ListJournalLinesResponse(_message.Message):
    __slots__ = ("lines", "next_page_token")
    LINES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    lines: _containers.RepeatedCompositeFieldContainer[JournalLine]
    next_page_token: str
    def __init__(self, lines: _Optional[_Iterable[_Union[JournalLine, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class MoveHouseFundsRequest(_message.Message):
    __slots__ = ("request_id", "source", "target", "asset", "amount", "reason", "to_shard")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    ASSET_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TO_SHARD_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    source: str
    target: str
    asset: str
    amount: str
    reason: str
    to_shard: str
    def __init__(self, request_id: _Optional[str] = ..., source: _Optional[str] = ..., target: _Optional[str] = ..., asset: _Optional[str] = ..., amount: _Optional[str] = ..., reason: _Optional[str] = ..., to_shard: _Optional[str] = ...) -> None: ...

class MoveHouseFundsResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...

class SetOwnAccountRequest(_message.Message):
    __slots__ = ("request_id", "owner", "remove")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    owner: str
    remove: bool
    def __init__(self, request_id: _Optional[str] = ..., owner: _Optional[str] = ..., remove: _Optional[bool] = ...) -> None: ...

class SetOwnAccountResponse(_message.Message):
    __slots__ = ("summary",)
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    summary: str
    def __init__(self, summary: _Optional[str] = ...) -> None: ...
