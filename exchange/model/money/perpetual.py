"""Perpetual futures: their terms, commands and events (R18)."""

from __future__ import annotations

from enum import IntEnum
from itertools import pairwise

import msgspec

from exchange.model.units import DAY_NS, NOTIONAL_MAX, NS_PER_MS, NS_PER_S

RATE_DECIMALS = 8
RATE_SCALE = 100_000_000
"""All rates of a perpetual are in units of 1e-8: 10,000 is 0.01 %."""
RATE_MAX = RATE_SCALE // 2
LEVERAGE_MAX = 200
TIERS_MAX = 20
IMPACT_LEVELS_MAX = 100
PERPETUALS_MAX = 1_000
OPEN_ORDERS_MAX = 200
"""Of one account in one perpetual."""
SPLIT_MAINTENANCE_PERCENT = 90
"""The least that a family's accounts keep of the maintenance margin that a single one would."""
SLICE_GAP_NS = 4 * NS_PER_MS
SLICE_STEPS = 8
SLICE_PAYMENTS = 64
SLICE_WARNINGS = 32
"""A slice makes so many liquidation steps, funding payments and warnings; orders run in between."""
WARNING_REPEAT_NS = 3_600 * NS_PER_S
DEFAULT_FUND_BUDGET = "the default: half of a shared fund, else all of it"


class PaymentCause(IntEnum):
    """Why a `VariationSettled` moves money, where it is not realised P&L."""

    FUNDING = 1
    LIQUIDATION_FEE = 2
    INSURANCE = 3
    LOSS_SHARE = 4


class IncomeKind(IntEnum):
    """Why money in perpetuals changed. The first four are the `PaymentCause`s."""

    FUNDING = 1
    LIQUIDATION_FEE = 2
    INSURANCE = 3
    LOSS_SHARE = 4
    REALISED_PNL = 5
    FEE = 6
    TRANSFER = 7


class MarginMode(IntEnum):
    """Whether a position shares the account's wallet or has its own margin."""

    CROSS = 1
    ISOLATED = 2


class PositionMode(IntEnum):
    """Whether an account has one position in each perpetual, or a long and a short."""

    ONE_WAY = 1
    HEDGE = 2


class MarginTier(msgspec.Struct, frozen=True, gc=False):
    """A perpetual's leverage and maintenance rate for position values up to `notional_cap`.

    The cap is in cash units.
    """

    notional_cap: int
    max_leverage: int
    maintenance_rate: int


class PerpetualTerms(msgspec.Struct, frozen=True, gc=False):
    """The contract terms of a perpetual future: funding, margin tiers and insurance fund.

    Attributes:
        insurance_account_id: the account whose cash is the insurance fund.
        default_leverage: of an account that has not chosen one.
        interest_rate: the funding rate per interval while the premium is near it.
        interest_clamp: how far the interest rate can pull the funding rate from the premium.
        funding_cap: the largest funding rate per interval, either way.
        impact_notional: the value, in cash units, whose average price gives the premium.
        basis_window_ns: the time constant with which the mark follows the premium.
        basis_cap: how far the mark can be from the index.
        price_band: how far through the mark an order can be priced.
        liquidation_fee: paid to the insurance fund on the value that a liquidation closes.
        premium_period_ns: a lasting premium is paid once in this time, whatever the interval.
        open_interest_cap: the most that all long positions can be worth, in cash units; 0 = any.
        fund_budget: the most that the fund spends on this market's deficits in 24 hours;
            0 = half of the fund, or all of it if no other perpetual shares it.
        backstop_ns: how long the fund carries deficits that the book does not take.
    """

    instrument_id: int
    insurance_account_id: int
    tiers: tuple[MarginTier, ...]
    default_leverage: int = 1
    funding_interval_ns: int = 8 * 3_600 * NS_PER_S
    interest_rate: int = 10_000
    interest_clamp: int = 50_000
    funding_cap: int = 300_000
    impact_notional: int = 0
    basis_window_ns: int = 300 * NS_PER_S
    basis_cap: int = 300_000
    price_band: int = 5_000_000
    liquidation_fee: int = 500_000
    premium_period_ns: int = 8 * 3_600 * NS_PER_S
    open_interest_cap: int = 0
    fund_budget: int = 0
    backstop_ns: int = 60 * NS_PER_S

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        if not self._tiers_are_valid():
            return "tiers"
        checks = (
            ("default_leverage", 1 <= self.default_leverage <= self.tiers[0].max_leverage),
            ("funding_interval_ns", NS_PER_S <= self.funding_interval_ns <= DAY_NS),
            ("interest_rate", abs(self.interest_rate) <= RATE_MAX),
            ("interest_clamp", self.interest_clamp <= RATE_MAX),
            ("funding_cap", self.funding_cap <= RATE_MAX),
            ("impact_notional", self.impact_notional <= NOTIONAL_MAX),
            ("basis_window_ns", NS_PER_S <= self.basis_window_ns <= DAY_NS),
            ("basis_cap", self.basis_cap <= RATE_MAX),
            ("price_band", 1 <= self.price_band <= RATE_MAX),
            ("liquidation_fee", self.liquidation_fee <= RATE_MAX),
            ("premium_period_ns", NS_PER_S <= self.premium_period_ns <= DAY_NS),
            ("open_interest_cap", self.open_interest_cap <= NOTIONAL_MAX),
            ("fund_budget", self.fund_budget <= NOTIONAL_MAX),
            ("backstop_ns", self.backstop_ns <= DAY_NS),
        )
        return next((name for name, valid in checks if not valid), "")

    def _tiers_are_valid(self) -> bool:
        return 1 <= len(self.tiers) <= TIERS_MAX and all(
            below.notional_cap < tier.notional_cap <= NOTIONAL_MAX
            and 1 <= tier.max_leverage <= below.max_leverage
            and below.maintenance_rate <= tier.maintenance_rate <= RATE_MAX
            and tier.maintenance_rate * tier.max_leverage < RATE_SCALE
            for below, tier in pairwise((MarginTier(0, LEVERAGE_MAX, 1), *self.tiers))
        )

    def maintenance(self, value: int) -> int:
        """The maintenance margin of a position's value: each tier's rate on its part of it."""
        total = floor = rate = 0
        for tier in self.tiers:
            total += max(value - floor, 0) * (tier.maintenance_rate - rate)
            floor, rate = tier.notional_cap, tier.maintenance_rate
        return -(-total // RATE_SCALE)

    def notional_cap(self, leverage: int) -> int:
        """The largest position value at a leverage; 0 if no tier allows it."""
        return max((x.notional_cap for x in self.tiers if x.max_leverage >= leverage), default=0)


class SetPerpetual(msgspec.Struct, frozen=True, gc=False):
    """Command: make a future without expiry a perpetual, or replace a perpetual's terms."""

    terms: PerpetualTerms
    request_id: str
    operator: str


class SetLeverage(msgspec.Struct, frozen=True, gc=False):
    """Command: change an account's leverage or `MarginMode` in a perpetual; 0 keeps either."""

    account_id: int
    instrument_id: int
    leverage: int
    mode: int
    request_id: str
    operator: str


class MoveMargin(msgspec.Struct, frozen=True, gc=False):
    """Command: move cash into the wallet of a perpetual's currency.

    A negative amount moves it back.

    With `isolated` 1, the money moves from that wallet to the position's own margin instead.
    In hedge mode, `position_side` says to which.
    """

    account_id: int
    instrument_id: int
    isolated: int
    amount: int
    request_id: str
    operator: str
    position_side: int = 0


class SetPositionMode(msgspec.Struct, frozen=True, gc=False):
    """Command: switch an account to hedge mode (1) or one-way mode (0).

    It answers with `AccountChanged`.
    """

    account_id: int
    hedge_mode: int
    request_id: str
    operator: str


class PerpetualChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a perpetual's terms as they are now."""

    terms: PerpetualTerms


class LeverageChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an account's leverage and `MarginMode` in a perpetual as they are now."""

    account_id: int
    instrument_id: int
    leverage: int
    mode: int


class MarginMoved(msgspec.Struct, frozen=True, gc=False):
    """Event: cash moved into or out of a perpetuals wallet or an isolated position's margin.

    It is the result of a `MoveMargin`. The account's total cash stays the same.
    """

    account_id: int
    instrument_id: int
    isolated: int
    amount: int
    currency: str
    position_side: int = 0


class PositionSideChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: the long or short of an account in hedge mode as it is now.

    `qty` and `cost` are signed.

    It moves nothing. All other events count the sum of both sides.
    """

    account_id: int
    instrument_id: int
    position_side: int
    qty: int
    cost: int


class FundingFixed(msgspec.Struct, frozen=True, gc=False):
    """Event: the rate that longs pay shorts for the interval up to `funding_ts_ns`.

    Payments follow.
    """

    instrument_id: int
    funding_ts_ns: int
    rate: int
    mark: int
    open_interest: int


class MarginWarning(msgspec.Struct, frozen=True, gc=False):
    """Event: a margin pool of perpetuals is near its maintenance margin.

    `instrument_id` is its largest position.
    """

    account_id: int
    instrument_id: int
    is_isolated: int
    equity: int
    maintenance: int
    currency: str
    position_side: int = 0


PerpetualCommand = SetPerpetual | SetLeverage | MoveMargin | SetPositionMode
PerpetualEvent = (
    PerpetualChanged
    | LeverageChanged
    | MarginMoved
    | FundingFixed
    | MarginWarning
    | PositionSideChanged
)
