"""Both engines agree on accounts that hold options and futures close to their limits.

That is where the native engine's headroom and cached offsets could change a decision, and where
liquidations happen. The probes are those of `test_headroom.py`.
"""

from __future__ import annotations

import random

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES
from exchange.model.command import CreateInstrument
from exchange.model.enums import AssetClass, ExerciseStyle, OptionType
from exchange.model.market.corporate_action import ExerciseOption
from exchange.model.market.instrument import OptionTerms
from exchange.model.money.margin import (
    SCENARIO_FIFTHS,
    LiquidationOrdered,
    MarginTerms,
    ScenarioPrice,
    SetMarginTerms,
    SetMarks,
    SuppliedMark,
)
from exchange.model.money.risk import FeeSchedule
from exchange.model.money.risk_command import SetFeeSchedule
from exchange.model.money.transfer import Obligation, SetObligations
from exchange.model.units import CASH_SCALE, NS_PER_S
from tests.effort import often
from tests.exchange.engine.native.test_headroom import LIMITS, Twins

pytestmark = pytest.mark.skipif("native" not in BUILT_ENGINES, reason="no native engine is built")

UNIT = 10**9
SHARE, FUTURE, NEXT_FUTURE = 1, 2, 3
CHAIN = {
    f"{kind.name[0]}{strike}": (kind, strike) for kind in OptionType for strike in (90, 100, 110)
}
MEMBERS = [*LIMITS, "portfolio"]


class Desk(Twins):
    def __init__(self, chance):
        super().__init__(["ABC", "FUT"])
        self.chance, self.spot, self.liquidations = chance, 100.0, 0
        self.call("add_instrument", "FUT2", asset_class="future", reference_price=100)
        for symbol, (kind, strike) in CHAIN.items():
            self.list_option(
                symbol, OptionTerms(SHARE, strike * UNIT, kind, ExerciseStyle.AMERICAN)
            )
        flags = chance.choice([8, 12])
        self.call("set_limits", "portfolio", **LIMITS["levered"], flags=flags, call_grace_ns=1)
        self.call("deposit", "portfolio", 100_000)
        charge = CASH_SCALE
        terms = (
            MarginTerms(SHARE, *chance.choice([(0, 0), (7_000, 6_000)]), scan_bp=1_500),
            MarginTerms(FUTURE, 0, 0, 8 * charge, 7 * charge, FUTURE, charge, charge),
            MarginTerms(NEXT_FUTURE, 900, 800, spread_group_id=FUTURE),
        )
        fixed = chance.choice([(0, 0, 0, 0), (0, UNIT, 0, 0), (0, UNIT // 10, 0, 2_000 * UNIT)])
        fees = SetFeeSchedule(FeeSchedule(0, 0, 0, 300, 0, *fixed), "", "op")
        self.call("apply", SetMarginTerms(terms, "", "op"), fees)

    def list_option(self, symbol, terms):
        market = self.markets[0]
        listed = replace(
            market.instrument("ABC"),
            symbol=symbol,
            asset_class=AssetClass.OPTION,
            reference_price=self.chance.choice([0, 3 * UNIT]),
            expiry_ts_ns=market.now_ns + self.chance.choice([10**5, 10**5, 10**6]) * NS_PER_S,
            option=terms,
        )
        self.call("apply", CreateInstrument(listed, "", "op"))
        self.call("set_phase", symbol, "continuous")

    def fair(self, symbol, move=1.0):
        if symbol not in CHAIN:
            return self.spot
        kind, strike = CHAIN[symbol]
        return max((self.spot * move - strike) * (1 if kind == OptionType.CALL else -1), 0) + 3

    def supply_marks(self):
        moves = [1 + 0.03 * fifths for fifths in SCENARIO_FIFTHS]
        rows = [
            SuppliedMark(
                number,
                self.chance.choice([0, round(self.fair(symbol) * UNIT)]),
                scenarios=tuple(ScenarioPrice(round(self.fair(symbol, x) * UNIT)) for x in moves),
            )
            for number, symbol in enumerate(CHAIN, NEXT_FUTURE + 1)
        ]
        self.call("apply", SetMarks(30 * NS_PER_S, tuple(rows), "", "op"))

    def let_time_pass(self):
        for symbol in ["ABC", "FUT", "FUT2", *CHAIN]:
            for side, edge in ((1, 0.99), (2, 1.01)):
                self.call(
                    "submit", "maker", symbol, side, 5_000, round(self.fair(symbol) * edge, 2)
                )
        for _ in range(2):
            events = self.call("advance", self.chance.choice(["1s", "61s"])).events
            self.liquidations += sum(isinstance(event, LiquidationOrdered) for event in events)
        self.call("cancel_all", "maker")

    def step(self):
        pick, draw = self.chance.choice, self.chance.random()
        member, symbol = pick(MEMBERS), pick(["ABC", "ABC", "FUT", "FUT2", *CHAIN, *CHAIN])
        side, qty = pick([1, 2]), pick([1, 30, 400])
        price = round(self.fair(symbol) * pick([1, 0.97, 1.03, 0.8, 1.25]), 2)
        account_id = self.markets[0].account_id(member)
        if draw < 0.2:
            self.spot = round(self.spot * pick([0.99, 1.01, 0.975, 1.025, 0.9, 1.11]), 2)
            self.trade("taker", pick(["ABC", "ABC", "ABC", "FUT"]), side, 1, self.spot)
        elif draw < 0.45:
            self.trade(member, symbol, side, qty, price)
        elif draw < 0.55:
            self.call("submit", member, symbol, side, qty, round(price * (0.5, 1.5)[side - 1], 2))
        elif draw < 0.59:
            self.call("cancel_all", member)
        elif draw < 0.61:
            owed = Obligation(account_id, pick([0, -20_000, 20_000]) * CASH_SCALE, "USD")
            self.call("apply", SetObligations((owed,), "dividend", "", "op", "why"))
        elif draw < 0.63:
            number = NEXT_FUTURE + self.chance.randint(1, len(CHAIN))
            self.call("apply", ExerciseOption(account_id, number, qty, 0, "", "op", "why"))
        elif draw < 0.67:
            self.supply_marks()
        elif draw < 0.75:
            self.let_time_pass()
        elif most := self.largest_order(member, symbol, side, price):
            self.trade(member, symbol, side, pick([most, most // 4 + 1]), price)


@pytest.mark.slow
def test_decisions_and_liquidations_are_the_same(seed):
    liquidations = 0
    for run in range(often(3, thorough=12)):
        desk = Desk(random.Random(seed + run if run else 6))  # 6 has liquidations
        for _ in range(200):
            desk.step()
        native, reference = (market.engine for market in desk.markets)
        assert native.snapshot() == reference.snapshot()
        for account in native.accounts():
            assert native.portfolio(account.account_id) == reference.portfolio(account.account_id)
        liquidations += desk.liquidations
    assert liquidations
