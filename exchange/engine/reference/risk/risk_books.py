"""The part of the state that R8 adds: limits, money, holdings, reservations, trades of the day.

Data and the mutations that keep it in step; rules live in `pre_trade.py`, `margin.py`, `bust.py`.

- `cash` is what an account has per currency, in cash units; account 0 is the venue, which gets the
  fees. A balance of zero is not kept. The sum over all accounts is what deposits and withdrawals
  brought (I9 for money): each trade, fee and correction adds up to nothing.
- `holdings` adds cost and P&L to the quantities of `State.positions`. A cost has the sign of the
  position; `cost == sum of signed notionals + realised`, exactly.
- `trades` are those of this trading day, for busts and corrections (R9.4). `busted_qty` is what was
  busted of the executions of an order; it follows from them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from exchange.engine.reference.risk.order_checks.exposure import Exposures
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

VENUE = 0
"""The venue's own account in `cash`; accounts of members count from 1."""

DAY_TRADE_DAYS = 5
"""Trading days over which day trades count (R8.13)."""


class Holding(msgspec.Struct, gc=False):
    """What a position cost and brought.

    Attributes:
        cost: of the position at average cost, cash units, signed like the position.
        realised: gains less losses of what was closed, cash units, fees not counted.
        opened_qty: signed base units of the position that were opened today.
    """

    cost: int = 0
    realised: int = 0
    opened_qty: int = 0


class Bucket(msgspec.Struct, gc=False):
    """A token bucket: `level` in tokens times 1e9, as of `ts_ns` (`rate.py`)."""

    level: int
    ts_ns: int


class Call(NamedTuple):
    """An open margin call."""

    account_id: int
    currency: str
    deadline_ts_ns: int


class RunawayCounts(msgspec.Struct, gc=False):
    """A set of runaway limits and its current window (R9.5).

    Attributes:
        cash: what the window's trades paid and received, less the positions at its start.
        warned: bit n = measure n has had its warning.
    """

    limits: RunawayLimits
    window_end_ns: int = 0
    cash: int = 0
    notional: int = 0
    executions: int = 0
    rejections: int = 0
    warned: int = 0


class RunawayGuard(msgspec.Struct, gc=False):
    """The counts, and by instrument the quantities that turn `cash` into a P&L."""

    counts: RunawayCounts
    held: dict[int, int]


class RiskBooks:
    """All of it; dicts are read in sorted order wherever order matters."""

    def __init__(self) -> None:
        self.stated_limits: dict[int, AccountLimits] = {}
        self.account_limits: dict[int, AccountLimits] = {}  # derived by `limits_in_force.py`
        self.reducing: set[int] = set()  # derived: the accounts that can only reduce
        self.shares = 1  # derived: among how many shards a limit is divided
        self.member_limits: dict[int, MemberLimits] = {}
        self.fees: dict[tuple[int, int], FeeSchedule] = {}
        self.adv_qty: dict[int, int] = {}
        self.restrictions: set[Restriction] = set()
        self.cash: dict[int, dict[str, int]] = {}
        self.holdings: dict[int, dict[int, Holding]] = {}
        self.exposures = Exposures()
        self.trades: dict[int, TradeRecord] = {}
        self.first_recent_trade_id = 1
        self.recalled: dict[int, TradeRecord] = {}
        self.final_before: dict[int, int] = {}  # by instrument: retired trades below it are final
        self.busted_qty: dict[int, int] = {}
        self.paid_minimum: dict[int, int] = {}  # by order: until when its minimum commission counts
        self.member_buckets: dict[int, Bucket] = {}
        self.session_buckets: dict[int, Bucket] = {}
        self.account_buckets: dict[int, Bucket] = {}
        self.day_trades: dict[int, dict[int, int]] = {}
        self.calls: dict[tuple[int, str], Call] = {}
        self.margin_accounts: set[int] = set()
        self.sweep_ts_ns = 0
        self.is_emergency = 0
        self.obligations: dict[int, dict[tuple[str, str], int]] = {}  # by name and currency
        self.obligation_count = 0
        self.position_limits: dict[int, dict[int, int]] = {}  # after splits, by instrument
        self.exercised: dict[tuple[int, int], int] = {}  # the last trade id before an exercise
        self.liquidated: dict[tuple[int, int], int] = {}  # the last trade id of a liquidation
        self.mass_cancels: dict[tuple[int, int, int, int, int], int] = {}  # `missed_cancels.py`
        self.guards: dict[tuple[int, int], dict[str, RunawayGuard]] = {}  # by currency
        self.refused: tuple[int, tuple[int, ...]] | None = None  # the last account and change
        self.guards_touched: set[tuple[int, int]] = set()

    def stated(self, account_id: int) -> AccountLimits:
        """The limits of an account as they were set."""
        return self.stated_limits.get(account_id) or AccountLimits(account_id)

    def balance(self, account_id: int, currency: str) -> int:
        """Cash of an account in a currency."""
        return self.cash.get(account_id, _NO_CASH).get(currency, 0)

    def add_cash(self, account_id: int, currency: str, amount: int) -> None:
        """Add a signed amount; a balance of zero is not kept."""
        if not amount:
            return
        balances = self.cash.setdefault(account_id, {})
        now = balances.get(currency, 0) + amount
        if now:
            balances[currency] = now
            return
        balances.pop(currency, None)
        if not balances:
            del self.cash[account_id]

    def put_obligation(self, row: ObligationChanged) -> None:
        """Keep an obligation, unless it is zero."""
        account_id, key = row.obligation.account_id, (row.name, row.obligation.currency)
        owed = self.obligations.setdefault(account_id, {})
        self.obligation_count += bool(row.obligation.amount) - bool(owed.pop(key, 0))
        if row.obligation.amount:
            owed[key] = row.obligation.amount
        if not owed:
            del self.obligations[account_id]

    def owed(self, account_id: int, currency: str) -> tuple[int, int]:
        """What an account is to receive, and to pay, in a currency."""
        if account_id not in self.obligations:
            return 0, 0
        amounts = [n for (_, unit), n in self.obligations[account_id].items() if unit == currency]
        return sum(n for n in amounts if n > 0), -sum(n for n in amounts if n < 0)

    def currencies(self, account_id: int) -> set[str]:
        """The currencies in which an account has a balance or an obligation."""
        owed = (currency for _, currency in self.obligations.get(account_id, ()))
        return {*self.cash.get(account_id, ()), *owed}

    def holding(self, account_id: int, instrument_id: int) -> Holding:
        """The holding of an account in an instrument, begun if there is none."""
        of_account = self.holdings.setdefault(account_id, {})
        held = of_account.get(instrument_id)
        if held is None:
            held = of_account[instrument_id] = Holding()
        return held

    def cost(self, account_id: int, instrument_id: int) -> int:
        """What a position cost, signed like the position; 0 where there is none."""
        held = self.holdings.get(account_id, _NO_HOLDINGS).get(instrument_id)
        return held.cost if held else 0

    def trade(self, trade_id: int) -> TradeRecord | None:
        """A recent or recalled trade."""
        return self.trades.get(trade_id) or self.recalled.get(trade_id)

    def newest_trades(self) -> Iterator[TradeRecord]:
        """The recent and recalled trades, newest first."""
        yield from reversed(self.trades.values())
        yield from (record for _, record in sorted(self.recalled.items(), reverse=True))

    def forget_trades(self, before: int) -> None:
        """Drop the trades below an id."""
        self.trades = {key: record for key, record in self.trades.items() if key >= before}
        self.recalled = {key: record for key, record in self.recalled.items() if key >= before}
        self.first_recent_trade_id = max(self.first_recent_trade_id, before)
        self.exercised = {key: last for key, last in self.exercised.items() if last >= before}
        self.liquidated = {key: last for key, last in self.liquidated.items() if last >= before}

    def finish_trades(self, instrument_id: int) -> None:
        """No trade of this instrument until now can be busted or corrected any more."""
        self.final_before[instrument_id] = self.first_recent_trade_id
        for record in self.newest_trades():
            if record.instrument_id == instrument_id and record.status == TradeStatus.STANDS:
                record.status = TradeStatus.FINAL.value

    def day_trade_count(self, account_id: int) -> int:
        """Day trades of the last `DAY_TRADE_DAYS` trading days, this one included."""
        return sum(self.day_trades.get(account_id, {}).values())

    def begin_trading_day(self, trading_day: int) -> None:
        """Forget the busts of the day before, and the day trades of more than five days ago."""
        self.busted_qty = {}
        self.paid_minimum = {}
        for holdings in self.holdings.values():
            for held in holdings.values():
                held.opened_qty = 0
        oldest = trading_day - DAY_TRADE_DAYS + 1
        for account_id, days in list(self.day_trades.items()):
            kept = {day: count for day, count in days.items() if day >= oldest}
            if kept:
                self.day_trades[account_id] = kept
            else:
                del self.day_trades[account_id]


_NO_CASH: dict[str, int] = {}
_NO_HOLDINGS: dict[int, Holding] = {}
