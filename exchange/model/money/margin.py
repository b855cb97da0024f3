"""Margin per instrument, marks from outside, and the record of a liquidation (R16)."""

from __future__ import annotations

import msgspec

from exchange.model.money.risk import BASIS_POINTS, SHARE_MAX_BP
from exchange.model.units import CASH_SCALE, NS_PER_S, PRICE_MAX

ROWS_MAX = 500
"""Margin terms or marks in one command."""
MARGIN_AMOUNT_MAX = 10**12 * CASH_SCALE
OPTION_BP = 2_000
OPTION_FLOOR_BP = 1_000
MARK_VALID_MAX_NS = 7 * 24 * 3_600 * NS_PER_S
SCENARIO_FIFTHS = (-5, -4, -3, -2, -1, 1, 2, 3, 4, 5)
"""The moves of the underlying in portfolio margin, in fifths of its `scan_bp`."""


class MarginTerms(msgspec.Struct, frozen=True, gc=False):
    """The margin of one instrument; 0 = not set. Amounts are cash units per displayed unit.

    Attributes:
        initial_bp, maintenance_bp: rates on the position's value.
        initial_amount, maintenance_amount: added to them.
        spread_group_id: of a future: the contract whose terms hold its product's spread charges.
        spread_initial_amount, spread_maintenance_amount: the charge for one calendar spread.
        option_bp, option_floor_bp: for uncovered options on it; 0 = 20 % and 10 %.
        scan_bp: the largest move in portfolio margin; 0 = its group has none.
    """

    instrument_id: int
    initial_bp: int = 0
    maintenance_bp: int = 0
    initial_amount: int = 0
    maintenance_amount: int = 0
    spread_group_id: int = 0
    spread_initial_amount: int = 0
    spread_maintenance_amount: int = 0
    option_bp: int = 0
    option_floor_bp: int = 0
    scan_bp: int = 0

    @property
    def has_requirement(self) -> bool:
        """Whether it replaces the default rates."""
        return bool(self.initial_bp or self.initial_amount)

    def option_rates_bp(self) -> tuple[int, int]:
        """The rate for uncovered options and its floor, with their defaults."""
        return self.option_bp or OPTION_BP, self.option_floor_bp or OPTION_FLOOR_BP

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        rate, floor = self.option_rates_bp()
        spread = (self.spread_initial_amount, self.spread_maintenance_amount)
        checks = (
            ("initial_bp", self.initial_bp <= SHARE_MAX_BP),
            ("maintenance_bp", _is_within(self.initial_bp, self.maintenance_bp)),
            ("initial_amount", self.initial_amount <= MARGIN_AMOUNT_MAX),
            ("maintenance_amount", _is_within(self.initial_amount, self.maintenance_amount)),
            ("spread_initial_amount", spread[0] <= MARGIN_AMOUNT_MAX),
            ("spread_maintenance_amount", _is_within(*spread)),
            ("option_bp", rate <= BASIS_POINTS),
            ("option_floor_bp", floor <= rate),
            ("scan_bp", self.scan_bp <= BASIS_POINTS),
        )
        return next((name for name, valid in checks if not valid), "")


def _is_within(initial: int, maintenance: int) -> bool:
    return min(initial, 1) <= maintenance <= initial


class SetMarginTerms(msgspec.Struct, frozen=True, gc=False):
    """Command: replace the terms of some instruments, all or none. A row of zeros removes them."""

    terms: tuple[MarginTerms, ...]
    request_id: str
    operator: str


class MarginTermsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's margin terms as they are now."""

    terms: MarginTerms


class ScenarioPrice(msgspec.Struct, frozen=True, gc=False):
    """An option's model price in one scenario of portfolio margin."""

    price: int


class SuppliedMark(msgspec.Struct, frozen=True, gc=False):
    """An instrument's mark and index price from a service, in price units; 0 = not supplied.

    `scenarios` is empty, or has an option's price for each of `SCENARIO_FIFTHS`.
    """

    instrument_id: int
    mark_price: int = 0
    index_price: int = 0
    scenarios: tuple[ScenarioPrice, ...] = ()

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        checks = (
            ("mark_price", 0 <= self.mark_price <= PRICE_MAX),
            ("index_price", 0 <= self.index_price <= PRICE_MAX),
            (
                "scenarios",
                len(self.scenarios) in {0, len(SCENARIO_FIFTHS)}
                and all(0 <= one.price <= PRICE_MAX for one in self.scenarios),
            ),
        )
        return next((name for name, valid in checks if not valid), "")


class SetMarks(msgspec.Struct, frozen=True, gc=False):
    """Command: supply mark and index prices of some instruments, valid for `valid_ns`.

    A row of zeros removes.
    """

    valid_ns: int
    marks: tuple[SuppliedMark, ...]
    request_id: str
    operator: str


class MarkChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: supplied prices that count until `until_ts_ns`.

    0 = they went stale or were removed.
    """

    until_ts_ns: int
    mark: SuppliedMark


class LiquidationOrdered(msgspec.Struct, frozen=True, gc=False):
    """Event: the venue liquidates part of an account with the order that follows, and says why.

    Attributes:
        qty: signed base units that it buys (positive) or sells.
        equity, requirement: of the account before the order, in `currency`.
        target: the equity that ends the liquidation: the requirement plus its buffer.
        is_strategy: 1 = it closes one leg of a hedged position, together with the others.
    """

    account_id: int
    instrument_id: int
    order_id: int
    qty: int
    equity: int
    requirement: int
    target: int
    is_strategy: int
    currency: str
