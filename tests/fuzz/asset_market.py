"""Random commands for spot pairs, options, tick tables, brackets, quotes, records and transfers."""

from __future__ import annotations

from collections import deque

from msgspec.structs import replace

from exchange.model import command as c
from exchange.model.enums import AssetClass, Phase
from exchange.model.enums import OrderFlag as F
from exchange.model.market.auction_command import SetDayEnds, SetTradingRules
from exchange.model.market.instrument import BondTerms, OptionTerms, TickBand, mask_of
from exchange.model.market.trading_rules import DayEnd, default_rules
from exchange.model.money import risk_command as rc
from exchange.model.money.risk import AccountLimits, FeeSchedule
from exchange.model.money.transfer import SetWithdrawalHold, Transfer, TransferLeg, WithdrawalHold
from exchange.model.orders.quote_protection import QuoteProtection, SetQuoteProtection
from exchange.model.orders.term_table import LOW_FLAGS
from exchange.model.orders.terms import ChangedTerms, OrderTerms
from exchange.model.store.namespaces import CLEARING_PROGRESS, EX_DATES
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.store.shard_transfer import MoveFunds
from exchange.model.units import CASH_SCALE, LARGE_QTY_MAX
from exchange.model.versions.rules_version import RULES_12
from tests.recorder import ABC, START_NS

MEMBERS = 5
ASSETS = ("USD", "BTC", "ETH", "EUR")
SECOND = 10**9
TABLE = (TickBand(1_000, 20), TickBand(1_100, 50))
LEIS = ("", "5493001KJTIIGC8Y1R12", "5493001KJTIIGC8Y1R13")


def instruments(size):
    """Every price is near 1,000 units, which is 1.000 in their scale."""
    plain = replace(
        ABC,
        currency="USD",
        tick_size=10,
        lot_size=5,
        qty_decimals=0,
        min_order_qty=1,
        max_order_qty=LARGE_QTY_MAX,
        max_order_notional=0,
        reference_price=1_000,
        static_band_bp=0,
        price_decimals=3,
    )
    expiry = START_NS + 400 * SECOND
    return [
        replace(plain, symbol="BTC/USD", base_asset="BTC", haircut_bp=1_000),
        replace(
            plain,
            symbol="ETH/BTC",
            base_asset="ETH",
            currency="BTC",
            haircut_bp=3_000,
            reference_price=0,
        ),
        replace(
            plain,
            symbol="BTC/EUR",
            base_asset="BTC",
            currency="EUR",
            min_order_notional=8 * size * CASH_SCALE,
        ),
        replace(plain, symbol="ETH/USD", tick_table=TABLE, static_band_bp=1_300),
        replace(
            plain,
            symbol="ETH   270115C00001000",
            asset_class=AssetClass.OPTION,
            expiry_ts_ns=expiry,
            option=OptionTerms(4, 1_050, 1, 1),
        ),
        replace(
            plain,
            symbol="OIL",
            asset_class=AssetClass.FUTURE,
            price_offset=1_000,
            allocation=2,
            currency="EUR",
        ),
        replace(
            plain,
            symbol="BOND",
            asset_class=AssetClass.BOND,
            expiry_ts_ns=expiry,
            bond=BondTerms(100, 40_000, 2, 1),
            currency="Y",
        ),
    ]


class AssetMarket:
    """Draws commands; `engine` returns an engine that has applied the earlier ones."""

    def __init__(self, chance, engine):
        self.chance, self.engine = chance, engine
        self.size = self.pick(1, 1, 1, 10**11, 10**16)
        self.listed = instruments(self.size)
        self.favoured = chance.sample(range(1, 8), 2) * 6 + [*range(1, 8)]
        self.orders = deque(maxlen=25)
        self.names = self.trades = 0
        self.now_ns = START_NS

    def pick(self, *values):
        return self.chance.choice(values)

    def name(self):
        self.names += 1
        return f"a{self.names}"

    def by(self):
        return self.name(), "op"

    def account(self):
        return self.chance.randint(1, MEMBERS)

    def price(self):
        return 1_000 + self.pick(10, 20, 20, 50) * self.chance.randint(-4, 4)

    def qty(self):
        return 5 * self.chance.randint(1, 12) * self.size

    def opening(self):
        """Account 1 is a cash account, 2 and 3 are on margin, 4 has credit and 5 no limits."""
        found = [c.CreateMember(f"m{n}", *self.by()) for n in range(1, MEMBERS + 1)]
        found += [c.CreateInstrument(each, *self.by()) for each in self.listed]
        for account, kind in enumerate((1, 2, 2, 0), 1):
            credit = 0 if kind else 500 * self.size * CASH_SCALE
            limits = AccountLimits(account, kind, credit_limit=credit, call_grace_ns=SECOND)
            found.append(rc.SetAccountLimits(limits, *self.by()))
            for asset in ASSETS:
                amount = self.qty() * 3 * CASH_SCALE
                found.append(rc.AdjustCash(account, 1, amount, *self.by(), asset, "why"))
        return [*found, c.OpenSession(0, *self.by())]

    def commands(self):
        """The next few commands; time moves on."""
        self.now_ns += self.pick(0, 1, SECOND // 10, 2 * SECOND)
        found = []
        for _ in range(self.chance.randint(1, 8)):
            draw = self.chance.random()
            if draw < 0.65 or not self.orders:
                found.append(self.order())
            elif draw < 0.72:
                found += self.exits()
            else:
                found.append(self.pick(self.amend, self.amend, self.money, self.control)())
        return found

    def order(self):
        account, side = self.account(), self.pick(1, 2)
        kind = self.pick(2, 2, 2, 2, 2, 2, 2, 1, 1, 3, 4, 5, 6, 8)
        flags = self.pick(0, 0, 0, 0, F.REDUCE_ONLY, F.QUOTE * (kind == 2), self.pick(*F))
        order = c.NewOrder(
            account,
            account,
            self.pick(*self.favoured),
            side,
            kind,
            self.pick(*[1, 2] * 6, 3, 4, 7),
            self.chance.randint(1, 5),
            int(flags ^ F.PRICE_SCALED) & LOW_FLAGS,
            self.qty(),
            self.price() * (kind in {2, 4, 8}),
            0,
            self.name(),
        )
        terms = OrderTerms(
            stop_price=self.price() * (kind in {3, 4}),
            trail=30 * (kind == 8),
            trail_unit=int(kind == 8),
            peg=self.pick(1, 2, 3) * (kind == 6),
            display_qty=self.pick(*[0] * 9, 5 * self.size),
            more_flags=(order.order_qty % 97 == 13) << 31 | int(flags) & ~LOW_FLAGS,
            activation_price=order.price * (kind == 8 and self.chance.random() < 0.5),
            trigger_protect_bp=self.pick(0, 0, 200) if kind in {3, 4, 8} else 0,
        )
        if self.chance.random() < (0.4 if kind == 1 else 0.01):
            order, terms = (
                replace(order, order_qty=0),
                OrderTerms(cash_qty=order.order_qty * CASH_SCALE),
            )
        elif self.orders and self.chance.random() < 0.08:
            other = self.orders[-1]
            order = replace(
                order,
                member_id=other.member_id,
                account_id=other.account_id,
                instrument_id=other.instrument_id,
                flags=other.flags,
            )
            terms = replace(terms, oco_cl_ord_id=other.cl_ord_id)
        self.orders.append(order)
        return c.NewOrderWithTerms(order, terms)

    def exits(self):
        entry = self.pick(self.orders[-1], self.pick(*self.orders))
        found, sibling = [], ""
        for kind in self.pick((2,), (2, 3), (2, 3), (4, 2), (2, 2)):
            order = replace(
                entry,
                side=3 - entry.side,
                ord_type=kind,
                flags=int(F.PRICE_SCALED),
                time_in_force=2,
                price=self.price() * (kind != 3),
                cl_ord_id=self.name(),
            )
            terms = OrderTerms(
                self.price() * (kind != 2), oco_cl_ord_id=sibling, parent_cl_ord_id=entry.cl_ord_id
            )
            found.append(c.NewOrderWithTerms(order, terms))
            self.orders.append(order)
            sibling = order.cl_ord_id
        return found

    def amend(self):
        order = self.pick(*self.orders)
        member, names = order.member_id, (self.name(), order.cl_ord_id)
        change = c.ReplaceOrder(
            member, 0, self.pick(0, self.qty()), self.pick(0, self.price()), *names
        )
        scaled = c.ReplaceOrderWithTerms(change, ChangedTerms(price_scaled=1))
        return self.pick(
            change,
            scaled,
            scaled,
            c.CancelOrder(member, 0, *names),
            c.MassCancel(member, 0, order.instrument_id, 0, names[0], self.pick(0, 1)),
        )

    def conditional(self, transfer, number):
        """The condition is current, outdated or ahead of the log, and may name no instrument."""
        engine = self.engine()
        if engine.rules_version < RULES_12:
            return transfer
        age = (1, 1, 1, 1, 100, 10_000, 0)[self.names % 7]
        number = {0: 0, 1: 99}.get(self.names % 23, number)
        return replace(transfer, unchanged_id=number, since_seq=max(engine.next_event_seq - age, 0))

    def money(self):
        account, asset, number = self.account(), self.pick(*ASSETS, "Y"), self.pick(*self.favoured)
        amount, by = self.qty() * CASH_SCALE, self.by()
        legs = []
        for _ in range(self.pick(1, 2)):
            leg = self.pick(
                TransferLeg(account, 0, -amount, 0, asset),
                TransferLeg(account, number, -self.qty(), self.price(), ""),
            )
            legs += [
                leg,
                replace(
                    leg, account_id=self.account() - 1, amount=self.pick(*[-leg.amount] * 9, 1)
                ),
            ]
        record = (self.pick(-1, -1, 0, 7), self.pick("a", "b.c", "?"), self.pick("k", "é", "z", ""))
        return self.pick(
            *[rc.AdjustCash(account, self.pick(1, 1, 2), amount, *by, asset, "why")] * 3,
            rc.AdjustPosition(account, number, self.pick(1, 2), self.qty(), 1_000, *by, "why"),
            transfer := Transfer(self.pick(0, 1), tuple(legs), *by, "why"),
            self.conditional(transfer, number),
            SetWithdrawalHold(WithdrawalHold(account, self.pick(0, amount), asset), *by),
            rc.BustTrade(self.trades, *by, "why"),
            rc.CorrectTrade(self.trades, self.price(), 0, *by, "why"),
            PutRecord(*record, self.pick(b"", b"\xff"), self.pick("same", by[0]), "op"),
            DeleteRecord(*record, *by),
            self.clearing(),
            MoveFunds(
                account, self.pick(amount, -amount, 0), PutRecord(*record, b"", *by), asset, *by, ""
            ),
        )

    def clearing(self):
        due_ns = self.engine().now_ns + self.pick(-100, 0, 1, 50) * SECOND
        held = [row.key for row in self.engine().records(EX_DATES, "", 1)]
        if held and self.pick(0, 1, 1):
            return DeleteRecord(ANY_VERSION, EX_DATES, held[0], *self.by())
        *name, number = self.pick(
            (EX_DATES, str(self.pick(*self.favoured, "04", 2**32 + 4)), due_ns),
            (CLEARING_PROGRESS, "held_through", self.trades - self.pick(-1, 0, 3, 50)),
            (CLEARING_PROGRESS, "interest", 1),
        )
        value = self.pick(*[b"%d" % number] * 9, b"9" * 20)
        return PutRecord(ANY_VERSION, *name, value, *self.by())

    def control(self):
        number, by = self.pick(*self.favoured), self.by()
        if self.engine().instrument(number).phase != Phase.CONTINUOUS and self.pick(0, 1, 1):
            return c.SetPhase(number, self.pick(*[Phase.CONTINUOUS] * 3, Phase.CLOSED), *by)
        guard = QuoteProtection(
            self.account(),
            self.pick(0, SECOND, 90 * SECOND),
            self.pick(0, SECOND, SECOND),
            *(self.pick(0, x) for x in (2, self.qty(), self.qty())),
        )
        limits = AccountLimits(
            self.pick(2, 3),
            2,
            max_position=self.pick(0, 4 * self.qty()),
            concentration_bp=self.pick(0, 0, 9_000),
            initial_margin_bp=5_000,
            maintenance_margin_bp=self.pick(0, 5_000),
            call_grace_ns=SECOND,
        )
        rules = replace(
            default_rules(number),
            dynamic_band_bp=self.pick(0, 0, 1_000),
            volatility_call_ns=SECOND,
            random_end_max_ns=0,
        )
        rare = self.pick(
            SetDayEnds((DayEnd(self.now_ns + 1),), *by),
            c.UpdateMember(5, 0, *by, self.pick(*LEIS)),
            c.SetPhase(number, self.pick(*Phase), *by),
            c.SetPhase(number, Phase.VOLATILITY_AUCTION, *by),
        )
        return self.pick(
            *[self.update(number)] * 3,
            rare,
            SetQuoteProtection(guard, *by),
            rc.SetAccountLimits(limits, *by),
            SetTradingRules(rules, *by),
            rc.SetFeeSchedule(self.fee_schedule(), *by),
        )

    def fee_schedule(self):
        schedule = FeeSchedule(0, 0, self.pick(-100, 0, 200), 750, 300)
        is_in_coin = self.engine().rules_version >= RULES_12 and self.names % 3 > 0
        return replace(schedule, in_received_asset=int(is_in_coin))

    def update(self, number):
        choices = {
            "tick_size": (5, 10, 20),
            "tick_table": ((), TABLE, TABLE[::-1], (TickBand(0, 0),)),
            "base_asset": ("", "ETH", "USD", "?"),
            "haircut_bp": (0, 5_000, 10_001),
            "allocation": (1, 2, 3),
            "short_sale_rule": (0, 1, 1, 2, 3, 4),
            "symbol": (f"N{number}", "OIL", "A B", "      270115C00001000"),
            "isin": ("US0378331005", "US0378331006", ""),
            "expiry_ts_ns": (0, self.now_ns, self.now_ns + 200 * SECOND),
            "option": (OptionTerms(self.pick(1, 4, 5, 9), self.price(), self.pick(1, 2), 2),),
            "bond": (BondTerms(100, 1, self.pick(0, 3, 4), 2),),
            "contract_multiplier": (1, 2, 10**6),
            "price_decimals": (9, 19),
            "reference_price": (0, 600, 1_000, 1_000),
            "status": (1,) * 20 + (2,),
        }
        field = self.pick(*choices)
        changed = replace(ABC, instrument_id=number, **{field: self.pick(*choices[field])})
        return c.UpdateInstrument(changed, *self.by(), mask_of([field]))
