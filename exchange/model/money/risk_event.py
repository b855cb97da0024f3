"""Events of risk, money and corrections (RULEBOOK R8, R9.3, R9.4).

Frozen values beside `exchange.model.event`, where the numbers of the kinds stand. Amounts are in
cash units (1e-18 of the currency); a signed amount is from the account's point of view: what it
gets is positive. Cash follows from events alone: a Trade moves its notional from buyer to seller
(futures excepted, see `VariationSettled`), everything else that moves money is one of these.
"""

from __future__ import annotations

import msgspec

from exchange.model.money.risk import (
    AccountLimits,
    FeeSchedule,
    MemberLimits,
    Restriction,
    RiskReference,
)
from exchange.model.orders.order_state import OrderState


class AccountLimitsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: the limits of an account as they are now."""

    limits: AccountLimits


class MemberLimitsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: order rates and fee tier of a member as they are now."""

    limits: MemberLimits


class FeeScheduleChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: fees of an instrument and tier as they are now."""

    schedule: FeeSchedule


class RiskReferenceChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's outside risk data, its average daily volume, has changed."""

    reference: RiskReference


class RestrictionChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a row came on (1) or left (0) the restricted list."""

    restricted: int
    restriction: Restriction
    operator: str
    reason: str


class CashAdjusted(msgspec.Struct, frozen=True, gc=False):
    """Event: cash was deposited or withdrawn. `balance` is the account's new balance."""

    account_id: int
    amount: int
    balance: int
    currency: str
    operator: str
    reason: str


class PositionAdjusted(msgspec.Struct, frozen=True, gc=False):
    """Event: securities were deposited or withdrawn, or a retired future ended.

    `position` is the account's new position.
    """

    account_id: int
    instrument_id: int
    qty: int
    price: int
    position: int
    operator: str
    reason: str


class TradeFees(msgspec.Struct, frozen=True, gc=False):
    """Event: fees of the trade just before, what each side pays to the venue.

    Negative = a rebate.
    """

    trade_id: int
    buy_account_id: int
    sell_account_id: int
    buy_fee: int
    sell_fee: int
    currency: str


class TradeBusted(msgspec.Struct, frozen=True, gc=False):
    """Event: a trade was cancelled, and its positions, cash and fees were reversed (R9.4).

    `buy` and `sell` are its orders as they are now. Their executed quantity and value follow the
    change if `revised` is 1, as it is from rules version 10.
    """

    trade_id: int
    instrument_id: int
    price: int
    qty: int
    buy_fee: int
    sell_fee: int
    buy: OrderState
    sell: OrderState
    currency: str
    operator: str
    reason: str
    revised: int = 0


class TradeCorrected(msgspec.Struct, frozen=True, gc=False):
    """Event: the trade now has `price` and `qty` and these fees instead of the former ones (R9.4).

    `buy`, `sell` and `revised` are as in `TradeBusted`.
    """

    trade_id: int
    instrument_id: int
    former_price: int
    former_qty: int
    price: int
    qty: int
    former_buy_fee: int
    former_sell_fee: int
    buy_fee: int
    sell_fee: int
    buy: OrderState
    sell: OrderState
    currency: str
    operator: str
    reason: str
    revised: int = 0


class VariationSettled(msgspec.Struct, frozen=True, gc=False):
    """Event: futures: an account's position was marked to `price`, and `amount` paid to it in cash.

    A future's trade moves no notional; its gain or loss is paid at the end of the trading day, and
    for what is closed at once. `qty` is the position marked, 0 for what a trade closed.
    A `PaymentCause` marks a perpetual's payment that is no P&L of the position, such as funding.
    """

    account_id: int
    instrument_id: int
    price: int
    qty: int
    amount: int
    currency: str
    cause: int = 0


class MarginCall(msgspec.Struct, frozen=True, gc=False):
    """Event: a margin account fell below maintenance, came back, or was liquidated (`status`).

    `equity` and `requirement` are as judged; `deadline_ts_ns` is when liquidation begins, 0 where
    there is none.
    """

    account_id: int
    status: int
    deadline_ts_ns: int
    equity: int
    requirement: int
    currency: str


class EmergencyClosed(msgspec.Struct, frozen=True, gc=False):
    """Event: last event of an emergency close; the state after it is what the dump holds (R9.3).

    `log_index` is the entry whose end the dump shows.
    """

    log_index: int
    canceled_count: int
    session_count: int
    operator: str
    reason: str


RiskEvent = (
    AccountLimitsChanged
    | MemberLimitsChanged
    | FeeScheduleChanged
    | RiskReferenceChanged
    | RestrictionChanged
    | CashAdjusted
    | PositionAdjusted
    | TradeFees
    | TradeBusted
    | TradeCorrected
    | VariationSettled
    | MarginCall
    | EmergencyClosed
)
