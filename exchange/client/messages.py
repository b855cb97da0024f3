"""The API's messages and their JSON form.

One place to import them from, and `as_dict`. The JSON form is proto-JSON with the field names of
the .proto files: 64-bit integers are strings, enums are their names, times are RFC 3339; fields
that are zero or empty are there too, so that a script finds what it looks for.
"""

from __future__ import annotations

from typing import Any

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message

from exchange.api.v1.admin_service_pb2 import Account, KillSwitch, KillTarget, Member, TradingRules
from exchange.api.v1.asset_service_pb2 import AmountOwed, TransferLeg
from exchange.api.v1.cluster_service_pb2 import (
    CompareDigestsResponse,
    CreateSnapshotResponse,
    Deposition,
    GetDigestResponse,
    GetDrStatusResponse,
    GetStatusResponse,
    NodeStatus,
    PromoteDrResponse,
    Register,
    TestDrResponse,
)
from exchange.api.v1.common_pb2 import Instrument, Order, ResponseHeader
from exchange.api.v1.dark_service_pb2 import (
    CrossingSession,
    DarkRules,
    GetDarkBookResponse,
    Indication,
    SubscribeIndicationsResponse,
)
from exchange.api.v1.ledger_service_pb2 import GetLedgerBalancesResponse, LedgerAmount, LedgerEntry
from exchange.api.v1.margin_service_pb2 import MarginTerms, Mark
from exchange.api.v1.market_data_service_pb2 import (
    OrderBook,
    PriceLevel,
    SubscribeTradingStatusResponse,
    Trade,
    TradingNotice,
    TradingStatus,
)
from exchange.api.v1.matching_service_pb2 import InstrumentMatching, MatchingRules, Valuation
from exchange.api.v1.order_service_pb2 import (
    CancelOrder,
    CommandFault,
    CommandResult,
    ExecutionReport,
    MassCancel,
    MassCancelReport,
    NewOrder,
    Position,
    ReplaceOrder,
)
from exchange.api.v1.perpetual_service_pb2 import (
    FundingRate,
    MarginTier,
    Perpetual,
    PerpetualIncome,
    PerpetualPosition,
    PerpetualTerms,
    PerpetualWallet,
)
from exchange.api.v1.record_service_pb2 import Record
from exchange.api.v1.risk_service_pb2 import (
    AccountLimits,
    Balance,
    FeeSchedule,
    GetRiskSettingsResponse,
    Holding,
    MemberLimits,
    Portfolio,
    Restriction,
    TradeParties,
)
from exchange.api.v1.runaway_service_pb2 import RiskNotice, RunawayLimits, RunawayStatus
from exchange.client.displayed import Displayed, restated

__all__ = [
    "Account",
    "AccountLimits",
    "AmountOwed",
    "Balance",
    "CancelOrder",
    "CommandFault",
    "CommandResult",
    "CompareDigestsResponse",
    "CreateSnapshotResponse",
    "CrossingSession",
    "DarkRules",
    "Deposition",
    "ExecutionReport",
    "FeeSchedule",
    "FundingRate",
    "GetDarkBookResponse",
    "GetDigestResponse",
    "GetDrStatusResponse",
    "GetLedgerBalancesResponse",
    "GetRiskSettingsResponse",
    "GetStatusResponse",
    "Holding",
    "Indication",
    "Instrument",
    "InstrumentMatching",
    "KillSwitch",
    "KillTarget",
    "LedgerAmount",
    "LedgerEntry",
    "MarginTerms",
    "MarginTier",
    "Mark",
    "MassCancel",
    "MassCancelReport",
    "MatchingRules",
    "Member",
    "MemberLimits",
    "Message",
    "NewOrder",
    "NodeStatus",
    "Order",
    "OrderBook",
    "Perpetual",
    "PerpetualIncome",
    "PerpetualPosition",
    "PerpetualTerms",
    "PerpetualWallet",
    "Portfolio",
    "Position",
    "PriceLevel",
    "PromoteDrResponse",
    "Record",
    "Register",
    "ReplaceOrder",
    "ResponseHeader",
    "Restriction",
    "RiskNotice",
    "RunawayLimits",
    "RunawayStatus",
    "SubscribeIndicationsResponse",
    "SubscribeTradingStatusResponse",
    "TestDrResponse",
    "Trade",
    "TradeParties",
    "TradingNotice",
    "TradingRules",
    "TradingStatus",
    "TransferLeg",
    "Valuation",
    "as_dict",
]


def as_dict(message: Message | Displayed) -> dict[str, Any]:
    """Convert a message to a proto-JSON dict, with .proto field names and default values."""
    if isinstance(message, Displayed):
        return dict(restated(message, as_dict(message.raw)))
    return MessageToDict(
        message, preserving_proto_field_name=True, always_print_fields_with_no_presence=True
    )
