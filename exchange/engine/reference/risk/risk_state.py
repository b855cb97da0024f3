"""The engine's risk state (R8): limits, cash, position costs, reservations and recent trades.

This module has the data and the mutations that keep it consistent. The rules are in the topic
folders beside it, and in `accounts/bust.py`.

- `cash` has each account's balance per currency, in cash units. Account 0 is the venue, which
  receives the fees. Zero balances are not stored. Every trade, fee and correction sums to zero, so
  the total over all accounts equals deposits less withdrawals (invariant I9 for money).
- `holdings` adds cost and P&L to the quantities in `State.positions`. A cost has the sign of its
  position, and `cost == sum of signed notionals + realised` holds exactly.
- `trades` has this trading day's trades, for busts and corrections (R9.4). `busted_qty`, the busted
  quantity of each order, is derived from them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from exchange.engine.reference.risk.order_checks.reservations import OrderReservations
from exchange.engine.risk_views import TradeStatus
from exchange.model.market.runaway import RunawayLimits
from exchange.model.money.risk import (
    AccountLimits,
    FeeSchedule,
    MemberLimits,
    Restriction,
)
from exchange.model.money.transfer import ObligationChanged
from exchange.model.orders.trade_record import TradeRecord

VENUE_ACCOUNT_ID = 0
"""The id of the venue's own account in `cash`. Members' accounts count from 1."""

DAY_TRADE_DAYS = 5
"""The number of trading days over which day trades count (R8.13)."""


class PositionCost(msgspec.Struct, gc=False):
    """The cost basis and realised P&L of one account's position in one instrument.

    Attributes:
        cost: the position at its average cost, in cash units, with the position's sign.
        realised: gains less losses on the closed quantity, in cash units, before fees.
        opened_qty: the signed part of the position that was opened today, in base units.
    """

    cost: int = 0
    realised: int = 0
    opened_qty: int = 0


class TokenBucket(msgspec.Struct, gc=False):
    """The token bucket of an order rate limit: `level` is its tokens times 1e9 at `ts_ns`."""

    level: int
    ts_ns: int


class OpenMarginCall(NamedTuple):
    """An open margin call on an account in one currency, and when its liquidation is due."""

    account_id: int
    currency: str
    deadline_ts_ns: int


class RunawayCounts(msgspec.Struct, gc=False):
    """Runaway limits of an account or member, with the activity in their current window (R9.5).

    Attributes:
        cash: the net cash flow of the window's trades, less the positions' value at its start.
        warned: a bit mask in which bit n says that `RunawayMeasure` n has had its warning.
    """

    limits: RunawayLimits
    window_end_ns: int = 0
    cash: int = 0
    notional: int = 0
    executions: int = 0
    rejections: int = 0
    warned: int = 0


class RunawayGuard(msgspec.Struct, gc=False):
    """The state of one set of runaway limits: its counters, and the positions behind its P&L.

    Attributes:
        held: signed quantities by instrument. Their value plus `counts.cash` is the window's P&L.
    """

    counts: RunawayCounts
    held: dict[int, int]


class RiskState:
    """The engine's risk state: limits, cash, position costs, reservations, trades and margin calls.

    Wherever order matters, readers sort the dicts first.
    """

    def __init__(self) -> None:
        self.stated_limits: dict[int, AccountLimits] = {}  # as the operator set them
        # `limits_in_force.py` derives the next three.
        self.account_limits: dict[int, AccountLimits] = {}  # the limits in force
        self.reduce_only_accounts: set[int] = set()  # the ids of reduce-only accounts (R9.6)
        self.shard_count = 1  # the number of shards that divide a limit between them (R8.15)
        self.member_limits: dict[int, MemberLimits] = {}
        self.fees: dict[tuple[int, int], FeeSchedule] = {}  # by instrument (0 = any) and tier
        self.adv_qty: dict[int, int] = {}  # the average daily volume, by instrument
        self.restrictions: set[Restriction] = set()
        self.cash: dict[int, dict[str, int]] = {}  # by account and currency
        self.holdings: dict[int, dict[int, PositionCost]] = {}  # by account and instrument
        self.exposures = OrderReservations()
        self.trades: dict[int, TradeRecord] = {}
        self.first_recent_trade_id = 1
        self.recalled: dict[int, TradeRecord] = {}  # retired trades that the node has sent back
        self.final_before: dict[int, int] = {}  # by instrument: retired trades below it are final
        self.busted_qty: dict[int, int] = {}  # by order
        self.paid_minimum: dict[int, int] = {}  # by order: until when its minimum commission counts
        self.member_buckets: dict[int, TokenBucket] = {}
        self.session_buckets: dict[int, TokenBucket] = {}
        self.account_buckets: dict[int, TokenBucket] = {}
        self.day_trades: dict[int, dict[int, int]] = {}  # counts by account and trading day
        self.calls: dict[
            tuple[int, str], OpenMarginCall
        ] = {}  # open margin calls, by account and currency
        self.margin_accounts: set[int] = set()
        self.sweep_ts_ns = 0  # when the margin sweep is due; 0 = it is not scheduled
        self.is_emergency = 0  # 1 from an emergency close until its kill switch is released (R9.3)
        # By account, and then by name and currency. A negative amount is payable.
        self.obligations: dict[int, dict[tuple[str, str], int]] = {}
        self.obligation_count = 0
        # Position limits that a split has converted, by account and instrument.
        self.position_limits: dict[int, dict[int, int]] = {}
        # The next two are by account and instrument.
        self.exercised: dict[tuple[int, int], int] = {}  # the last trade id before an exercise
        self.liquidated: dict[tuple[int, int], int] = {}  # the last trade id of a liquidation
        # The time of each recent mass cancel, by its filter and reason (`missed_cancels.py`).
        self.mass_cancels: dict[tuple[int, int, int, int, int], int] = {}
        # Runaway limits by kill switch scope and target id, and then by currency.
        self.guards: dict[tuple[int, int], dict[str, RunawayGuard]] = {}
        # The account and exposure change of the last rejection, from which its detail is written.
        self.refused: tuple[int, tuple[int, ...]] | None = None
        # The keys of `guards` whose counters the running command has changed.
        self.guards_touched: set[tuple[int, int]] = set()

    def stated(self, account_id: int) -> AccountLimits:
        """An account's limits as they were set, before inheritance and division among shards."""
        return self.stated_limits.get(account_id) or AccountLimits(account_id)

    def balance(self, account_id: int, currency: str) -> int:
        return self.cash.get(account_id, _NO_CASH).get(currency, 0)

    def add_cash(self, account_id: int, currency: str, amount: int) -> None:
        """Add a signed amount to a balance, and remove the balance if it becomes zero."""
        if not amount:
            return
        balances = self.cash.setdefault(account_id, {})
        new_balance = balances.get(currency, 0) + amount
        if new_balance:
            balances[currency] = new_balance
            return
        balances.pop(currency, None)
        if not balances:
            del self.cash[account_id]

    def put_obligation(self, row: ObligationChanged) -> None:
        """Store or replace an obligation. An amount of zero removes it."""
        obligation = row.obligation
        key = (row.name, obligation.currency)
        amounts = self.obligations.setdefault(obligation.account_id, {})
        previous_amount = amounts.pop(key, 0)
        self.obligation_count += bool(obligation.amount) - bool(previous_amount)
        if obligation.amount:
            amounts[key] = obligation.amount
        if not amounts:
            del self.obligations[obligation.account_id]

    def owed(self, account_id: int, currency: str) -> tuple[int, int]:
        """An account's total receivable and total payable in a currency. Neither is negative."""
        if account_id not in self.obligations:
            return 0, 0
        amounts = [
            amount
            for (_, obligation_currency), amount in self.obligations[account_id].items()
            if obligation_currency == currency
        ]
        receivable = sum(amount for amount in amounts if amount > 0)
        payable = -sum(amount for amount in amounts if amount < 0)
        return receivable, payable

    def currencies(self, account_id: int) -> set[str]:
        """The currencies in which an account has a balance or an obligation."""
        of_obligations = (currency for _, currency in self.obligations.get(account_id, ()))
        return {*self.cash.get(account_id, ()), *of_obligations}

    def holding(self, account_id: int, instrument_id: int) -> PositionCost:
        """The cost and P&L of a position. An empty record is created if there is none."""
        account_holdings = self.holdings.setdefault(account_id, {})
        holding = account_holdings.get(instrument_id)
        if holding is None:
            holding = PositionCost()
            account_holdings[instrument_id] = holding
        return holding

    def cost(self, account_id: int, instrument_id: int) -> int:
        """The cost of a position, with the position's sign; 0 without a position."""
        holding = self.holdings.get(account_id, _NO_HOLDINGS).get(instrument_id)
        return holding.cost if holding else 0

    def trade(self, trade_id: int) -> TradeRecord | None:
        """Find a recent or recalled trade."""
        return self.trades.get(trade_id) or self.recalled.get(trade_id)

    def newest_trades(self) -> Iterator[TradeRecord]:
        """The recent and recalled trades, newest first."""
        yield from reversed(self.trades.values())
        yield from (record for _, record in sorted(self.recalled.items(), reverse=True))

    def forget_trades(self, before: int) -> None:
        """Drop the trades with an id below `before`, and the entries that name them."""
        self.trades = {key: record for key, record in self.trades.items() if key >= before}
        self.recalled = {key: record for key, record in self.recalled.items() if key >= before}
        self.first_recent_trade_id = max(self.first_recent_trade_id, before)
        self.exercised = {key: last for key, last in self.exercised.items() if last >= before}
        self.liquidated = {key: last for key, last in self.liquidated.items() if last >= before}

    def finish_trades(self, instrument_id: int) -> None:
        """Make an instrument's trades so far final, so that none can be busted or corrected."""
        self.final_before[instrument_id] = self.first_recent_trade_id
        for record in self.newest_trades():
            if record.instrument_id == instrument_id and record.status == TradeStatus.STANDS:
                record.status = TradeStatus.FINAL.value

    def day_trade_count(self, account_id: int) -> int:
        """An account's day trades in the last `DAY_TRADE_DAYS` trading days, including today."""
        return sum(self.day_trades.get(account_id, {}).values())

    def begin_trading_day(self, trading_day: int) -> None:
        """Reset the daily figures, and drop the day trades that are too old to count."""
        self.busted_qty = {}
        self.paid_minimum = {}
        for account_holdings in self.holdings.values():
            for holding in account_holdings.values():
                holding.opened_qty = 0
        oldest_day = trading_day - DAY_TRADE_DAYS + 1
        for account_id, counts in list(self.day_trades.items()):
            recent_counts = {day: count for day, count in counts.items() if day >= oldest_day}
            if recent_counts:
                self.day_trades[account_id] = recent_counts
            else:
                del self.day_trades[account_id]


_NO_CASH: dict[str, int] = {}
_NO_HOLDINGS: dict[int, PositionCost] = {}
