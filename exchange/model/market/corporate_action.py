"""Splits, ex-dates and the exercise of options, as commands and events (R1.2, R9.4, R16.7)."""

from __future__ import annotations

import msgspec

from exchange.model.versions.rules_version import RULES_10

RATIO_MAX = 10_000
"""The most by which a split multiplies or divides. Before rules version 10, also its terms."""
RATIO_TERM_MAX = 10**9
"""Largest number on either side of a ratio, so that a decimal such as 1.0027455 is exact."""


def is_ratio(num: int, den: int, rules_version: int) -> bool:
    """Whether a split can have these terms."""
    low, high = sorted((num, den))
    most = RATIO_TERM_MAX if rules_version >= RULES_10 else RATIO_MAX
    return low >= 1 and high <= min(most, low * RATIO_MAX)


class SplitInstrument(msgspec.Struct, frozen=True, gc=False):
    """Command: split an instrument, so that `den` units become `num`.

    2/1 doubles them, and 1/10 leaves a tenth.
    """

    instrument_id: int
    num: int
    den: int
    request_id: str
    operator: str
    reason: str


class ApplyExDate(msgspec.Struct, frozen=True, gc=False):
    """Command: apply a split or dividend on its ex-date, and adjust open orders.

    A `dividend` is in price units, and has the ratio 1/1.
    """

    instrument_id: int
    num: int
    den: int
    dividend: int
    request_id: str
    operator: str
    reason: str


class InstrumentSplit(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument was split; what changed with it follows in events of their own.

    Prices are those before and after, 1e-9 quote units, 0 = none. `position_count` positions were
    changed: a PositionAdjusted each, and a CashAdjusted where a fraction was paid out.
    """

    instrument_id: int
    num: int
    den: int
    former_reference_price: int
    reference_price: int
    former_last_price: int
    last_price: int
    position_count: int
    operator: str
    reason: str


class PositionLimitAdjusted(msgspec.Struct, frozen=True, gc=False):
    """Event: a split changed an account's position limit to `max_position` base units."""

    account_id: int
    instrument_id: int
    max_position: int


class LastPriceAdjusted(msgspec.Struct, frozen=True, gc=False):
    """Event: a dividend came off the last price of a day that had traded."""

    instrument_id: int
    last_price: int


class ExerciseOption(msgspec.Struct, frozen=True, gc=False):
    """Command: exercise `qty` base units of a long option and assign its writers (R16.7).

    With `cash_settled` it pays the intrinsic value instead of delivering the underlying.
    """

    account_id: int
    instrument_id: int
    qty: int
    cash_settled: int
    request_id: str
    operator: str
    reason: str


class OptionExercised(msgspec.Struct, frozen=True, gc=False):
    """Event: one account's part in an exercise. Its position and cash events follow.

    Attributes:
        qty: contracts exercised (positive) or assigned (negative), base units.
        price: at which they close: the payoff if cash settled, else 0.
        underlying_qty: signed base units of the underlying that the account receives.
        underlying_price: the strike, in the underlying's price units.
        amount: signed cash units that the account receives.
    """

    account_id: int
    instrument_id: int
    qty: int
    price: int
    underlying_qty: int
    underlying_price: int
    amount: int
