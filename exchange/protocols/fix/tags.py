"""Names of the FIX tags that the gateway reads or names in errors."""

from __future__ import annotations

from enum import IntEnum

from exchange.model.orders.term_table import TERMS


class Tag(IntEnum):
    """FIX tag numbers under their standard names. Those from 5000 are user-defined."""

    Account = 1
    BeginSeqNo = 7
    ClOrdID = 11
    Currency = 15
    EndSeqNo = 16
    ExecInst = 18
    HandlInst = 21
    MsgSeqNum = 34
    MsgType = 35
    NewSeqNo = 36
    OrderID = 37
    OrderQty = 38
    OrdType = 40
    OrigClOrdID = 41
    PossDupFlag = 43
    Price = 44
    RefSeqNum = 45
    SenderCompID = 49
    SendingTime = 52
    Side = 54
    Symbol = 55
    TargetCompID = 56
    TimeInForce = 59
    TransactTime = 60
    EncryptMethod = 98
    StopPx = 99
    ExDestination = 100
    HeartBtInt = 108
    MinQty = 110
    MaxFloor = 111
    TestReqID = 112
    QuoteID = 117
    OrigSendingTime = 122
    ExpireTime = 126
    BidPx = 132
    OfferPx = 133
    BidSize = 134
    OfferSize = 135
    CashOrderQty = 152
    SecurityType = 167
    EffectiveTime = 168
    MaxShow = 210
    PegOffsetValue = 211
    MDReqID = 262
    SubscriptionRequestType = 263
    MarketDepth = 264
    MDUpdateType = 265
    QuoteCancelType = 298
    QuoteEntryID = 299
    QuoteSetID = 302
    SecurityReqID = 320
    SecurityStatusReqID = 324
    TradSesReqID = 335
    DiscretionInst = 388
    DiscretionOffsetValue = 389
    ExpireDate = 432
    OrderPercent = 516
    OrderCapacity = 528
    MassCancelRequestType = 530
    SecurityListRequestType = 559
    TradeRequestID = 568
    TradeRequestType = 569
    MassStatusReqID = 584
    MassStatusReqType = 585
    NextExpectedMsgSeqNum = 789
    PegOffsetType = 836
    TargetStrategy = 847
    DisplayMethod = 1084
    PegPriceType = 1094
    TriggerType = 1100
    TriggerAction = 1101
    TriggerPrice = 1102
    TriggerPriceType = 1107
    TriggerPriceDirection = 1109
    DefaultApplVerID = 1137
    DisplayQty = 1138
    SelfMatchPreventionID = 2362
    SelfMatchPreventionInstruction = 2964
    CancelOnDisconnect = 8013
    DropCopy = 9406
    PostOnlyReprice = 20001
    OcoClOrdID = 20002
    ParentClOrdID = 20003
    TriggerSource = 20004
    Leverage = 20005
    MarginMode = 20006
    PositionMode = 20010


TERM_TAGS = {term.fix: term for term in TERMS if term.fix}
NAMES = {tag: term.name.title().replace("_", "") for tag, term in TERM_TAGS.items()}
NAMES |= {tag.value: tag.name for tag in Tag}
"""These are accepted in every version of FIX."""

_ERROR_NAMES = NAMES | {
    22: "SecurityIDSource",
    47: "Rule80A",
    48: "SecurityID",
    53: "Quantity",
    62: "ValidUntilTime",
    63: "SettlType",
    64: "SettlDate",
    65: "SymbolSfx",
    78: "NoAllocs",
    114: "LocateReqd",
    120: "SettlCurrency",
    200: "MaturityMonthYear",
    201: "PutOrCall",
    202: "StrikePrice",
    205: "MaturityDay",
    206: "OptAttribute",
    207: "SecurityExchange",
    223: "CouponRate",
    231: "ContractMultiplier",
    311: "UnderlyingSymbol",
    321: "SecurityRequestType",
    336: "TradingSessionID",
    423: "PriceType",
    455: "SecurityAltID",
    460: "Product",
    461: "CFICode",
    537: "QuoteType",
    541: "MaturityDate",
    709: "PosTransType",
    710: "PosReqID",
    712: "PosMaintAction",
    724: "PosReqType",
    902: "CollAsgnID",
    903: "CollAsgnTransType",
    947: "StrikeCurrency",
    1194: "ExerciseStyle",
}


def named(tag: int) -> str:
    """A tag as error messages show it, for example `Price (44)`."""
    return f"{_ERROR_NAMES[tag]} ({tag})" if tag in _ERROR_NAMES else f"tag {tag}"
