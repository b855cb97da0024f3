"""Events: facts out of the engine. Every consumer is a function of these alone (RULEBOOK R11.3).

An event about an order carries the whole `OrderState`, so a gateway can write an execution report
from one event without any memory of its own. The numbers of the kinds are frozen.

Order of the events of one command (R11.1): acknowledgement or reject; trades in execution order
and the STP cancels between them where they happen; what remains (canceled, expired); then
`LevelChanged`, `BboChanged`, `PhaseChanged`.
"""

from __future__ import annotations

from enum import IntEnum

import msgspec

from exchange.model.market.auction_event import (
    AuctionExtended,
    BreakerTripped,
    ClosingPrice,
    DayEndsChanged,
    IndexChanged,
    Indicative,
    ScheduleChanged,
    TradingRulesChanged,
    Uncrossed,
    VolatilityInterrupted,
)
from exchange.model.market.corporate_action import (
    InstrumentSplit,
    LastPriceAdjusted,
    OptionExercised,
    PositionLimitAdjusted,
)
from exchange.model.market.dark import DarkEvent
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.market.matching_rules import IpoChanged, MatchingRulesChanged, PriceBandChanged
from exchange.model.market.runaway import RunawayAlert, RunawayLimitsChanged
from exchange.model.money.margin import LiquidationOrdered, MarginTermsChanged, MarkChanged
from exchange.model.money.perpetual import PerpetualEvent
from exchange.model.money.risk_event import RiskEvent
from exchange.model.money.transfer import ObligationChanged, WithdrawalHoldChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.model.orders.order_state import OrderState as OrderState  # noqa: PLC0414 - told on here
from exchange.model.orders.quote_protection import QuoteProtectionChanged
from exchange.model.orders.retirement import RetirementEvent
from exchange.model.orders.terms import OrderTerms
from exchange.model.store.histories import HistoryStarted
from exchange.model.store.record_store import RecordChanged
from exchange.model.versions.rules_version import RulesActivated


class EventKind(IntEnum):
    """The type numbers of the engine's events."""

    ACCEPTED = 1
    REJECTED = 2
    TRADE = 3
    CANCELED = 4
    REPLACED = 5
    EXPIRED = 6
    RESTATED = 7
    TRIGGERED = 8
    CANCEL_REJECTED = 9
    REPEATED = 10
    MASS_CANCELED = 11
    TERMS_CHANGED = 12
    INSTRUMENT_SPLIT = 13

    MEMBERSHIP_RECORDED = 14

    LEVEL_CHANGED = 20
    BBO_CHANGED = 21
    PHASE_CHANGED = 22

    INSTRUMENT_CHANGED = 30
    MEMBER_CHANGED = 31
    ACCOUNT_CHANGED = 32
    KILL_SWITCH_CHANGED = 33
    SESSION_CHANGED = 34
    TRADING_DAY_CHANGED = 35
    ADMIN_ACCEPTED = 36
    ADMIN_REJECTED = 37
    EPOCH_CHANGED = 38
    COMMAND_IGNORED = 39

    INDICATIVE = 40
    AUCTION_EXTENDED = 41
    UNCROSSED = 42
    VOLATILITY_INTERRUPTED = 43
    BREAKER_TRIPPED = 44
    TRADING_RULES_CHANGED = 45
    SCHEDULE_CHANGED = 46
    DAY_ENDS_CHANGED = 47
    INDEX_CHANGED = 48
    CLOSING_PRICE = 49
    ACCOUNT_LIMITS_CHANGED = 50
    MEMBER_LIMITS_CHANGED = 51
    FEE_SCHEDULE_CHANGED = 52
    RISK_REFERENCE_CHANGED = 53
    RESTRICTION_CHANGED = 54
    CASH_ADJUSTED = 55
    POSITION_ADJUSTED = 56
    TRADE_FEES = 57
    TRADE_BUSTED = 58
    TRADE_CORRECTED = 59
    VARIATION_SETTLED = 60
    MARGIN_CALL = 61
    EMERGENCY_CLOSED = 62
    DARK_RULES_CHANGED = 70
    DARK_INDICATION = 71
    DARK_CROSSED = 72

    RECORD_CHANGED = 100
    WITHDRAWAL_HOLD_CHANGED = 101
    QUOTE_PROTECTION_CHANGED = 102

    MARGIN_TERMS_CHANGED = 110
    MARK_CHANGED = 111
    OBLIGATION_CHANGED = 112
    OPTION_EXERCISED = 113
    LIQUIDATION_ORDERED = 114
    MATCHING_RULES_CHANGED = 115
    PRICE_BAND_CHANGED = 116
    IPO_CHANGED = 117
    RUNAWAY_LIMITS_CHANGED = 118
    RUNAWAY_ALERT = 119
    POSITION_LIMIT_ADJUSTED = 120
    LAST_PRICE_ADJUSTED = 121
    HISTORY_STARTED = 122
    PERPETUAL_CHANGED = 123
    LEVERAGE_CHANGED = 124
    MARGIN_MOVED = 125
    FUNDING_FIXED = 126
    MARGIN_WARNING = 127
    VALUATION_CHANGED = 128
    POSITION_SIDE_CHANGED = 129

    RULES_ACTIVATED = 90
    ID_WINDOW_CHANGED = 91
    RETIRED_RETRY = 92
    TRADES_RETIRED = 93
    REQUEUED = 99


class Accepted(msgspec.Struct, frozen=True, gc=False):
    """Event: an order was accepted. `order` is as entered, before any trade."""

    order: OrderState


class Rejected(msgspec.Struct, frozen=True, gc=False):
    """Event: the order was rejected; nothing changed but the memory of its cl_ord_id.

    From rules version 10, `detail` gives the figures behind a rejection for funds or margin.
    """

    reason: int
    order: OrderState
    detail: str = ""


class Trade(msgspec.Struct, frozen=True, gc=False):
    """Event: one execution: at the resting order's price (R4.2), or at the uncross price (R6.3).

    `aggressor` is the incoming side; 0 in an auction, and where two dark orders already rested.
    From rules version 9 on it repeats the fees of its `TradeFees`, for execution reports.
    """

    trade_id: int
    instrument_id: int
    price: int
    qty: int
    aggressor: int
    buy: OrderState
    sell: OrderState
    buy_fee: int = 0
    sell_fee: int = 0
    currency: str = ""


class Canceled(msgspec.Struct, frozen=True, gc=False):
    """Event: an order was canceled; `canceled_qty` is what was open.

    `request_cl_ord_id` is the cancel request's id, "" where nobody of the member asked.
    """

    reason: int
    canceled_qty: int
    order: OrderState
    request_cl_ord_id: str


class Replaced(msgspec.Struct, frozen=True, gc=False):
    """Event: an order was replaced: it has new terms and a new cl_ord_id.

    `kept_priority` is 1 if its place in the queue stayed.
    """

    kept_priority: int
    order: OrderState
    orig_cl_ord_id: str


class Expired(msgspec.Struct, frozen=True, gc=False):
    """Event: an order expired at the end of the day or its GTD time; `expired_qty` was open."""

    reason: int
    expired_qty: int
    order: OrderState


class Restated(msgspec.Struct, frozen=True, gc=False):
    """Event: the venue itself changed an order; `order` shows how it is now.

    `reason` (CancelReason) says why: STP decrement, peg repriced, post-only repriced, reduce-only
    quantity lowered. The next tranche of an iceberg is no restatement: book events show it (R4.5).
    """

    reason: int
    order: OrderState


class Requeued(msgspec.Struct, frozen=True, gc=False):
    """Event: an order lost its queue position with unchanged terms; for order-by-order feeds.

    `is_parked` 1 = it now waits beside the book (R2, R3.2). `shown_qty` is what an
    iceberg from another shard has left of its tranche; 0 = a full tranche.
    """

    instrument_id: int
    order_id: int
    is_parked: int
    shown_qty: int = 0


class Triggered(msgspec.Struct, frozen=True, gc=False):
    """Event: a stop was triggered (R4.7) by a trade at `trigger_price`.

    It acts as incoming order now.
    """

    trigger_price: int
    order: OrderState


class TermsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an order's special terms, such as its stop price, were set or have changed.

    It comes right after Accepted and Replaced of an order that has any, and when it trails.
    """

    order: OrderState
    terms: OrderTerms


class CancelRejected(msgspec.Struct, frozen=True, gc=False):
    """Event: FIX OrderCancelReject (9), for cancel (`is_replace` 0) and replace (1).

    `ord_status` and `order_id` are those of the order where it is known, else 0. `detail` is as in
    `Rejected`. `id_scope` and `account_id` are those of the request.
    """

    reason: int
    is_replace: int
    ord_status: int
    member_id: int
    instrument_id: int
    order_id: int
    cl_ord_id: str
    orig_cl_ord_id: str
    detail: str = ""
    id_scope: int = 0
    account_id: int = 0


class Repeated(msgspec.Struct, frozen=True, gc=False):
    """Event: a duplicate command arrived.

    This is its original outcome, and nothing changed (R10.1).

    `outcome` is the EventKind of the original acknowledgement (ACCEPTED, REJECTED, CANCELED,
    REPLACED, CANCEL_REJECTED, MASS_CANCELED), `reason` its reject or cancel reason. `order` is the
    order as it is *now*; where none is known only member and cl_ord_id are filled.
    """

    outcome: int
    reason: int
    order: OrderState
    cl_ord_id: str
    orig_cl_ord_id: str


class MassCanceled(msgspec.Struct, frozen=True, gc=False):
    """Event: FIX OrderMassCancelReport (r); the `canceled_count` Canceled events follow."""

    member_id: int
    account_id: int
    instrument_id: int
    side: int
    canceled_count: int
    cl_ord_id: str
    id_scope: int = 0


class LevelChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a price level's displayed quantity and order count changed; 0, 0 = it is gone."""

    instrument_id: int
    side: int
    price: int
    qty: int
    order_count: int


class BboChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: best bid and offer after the command; a quantity of 0 = that side is empty."""

    instrument_id: int
    bid_price: int
    bid_qty: int
    ask_price: int
    ask_qty: int


class PhaseChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument entered the trading phase `phase`."""

    instrument_id: int
    phase: int
    previous: int
    operator: str
    reason: str


class InstrumentChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's reference data changed; `created` 1 = it is new."""

    created: int
    instrument: Instrument


class MemberChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a member was created or updated."""

    created: int
    member: Member


class AccountChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an account was created or updated."""

    created: int
    account: Account


class KillSwitchChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a kill switch was engaged (1) or released (0)."""

    scope: int
    target_id: int
    engaged: int
    operator: str
    reason: str


class SessionChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a client session was opened (1) or closed (0)."""

    session_id: int
    member_id: int
    is_open: int
    cancel_on_disconnect: int
    reason: str


class TradingDayChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a new trading day began.

    Used cl_ord_ids are free again, but for the latest (R10.1).
    """

    trading_day: int


class AdminAccepted(msgspec.Struct, frozen=True, gc=False):
    """Event: acknowledges an admin command; its effects follow.

    `repeated` 1 = the request_id was known and nothing happened now (R10.1). `target_id` is the id
    of the thing created or changed, 0 where there is none.
    """

    command_kind: int
    repeated: int
    target_id: int
    request_id: str
    operator: str


class AdminRejected(msgspec.Struct, frozen=True, gc=False):
    """Event: the admin command was refused; `detail` names the field or object at fault."""

    command_kind: int
    repeated: int
    reason: int
    request_id: str
    operator: str
    detail: str


class EpochChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a new primary began its epoch at this log entry."""

    epoch: int
    node: str


class MembershipRecorded(msgspec.Struct, frozen=True, gc=False):
    """Event: the cluster's primary or in-sync set changed (`RecordMembership`)."""

    version: int
    generation: int
    epoch: int
    primary: str
    on_single_copy: str
    in_sync: str
    what: str


class CommandIgnored(msgspec.Struct, frozen=True, gc=False):
    """Event: a command record could not be decoded. It has no other effect."""

    kind: int
    detail: str


Event = (
    Accepted
    | Rejected
    | Trade
    | Canceled
    | Replaced
    | Expired
    | Restated
    | Requeued
    | Triggered
    | TermsChanged
    | CancelRejected
    | Repeated
    | MassCanceled
    | LevelChanged
    | BboChanged
    | PhaseChanged
    | InstrumentChanged
    | MemberChanged
    | AccountChanged
    | KillSwitchChanged
    | SessionChanged
    | TradingDayChanged
    | AdminAccepted
    | AdminRejected
    | EpochChanged
    | MembershipRecorded
    | CommandIgnored
    | RulesActivated
    | RetirementEvent
    | InstrumentSplit
    | Indicative
    | AuctionExtended
    | Uncrossed
    | VolatilityInterrupted
    | BreakerTripped
    | TradingRulesChanged
    | ScheduleChanged
    | DayEndsChanged
    | IndexChanged
    | ClosingPrice
    | RiskEvent
    | DarkEvent
    | RecordChanged
    | WithdrawalHoldChanged
    | QuoteProtectionChanged
    | MarginTermsChanged
    | MarkChanged
    | ObligationChanged
    | OptionExercised
    | LiquidationOrdered
    | MatchingRulesChanged
    | PriceBandChanged
    | IpoChanged
    | ValuationChanged
    | RunawayLimitsChanged
    | RunawayAlert
    | PositionLimitAdjusted
    | LastPriceAdjusted
    | HistoryStarted
    | PerpetualEvent
)
