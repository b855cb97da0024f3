"""The margin market with cash accounts, fences that go up and down, commissions and debts (R20)."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.command import UpdateInstrument
from exchange.model.market.default_fence import DEFAULT_DUE
from exchange.model.market.fences import CLEARING_PREFIX, EXPIRY_DELAY, INTEREST_DUE, PAYOFF_PREFIX
from exchange.model.market.instrument import mask_of
from exchange.model.money import risk_command as rc
from exchange.model.money.clearing_holds import HELD_THROUGH, UNSETTLED_PREFIX
from exchange.model.money.commissions import ACCRUED
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.transfer import Obligation, SetObligations, Transfer, TransferLeg
from exchange.model.store.namespaces import CLEARING_DUE, CLEARING_PROGRESS, COMMISSIONS
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.units import CASH_SCALE, DAY_NS
from exchange.model.units import NS_PER_S as SECOND
from tests.fuzz.margin_market import FUTURES, OPTIONS, SHARE, MarginMarket


class FencedMarket(MarginMarket):
    def opening(self):
        second = rc.SetAccountLimits(AccountLimits(4, AccountType.CASH), *self.by())
        return [*super().opening(), second, self.put(CLEARING_DUE, EXPIRY_DELAY, SECOND)]

    def commands(self):
        found = super().commands()
        draws = self.due, self.lift, self.expiry, self.commission, self.holding, self.drain
        others = self.clearing, self.exercise, self.payoff, self.unsettled, self.default
        return [*found, self.pick(*draws, *others)()]

    def put(self, namespace, key, value):
        return PutRecord(ANY_VERSION, namespace, str(key), str(value).encode(), *self.by())

    def by_clearing(self):
        request_id, operator = self.by()
        return CLEARING_PREFIX + request_id, operator

    def exercise(self):
        command = super().exercise()
        return replace(command, request_id=self.pick("", CLEARING_PREFIX) + command.request_id)

    def due(self):
        if self.pick(0, 1):
            return self.put(CLEARING_DUE, EXPIRY_DELAY, self.pick(0, 5 * SECOND, 10**19 - 1))
        key = self.pick(INTEREST_DUE, self.pick(*self.favoured, "04", 2**32 + 4))
        return self.put(CLEARING_DUE, key, self.pick(0, self.now_ns, self.now_ns + 3 * SECOND))

    def payoff(self):
        key = f"{PAYOFF_PREFIX}{self.pick(*OPTIONS, *FUTURES)}"
        return self.put(CLEARING_DUE, key, self.pick(0, 50, 10**19 - 1))

    def unsettled(self):
        account = self.pick(1, 2, 4)
        if self.pick(0, 1):
            legs = (TransferLeg(*move, 0, "") for move in ((account, SHARE, -3), (0, SHARE, 3)))
            return Transfer(0, tuple(legs), *self.by(), "why")
        key = self.pick(HELD_THROUGH, f"{UNSETTLED_PREFIX}{account} {SHARE}")
        return self.put(CLEARING_PROGRESS, key, self.pick(0, self.qty(), 10**19 - 1))

    def default(self):
        if self.pick(0, 1):
            return DeleteRecord(ANY_VERSION, CLEARING_DUE, DEFAULT_DUE, *self.by())
        words = f"m{self.account()}", f"a{self.account()}", "t5", "", "m", "a0", f"a{2**32 + 1}"
        return self.put(CLEARING_DUE, DEFAULT_DUE, " ".join(self.chance.sample(words, 3)))

    def lift(self):
        keys = [row.key for row in self.engine().records(CLEARING_DUE)]
        return DeleteRecord(ANY_VERSION, CLEARING_DUE, self.pick(*keys, "1"), *self.by())

    def expiry(self):
        number = self.pick(*OPTIONS, *FUTURES)
        at_ns = self.now_ns + self.pick(2, 20, 900) * SECOND
        changed = replace(self.engine().instrument(number).instrument, expiry_ts_ns=at_ns)
        return UpdateInstrument(changed, *self.by_clearing(), mask_of(["expiry_ts_ns"]))

    def commission(self):
        account = self.pick(1, 4, self.account())
        if self.pick(0, 1):
            row = Obligation(account, self.pick(1, 1_000, -1) * CASH_SCALE, "USD")
            return SetObligations((row,), ACCRUED, *self.by(), "why")
        rate, minimum = self.pick(0, 10**9, 3 * 10**11), self.pick(0, 10**6, 10**9)
        terms = f"{self.pick(0, 0, account)} {rate} {minimum} {self.pick(0, 1)}"
        terms += self.pick("", f" {self.chance.randrange(2 * DAY_NS)}")
        return self.put(COMMISSIONS, account, self.pick(*[terms] * 9, "x  1", f"0 {10**19 - 1}"))

    def holding(self):
        one, other = self.chance.sample((1, 2, 4), 2)
        number, qty = self.pick(*OPTIONS), self.qty()
        moves = (one, number, qty), (other, number, -qty), (other, SHARE, qty), (0, SHARE, -qty)
        legs = tuple(TransferLeg(*move, 10, "") for move in moves)
        return Transfer(1, legs, *self.by_clearing(), "why")

    def drain(self):
        account = self.pick(1, 4)
        balances = self.engine().portfolio(account).balances
        cash = sum(row.cash for row in balances if row.currency == "USD")
        change = self.pick(-1, 0, 1, 3, 30) * self.qty() * CASH_SCALE - cash
        legs = TransferLeg(account, 0, change, 0, "USD"), TransferLeg(0, 0, -change, 0, "USD")
        return Transfer(1, legs, *self.by(), "why", settles=self.pick("", ACCRUED))
