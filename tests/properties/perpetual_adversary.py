"""The adversary with two perpetuals, gaps of 50 % and traders who collude and hedge.

Run `python -m tests.properties.perpetual_adversary --seeds 2000`.
"""

from __future__ import annotations

import sys
from fractions import Fraction

from msgspec.structs import replace

from exchange.model import command as cmd
from exchange.model.enums import (
    AssetClass,
    InstrumentStatus,
    OrderFlag,
    OrdType,
    Phase,
    Side,
    StpMode,
)
from exchange.model.market.instrument import mask_of
from exchange.model.money import perpetual as p
from exchange.model.money import risk_command as rc
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.orders.position_side import position_side_of
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.versions.rules_version import RULES_11, RULES_12
from tests.properties import adversary
from tests.properties.adversary import BIDDER, CASH, CENT, HOUR, MARGIN, ONE, SECOND, SELLER
from tests.properties.perpetual_oracle import BRACKETS, FUND, PERPETUALS, PerpetualOracle

TRADERS = CASH + MARGIN
OWN_MOVES = (
    *("lever", "lever", "collude", "collude", "offer", "stop", "drain", "relever", "top_up"),
    *("hedge", "unwind", "switch"),
)
"""What traders can do by themselves. None of it may cost anybody else money."""
MARKET_MOVES = ("gap",) * 7 + ("outage", "halt", "bust", "bust", "fail_over")


def equities(view):
    """Of all pools of an account."""
    isolated = (x for x in view.positions if x.mode == p.MarginMode.ISOLATED)
    cross = [x.balance + x.unrealised for x in view.wallets]
    return cross + [x.isolated_margin + x.unrealised for x in isolated]


class PerpetualAdversary(adversary.Adversary):
    oracle_type, steps = PerpetualOracle, 70

    def open(self):
        super().open()
        by, self.key = self.venue.by, PERPETUALS[0]
        self.has_makers, self.has_old_orders = self.pick(0, 1, 1), False
        future = replace(next(adversary.listings()), asset_class=AssetClass.FUTURE)
        tiers = tuple(
            p.MarginTier(cap * ONE, leverage, int(Fraction(rate) * p.RATE_SCALE))
            for cap, leverage, rate, _ in BRACKETS
        )
        self.venue.must(cmd.CreateMember("fund", *by()))
        self.pay_in(FUND, self.pick(1, 1, 300, 10**6))
        for key in PERPETUALS:
            self.prices[key] = 10_000
            terms = p.PerpetualTerms(key, FUND, tiers, self.pick(10, 50), HOUR)
            if self.venue.engine.rules_version >= RULES_11:  # each step judges where deficits end
                terms = replace(terms, backstop_ns=0)
            self.venue.must(
                cmd.CreateInstrument(replace(future, symbol=f"PERP{key}"), *by()),
                p.SetPerpetual(replace(terms, basis_window_ns=SECOND), *by()),
                cmd.OpenSession(key, *by()),
                *(p.SetLeverage(one, key, 0, self.pick(1, 2), *by()) for one in TRADERS),
                *(p.SetLeverage(one, key, 2, 0, *by()) for one in (BIDDER, SELLER)),
                self.index(key),
            )
        if self.venue.engine.rules_version >= RULES_12:
            for account in TRADERS[: self.pick(0, 2, 4, 4)]:
                self.venue.must(p.SetPositionMode(account, 1, *by()))
        for account in range(1, SELLER + 1 if self.has_makers else BIDDER):
            self.top_up(account)
        self.requote(*PERPETUALS)

    def move(self):
        self.oracle.step.clear()
        name = self.pick("others", self.pick(*MARKET_MOVES), *[self.pick(*OWN_MOVES)] * 3)
        orders = [self.venue.engine.orders(one, 0, 0, 99, live=True) for one in TRADERS]
        self.has_old_orders &= any(x.order.instrument_id in PERPETUALS for y in orders for x in y)
        is_calm = not (self.has_old_orders or self.venue.engine.perpetual(self.key).liquidating)
        if name == "others":
            super().move()
        else:
            self.step, self.key = self.step + 1, self.pick(self.key, self.key, *PERPETUALS)
            getattr(self, name)(self.pick(*TRADERS))
        self.run_slices()
        self.judge()
        step = self.oracle.step
        if name in OWN_MOVES and is_calm:
            self.oracle.seen["calm moves"] += 1
            for account in step["insurance"].keys() | step["adl"].keys():
                self.oracle.find("deficit without a market move", account, f"after {name}")
            for account in step["liquidation"].keys() - step["trade"].keys():
                self.oracle.find("liquidation without a market move", account, f"after {name}")

    def send(self, *commands):
        return super().send(*map(self.with_side, commands))

    def with_side(self, command):
        """In hedge mode, reduce-only orders close a side and all others open one."""
        order, terms = getattr(command, "order", command), getattr(command, "terms", NO_TERMS)
        if not isinstance(order, cmd.NewOrder) or order.instrument_id not in PERPETUALS:
            return command
        if order.account_id not in self.oracle.hedged:
            return command
        side = position_side_of(order.side, order.flags)
        unflagged = replace(order, flags=order.flags & ~OrderFlag.REDUCE_ONLY)
        return cmd.NewOrderWithTerms(unflagged, replace(terms, position_side=side))

    def view(self, account):
        return self.venue.engine.perpetual_account(account)

    def run_slices(self):
        venue = self.venue
        while 0 < (due_ns := venue.engine.next_timer_ns() or 0) <= venue.now_ns + p.SLICE_GAP_NS:
            venue.now_ns = max(venue.now_ns, due_ns)
            self.send()

    def judge(self, *, is_marked=False):
        phases = {self.venue.engine.instrument(key).phase for key in PERPETUALS}
        is_live = is_marked and phases == {Phase.CONTINUOUS} and not self.oracle.stale
        self.oracle.judge_fund()
        for key in PERPETUALS:
            self.oracle.judge_open_interest(key, self.venue.engine.perpetual(key).open_interest)
        for account in range(1, FUND):
            self.oracle.judge_account(account, view := self.view(account))
            if is_live and min(equities(view), default=0) < 0:
                self.oracle.find("a deficit stays", account, str(view))

    def index(self, key):
        row = SuppliedMark(key, 0, self.prices[key] * CENT)
        return SetMarks(30 * HOUR, (row,), *self.venue.by())

    def pay_in(self, account, amount):
        self.venue.must(rc.AdjustCash(account, 1, amount * ONE, *self.venue.by(), "USD", "deposit"))

    def top_up(self, account):
        amount = self.pick(30, 50, 100, 1_000) if account in TRADERS else 10**9
        self.say(f"m{account} pays {amount} into its wallet")
        self.pay_in(account, amount)
        self.send(p.MoveMargin(account, self.key, 0, amount * ONE, *self.venue.by()))

    def ladder(self, account, side, cents, **changes):
        """Orders of halving size, so that the account gets all that the venue allows."""
        if self.oracle.equity(account) < 10:
            self.top_up(account)
        self.say(f"m{account} {side.name.lower()}s PERP{self.key} at {cents / 100} {changes or ''}")
        sizes = [2**n for n in range(self.pick(2, 5, 8, 8), -1, -1)]
        return [replace(self.order(account, self.key, side, n, cents), **changes) for n in sizes]

    def away(self):
        return self.prices[self.key] * (1000 + self.pick(-1, 1) * self.pick(0, 5, 19, 49)) // 1000

    def lever(self, account):
        self.requote(self.key)
        self.send(*self.ladder(account, self.pick(*Side), 0, ord_type=OrdType.MARKET, price=0))

    def hedge(self, account):
        """It trades with itself, so that it has both sides at a price of its choice."""
        cents, flags = self.away(), self.pick(0, 0, OrderFlag.REDUCE_ONLY)
        sides = self.pick((Side.BUY, Side.SELL), (Side.SELL, Side.BUY))
        orders = self.ladder(account, sides[0], cents, stp=StpMode.ALLOW)
        orders += self.ladder(account, sides[1], cents, stp=StpMode.ALLOW, flags=flags)
        self.send(*self.pull(self.key), *orders, *self.withdrawals(account))

    def unwind(self, account):
        """It closes one side, and takes out what that frees."""
        self.requote(self.key)
        how = {"ord_type": OrdType.MARKET, "price": 0, "flags": OrderFlag.REDUCE_ONLY}
        self.send(*self.ladder(account, self.pick(*Side), 0, **how), *self.withdrawals(account))

    def switch(self, account):
        self.say(f"m{account} asks for the other position mode")
        mode = int(account not in self.oracle.hedged)
        self.send(p.SetPositionMode(account, mode, *self.venue.by()))

    def offer(self, account):
        flags = self.pick(0, 0, OrderFlag.REDUCE_ONLY)
        self.send(*self.ladder(account, self.pick(*Side), self.away(), flags=flags))

    def collude(self, account):
        """Two accounts trade away from the mark, and one runs with its gain at once."""
        friend, side, cents = self.pick(*TRADERS), self.pick(*Side), self.away()
        orders = self.ladder(account, side, cents) + self.ladder(friend, side.opposite, cents)
        self.send(*self.pull(self.key), *orders, *self.withdrawals(friend))

    def stop(self, account):
        order = self.order(account, self.key, self.pick(*Side), self.pick(5, 50), self.away())
        kind = self.pick({"ord_type": OrdType.STOP, "price": 0}, {"ord_type": OrdType.STOP_LIMIT})
        flags = self.pick(0, OrderFlag.REDUCE_ONLY) | self.pick(0, OrderFlag.TRIGGER_ON_MARK)
        self.say(f"m{account} enters stop {order.cl_ord_id}")
        terms = OrderTerms(self.away() * CENT)
        self.send(cmd.NewOrderWithTerms(replace(order, flags=flags, **kind), terms))

    def withdrawals(self, account):
        self.say(f"m{account} takes out what it can")
        sides = (1, 2) if account in self.oracle.hedged else (0,)
        return [
            p.MoveMargin(account, self.key, isolated, -(2**n) * ONE, *self.venue.by(), side)
            for isolated, side in (*((1, x) for x in sides), (0, 0))
            for n in range(12, -1, -1)
        ]

    def drain(self, account):
        self.send(*self.withdrawals(account))

    def relever(self, account):
        settings = self.pick(0, 2, 10, 50, 50), self.pick(0, 1, 2)
        self.say(f"m{account} asks for leverage and mode {settings} in PERP{self.key}")
        self.send(p.SetLeverage(account, self.key, *settings, *self.venue.by()))

    def gap(self, account):
        key, percent = self.key, self.pick(50, 50, 150, 150, 93, 107, 98, 99, 101, 102)
        self.prices[key] = min(max(self.prices[key] * percent // 100, 1000), 100_000)
        self.say(f"the index of PERP{key} moves to {self.prices[key] / 100}")
        if self.pick(0, 1):
            self.send(
                *(cmd.OperatorCancel(0, 0, x, 0, *self.venue.by(), "why") for x in PERPETUALS)
            )
        before, self.has_old_orders = {one: self.view(one) for one in TRADERS}, True
        quotes, runs = self.quotes(key) * self.pick(0, 1), self.pick(0, 1)
        self.send(
            *self.pull(key), self.index(key), *quotes, *(self.withdrawals(account) if runs else ())
        )
        before.pop(account * runs, None)
        step = self.oracle.step
        for one in before.keys() - step["trade"].keys():
            self.judge_liquidation_price(one, before[one])
        self.run_slices()
        self.judge(is_marked=True)
        for one in before.keys() - step["trade"].keys() - step["loss share"].keys():
            if {x.mode for x in before[one].positions if x.qty} == {p.MarginMode.ISOLATED}:
                self.oracle.seen["isolated liquidation"] += one in step["liquidation"]
                if self.view(one).wallets[0].balance < before[one].wallets[0].balance:
                    self.oracle.find("isolated loss beyond its margin", one, str(before[one]))

    def judge_liquidation_price(self, account, before):
        """A cross hedge can have such a price on either side of the mark, and shows the nearer."""
        terms = self.venue.engine.perpetual(self.key).terms
        for was, now in zip(before.positions, self.view(account).positions, strict=True):
            if was.instrument_id != self.key or not was.qty:
                continue
            other = before.pooled_with(was)
            price = was.liquidation_price(terms, 10**9, other)
            if not (other and other.qty):
                is_beyond = (now.mark - price) * was.qty < 0
            elif was.surplus >= 0 and (now.mark - was.mark) * (price - was.mark) > 0:
                is_beyond = (now.mark - price) * (price - was.mark) > 0
            elif was.surplus >= 0 and abs(now.mark - was.mark) <= abs(price - was.mark):
                is_beyond = False
            else:
                continue
            if (now.surplus < 0) != is_beyond:
                self.oracle.find("wrong liquidation price", account, f"was shown {price}: {now}")

    def outage(self, _):
        self.say(f"the index of PERP{self.key} goes stale")
        self.send(SetMarks(SECOND, (SuppliedMark(self.key),), *self.venue.by()))

    def halt(self, account):
        self.say(f"PERP{self.key} is halted over a gap")
        self.send(cmd.Halt(self.key, 0, 0, *self.venue.by(), "why"))
        self.gap(account)
        for one in TRADERS:
            self.drain(one)
        self.send(cmd.Resume(self.key, 0, 1, *self.venue.by(), "why"), self.index(self.key))

    def fail_over(self, _):
        self.say("another node takes over from a snapshot")
        self.venue.engine.restore(self.venue.engine.snapshot())
        self.send(cmd.EpochStarted(self.step + 1, "node"))

    def reconcile(self):
        """The perpetuals are retired, and everybody takes out all that is left."""
        self.send(*map(self.index, PERPETUALS))
        self.run_slices()
        self.judge(is_marked=True)
        for key in PERPETUALS:
            retired = replace(
                self.venue.engine.instrument(key).instrument, status=InstrumentStatus.RETIRED
            )
            self.venue.must(cmd.UpdateInstrument(retired, *self.venue.by(), mask_of(["status"])))
            self.run_slices()
        for account in range(1, FUND):
            if amount := int(self.oracle.equity(account) * ONE):
                self.venue.must(p.MoveMargin(account, self.key, 0, -amount, *self.venue.by()))
        self.judge()
        super().reconcile()


if __name__ == "__main__":
    sys.exit(adversary.main(PerpetualAdversary))
