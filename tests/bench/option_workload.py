"""The risk workload in accounts that hold 500 options each, on a share that keeps trading.

Half of the new orders are for the share, so its mark moves between most orders of an account.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.command import Command, NewOrder
from exchange.model.enums import AssetClass, ExerciseStyle, OptionType
from exchange.model.market.instrument import Instrument, OptionTerms
from exchange.model.money.transfer import OUTSIDE, Transfer, TransferLeg
from tests.bench.risk_workload import RiskWorkload
from tests.bench.workload import MID_TICKS, START_NS, TICK

SHARE, OPTIONS = 1, 500


class OptionWorkload(RiskWorkload):
    """Makes tapes, as its base does. Each account has `held` of every option, in spreads."""

    def __init__(self, seed: int, resting: int, held: int = 100) -> None:
        super().__init__(seed, OPTIONS + 1, resting)
        self._held = held

    def _instrument(self, number: int) -> Instrument:
        if number == SHARE:
            return super()._instrument(number)
        kind = OptionType.CALL if number // 2 % 2 else OptionType.PUT
        strike = (MID_TICKS // 2 + 20 * number) * TICK
        return replace(
            super()._instrument(number),
            asset_class=AssetClass.OPTION,
            expiry_ts_ns=2 * START_NS,
            option=OptionTerms(SHARE, strike, kind, ExerciseStyle.AMERICAN),
        )

    def _reference_data(self) -> list[Command]:
        made = super()._reference_data()
        for member_id in range(1, self._members + 1):
            for sign in (1, -1):
                legs = tuple(
                    TransferLeg(account_id, number, way * sign * self._held, 0, "")
                    for number in range(SHARE + 1 + (sign < 0), OPTIONS + 2, 2)
                    for account_id, way in ((member_id, 1), (OUTSIDE, -1))
                )
                made.append(Transfer(1, legs, f"held{member_id}{sign}", "op", "in"))
        return made

    def _limit(self, instrument_id: int, *, passive: bool) -> NewOrder:
        return super()._limit(self._chance.choice((SHARE, instrument_id)), passive=passive)
