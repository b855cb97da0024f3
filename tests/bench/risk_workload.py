"""The plain workload with every risk check at work (R8): margin accounts, limits, rates, fees.

The settings. Each is looked at for every order, and none is reached: the orders and trades are
those of the plain workload.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.command import Command
from exchange.model.market.instrument import Instrument
from exchange.model.money import risk
from exchange.model.money import risk_command as rc
from exchange.model.units import CASH_SCALE
from tests.bench.workload import MID_TICKS, TICK, PlainWorkload

MONEY = 10**12 * CASH_SCALE
QTY = 10**9

LIMITS = risk.AccountLimits(
    account_id=0,
    account_type=risk.AccountType.MARGIN,
    flags=risk.AccountFlag.PATTERN_DAY_TRADER,
    credit_limit=MONEY,
    max_position=QTY,
    max_order_qty=QTY,
    max_order_notional=MONEY,
    collar_bp=1_000,
    concentration_bp=5_000,
    adv_bp=1_000,
)


class RiskWorkload(PlainWorkload):
    """Makes tapes, as its base does."""

    def _instrument(self, number: int) -> Instrument:
        return replace(
            super()._instrument(number),
            max_order_notional=MONEY,
            reference_price=MID_TICKS * TICK,
            static_band_bp=6_000,
        )

    def _reference_data(self) -> list[Command]:
        made = super()._reference_data()
        made.append(rc.SetFeeSchedule(risk.FeeSchedule(0, 0, -100, 300, 100), "fees", "op"))
        for n in range(1, self._members + 1):
            made += [
                rc.SetAccountLimits(replace(LIMITS, account_id=n), f"limits{n}", "op"),
                rc.SetMemberLimits(risk.MemberLimits(n, 0, risk.RATE_MAX), f"rate{n}", "op"),
                rc.AdjustCash(n, risk.CashDirection.DEPOSIT, MONEY, f"cash{n}", "op", "USD", "in"),
            ]
        made.extend(
            rc.SetRiskReference(risk.RiskReference(n, QTY), f"adv{n}", "op")
            for n in range(1, self._instruments + 1)
        )
        return made
