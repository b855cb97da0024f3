"""Exercise, assignment, expiry and adjustment of the schedules' options (R16.7).

The manual leaves some results open, and the judge then leaves out the accounts concerned: who is
assigned at equal remainders, which of several writers settles an unfunded contract in cash, and
which holder gets the shares of a covered writer that lacks cash.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from datetime import datetime
from fractions import Fraction

from chaos.outages.wealth.ledger import Ledger, to_cents

CONTRACT_SIZE = 100


@dataclass
class Option:
    """An American option on 100 shares.

    Attributes:
        fixing: the underlying's price at expiry.
        final_price: the one that staff have stated instead.
        abandoned: by account, the contracts that are to lapse.
    """

    symbol: str
    underlying: str
    is_call: bool
    strike: Fraction
    expiry: datetime
    is_cash_settled: bool = False
    fixing: Fraction = Fraction()
    final_price: Fraction | None = None
    abandoned: Counter[str] = field(default_factory=Counter)

    def split(self, ledger: Ledger, count: int) -> None:
        """A whole split makes `count` contracts of each."""
        self.strike = to_cents(self.strike / count)
        for account, qty in ledger.holders(self.symbol).items():
            ledger.book(account, self.symbol, qty * (count - 1), Fraction())
            self.abandoned[account] *= count

    def exercise(
        self, ledger: Ledger, holder: str, qty: int, price: Fraction, *, in_cash: bool
    ) -> None:
        """Exercise early, with the underlying at a price."""
        contracts = {holder: qty} | self._assigned(ledger, qty)
        if in_cash:
            self._pay(ledger, contracts, price)
        else:
            self._deliver(ledger, contracts)

    def expire(self, ledger: Ledger) -> None:
        price = self.final_price or self.fixing
        if self._payoff(price):
            longs = {
                account: qty - self.abandoned[account]
                for account, qty in ledger.holders(self.symbol).items()
                if qty > self.abandoned[account]
            }
            contracts = longs | self._assigned(ledger, sum(longs.values()))
            in_cash = (
                contracts if self.is_cash_settled else self._unfunded(ledger, contracts, price)
            )
            self._pay(ledger, in_cash, price)
            self._deliver(ledger, {x: qty - in_cash.get(x, 0) for x, qty in contracts.items()})
        for account, qty in ledger.holders(self.symbol).items():
            ledger.book(account, self.symbol, -qty, Fraction())

    def _payoff(self, price: Fraction) -> Fraction:
        gain = price - self.strike if self.is_call else self.strike - price
        return max(gain, Fraction()) * CONTRACT_SIZE

    def _assigned(self, ledger: Ledger, count: int) -> dict[str, int]:
        """Pro rata by largest remainder, as negative quantities."""
        writers = {x: -qty for x, qty in ledger.holders(self.symbol).items() if qty < 0}
        exact = {x: Fraction(count * qty, sum(writers.values())) for x, qty in writers.items()}
        assigned = {x: int(share) for x, share in exact.items()}
        ranked = sorted(exact, key=lambda x: exact[x] % 1, reverse=True)
        rest = count - sum(assigned.values())
        for account in ranked[:rest]:
            assigned[account] += 1
        if 0 < rest < len(ranked) and exact[ranked[rest - 1]] % 1 == exact[ranked[rest]] % 1:
            ledger.leave_out(writers, "an assignment at equal remainders")
        return {account: -qty for account, qty in assigned.items() if qty}

    def _unfunded(
        self, ledger: Ledger, contracts: dict[str, int], price: Fraction
    ) -> dict[str, int]:
        """What cash accounts cannot pay for or deliver, and the writers that settle it in cash."""
        writers = [account for account, qty in contracts.items() if qty < 0]
        found = {}
        for account, qty in contracts.items():
            if qty < 0 or not ledger.is_cash_account(account):
                continue
            if account in ledger.left_out:
                ledger.leave_out(writers, "an assignment by an account that is left out")
            if self.is_call:
                funded = ledger.spendable(account, self.symbol) // (self.strike * CONTRACT_SIZE)
            else:
                funded = ledger.holdings[account][self.underlying] // CONTRACT_SIZE
            if funded < qty:
                found[account] = qty - max(funded, 0)
        if not found:
            return {}
        count = sum(found.values())
        if count == -sum(contracts[account] for account in writers):
            return found | {account: contracts[account] for account in writers}
        able = [x for x in writers if self._can_pay(ledger, x, self._payoff(price))]
        if len(able) == 1 and -contracts[able[0]] >= count:
            return found | {able[0]: -count}
        ledger.leave_out(writers, "unfunded contracts with several writers")
        if -sum(contracts[x] for x in able if not ledger.is_cash_account(x)) < count:
            ledger.leave_out(found, "a covered writer that pays in shares")
        return found

    def _can_pay(self, ledger: Ledger, account: str, amount: Fraction) -> bool:
        is_limited = self.is_call and ledger.is_cash_account(account)
        return not is_limited or ledger.spendable(account, self.symbol) >= amount

    def _pay(self, ledger: Ledger, contracts: dict[str, int], price: Fraction) -> None:
        payoff = self._payoff(price)
        holders = [account for account, qty in contracts.items() if qty > 0]
        for account, qty in contracts.items():
            is_unknown = account in ledger.left_out and ledger.is_cash_account(account)
            if qty < 0 and (is_unknown or not self._can_pay(ledger, account, -qty * payoff)):
                ledger.leave_out([account, *holders], "a covered writer that pays in shares")
            ledger.book(account, self.symbol, -qty, qty * payoff)

    def _deliver(self, ledger: Ledger, contracts: dict[str, int]) -> None:
        for account, qty in contracts.items():
            shares = qty * CONTRACT_SIZE * (1 if self.is_call else -1)
            ledger.book(account, self.symbol, -qty, Fraction())
            cost = shares * self.strike
            ledger.book(account, self.underlying, shares, -cost, ledger.settlement_day)
