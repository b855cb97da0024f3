"""Random commands for perpetuals: thin wallets, gaps, stale indices and a small insurance fund."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model import command as c
from exchange.model.enums import AssetClass, OrderFlag, OrdType
from exchange.model.market.default_fence import DEFAULT_DUE
from exchange.model.money import risk_command as rc
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.money.perpetual import (
    MarginTier,
    MoveMargin,
    PerpetualTerms,
    SetLeverage,
    SetPerpetual,
    SetPositionMode,
)
from exchange.model.money.transfer import Transfer, TransferLeg
from exchange.model.orders.position_side import position_side_of, side_holding
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.units import CASH_SCALE, PRICE_MAX
from tests.fuzz.asset_market import MEMBERS, SECOND
from tests.fuzz.margin_market import SHARE, MarginMarket

PERPETUALS = (12, 13, 14)
PERCENT = 10**6


class PerpetualMarket(MarginMarket):
    """The margin market with two perpetuals in USD and one in EUR. Some accounts hedge."""

    def __init__(self, chance, engine):
        super().__init__(chance, engine)
        self.size, self.fund, self.shift = self.pick(1, 1, 1, 10**9, 10**16), self.pick(2, 6, 6), 0
        plain = replace(self.listed[0], base_asset="", haircut_bp=0, asset_class=AssetClass.FUTURE)
        self.listed += [
            replace(plain, symbol="P1"),
            replace(plain, symbol="P2", tick_size=1, allocation=self.pick(1, 2)),
            replace(plain, symbol="P3", currency="EUR"),
        ]
        self.favoured = [*self.pick((12, 13), (13, 13), PERPETUALS) * 10, SHARE, 1, 6]

    def price(self):
        return super().price() + self.shift

    def opening(self):
        found = [*super().opening(), c.CreateMember("fund", *self.by())]
        found += [self.contract(number) for number in PERPETUALS]
        found += [
            SetPositionMode(self.account(), 1, *self.by()) for _ in range(self.pick(0, 3, 12))
        ]
        return found + [one for _ in range(2 * MEMBERS) for one in self.top_up()]

    def commands(self):
        found = super().commands()
        for _ in range(self.pick(1, 2)):
            draw = self.pick(
                *(self.index, self.top_up, self.leverage, self.move_margin, self.cross) * 3,
                *(self.contract, self.release, self.stops, self.stops, self.hand_over, self.pause),
                self.position_mode,
            )()
            found += draw if isinstance(draw, list) else [draw]
        return self.with_sides(found)

    def with_sides(self, found):
        """Give the orders of accounts in hedge mode a position side. A few get a wrong one."""
        hedged = {x.account_id for x in self.engine().accounts() if x.hedge_mode}

        def side(order, terms):
            if order.account_id not in hedged or order.instrument_id not in PERPETUALS:
                return self.pick(*[0] * 300, 1)
            is_exit = bool(terms.parent_cl_ord_id)
            closing = self.pick(0, 0, OrderFlag.REDUCE_ONLY, OrderFlag.REDUCE_ONLY * is_exit)
            return self.pick(*[position_side_of(order.side, order.flags | closing)] * 60, 0, 1, 3)

        def named(order, terms):
            return order, replace(terms, position_side=side(order, terms))

        def changed(one):
            match one:
                case c.NewOrder():
                    return c.with_terms(*named(one, NO_TERMS))
                case c.NewOrderWithTerms():
                    return c.NewOrderWithTerms(*named(one.order, one.terms))
            return one

        return list(map(changed, found)) if hedged else found

    def position_mode(self):
        """Mostly after the account's positions and orders have gone to make that possible."""
        account, taker = self.account(), self.account()
        found = [c.OperatorCancel(account, account, 0, 0, *self.by(), "why")] * self.pick(0, 1, 1)
        for held in self.engine().perpetual_account(account).positions * self.pick(0, 0, 1):
            legs = self.legs(account, taker, held.instrument_id, held.qty, held.mark)
            found += [Transfer(1, tuple(legs), *self.by(), "why")] * bool(held.qty)
        mode = self.pick(0, 1, 1, 1, 2)
        return [*found, SetPositionMode(self.pick(*[account] * 20, 99), mode, *self.by())]

    def side(self, account, qty):
        """The position side of a request; it is rarely wrong."""
        is_hedged = any(x.hedge_mode for x in self.engine().accounts() if x.account_id == account)
        return self.pick(*[side_holding(qty) * is_hedged] * 20, 0, 1, 2, 3)

    def legs(self, giver, taker, number, qty, price):
        return [
            TransferLeg(giver, number, -qty, price, "", self.side(giver, qty) * self.pick(0, 1)),
            TransferLeg(taker, number, qty, price, "", self.side(taker, qty)),
        ]

    def contract(self, number=0):
        unit, rate = self.size * CASH_SCALE, self.pick(PERCENT, 4 * PERCENT)
        tiers = (
            MarginTier(40 * unit, 20, rate),
            MarginTier(150 * unit, 10, self.pick(5, 5, 9, 9 if number else 10) * PERCENT),
            MarginTier(2_000 * unit, 4, 20 * PERCENT),
        )
        terms = PerpetualTerms(
            number or self.pick(*self.favoured, 99),
            self.fund if number else self.pick(*[self.fund] * 8, 5, 99),
            tiers,
            default_leverage=self.pick(4, 10),
            funding_interval_ns=self.pick(1, 7, 60) * SECOND,
            interest_rate=self.pick(0, 10_000, -33_333),
            funding_cap=self.pick(0, PERCENT, 5 * PERCENT),
            impact_notional=self.pick(0, 30 * unit),
            basis_window_ns=self.pick(1, 30) * SECOND,
            basis_cap=self.pick(0, 5 * PERCENT),
            price_band=self.pick(5, 25, 50) * PERCENT,
            premium_period_ns=self.pick(1, 60) * SECOND,
            open_interest_cap=self.pick(0, 0, 0, 300 * unit),
            fund_budget=self.pick(0, 0, 3 * unit),
            backstop_ns=self.pick(0, 2, 60) * SECOND,
        )
        return SetPerpetual(terms, *self.by())

    def index(self):
        self.shift = self.pick(*[self.shift] * 12, 0, 0, -500, 500)
        rows = tuple(
            SuppliedMark(number, 0, self.pick(*[self.price() + 3] * 200, 0, 1, PRICE_MAX))
            for number in PERPETUALS
        )
        return SetMarks(self.pick(3, 60, 60, 60) * SECOND, rows, *self.by())

    def top_up(self):
        account, amount = self.pick(*[self.account()] * 9, 6), self.qty() * CASH_SCALE // 7
        number = self.pick(*self.favoured)
        currency = self.listed[number - 1].currency
        deposit = rc.AdjustCash(account, 1, amount, *self.by(), currency, "why")
        return [deposit, *[MoveMargin(account, number, 0, amount, *self.by())] * (account != 6)]

    def cross(self):
        """Plain orders that meet near the mark; most random orders are rejected."""
        number, plain = self.pick(*PERPETUALS), (2, 2, 1, int(OrderFlag.PRICE_SCALED))
        view = self.engine().perpetual(number)
        price = (view.mark if view else self.price()) // 20 * 20 + self.pick(0, 0, 20)
        return [
            c.NewOrder(account, account, number, side, *plain, self.qty(), price, 0, self.name())
            for side in (1, 2) * 3
            for account in [self.account()]
        ]

    def stops(self):
        """Exits before their entry, activation prices and protected triggers; a few are invalid."""
        return [self.stop() for _ in range(3)]

    def stop(self):
        kind = self.pick(
            *(OrdType.STOP, OrdType.STOP_LIMIT, OrdType.MARKET_IF_TOUCHED) * 3,
            *(OrdType.TRAILING_STOP, OrdType.TRAILING_STOP_LIMIT) * 3,
            OrdType.LIMIT,
        )
        trails, is_exit, account = "TRAILING" in kind.name, self.pick(0, 1, 1), self.account()
        flags = OrderFlag.PRICE_SCALED | OrderFlag.REDUCE_ONLY * is_exit
        flags |= self.pick(*[0] * 9, OrderFlag.TRIGGER_ON_MARK, OrderFlag.TRIGGER_ON_INDEX)
        head = account, account, self.pick(*self.favoured), self.pick(1, 2), int(kind), 2, 1
        price = self.price() * ("LIMIT" in kind.name)
        terms = OrderTerms(
            stop_price=self.price() * self.pick(*[not trails] * 20, 1),
            trail=self.pick(20, 60) * trails,
            trail_unit=self.pick(1, 2) * trails,
            activation_price=self.pick(*[self.price() * trails] * 30, 0, -1, 20, PRICE_MAX),
            trigger_protect_bp=self.pick(0, 0, 1, 100, 500, 2**32 - 1),
            more_flags=OrderFlag.AWAITS_POSITION * self.pick(*[is_exit] * 20, 1),
        )
        return c.with_terms(c.NewOrder(*head, int(flags), self.qty(), price, 0, self.name()), terms)

    def hand_over(self):
        """A position or part of one, with margin before or after it; a few are invalid."""
        giver, taker = self.account(), self.pick(*[self.account()] * 20, 0)
        held = [(x.instrument_id, x.qty) for x in self.engine().perpetual_account(giver).positions]
        number, qty = self.pick(*held * 3, (self.pick(*self.favoured), self.qty()))
        price, margin = self.pick(*[self.price()] * 20, 0, 1), self.qty() * CASH_SCALE // 7
        currency = self.pick(*[self.listed[number - 1].currency] * 20, "EUR")
        legs = self.legs(giver, taker, number, qty, price)
        for account, amount in ((taker, margin), (giver, -margin))[: self.pick(0, 1, 1, 2)]:
            side = self.side(account, qty) * self.pick(0, 1)
            legs.insert(self.pick(0, 3), TransferLeg(account, number, amount, 0, currency, side))
        return Transfer(self.pick(*[1] * 20, 0), tuple(legs), *self.by(), "why")

    def pause(self):
        """The fence of a default that hands perpetuals over. Mostly it is lifted."""
        record = ANY_VERSION, CLEARING_DUE, DEFAULT_DUE
        if self.pick(0, 1, 1):
            return DeleteRecord(*record, *self.by())
        return PutRecord(*record, b"p%d p%d" % (self.account(), self.pick(1, 99)), *self.by())

    def leverage(self):
        settings = self.pick(0, 1, 4, 10, 10, 10, 20, 21), self.pick(0, 1, 1, 2, 2, 3)
        return SetLeverage(self.account(), self.pick(*self.favoured), *settings, *self.by())

    def move_margin(self):
        account, number = self.account(), self.pick(*self.favoured)
        wallets = self.engine().perpetual_account(account).wallets
        amount = self.pick(1, -1) * self.qty() * CASH_SCALE // 30
        amount = self.pick(amount, *(-wallet.transferable for wallet in wallets))
        isolated = self.pick(0, 1)
        side = self.side(account, self.pick(1, -1)) * self.pick(*[isolated] * 20, 1)
        return MoveMargin(account, number, isolated, amount, *self.by(), side)
