"""Turn events into double-entry transactions: which accounts an event moves, and by how much.

Pure functions of one event and the terms of its instruments. Each side of a trade is booked from
its own order, so an event whose two sides do not fit each other does not sum to zero.

| event             | postings                                                                     |
|-------------------|------------------------------------------------------------------------------|
| Trade             | securities to the buyer from the seller; the notional back (futures: none)   |
| TradeFees         | from both sides to FEES; rebates the other way                               |
| TradeBusted       | the trade and its fees, taken back                                           |
| TradeCorrected    | the former trade and fees taken back, those of now booked                    |
| VariationSettled  | to the account from CLEARING                                                 |
| CashAdjusted      | to the account from BANK; in a fee conversion (R13.5) from FEES              |
| PositionAdjusted  | to the account from DEPOSITORY                                               |
"""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from typing import NamedTuple

from exchange.ledger.accounts import LedgerAccountKind, Posting, Unit, money, security
from exchange.model.enums import AssetClass
from exchange.model.event import Event, OrderState, Trade
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import PaymentCause
from exchange.model.money.risk import FEE_OPERATOR
from exchange.model.money.risk_event import (
    CashAdjusted,
    PositionAdjusted,
    TradeBusted,
    TradeCorrected,
    TradeFees,
    VariationSettled,
)


class EntryKind(IntEnum):
    """The cause of a ledger transaction, such as a trade, fees or a bust."""

    TRADE = 1
    FEES = 2
    BUST = 3
    CORRECTION = 4
    VARIATION = 5
    CASH = 6
    DELIVERY = 7


class BookingTerms(NamedTuple):
    """An instrument's terms that turn a price and a quantity into money in the ledger.

    `scale` is cash units per price unit and base unit.
    """

    currency: str
    scale: int
    is_future: bool
    base_asset: str = ""
    base_scale: int = 1
    converted_at_trade_id: int = 0


TermsOf = Callable[[int], BookingTerms]
"""The terms of an instrument by its id."""


class Transaction(NamedTuple):
    """The double-entry postings of one event.

    `trade_id` is 0 where no trade is meant, and `reason` is an operator's.
    """

    kind: EntryKind
    trade_id: int
    reason: str
    postings: tuple[Posting, ...]

    def imbalances(self) -> dict[Unit, int]:
        """Units that do not sum to zero, and their sums; empty for what double entry is."""
        sums: dict[Unit, int] = {}
        for account, amount in self.postings:
            unit = account.unit
            sums[unit] = sums.get(unit, 0) + amount
        if not any(sums.values()):
            return {}
        return {unit: amount for unit, amount in sums.items() if amount}


def terms_of(instrument: Instrument) -> BookingTerms:
    """The terms that the ledger needs of an instrument."""
    return BookingTerms(
        instrument.currency,
        instrument.cash_scale,
        instrument.asset_class == AssetClass.FUTURE,
        instrument.base_asset,
        instrument.base_scale,
        instrument.converted_at_trade_id,
    )


def transaction_of(event: Event, terms: TermsOf) -> Transaction | None:
    """The transaction of an event; None for an event that moves nothing."""
    match event:
        case Trade(trade_id=trade_id, price=price, qty=qty):
            sides = _sides(event, price, qty, terms)
            return Transaction(EntryKind.TRADE, trade_id, "", sides)
        case TradeFees(trade_id=trade_id):
            accounts = (event.buy_account_id, event.sell_account_id)
            fees = _fees(accounts, (event.buy_fee, event.sell_fee), event.currency)
            return Transaction(EntryKind.FEES, trade_id, "", fees)
        case TradeBusted():
            return _bust(event, terms)
        case TradeCorrected():
            return _correction(event, terms)
        case VariationSettled(account_id=account_id, amount=amount, currency=currency):
            paid = (
                money(LedgerAccountKind.MEMBER, currency, amount, account_id),
                money(LedgerAccountKind.CLEARING, currency, -amount),
            )
            cause = PaymentCause(event.cause).name.lower().replace("_", " ") if event.cause else ""
            return Transaction(EntryKind.VARIATION, 0, cause, paid)
        case CashAdjusted(account_id=account_id, amount=amount, currency=currency):
            source = (
                LedgerAccountKind.FEES if event.operator == FEE_OPERATOR else LedgerAccountKind.BANK
            )
            moved = (
                money(LedgerAccountKind.MEMBER, currency, amount, account_id),
                money(source, currency, -amount),
            )
            return Transaction(EntryKind.CASH, 0, event.reason, moved)
        case PositionAdjusted(account_id=account_id, instrument_id=number, qty=qty):
            moved = (
                security(LedgerAccountKind.MEMBER, number, qty, account_id),
                security(LedgerAccountKind.DEPOSITORY, number, -qty),
            )
            return Transaction(EntryKind.DELIVERY, 0, event.reason, moved)
        case _:
            return None


def _bust(event: TradeBusted, terms: TermsOf) -> Transaction:
    accounts = (event.buy.account_id, event.sell.account_id)
    postings = (
        *_sides(event, event.price, -event.qty, terms),
        *_fees(accounts, (-event.buy_fee, -event.sell_fee), event.currency),
    )
    return Transaction(EntryKind.BUST, event.trade_id, event.reason, postings)


def _correction(event: TradeCorrected, terms: TermsOf) -> Transaction:
    accounts = (event.buy.account_id, event.sell.account_id)
    former = (-event.former_buy_fee, -event.former_sell_fee)
    postings = (
        *_sides(event, event.former_price, -event.former_qty, terms),
        *_fees(accounts, former, event.currency),
        *_sides(event, event.price, event.qty, terms),
        *_fees(accounts, (event.buy_fee, event.sell_fee), event.currency),
    )
    return Transaction(EntryKind.CORRECTION, event.trade_id, event.reason, postings)


def _sides(
    event: Trade | TradeBusted | TradeCorrected, price: int, qty: int, terms: TermsOf
) -> tuple[Posting, ...]:
    return (
        *_side(event.buy, event.trade_id, price, qty, terms),
        *_side(event.sell, event.trade_id, price, -qty, terms),
    )


def _side(
    order: OrderState, trade_id: int, price: int, qty: int, terms: TermsOf
) -> tuple[Posting, ...]:
    """What one side gets (`qty` > 0) or gives, by its own order."""
    currency, scale, is_future, base_asset, base_scale, converted_at = terms(order.instrument_id)
    if base_asset and trade_id > converted_at:
        got = money(LedgerAccountKind.MEMBER, base_asset, qty * base_scale, order.account_id)
    else:
        got = security(LedgerAccountKind.MEMBER, order.instrument_id, qty, order.account_id)
    if is_future:
        return (got,)
    return got, money(LedgerAccountKind.MEMBER, currency, -price * qty * scale, order.account_id)


def _fees(accounts: tuple[int, int], fees: tuple[int, int], currency: str) -> tuple[Posting, ...]:
    if not any(fees):
        return ()
    return (
        money(LedgerAccountKind.MEMBER, currency, -fees[0], accounts[0]),
        money(LedgerAccountKind.MEMBER, currency, -fees[1], accounts[1]),
        money(LedgerAccountKind.FEES, currency, fees[0] + fees[1]),
    )
