"""Random commands for rules 10: option chains, futures, marks, ex-dates, bands, runaway limits."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model import command as c
from exchange.model.enums import OrderFlag as F
from exchange.model.enums import OrdType, Phase
from exchange.model.market.corporate_action import ApplyExDate, ExerciseOption
from exchange.model.market.instrument import OptionTerms
from exchange.model.market.matching_rules import MatchingRules, SetIpo, SetMatchingRules
from exchange.model.market.runaway import RunawayLimits, SetRunawayLimits
from exchange.model.money import risk_command as rc
from exchange.model.money.margin import (
    MarginTerms,
    ScenarioPrice,
    SetMarginTerms,
    SetMarks,
    SuppliedMark,
)
from exchange.model.money.risk import AccountLimits, FeeSchedule
from exchange.model.money.transfer import Obligation, SetObligations, Transfer, TransferLeg
from exchange.model.money.valuation import SetPriceProtection
from exchange.model.orders.terms import ChangedTerms
from exchange.model.store.namespaces import POLICIES
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.units import CASH_SCALE
from tests.fuzz.asset_market import ASSETS, MEMBERS, SECOND, AssetMarket
from tests.recorder import START_NS

TRIGGERS = (
    *(0, 0, F.TRIGGER_ON_MARK, F.TRIGGER_ON_INDEX) * 5,
    F.TRIGGER_ON_MARK | F.TRIGGER_ON_INDEX,
)
SHARE, FUTURES, OPTIONS = 4, (6, 7), (5, 8, 9, 10, 11)
IF_TOUCHED = {OrdType.STOP: OrdType.MARKET_IF_TOUCHED, OrdType.STOP_LIMIT: OrdType.LIMIT_IF_TOUCHED}


class MarginMarket(AssetMarket):
    """The asset market with a second future, and an option chain on its share."""

    def __init__(self, chance, engine):
        super().__init__(chance, engine)
        self.size = self.pick(1, 1, 1, 1, self.size)
        future, option = self.listed[5], self.listed[4]
        future = replace(future, price_offset=self.pick(0, 1_000), currency=self.pick("USD", "EUR"))
        self.listed[3] = replace(self.listed[3], allocation=self.pick(1, 2), static_band_bp=0)
        self.listed[5:] = [future, replace(future, symbol="OIL2")]
        for number, (strike, kind) in enumerate(((950, 1), (1_000, 2), (1_100, 2), (1_000, 1))):
            terms = OptionTerms(self.pick(*[SHARE] * 7, 6), strike, kind, self.pick(1, 1, 2))
            self.listed.append(
                replace(
                    option,
                    symbol=f"O{number}",
                    option=terms
                    if future.currency == "USD"
                    else replace(terms, underlying_id=SHARE),
                    expiry_ts_ns=START_NS + self.pick(300, 900, 9_000) * SECOND,
                    contract_multiplier=self.pick(1, 1, 1, 2),
                )
            )
        groups = ([SHARE, SHARE, *OPTIONS], [SHARE], [*FUTURES], [SHARE, 1, 2])
        self.favoured = self.pick(groups[0], *groups) * 8 + [*range(1, 12)]

    def opening(self):
        *found, last = super().opening()
        ipo = [SetIpo(self.pick(SHARE, 6), 1, *self.by())] * self.pick(0, 0, 0, 1)
        return [*found, *ipo, last, self.terms(), self.matching(), self.protection()]

    def commands(self):
        found = super().commands()
        if self.chance.random() < 0.5:
            draw = self.pick(
                self.clearing,
                *(self.terms, self.marks, self.marks, self.marks, self.owed, self.exercise),
                *(self.exercise, self.matching, self.runaway, self.release, self.release),
                *(self.limits, self.fees, self.pause, self.ex_date, self.bust, self.move_stop),
                self.protection,
            )()
            found += draw if isinstance(draw, list) else [draw]
        return found

    def order(self):
        command = super().order()
        order = command.order
        if order.ord_type in IF_TOUCHED:
            order = replace(
                order,
                ord_type=int(self.pick(order.ord_type, IF_TOUCHED[order.ord_type])),
                flags=order.flags | int(self.pick(*TRIGGERS)),
            )
        if order.instrument_id in OPTIONS:
            order = replace(order, price=order.price and max(order.price - 850, 10))
        self.orders[-1] = order
        return replace(command, order=order)

    def exits(self):
        flags = int(F.PRICE_SCALED | self.pick(0, F.REDUCE_ONLY))
        return [
            replace(x, order=replace(x.order, flags=flags, order_qty=min(x.order.order_qty, qty)))
            for x in super().exits()
            for qty in [self.pick(self.qty(), x.order.order_qty)]
        ]

    def protection(self):
        setting = self.pick(0, 100, 500, 3_000, 9_001), self.pick(0, 1, 1)
        return self.pick(
            SetPriceProtection(self.pick(*self.favoured), *setting, *self.by()),
            PutRecord(ANY_VERSION, POLICIES, "edition", self.pick(b'"0.3"', b'"0.4"'), *self.by()),
        )

    def move_stop(self):
        order = self.pick(*self.orders)
        change = c.ReplaceOrder(order.member_id, 0, 0, 0, self.name(), order.cl_ord_id)
        return c.ReplaceOrderWithTerms(change, ChangedTerms(self.price(), price_scaled=1))

    def bust(self):
        trade_id = max(self.trades - self.pick(0, 0, 1, 2), 0)
        return self.pick(
            rc.BustTrade(trade_id, *self.by(), "why"),
            rc.CorrectTrade(trade_id, 0, self.qty(), *self.by(), "why"),
        )

    def terms(self):
        tenth = CASH_SCALE // 10
        share = MarginTerms(
            SHARE,
            *self.pick((0, 0), (3_000, 1_500), (8_000, 8_000)),
            option_bp=self.pick(0, 1_500),
            scan_bp=self.pick(0, 1_500, 10_000),
        )
        root = MarginTerms(
            6, *self.pick((0, 0), (500, 400)), 2 * tenth, tenth, 6, tenth, tenth // 2
        )
        root = replace(root, scan_bp=self.pick(0, 800))
        other = MarginTerms(7, 0, 0, self.pick(2, 3) * tenth, tenth, self.pick(6, 6, 0))
        wrong = MarginTerms(
            self.pick(*self.favoured, 99), self.pick(0, 100), self.pick(0, 100, 200)
        )
        rows = self.pick((share,), (share, root, other), (root, other), (share, wrong))
        return SetMarginTerms(rows, *self.by())

    def marks(self):
        rows = []
        for number in sorted({self.pick(*self.favoured) for _ in range(3)}):
            prices = [self.pick(0, self.price(), self.price() * self.pick(1, 3) // 2) for _ in "mi"]
            grid = ()
            if number in OPTIONS:
                prices[0] //= 8
                grid = tuple(ScenarioPrice(self.price() // 7) for _ in range(self.pick(0, 10)))
            rows.append(SuppliedMark(number, *prices, grid))
        return SetMarks(self.pick(0, 1, *[3 * SECOND, 60 * SECOND] * 3), tuple(rows), *self.by())

    def owed(self):
        name, asset, amount = (
            self.pick("d1", "d2"),
            self.pick("USD", *ASSETS),
            self.qty() * CASH_SCALE,
        )
        one, other = self.chance.sample(range(1, MEMBERS + 1), 2)
        if amount // CASH_SCALE % 2 and (hold := self.order_hold(asset)):
            return hold
        rows = (Obligation(one, -amount, asset), Obligation(other, self.pick(0, amount), asset))
        legs = (TransferLeg(one, 0, -amount, 0, asset), TransferLeg(other, 0, amount, 0, asset))
        return self.pick(
            SetObligations(rows, name, *self.by(), "why"),
            Transfer(self.pick(0, 1), legs, *self.by(), "why", name),
        )

    def order_hold(self, asset):
        """R16.10: end a hold if there is one, or else hold a waiting stop."""
        for held in self.engine().obligations(0):
            if held.name.startswith("hold:"):
                row = Obligation(held.obligation.account_id, 0, held.obligation.currency)
                return SetObligations((row,), held.name, *self.by(), "why")
        for view in self.engine().orders(0, 0, 0, 100, live=True):
            if view.is_waiting:
                row, name = (
                    Obligation(view.order.account_id, 1, asset),
                    f"hold:{view.order.order_id}:x",
                )
                return SetObligations((row,), name, *self.by(), "why")
        return None

    def exercise(self):
        held = [x for x in self.engine().positions(0) if x.qty > 0 and x.instrument_id in OPTIONS]
        key = self.pick(*held)[:2] if held else (self.account(), self.pick(*self.favoured))
        return ExerciseOption(*key, self.pick(5, self.qty()), self.pick(0, 0, 1), *self.by(), "why")

    def matching(self):
        rules = MatchingRules(
            self.pick(*self.favoured),
            self.pick(0, 1, 300, 700),
            self.pick(0, 5 * SECOND),
            self.pick(0, SECOND),
        )
        allocating = replace(
            rules,
            top_order=self.pick(0, 1, 1),
            top_min_qty=self.pick(0, self.qty()),
            top_max_qty=self.pick(0, self.qty()),
            min_allocation_qty=self.pick(0, 10 * self.size),
        )
        led = replace(allocating, lead_member_id=self.account(), lead_bp=self.pick(4_000, 10_000))
        return SetMatchingRules(self.pick(rules, allocating, led), *self.by())

    def runaway(self):
        money = (self.pick(0, self.qty() * CASH_SCALE * n // 10) for n in (2, 100))
        limits = RunawayLimits(
            self.pick(2, 3),
            self.account(),
            self.pick(2, 20) * SECOND,
            *money,
            *(self.pick(0, 0, 9) for _ in range(2)),
            self.pick(0, 5_000),
            self.pick("USD", "USD", "EUR", ""),
        )
        return SetRunawayLimits(limits, *self.by())

    def release(self):
        found = [
            c.ReleaseKillSwitch(*x[:2], *self.by(), "why") for x in self.engine().kill_switches()
        ]
        number = self.pick(*self.favoured)
        return [
            *found,
            SetIpo(self.pick(SHARE, 6), self.pick(0, 0, 0, 1), *self.by()),
            c.Resume(self.pick(0, SHARE, SHARE, number), 0, self.pick(0, 1, 1), *self.by(), "why"),
            *(
                c.SetPhase(x.instrument.instrument_id, Phase.CONTINUOUS, *self.by())
                for x in self.engine().instruments()
                if x.phase != Phase.CONTINUOUS
            ),
        ]

    def limits(self):
        initial_bp, maintenance_bp = self.pick((0, 0), (1_000, 500), (6_000, 6_000))
        limits = AccountLimits(
            self.pick(2, 3),
            2,
            flags=self.pick(0, 0, 4, 8, 8, 12),
            max_position=self.pick(0, 0, 4 * self.qty()),
            initial_margin_bp=initial_bp,
            maintenance_margin_bp=maintenance_bp,
            call_grace_ns=SECOND,
        )
        return rc.SetAccountLimits(limits, *self.by())

    def fees(self):
        fixed = self.pick((0, 0, 0, 0), (-2_000_000, 3_000_000, 1_000_000, 0), (0, 1, 0, 10**8))
        schedule = FeeSchedule(self.pick(0, SHARE), 0, -100, 750, 300, *fixed, self.pick(0, 1))
        return rc.SetFeeSchedule(schedule, *self.by())

    def pause(self):
        return c.Halt(self.pick(0, SHARE, SHARE, 5), 0, 0, *self.by(), "why")

    def ex_date(self):
        splits = (11, 10, 0), (525_000_001, 500_000_003, 0), (9, 10, 0)
        terms = self.pick((1, 1, 1), (1, 1, 25), (1, 1, 25), *splits)
        return [
            c.SetPhase(SHARE, Phase.CLOSED, *self.by()),
            ApplyExDate(SHARE, *terms, *self.by(), "why"),
            c.SetPhase(SHARE, Phase.CONTINUOUS, *self.by()),
        ]
