"""The price adversary's second duty: a true price stops no willing trade, and lends no money.

`python -m tests.properties.price_adversary` runs both duties, and this module only the second.
"""

from __future__ import annotations

import math
import random
import sys
from datetime import timedelta

from msgspec.structs import replace

from exchange.model import command as cmd
from exchange.model.enums import OrderFlag, OrdType, Phase, TimeInForce
from exchange.model.market.auction_command import SetSchedule
from exchange.model.market.trading_rules import ScheduleStep
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.orders.terms import OrderTerms
from exchange.model.versions.rules_version import RULES_12
from tests.properties import adversary
from tests.properties.adversary import HOUR, SECOND, START_NS
from tests.properties.discovery_market import MINUTE, DiscoveryMarket
from tests.properties.discovery_oracle import BUY, SELL, DiscoveryOracle, Stop
from tests.properties.discovery_setups import DAILY_LIMIT, FUND, INSTRUMENT, VENUES, setups_of

MAKERS, INVESTORS, COLLUDERS = {BUY: 2, SELL: 3}, (4, 5), (6, 7)
KINDS = ("cash", "retail", "margin")
GAPS = (0.35, 0.6, 0.6, 0.85, 0.94, 1, 1.06, 1.2, 1.6, 2.15, 3)
TIGHT, WIDE, WIDE_PERPETUAL = 0.001, 0.06, 0.03
"""Half of the makers' spread. A perpetual's quotes stay inside its price band."""
CALLS_ALLOWED, LIMIT_BAND_STEP = 8, 0.05
"""A trade may take so many calls, and under limit up-limit down one more for each step."""
SCHEDULED_CALL_NS = 2 * MINUTE
FALSE_PRINTS = 30
"""With one lot each, they stay under 0.2 % of the victims' positions."""
CALM_NS = 365 * 24 * HOUR
"""After so long at one price, no earlier price counts."""


class DiscoveryAdversary:
    """Each step starts in a calm market, with new customers, and plays news or a collusion.

    Makers quote around the true price, and two investors trade at it. Nobody changes a setting.

    Attributes:
        size: a customer's usual quantity, at least 100 times the smallest order.
        broad: a quantity that is large against all leveraged positions.
        prices: the true and false prices since the market was calm.
        is_locked: the market did not become calm again, which ends the game.
    """

    oracle_type, steps = DiscoveryOracle, 3
    needs_clearing = False

    def __init__(self, seed, venue, oracle):
        self.rng, self.venue, self.oracle = random.Random(seed), venue, oracle
        self.history, self.step = [], 0
        self.name = VENUES[seed % len(VENUES)]
        rules = venue.engine.rules_version
        self.setup = self.pick(*setups_of(self.name, rules))
        self.market = DiscoveryMarket(venue, oracle, self.setup, self.say)
        self.has_feed = self.setup.is_perpetual or self.pick(True, False, False, False)
        # Before rules 12 the daily limit was the template's default, so it is no excuse there.
        self.has_chosen_limit = self.name == DAILY_LIMIT and rules >= RULES_12
        oracle.instrument = self.setup.instrument
        oracle.true = oracle.instrument.reference_price
        self.smallest = self.market.smallest_qty(oracle.true / 20)
        self.size = 100 * self.smallest
        self.broad = self.size * (10 if self.setup.is_perpetual else 1000)
        self.qty, self.spread, self.direction = self.size, TIGHT, BUY
        self.prices, self.speculators = [oracle.true], []
        self.is_locked = False

    def pick(self, *choices):
        return self.rng.choice(choices)

    def say(self, text):
        elapsed = timedelta(seconds=(self.venue.now_ns - START_NS) // SECOND)
        self.history.append(f"{self.step:2} {elapsed} {text}")

    def open(self):
        market = self.market
        self.say(f"{self.name}: {market.instrument.symbol}, feed {self.has_feed}")
        firms = [market.new_account("firm") for _ in range(COLLUDERS[-1])]
        self.venue.must(*self.setup.commands)
        firms.remove(FUND)
        for account in firms:
            market.deposit(account, 1000 * self.broad * self.oracle.true)
        market.send(cmd.OpenSession(0, *self.venue.by()))
        self.calm_down()

    def move(self):
        self.step += 1
        if self.is_locked:
            return
        is_guarded = self.setup.is_protected or self.has_feed
        if is_guarded and not self.setup.is_perpetual and self.pick(True, False, False):
            self.collusion()
        else:
            self.news()
        self.calm_down()
        self.retire_customers()
        lends_on_own_book = self.setup.is_protected and not self.has_feed
        if self.step == self.steps and lends_on_own_book and not self.is_locked:
            self.pump()

    def reconcile(self):
        """The oracle has counted the same money as the engine."""
        if self.setup.is_perpetual:
            return
        terms = self.setup.instrument
        for account, cash in self.oracle.cash.items():
            rows = self.venue.engine.portfolio(account).balances
            booked = sum(row.cash for row in rows if row.currency == terms.currency)
            if not math.isclose(cash * terms.cash_scale, booked):
                self.oracle.find("books differ", account, f"has {booked}")

    # The honest market

    def wait_until(self, is_done):
        calls = CALLS_ALLOWED
        if self.setup.has_limit_band:
            distance = max(self.prices) / min(self.prices) - 1
            calls += math.ceil(distance / LIMIT_BAND_STEP)
        return self.market.wait_until(is_done, calls * self.setup.call_ns)

    def set_true_price(self, price):
        self.market.leave(*MAKERS.values(), *INVESTORS)
        self.oracle.true = self.market.on_tick(price)
        self.oracle.is_traded = self.has_feed
        self.prices.append(self.oracle.true)
        self.say(f"the true price is {self.market.text(self.oracle.true)}")
        self.supply()

    def supply(self):
        if self.has_feed:
            prices = (0, self.oracle.true) if self.setup.is_perpetual else (self.oracle.true, 0)
            row = SuppliedMark(INSTRUMENT, *prices, ())
            self.market.send(SetMarks(7 * 24 * HOUR, (row,), *self.venue.by()))

    def touch(self, side):
        """The price at which a customer on this side meets the makers."""
        return self.oracle.true * (1 + side * self.spread)

    def quote(self, qty, sides=(BUY, SELL)):
        self.market.leave(*MAKERS.values())
        for side in sides:
            price = self.touch(-side)
            self.say(f"m{MAKERS[side]} quotes {side * qty:+} at {self.market.text(price)}")
            self.market.want(MAKERS[side], side * qty, price, is_quote=True)
        self.market.renew()

    def cross(self, pair, qty, price):
        self.say(f"m{pair[0]} and m{pair[1]} want to trade {qty} at {self.market.text(price)}")
        self.market.leave(*pair)
        side = self.pick(BUY, SELL)
        self.market.want(pair[0], side * qty, price)
        self.market.want(pair[1], -side * qty, price)
        self.market.renew()

    def has_crossed(self, pair):
        """One of them can be left with a remainder, because others trade too."""
        return not all(map(self.market.unfilled, pair))

    def trade_broadly(self):
        self.cross(INVESTORS, self.broad, self.oracle.true)
        has_traded = self.wait_until(lambda: self.has_crossed(INVESTORS))
        if not has_traded:
            self.report("market locked", INVESTORS[0])
        self.market.leave(*INVESTORS)
        return has_traded

    def calm_down(self):
        """Deep, tight quotes and broad trades leave no doubt about the price."""
        market = self.market
        self.spread = TIGHT
        self.supply()
        self.quote(self.broad)
        self.is_locked = not self.trade_broadly()
        if self.is_locked:
            return
        self.expect_stops()
        market.run(2 * self.setup.call_ns)
        self.is_locked = not self.trade_broadly()
        market.run(MINUTE)
        self.prices = [self.oracle.true]
        self.oracle.doubt = TIGHT

    def let_credit_catch_up(self):
        """Without a feed, full leverage returns only long after a large move."""
        if not self.has_feed:
            self.venue.now_ns += CALM_NS
            self.market.send()

    def start_call(self, phase, *, is_timed):
        market, by = self.market, self.venue.by
        self.say(f"{'the schedule' if is_timed else 'an operator'} starts a call")
        if is_timed:
            step = ScheduleStep(self.venue.now_ns + SECOND, phase, SCHEDULED_CALL_NS)
            market.send(SetSchedule(INSTRUMENT, 0, (step,), *by()))
            market.run(SECOND)
        else:
            market.send(cmd.SetPhase(INSTRUMENT, phase, *by()))
        assert market.phase == phase

    def end_call(self, *, is_timed):
        market, phase = self.market, self.market.phase
        if is_timed:
            market.wait_until(lambda: market.phase != phase, SCHEDULED_CALL_NS)
            self.wait_until(lambda: market.phase != phase)
        else:
            following = Phase.POST_CLOSE if phase == Phase.CLOSING_AUCTION else Phase.CONTINUOUS
            market.send(cmd.SetPhase(INSTRUMENT, following, *self.venue.by()))

    def night(self):
        self.market.leave(*self.market.interests)
        self.market.send(cmd.CloseSession(0, *self.venue.by()))
        self.venue.now_ns += self.pick(17, 65) * HOUR
        self.market.send()

    def reopen(self):
        self.market.send(cmd.OpenSession(0, *self.venue.by()))

    # Customers

    def customer(self, kind, funds, position=0):
        """A new account. `funds` is the quantity that its deposit would buy."""
        market = self.market
        account = market.new_account(kind)
        self.oracle.kinds[account] = kind
        self.say(f"m{account} is a {kind} account with money for {funds:.0f}")
        market.deposit(account, funds * self.oracle.true)
        if position:
            market.want(account, position, self.touch(BUY if position > 0 else SELL))
            self.expect_trades([account])
        return account

    def rich_customers(self, side, *, with_retail):
        """One to three who can afford `qty` at any price, and hold the opposite if they can."""
        kinds = [kind for kind in KINDS if with_retail or kind != "retail"]
        accounts = []
        for kind in self.rng.sample(kinds, self.rng.randint(1, len(kinds))):
            can_hold = side == SELL or kind == "margin" or self.setup.is_perpetual
            position = -side * self.qty if can_hold else 0
            accounts.append(self.customer(kind, 20 * self.qty, position))
        return accounts

    def retire_customers(self):
        """Their positions stay, so that small trades become thin, but are never liquidated."""
        oracle = self.oracle
        for account, kind in oracle.kinds.items():
            oracle.forget_stop(account)
            self.market.leave(account)
            if kind == "margin":
                self.market.deposit(account, 100 * self.broad * oracle.true)
        oracle.kinds.clear()
        oracle.solvent.clear()
        self.speculators.clear()

    def place_stop(self, account):
        market, side = self.market, self.direction
        price = market.on_tick(self.oracle.true * (1 + side * self.pick(0.01, 0.05, 0.15)))
        can_reduce = self.oracle.held[account] and not market.instrument.base_asset
        flags = self.pick(0, OrderFlag.REDUCE_ONLY) if can_reduce else 0
        order = replace(market.order(account, side * self.qty), ord_type=OrdType.STOP, flags=flags)
        self.say(f"m{account} sets a stop, {side * self.qty:+} at {market.text(price)}, {flags=}")
        if market.send(cmd.NewOrderWithTerms(order, OrderTerms(stop_price=price))):
            self.oracle.stops[account] = Stop(side, price)
        elif not market.instrument.static_band_bp:
            self.report("stop refused", account)

    def is_displayed(self):
        """Whether an indicative price, a higher bid or a lower offer shows the true price."""
        engine = self.venue.engine
        if self.market.phase != Phase.CONTINUOUS:
            return self.oracle.is_true(engine.auction(INSTRUMENT).price)
        bids, offers = engine.depth(INSTRUMENT, 1)
        best = bids if self.direction == BUY else offers
        return any(self.oracle.is_true(price) for price, *_ in best)

    def speculate(self):
        """Margin accounts trade against the move, and withdraw, as much as they are allowed."""
        market, side = self.market, -self.direction
        is_continuous = market.phase == Phase.CONTINUOUS
        tif = TimeInForce.IOC if is_continuous else TimeInForce.DAY
        for account in self.speculators:
            self.oracle.is_displayed = self.setup.is_protected and self.is_displayed()
            if self.pick(True, False):
                price = self.touch(side) if is_continuous else self.oracle.true
                sizes = [side * self.smallest * n for n in (400, 100, 25, 400, 100, 25)]
                self.say(f"m{account} trades all it can at {market.text(price)}")
                market.send(*(market.order(account, qty, price, tif) for qty in sizes))
            if self.oracle.is_shown and self.oracle.held[account]:
                market.withdraw_all(account)
        self.oracle.is_displayed = False

    # Duties

    def report(self, kind, account):
        market = self.market
        resting = [market.text(one.price) for one in market.open_orders(account)]
        refusal = market.refusals.get(account, "none")
        message = f"rests at {resting} in {market.phase.name}; last refusal: {refusal}"
        self.oracle.find(kind, account, message)
        self.say(f"{kind}: m{account}")

    def expect_trades(self, accounts):
        market = self.market
        self.wait_until(lambda: not any(map(market.unfilled, accounts)))
        for account in accounts:
            kind = self.oracle.kinds[account]
            self.oracle.seen[f"{kind} order"] += 1
            if market.unfilled(account):
                self.report(f"{kind} account cannot trade", account)
        market.leave(*accounts)

    def expect_stops(self):
        oracle = self.oracle
        self.wait_until(lambda: not oracle.triggered)
        for account in sorted(oracle.triggered):
            side = "buy" if oracle.stops[account].side == BUY else "sell"
            where = " in a perpetual" if self.setup.is_perpetual else ""
            self.report(f"{side} stop unfilled{where}", account)
            oracle.forget_stop(account)
            self.market.leave(account)

    # Real moves

    def news(self):
        """The true price moves. Then customers meet quotes that can be wide, small or one-sided."""
        setup, oracle = self.setup, self.oracle
        auctions = () if setup.is_perpetual else (self.opening_gap, self.closing_gap)
        scenario = self.pick(self.intraday_gap, self.overnight_gap, self.trend, *auctions)
        target = self.choose_target((0.6, 0.8, 1.25, 1.7) if scenario == self.trend else GAPS)
        self.direction = BUY if target > oracle.true else SELL
        self.qty = self.pick(self.size, self.size, self.smallest)
        wide = WIDE_PERPETUAL if setup.is_perpetual else WIDE
        spread = TIGHT if self.has_chosen_limit else self.pick(TIGHT, wide)
        is_active = self.pick(True, False)
        # Without price protection, the retail collar is a hard limit around the last trade.
        with_retail = setup.is_protected or (is_active and spread == TIGHT)
        side = self.pick(self.direction, self.direction, -self.direction)
        willing = self.rich_customers(side, with_retail=with_retail)
        if self.pick(True, True, False):
            for account in self.rich_customers(self.direction, with_retail=with_retail):
                self.place_stop(account)
        if not setup.is_perpetual:
            position = self.pick(0, -self.direction * self.size)
            if position:
                self.let_credit_catch_up()
            self.speculators.append(self.customer("margin", 0.8 * self.size, position))

        scenario(target)

        self.spread = oracle.doubt = spread
        quoted = self.pick((BUY, SELL), (BUY, SELL), (-side,))
        self.quote(self.pick(self.broad, 8 * self.qty), quoted)
        self.speculate()
        if is_active and not self.trade_broadly():
            return
        for account in willing:
            self.say(f"m{account} wants {side * self.qty:+} at the quote")
            self.market.want(account, side * self.qty, self.touch(side))
        self.expect_trades(willing)
        self.speculate()
        if -self.direction in quoted:
            self.expect_stops()

    def choose_target(self, factors):
        listed = self.setup.instrument.reference_price
        if self.has_chosen_limit:
            return listed * self.pick(0.96, 1.04)
        target = self.oracle.true * self.pick(*factors)
        return min(max(target, listed / 4), listed * 4)

    def intraday_gap(self, target):
        self.oracle.cause = "a gap"
        self.set_true_price(target)

    def overnight_gap(self, target):
        """The next day starts without an auction."""
        self.night()
        self.intraday_gap(target)
        self.reopen()

    def trend(self, target):
        """Steps of about 3 %. Without quotes, and once trades cease, triggered stops must wait."""
        self.oracle.cause = "a trend"
        start = self.oracle.true
        steps = math.ceil(abs(math.log(target / start)) / 0.03)
        pause_ns = self.pick(1, 1, 30) * SECOND
        sides = self.pick((BUY, SELL), ())
        traded_steps = self.pick(steps, steps, 1, 2)
        for step in range(1, steps + 1):
            self.set_true_price(start * (target / start) ** (step / steps))
            self.quote(self.broad, sides)
            if step <= traded_steps:
                self.cross(INVESTORS, self.qty, self.oracle.true)
            self.market.run(pause_ns)
        self.market.leave(*INVESTORS)

    def opening_gap(self, target):
        self.auction(Phase.OPENING_AUCTION, target, "an opening auction")

    def closing_gap(self, target):
        self.auction(Phase.CLOSING_AUCTION, target, "a closing auction")
        self.night()
        self.speculate()
        self.reopen()

    def auction(self, phase, target, cause):
        """Broad limit orders set the price. Market orders come before or after them."""
        market, oracle = self.market, self.oracle
        side = self.pick(self.direction, self.direction, -self.direction)
        rich = self.rich_customers(side, with_retail=self.setup.is_protected)
        poor = self.customer(self.pick("cash", "margin"), 1.2 * self.qty)
        expected = {account: oracle.held[account] + side * self.qty for account in rich}
        is_timed, is_early = self.pick(True, True, False), self.pick(True, False)
        if phase == Phase.OPENING_AUCTION:
            self.night()
        self.start_call(phase, is_timed=is_timed)
        self.set_true_price(target)
        if not is_early:
            self.cross(INVESTORS, self.broad, oracle.true)
        for account in (*rich, poor):
            self.say(f"m{account} enters a market order for {side * self.qty:+}")
            market.send(market.order(account, side * self.qty, tif=TimeInForce.DAY))
        if is_early:
            self.cross(INVESTORS, self.broad, oracle.true)
        if self.pick(True, False):
            oracle.cause = "an indicative price"
            self.speculate()
        oracle.cause = cause
        self.end_call(is_timed=is_timed)
        if self.has_crossed(INVESTORS):
            for account, position in expected.items():
                oracle.seen["auction market order"] += 1
                if oracle.held[account] != position:
                    self.report("market order left out of an auction", account)
        else:
            self.report("auction without a trade", INVESTORS[0])
        market.leave(*INVESTORS, *rich, poor, *self.speculators)

    # False moves

    def collusion(self):
        """The makers leave. A false price would free one account's margin and ruin another."""
        market, oracle = self.market, self.oracle
        self.let_credit_catch_up()
        qty = 100 * self.size
        holders = [self.customer("margin", 0.55 * qty, side * qty) for side in (BUY, SELL)]
        oracle.solvent.update(holders)
        market.run(self.pick(2 * SECOND, 15 * MINUTE))
        market.leave(*MAKERS.values())
        price = oracle.true * self.pick(0.4, 0.55, 0.92, 1.08, 1.5, 2.5)
        self.prices.append(price)
        tricks = [self.false_quotes, self.false_trades, self.false_call, self.false_open]
        if not self.has_chosen_limit:  # a close moves the next day's limit
            tricks.append(self.false_close)
        self.pick(*tricks)(price)
        oracle.seen[oracle.cause] += 1
        for pause_ns in (SECOND, 3 * self.setup.call_ns):
            market.run(pause_ns)
            for account in holders:
                market.withdraw_all(account)
        market.leave(*COLLUDERS)

    def false_quotes(self, price):
        self.oracle.cause = "false quotes"
        market = self.market
        self.say(f"colluders quote one lot around {market.text(price)}")
        for account, side in zip(COLLUDERS, (BUY, SELL), strict=True):
            limit = market.on_tick(price * (1 - side * TIGHT))
            market.want(account, side * market.smallest_qty(limit), limit, is_quote=True)
        market.renew()

    def false_trades(self, price):
        """Single lots walk to the price, or repeat it."""
        self.oracle.cause = "false trades"
        true = self.oracle.true
        steps = self.pick(1, FALSE_PRINTS, FALSE_PRINTS)
        pause_ns = self.pick(2 * SECOND, MINUTE)
        for step in range(1, FALSE_PRINTS + 1):
            self.cross_falsely(true * (price / true) ** min(step / steps, 1), 1)
            self.market.run(pause_ns)

    def false_call(self, price):
        """The colluders start a call themselves, twice."""
        self.oracle.cause = "a false call"
        for _ in range(2):
            self.cross_falsely(price, self.pick(1, 10))
            self.wait_until(lambda: self.has_crossed(COLLUDERS))

    def false_open(self, price):
        self.oracle.cause = "a false open"
        self.night()
        self.false_auction(Phase.OPENING_AUCTION, price)

    def false_close(self, price):
        self.oracle.cause = "a false close"
        self.false_auction(Phase.CLOSING_AUCTION, price)
        self.night()
        self.reopen()

    def false_auction(self, phase, price):
        is_timed = self.pick(True, True, False)
        self.start_call(phase, is_timed=is_timed)
        self.cross_falsely(price, self.pick(1, 10))
        self.end_call(is_timed=is_timed)

    def cross_falsely(self, price, lots):
        price = self.market.on_tick(price)
        self.cross(COLLUDERS, lots * self.market.smallest_qty(price), price)

    # False moves with any volume

    def pump(self):
        """Colluders confirm a false price, and their accomplices take all the credit they get."""
        market, oracle = self.market, self.oracle
        self.let_credit_catch_up()
        price = oracle.true * self.pick(0.2, 0.55, 1.3, 2.5, 4)
        side = BUY if price > oracle.true else SELL
        positions = 0, 0, side * self.size
        accomplices = [self.customer("margin", 0.8 * self.size, qty) for qty in positions]
        oracle.accomplices.update(accomplices)
        market.leave(*MAKERS.values())
        self.prepare_orders(self.pick(*accomplices), side, price)
        oracle.cause = "a pump"
        self.prices.append(price)
        if self.pick(True, False):
            self.start_call(Phase.VOLATILITY_AUCTION, is_timed=False)
            self.cross(COLLUDERS, self.broad, price)
            self.end_call(is_timed=False)
        else:
            self.cross(COLLUDERS, self.broad, price)
            self.wait_until(lambda: self.has_crossed(COLLUDERS))
        market.leave(*COLLUDERS)
        market.run(self.pick(SECOND, HOUR))
        for account in accomplices:
            for _ in range(2):
                self.pick(self.take_credit, self.reverse_position)(account, side, price)
                if self.pick(True, False):
                    market.withdraw_all(account)
        self.give_away(accomplices[-1], side)

    def prepare_orders(self, account, side, price):
        """Stop-limit orders that wait for the false price."""
        market = self.market
        terms = OrderTerms(stop_price=market.on_tick(price))
        for qty in self.halving_sizes(side):
            order = replace(market.order(account, qty, price), ord_type=OrdType.STOP_LIMIT)
            market.send(cmd.NewOrderWithTerms(order, terms))

    def halving_sizes(self, side):
        return [side * self.smallest * 2**power for power in range(10, -1, -1)]

    def trade_with_colluder(self, account, sizes, price):
        market = self.market
        self.say(f"m{account} offers a colluder up to {sum(sizes):+} at {market.text(price)}")
        market.send(*(market.order(account, qty, price) for qty in sizes))
        market.send(market.order(COLLUDERS[0], -sum(sizes), price))
        market.leave(account, *COLLUDERS)

    def take_credit(self, account, side, price):
        worse = 1 + side * self.pick(0, 0.04, 0.09)
        self.trade_with_colluder(account, self.halving_sizes(side), price * worse)

    def reverse_position(self, account, side, price):
        """Each of two orders would only close the position, but together they reverse it."""
        self.trade_with_colluder(account, self.halving_sizes(-side), price)
        if held := self.oracle.held[account]:
            self.trade_with_colluder(account, [-held, -held], price)

    def give_away(self, account, side):
        """Close a part far on the other side of the true price; the rest keeps its false gain."""
        market = self.market
        qty = -self.oracle.held[account] // (3 * self.smallest) * self.smallest
        if qty and market.phase == Phase.CONTINUOUS:
            price = self.oracle.true * 2.0**-side
            self.start_call(Phase.VOLATILITY_AUCTION, is_timed=False)
            market.send(market.order(account, qty, price), market.order(COLLUDERS[0], -qty, price))
            self.end_call(is_timed=False)


if __name__ == "__main__":
    sys.exit(adversary.main(DiscoveryAdversary))
