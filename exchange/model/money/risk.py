"""Risk limits, fee schedules and reference figures (R8).

Limits, fee schedules and reference figures with the one validity check of each; values, no state. A
bound of 0 is no bound everywhere, so a record of zeros is the same as no record: an account without
limits is unlimited.

Amounts of money are in *cash units*, 1e-18 of the quote currency (`units.CASH_SCALE`): price units
are 1e-9 and a base unit is at least 1e-9 of what is shown, so each notional is a whole number of
them and nothing is rounded but fees.
"""

from __future__ import annotations

from enum import IntEnum, IntFlag

import msgspec

from exchange.model.enums import is_number_of
from exchange.model.units import NOTIONAL_MAX, QTY_MAX

MARKET_COLLAR_BP = 500
"""Reach of a market order where neither a collar nor a static band says another (R8.7)."""

RETAIL_COLLAR_BP = 500
BASIS_POINTS = 10_000
FEE_OPERATOR = "fee conversion"
"""The operator of the balance changes with which a buyer pays its fee in the coin."""
FEE_SCALE = 1_000_000
"""Fee rates are in millionths of the notional: 100 = one basis point."""

FEE_MAX_PPM = 100_000
FIXED_FEE_DECIMALS = 9
FIXED_FEE_MAX = 10**18
RATE_MAX = 1_000_000
SHARE_MAX_BP = 1_000_000
GRACE_MAX_NS = 7 * 24 * 3_600 * 1_000_000_000
POSITION_MAX = 1 << 62
FEE_TIER_MAX = 255


class AccountType(IntEnum):
    """How an account pays for its positions (R8.11)."""

    CASH = 1
    MARGIN = 2


class AccountFlag(IntFlag):
    """The bits of an account's limits that classify its customer, such as retail."""

    RETAIL = 1
    PATTERN_DAY_TRADER = 2
    HOUSE_ADD_ON = 4
    PORTFOLIO_MARGIN = 8
    DISPLAY_POSITION = 256
    DISPLAY_ORDER_QTY = 512


MARGIN_FLAGS = AccountFlag.HOUSE_ADD_ON | AccountFlag.PORTFOLIO_MARGIN
"""How an account's margin is computed (rules 10)."""
DISPLAY_FLAGS = AccountFlag.DISPLAY_POSITION | AccountFlag.DISPLAY_ORDER_QTY
DISPLAY_DECIMALS = 6
"""With its DISPLAY flag, a quantity limit counts millionths of a displayed unit (rules 9)."""


class CashDirection(IntEnum):
    """Whether an adjustment of cash or securities is a deposit or a withdrawal."""

    DEPOSIT = 1
    WITHDRAWAL = 2


class MarginCallStatus(IntEnum):
    """What became of a margin call."""

    CALLED = 1
    MET = 2
    LIQUIDATED = 3


class AccountLimits(msgspec.Struct, frozen=True, gc=False):
    """The pre-trade risk limits of one account; 0 = none.

    Attributes:
        account_type: `AccountType`; 0 = its cash is kept but never asked for.
        flags: `AccountFlag` bits.
        credit_limit: gross worst case, positions at the mark and open orders, per currency; cash
            units.
        max_position: worst-case position in one instrument, long or short, base units.
        max_order_qty: base units; beside the instrument's own bound (R8.6).
        max_order_notional: cash units (R8.6).
        collar_bp: reach around the last or reference price (R8.7); 0 = 500 for retail.
        concentration_bp: worst-case position in one instrument, of the portfolio's value (R8.12).
        adv_bp: size of one order, of the instrument's average daily volume (R8.10).
        initial_margin_bp: of the worst-case position value; 0 = 5000.
        maintenance_margin_bp: of the position value; 0 = 2500. Where an instrument has its own
            margin, both rates are a floor, or with HOUSE_ADD_ON come on top (R16.2).
        call_grace_ns: from a margin call to the forced liquidation; 0 = one hour.
    """

    account_id: int
    account_type: int = 0
    flags: int = 0
    credit_limit: int = 0
    max_position: int = 0
    max_order_qty: int = 0
    max_order_notional: int = 0
    collar_bp: int = 0
    concentration_bp: int = 0
    adv_bp: int = 0
    initial_margin_bp: int = 0
    maintenance_margin_bp: int = 0
    call_grace_ns: int = 0

    def fault(self) -> str:
        """Name of the first field that is out of range, or "" (ladder order = field order)."""
        initial, maintenance = self.margins_bp()
        add_on = self.add_on_bp()
        qty_max = POSITION_MAX if self.flags & AccountFlag.DISPLAY_ORDER_QTY else QTY_MAX
        checks = (
            (
                "account_type",
                self.account_type == 0 or is_number_of(AccountType, self.account_type),
            ),
            ("flags", not self.flags & ~sum(AccountFlag)),
            ("credit_limit", 0 <= self.credit_limit <= NOTIONAL_MAX),
            ("max_position", 0 <= self.max_position <= POSITION_MAX),
            ("max_order_qty", 0 <= self.max_order_qty <= qty_max),
            ("max_order_notional", 0 <= self.max_order_notional <= NOTIONAL_MAX),
            ("collar_bp", 0 <= self.collar_bp <= BASIS_POINTS),
            ("concentration_bp", 0 <= self.concentration_bp <= SHARE_MAX_BP),
            ("adv_bp", 0 <= self.adv_bp <= SHARE_MAX_BP),
            ("initial_margin_bp", 0 <= self.initial_margin_bp <= SHARE_MAX_BP),
            ("maintenance_margin_bp", maintenance <= initial and add_on[1] <= add_on[0]),
            ("call_grace_ns", 0 <= self.call_grace_ns <= GRACE_MAX_NS),
        )
        return next((name for name, valid in checks if not valid), "")

    def is_order_too_large(self, qty: int, qty_decimals: int) -> bool:
        """Whether an order of `qty` base units exceeds `max_order_qty`."""
        return bool(self.max_order_qty) and qty > self.order_qty_limit(qty_decimals)

    def order_qty_limit(self, qty_decimals: int) -> int:
        """`max_order_qty` in base units."""
        return self._base_units(self.max_order_qty, qty_decimals, AccountFlag.DISPLAY_ORDER_QTY)

    def is_position_too_large(self, qty: int, qty_decimals: int) -> bool:
        """Whether a position of `qty` base units exceeds `max_position`."""
        return self.max_position > 0 and qty > self.position_limit(qty_decimals)

    def position_limit(self, qty_decimals: int) -> int:
        """`max_position` in base units."""
        return self._base_units(self.max_position, qty_decimals, AccountFlag.DISPLAY_POSITION)

    def _base_units(self, limit: int, qty_decimals: int, flag: AccountFlag) -> int:
        return int(limit * 10**qty_decimals // 10**DISPLAY_DECIMALS) if self.flags & flag else limit

    def margins_bp(self) -> tuple[int, int]:
        """Initial and maintenance margin in force, basis points (defaults 50 % and 25 %)."""
        if self.flags & AccountFlag.HOUSE_ADD_ON:
            return 5_000 + self.initial_margin_bp, 2_500 + self.maintenance_margin_bp
        return self.initial_margin_bp or 5_000, self.maintenance_margin_bp or 2_500

    def add_on_bp(self) -> tuple[int, int]:
        """What the house adds to every initial and maintenance rate."""
        if self.flags & AccountFlag.HOUSE_ADD_ON:
            return self.initial_margin_bp, self.maintenance_margin_bp
        return 0, 0

    def is_empty(self) -> bool:
        """Whether it bounds nothing."""
        return self == AccountLimits(self.account_id)


class MemberLimits(msgspec.Struct, frozen=True, gc=False):
    """Order rates and fee tier of one member; 0 = none.

    Attributes:
        fee_tier: which column of the fee schedules it pays by.
        order_rate, order_burst: orders and replaces a second of all its sessions together, and
            how many may come at once; a rate without a burst has a burst of the rate.
        session_rate, session_burst: the same for each of its sessions.
    """

    member_id: int
    fee_tier: int = 0
    order_rate: int = 0
    order_burst: int = 0
    session_rate: int = 0
    session_burst: int = 0

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        checks = (
            ("fee_tier", 0 <= self.fee_tier <= FEE_TIER_MAX),
            ("order_rate", 0 <= self.order_rate <= RATE_MAX),
            ("order_burst", 0 <= self.order_burst <= (RATE_MAX if self.order_rate else 0)),
            ("session_rate", 0 <= self.session_rate <= RATE_MAX),
            ("session_burst", 0 <= self.session_burst <= (RATE_MAX if self.session_rate else 0)),
        )
        return next((name for name, valid in checks if not valid), "")

    def is_empty(self) -> bool:
        """Whether it bounds and prices nothing."""
        return self == MemberLimits(self.member_id)


class FeeSchedule(msgspec.Struct, frozen=True, gc=False):
    """Fees of one instrument (0 = all that have none of their own) and member tier.

    Rates are millionths of the notional, -100000 .. 100000; negative = a rebate. `maker_ppm` is
    what the resting order pays, `taker_ppm` the incoming one, `auction_ppm` both in an uncross.

    From rules version 10, fixed fees in 1e-9 of the currency come on top: the `_per_unit` ones for
    each displayed share or contract, and `per_order` on an order's first execution. With
    `rounds_to_minor_unit` each fee is rounded towards zero to the ISO 4217 minor unit.

    From rules version 12, `in_received_asset` makes the buyer of a spot pair pay in the coin.
    """

    instrument_id: int
    tier: int
    maker_ppm: int
    taker_ppm: int
    auction_ppm: int
    maker_per_unit: int = 0
    taker_per_unit: int = 0
    auction_per_unit: int = 0
    per_order: int = 0
    rounds_to_minor_unit: int = 0
    in_received_asset: int = 0

    @property
    def has_fixed_fees(self) -> bool:
        """Whether any fee is not a rate."""
        return any(
            (self.maker_per_unit, self.taker_per_unit, self.auction_per_unit, self.per_order)
        )

    def fault(self) -> str:
        """Name of the first field that is out of range, or "".

        A rebate is never more than what the other side pays: the venue does not pay for trades.
        """
        low, high = -FEE_MAX_PPM, FEE_MAX_PPM
        checks = (
            ("tier", 0 <= self.tier <= FEE_TIER_MAX),
            ("maker_ppm", low <= self.maker_ppm <= high),
            ("taker_ppm", low <= self.taker_ppm <= high and self.maker_ppm + self.taker_ppm >= 0),
            ("auction_ppm", 0 <= self.auction_ppm <= high),
            ("maker_per_unit", abs(self.maker_per_unit) <= FIXED_FEE_MAX),
            (
                "taker_per_unit",
                max(-self.maker_per_unit, -FIXED_FEE_MAX) <= self.taker_per_unit <= FIXED_FEE_MAX,
            ),
            ("auction_per_unit", 0 <= self.auction_per_unit <= FIXED_FEE_MAX),
            ("per_order", 0 <= self.per_order <= FIXED_FEE_MAX),
            ("rounds_to_minor_unit", self.rounds_to_minor_unit <= 1),
            ("in_received_asset", self.in_received_asset <= int(not self.has_fixed_fees)),
        )
        return next((name for name, valid in checks if not valid), "")


class RiskReference(msgspec.Struct, frozen=True, gc=False):
    """An instrument's outside risk data: its average daily volume, in base units."""

    instrument_id: int
    adv_qty: int


class Restriction(msgspec.Struct, frozen=True, gc=False, order=True):
    """One row of the restricted list (R8.3): who may not trade what; 0 = any."""

    member_id: int
    account_id: int
    instrument_id: int
