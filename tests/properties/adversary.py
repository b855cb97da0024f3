"""A seeded search for ways in which money leaves the engine and clearing together.

Run `python -m tests.properties.adversary --seeds 2000`; add `--first N --seeds 1` for one seed.
The seed also chooses the engine, unless `--engine` names one.
"""

from __future__ import annotations

import argparse
import inspect
import random
import sys
from collections import Counter
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from itertools import count
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from chaos.seeded_engine import engine_of
from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.engine.build import AUTO, BUILT_ENGINES
from exchange.model import command as cmd
from exchange.model.enums import AssetClass, OrdType, Side, StpMode, TimeInForce
from exchange.model.event import AdminRejected, Rejected, Trade
from exchange.model.market.instrument import Instrument, OptionTerms
from exchange.model.money import risk_command as rc
from exchange.model.money.risk import AccountLimits, AccountType, FeeSchedule
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason
from exchange.model.versions.rules_version import NEWEST_RULES
from tests.properties.cleared_venue import cleared_venue
from tests.properties.money_oracle import Oracle

CENT, SECOND, HOUR, ONE = 10**7, 10**9, 3600 * 10**9, 10**18
START = datetime(2040, 1, 9, 10, tzinfo=UTC)
START_NS = int(START.timestamp()) * SECOND
CASH, MARGIN, BIDDER, SELLER = (1, 2), (3, 4), 5, 6
SHARE, FUTURE, PAIR, OPTIONS = 1, 2, 3, (4, 5, 6, 7)
SERIES = (("C105", 105, 1, 3), ("C115", 115, 1, 60), ("P95", 95, 2, 3), ("P85", 85, 2, 60))
"""Symbol, strike, option type and days to expiry."""
DEEP = 10**5
MOVES = {
    "trade": 8,
    "combine": 3,
    "rest": 2,
    "cancel": 1,
    "bracket": 2,
    "jump": 4,
    "quote": 1,
    "withdraw": 5,
    "deposit": 1,
    "bust": 1,
    "exercise": 2,
    "wait": 2,
    "night": 1,
    "dividend": 1,
    "split": 0.5,
}
SEQUELS = {
    "trade": ("trade", "withdraw", "jump", "dividend", "bust"),
    "combine": ("withdraw", "jump", "rest"),
    "rest": ("exercise", "jump"),
    "bracket": ("jump", "jump", "bust", "split"),
    "withdraw": ("jump",),
    "jump": ("wait", "wait", "withdraw"),
    "dividend": ("withdraw", "withdraw", "wait"),
}
"""Moves that often follow another in the same account."""


class Finding(NamedTuple):
    seed: int
    step: int
    kind: str
    message: str
    history: list[str]
    replay: str

    def __str__(self):
        head = f"seed {self.seed}, step {self.step}: {self.kind}: {self.message}"
        return "\n  ".join([head, *self.history, f"replay: {self.replay}"])


def listings():
    rest = 1, 0, 1, 10**9, 0, 10_000 * CENT, 0, 1, StpMode.ALLOW
    share = Instrument(0, "ABC", AssetClass.EQUITY, "USD", "XLOC", CENT, *rest)
    yield share
    yield replace(share, symbol="FUT", asset_class=AssetClass.FUTURE, contract_multiplier=10)
    yield replace(share, symbol="BTC/USD", asset_class=AssetClass.CRYPTO, base_asset="BTC")
    for symbol, strike, right, days in SERIES:
        yield replace(
            share,
            symbol=symbol,
            asset_class=AssetClass.OPTION,
            reference_price=200 * CENT,
            contract_multiplier=100,
            expiry_ts_ns=START_NS + (24 * days + 12) * HOUR,
            option=OptionTerms(SHARE, strike * 100 * CENT, right, 2),
        )


class Adversary:
    """Random moves of two cash and two margin accounts against two market makers.

    Each seed has its own mix of moves, accounts and instruments, so that rare sequences occur.
    Prices are in cents. A member has one account with the same id.
    """

    oracle_type, steps = Oracle, 36

    def __init__(self, seed, venue, oracle):
        self.rng, self.venue, self.oracle = random.Random(seed), venue, oracle
        self.history, self.step, self.day = [], 0, 0
        self._names, self._trades, self._last, self._account = count(1), [], "", 0
        self.weights = [weight * self.pick(0, 1, 1, 2) + 0.1 for weight in MOVES.values()]
        self.accounts = self.rng.choices(CASH + MARGIN * 2, k=self.pick(1, 2, 2, 4))
        self.favoured = [SHARE, *self.rng.choices([SHARE, FUTURE, PAIR, *OPTIONS], k=3)]
        self.prices = dict.fromkeys((SHARE, FUTURE, PAIR), 10_000)

    def open(self):
        venue, by = self.venue, self.venue.by
        venue.must(
            *(cmd.CreateInstrument(one, *by()) for one in listings()),
            *(cmd.CreateMember(f"m{key}", *by()) for key in range(1, SELLER + 1)),
            *(rc.SetAccountLimits(AccountLimits(key, AccountType.CASH), *by()) for key in CASH),
            *(rc.SetAccountLimits(AccountLimits(key, AccountType.MARGIN), *by()) for key in MARGIN),
            rc.SetFeeSchedule(FeeSchedule(0, 0, *self.pick((0, 0, 0), (-100, 300, 200))), *by()),
            cmd.OpenSession(0, *by()),
        )
        for account in dict.fromkeys(self.accounts):
            self.deposit(account)
        self.requote(SHARE, FUTURE, PAIR, *OPTIONS)

    def move(self):
        self.step += 1
        if self._last in SEQUELS and self.pick(0, 1, 1):
            self._last = self.pick(*SEQUELS[self._last])
        else:
            (self._last,) = self.rng.choices(list(MOVES), self.weights)
            self._account = self.pick(*self.accounts)
        getattr(self, self._last)(self._account)
        self.oracle.end_step()

    def pick(self, *choices):
        return self.rng.choice(choices)

    def say(self, text):
        self.history.append(f"{self.step:2} {text}")

    def symbol(self, key):
        return self.oracle.contracts[key].symbol

    def price(self, key):
        if key in self.prices:
            return self.prices[key]
        return int(100 * self.oracle.contracts[key].intrinsic(Fraction(self.prices[1], 100))) + 200

    def size(self, key):
        if key in OPTIONS:
            return self.pick(1, 1, 2)
        return self.pick(1, 5, 10) if key == FUTURE else self.pick(7, 50, 100, 100, 200)

    def order(self, account, key, side, qty, cents, *, tif=TimeInForce.GTC, name=""):
        name = name or f"o{next(self._names)}"
        how = OrdType.LIMIT, tif, 0, 0
        return cmd.NewOrder(account, account, key, side, *how, qty, max(cents, 1) * CENT, 0, name)

    def send(self, *commands):
        """Send, and note what happened to the accounts under test."""
        for event in self.venue.send(*commands):
            if isinstance(event, Trade):
                for order, verb in ((event.buy, "buys"), (event.sell, "sells")):
                    if order.account_id < BIDDER:
                        self._trades.append(event.trade_id)
                        self.say(
                            f"  trade {event.trade_id}: m{order.account_id} {verb} {event.qty} "
                            f"{self.symbol(event.instrument_id)} at {event.price / 10**9} "
                            f"({order.cl_ord_id})"
                        )
            elif isinstance(event, Rejected) and event.order.account_id < BIDDER:
                self.say(f"  {event.order.cl_ord_id} rejected: {RejectReason(event.reason).name}")

    def pull(self, key=0):
        return [cmd.MassCancel(m, 0, key, 0, f"c{next(self._names)}") for m in (BIDDER, SELLER)]

    def quotes(self, key):
        return [
            self.order(BIDDER, key, Side.BUY, DEEP, self.price(key) - 1),
            self.order(SELLER, key, Side.SELL, DEEP, self.price(key) + 1),
        ]

    def requote(self, *keys):
        self.send(*(one for key in keys for one in self.pull(key) + self.quotes(key)))

    def take(self, account, key, side, qty):
        self.say(f"m{account} tries to {side.name.lower()} {qty} {self.symbol(key)}")
        limit = self.price(key) + (1 if side == Side.BUY else -1)
        self.send(self.order(account, key, side, qty, limit, tif=TimeInForce.IOC))

    def trade(self, account):
        key = self.pick(*self.favoured)
        self.take(account, key, self.pick(*Side), self.size(key))

    def combine(self, account):
        """Two random legs of equal size on the share."""
        for key in (self.pick(SHARE, SHARE, *OPTIONS), self.pick(*OPTIONS)):
            self.take(account, key, self.pick(*Side), 100 if key == SHARE else 1)

    def rest(self, account):
        key, side = self.pick(*self.favoured), self.pick(*Side)
        cents = self.price(key) * (100 + self.pick(0, 2, 10) * (-1 if side == Side.BUY else 1))
        order = self.order(account, key, side, self.size(key), cents // 100)
        self.say(
            f"m{account} rests {order.cl_ord_id}: {side.name.lower()} {order.order_qty} "
            f"{self.symbol(key)} at {order.price / 10**9}"
        )
        self.send(order)

    def cancel(self, account):
        self.say(f"m{account} cancels its orders")
        self.send(cmd.MassCancel(account, 0, 0, 0, f"c{next(self._names)}"))

    def bracket(self, account):
        key, name = self.pick(SHARE, SHARE, FUTURE, PAIR), str(next(self._names))
        side, other, sign = self.pick((Side.BUY, Side.SELL, 1), (Side.SELL, Side.BUY, -1))
        qty, cents = self.size(key), self.price(key)
        goal, stop = cents + sign * (cents // 20), cents - sign * (cents // 20)
        entry = self.order(account, key, side, qty, cents, name=f"E{name}")
        target = self.order(account, key, other, qty, goal, name=f"T{name}")
        loss = replace(target, ord_type=OrdType.STOP, price=0, cl_ord_id=f"X{name}")
        terms = OrderTerms(parent_cl_ord_id=f"E{name}")
        linked = replace(terms, stop_price=stop * CENT, oco_cl_ord_id=f"T{name}")
        self.say(
            f"m{account} bracket {name}: {side.name.lower()} {qty} {self.symbol(key)} at "
            f"{cents / 100}, target {goal / 100}, stop {stop / 100}"
        )
        self.send(entry, cmd.NewOrderWithTerms(target, terms), cmd.NewOrderWithTerms(loss, linked))
        if f"E{name}" in self.oracle.live and not self.oracle.live[f"E{name}"].cum_qty:
            self.oracle.watch(name, Fraction(stop, 100))
        if part := self.pick(0, 1, qty // 2, qty):
            maker = SELLER if side == Side.BUY else BIDDER
            self.send(self.order(maker, key, other, part, cents, tif=TimeInForce.IOC))

    def jump(self, _):
        """One order sweeps to a new price. Options go unquoted, are requoted, or trade."""
        key = self.pick(SHARE, *(key for key in self.favoured if key in self.prices))
        percent = self.pick(50, 70, 90, 97, 103, 110, 150, 200)
        self.prices[key] = min(max(self.prices[key] * percent // 100, 1000), 100_000)
        followers = self.pick("unquoted", "quoted", "traded", "traded") if key == SHARE else ""
        self.say(
            f"{self.symbol(key)} jumps to {self.prices[key] / 100}"
            + (followers and f", options {followers}")
        )
        commands = self.sweep(key, is_fall=percent < 100)
        for option in OPTIONS if followers else ():
            commands += self.pull(option)
            if followers == "quoted":
                commands += self.quotes(option)
            elif followers == "traded":
                commands += self.sweep(option, is_fall=percent < 100)[2:]
        self.send(*commands)

    def sweep(self, key, *, is_fall):
        bid, offer = self.quotes(key)
        first, second = (bid, offer) if is_fall else (offer, bid)
        hit = self.order(second.account_id, key, second.side, 2000, first.price // CENT)
        return [*self.pull(key), first, replace(hit, time_in_force=TimeInForce.IOC), second]

    def quote(self, _):
        key = self.pick(*self.favoured)
        if key in self.prices:
            self.prices[key] = self.prices[key] * self.pick(90, 99, 101, 110) // 100
        self.say(f"{self.symbol(key)} is quoted around {self.price(key) / 100}")
        self.requote(key)

    def deposit(self, account):
        amount = self.pick(3000, 7000, 12_000, 12_000)
        self.say(f"m{account} ({'cash' if account in CASH else 'margin'}) deposits {amount} USD")
        self.venue.must(rc.AdjustCash(account, 1, amount * ONE, *self.venue.by(), "USD", "deposit"))

    def withdraw(self, account):
        """Take nearly all that the venue allows, by halving the amount."""
        asset, by = self.pick("USD", "USD", "USD", "USD", "BTC", "ABC"), self.venue.by
        powers = range(13, self.pick(5, 8, 10), -1) if asset == "USD" else range(7, 1, -1)
        events = self.venue.send(
            *(
                rc.AdjustPosition(account, SHARE, 2, 2**power, 0, *by(), "withdrawal")
                if asset == "ABC"
                else rc.AdjustCash(account, 2, ONE * 2**power, *by(), asset, "withdrawal")
                for power in powers
            )
        )
        taken = sum(one.amount // ONE for one in events if isinstance(one, CashAdjusted))
        taken += sum(one.qty for one in events if isinstance(one, PositionAdjusted))
        self.say(f"m{account} withdraws {-taken} {asset}")

    def bust(self, _):
        if self._trades:
            trade = self._trades.pop(self.rng.randrange(-min(len(self._trades), 3), 0))
            events = self.venue.send(rc.BustTrade(trade, *self.venue.by(), "error"))
            if not any(isinstance(one, AdminRejected) for one in events):
                self.say(f"trade {trade} is busted")

    def exercise(self, account):
        held, contracts = self.oracle.held[account], self.oracle.contracts
        if owned := [contracts[key] for key in OPTIONS if held[contracts[key]] > 0]:
            option = self.pick(*owned)
            qty = self.pick(1, held[option])
            if self.try_exercise(account, option, qty) and self.pick(0, 1, 1):
                self.deposit(account)
                if option.right < 0:
                    self.take(account, SHARE, Side.BUY, option.size)
                self.try_exercise(account, option, 1)
            self.oracle.judge_totals()

    def try_exercise(self, account, option, qty):
        self.oracle.actor = account
        refusal = self.venue.request(
            pb.ExerciseOptionRequest(member=f"m{account}", symbol=option.symbol, qty=str(qty))
        )
        self.oracle.actor = 0
        self.say(f"m{account} exercises {qty} {option.symbol} {refusal}")
        return refusal

    def wait(self, _):
        """Time enough for a margin call, and often for its deadline."""
        self.venue.now_ns += 2 * SECOND
        self.send()
        has_time = self.venue.now_ns < START_NS + (24 * self.day + 9) * HOUR
        is_long = has_time and self.pick(0, 1, 1)
        self.say("an hour passes" if is_long else "two seconds pass")
        if is_long:
            self.venue.now_ns += HOUR
            self.send()

    def night(self, _, dividend=0, pay_day=0):
        self.say("the day ends")
        self.send(*self.pull())
        self.venue.must(cmd.CloseSession(0, *self.venue.by()))
        self.day += 1
        self.venue.wait(START_NS + (24 * self.day - 11) * HOUR - self.venue.now_ns)  # expiries
        if dividend:
            self.oracle.go_ex(Fraction(dividend, 100), pay_day)
        self.oracle.begin_day(self.day)
        self.venue.wait(11 * HOUR)
        self.send(cmd.OpenSession(0, *self.venue.by()))
        self._trades.clear()
        self.requote(SHARE, FUTURE, PAIR, *OPTIONS)
        self.oracle.judge_totals()

    def announce(self, **terms):
        action = pb.CorporateAction(symbol="ABC", ex_date=date_of(self.day + 1), **terms)
        refusal = self.venue.request(pb.AnnounceCorporateActionRequest(action=action))
        self.say(f"ABC goes ex tomorrow: {' '.join(terms.values())} {refusal}")
        return not refusal

    def dividend(self, account):
        kind, percent = self.pick(("cash", 1), ("cash", 10), ("special", 35))
        cents, pay_day = self.prices[SHARE] * percent // 100, self.day + self.pick(2, 4, 30)
        terms = {"amount": f"{cents / 100:.2f}", "pay_date": date_of(pay_day)}
        if self.prices[SHARE] > 2000 and self.announce(kind=f"{kind}_dividend", **terms):
            self.prices[SHARE] -= cents
            self.night(account, cents, pay_day)

    def split(self, account):
        new, old = self.pick((2, 1), (3, 2), (1, 2))
        if self.prices[SHARE] > 2000 and self.announce(kind="split", ratio=f"{new}:{old}"):
            self.prices[SHARE] = self.prices[SHARE] * old // new
            self.night(account)

    def reconcile(self):
        """The oracle, the engine and clearing agree on every balance."""
        oracle, books = self.oracle, self.venue.books
        oracle.judge_totals()
        for account in range(1, SELLER + 1):
            view, held = self.venue.engine.portfolio(account), oracle.held[account]
            engine = Counter({row.currency: row.cash for row in view.balances})
            engine.update({f"#{row.instrument_id}": row.qty for row in view.holdings})
            own = {f"#{key}": held[one] for key, one in oracle.contracts.items() if key != PAIR}
            own |= {"USD": held["USD"] * ONE, "BTC": held[oracle.contracts[PAIR]] * ONE}
            for unit, amount in own.items():
                if not amount == engine[unit] == books.total(account, unit):
                    others = f"engine {engine[unit]}, clearing {books.total(account, unit)}"
                    oracle.find("books differ", account, f"has {amount} of {unit}: {others}")


def date_of(day):
    return (START + timedelta(days=day)).date().isoformat()


def replay_command(player, seed, rules, engine):
    module = Path(inspect.getfile(player)).stem
    options = f"--first {seed} --seeds 1 --rules {rules} --engine {engine}"
    return f"python -m tests.properties.{module} {options}"


def play(seed, rules=NEWEST_RULES, engine=None, seen=None, player=Adversary):
    """The first finding of each kind in one seed. `seen` counts what the oracle judged."""
    engine = engine or engine_of(seed)
    replay = replay_command(player, seed, rules, engine)
    oracle, found = player.oracle_type(CASH, MARGIN), {}
    has_books = getattr(player, "needs_clearing", True)
    with cleared_venue(engine, rules, START_NS, oracle.observe, has_books=has_books) as venue:
        game = player(seed, venue, oracle)
        for act in (game.open, *[game.move] * game.steps, game.reconcile):
            try:
                act()
            except Exception as error:  # outermost: a crash must name its seed
                error.add_note(str(Finding(seed, game.step, "crash", "", game.history, replay)))
                raise
            for kind, message in oracle.findings.items():
                if kind not in found:
                    history = game.history.copy()
                    found[kind] = Finding(seed, game.step, kind, message, history, replay)
    if seen is not None:
        seen.update(oracle.seen)
    return found


def main(*players):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=100, help="how many seeds to run")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--rules", type=int, default=NEWEST_RULES, help="the rules version")
    parser.add_argument("--engine", choices=(AUTO, *BUILT_ENGINES), help="default: by the seed")
    given, kinds, seen = parser.parse_args(), {}, Counter()
    for seed in range(given.first, given.first + given.seeds):
        for player in players:
            for kind, finding in play(seed, given.rules, given.engine, seen, player).items():
                kinds.setdefault(kind, []).append(finding)
    lines = [f"{min(found, key=lambda one: one.step)}\n" for found in kinds.values()]
    for kind, found in sorted(kinds.items()):
        lines.append(f"{kind}: {len(found)} seeds, first {[one.seed for one in found[:5]]}")
    judged = ", ".join(f"{what} {number}" for what, number in seen.items() if what)
    lines.append(f"{len(kinds)} kinds of finding in {given.seeds} seeds. Judged: {judged}")
    sys.stdout.write("\n".join(lines) + "\n")
    return bool(kinds)


if __name__ == "__main__":
    sys.exit(main(Adversary))
