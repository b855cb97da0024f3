"""Cover a defaulter's loss, first with all its own money, and repay others from recoveries."""

from __future__ import annotations

from collections import Counter
from math import ceil
from typing import NamedTuple

from exchange.services.clearing.amounts import apportion
from exchange.services.clearing.books import insured_losses
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import (
    HouseAccount,
    Leg,
    MemberCollateral,
    WaterfallClaim,
)
from exchange.services.clearing.defaults import porting
from exchange.services.clearing.defaults.parties import holdings, house_accounts, name_of
from exchange.services.clearing.defaults.prices import CloseOutPrices

CAPITAL, FUND, ASSESSMENT = "house capital", "survivors' fund", "assessment"
_COLLATERAL = {"margin": "defaulter's margin", "default_fund": "defaulter's fund"}


class LossShare(NamedTuple):
    """The part of a default's loss that one party bears in one layer of the waterfall."""

    layer: str
    party: str
    currency: str
    amount: int


class Waterfall:
    """Allocates a defaulted member's loss through the layers of the default waterfall.

    All cash passes through the first of the defaulter's own accounts.

    Attributes:
        shares: what it has booked.
        missing: the rates without which nobody else may be charged, as BASE/QUOTE.
    """

    def __init__(self, books: ClearingBooks, member: int) -> None:
        self._books, self._member, self._name = books, member, books.market.members[member]
        self._case = books.default_cases.put(member, books.default_cases[member])
        self.prices, self._accounts = (
            CloseOutPrices(books, self._case),
            house_accounts(books, member),
        )
        self._first = self._accounts[0]
        held = {unit for _, unit in holdings(books, self._accounts) if not unit.startswith("#")}
        self._units = held | {unit for key, unit in books.covers if key == member}
        self._units.update(claim.currency for claim in self._case.claims)
        self.shares: list[LossShare] = []
        self.missing: set[str] = set()

    def use_own_money(self) -> None:
        """Pay what the defaulter owes. A recovery converts nothing: no buyer has been checked."""
        if not self._case.is_recovery:
            self._guarantee_customers()
        for unit in sorted(self._units):
            self._pool_debts(unit)
            self._collect(unit, self._claimed(unit))
            self._repay(unit)
        self._convert_all()
        if not self.missing:
            self._repay_insurance()

    def _repay_insurance(self) -> None:
        """A fund gets only what the defaulter has left, so nobody else pays for its claim."""
        claims = insured_losses.take_claims(self._books, self._accounts)
        if not claims:
            return
        self._case.claims = claims + self._case.claims
        for claim in claims:
            fund = name_of(self._books.market, claim.account)
            self._note(claim.layer, fund, claim.currency, sum(claim.amounts.values()))
        for unit in sorted({claim.currency for claim in claims}):
            self._units.add(unit)
            self._collect(unit, self._claimed(unit))
            self._repay(unit)
        self._convert_all()

    def _convert_all(self) -> None:
        for debt in sorted(self._units):
            for asset in sorted(self._units - {debt}):
                self._convert(asset, debt)
        self.missing.update(
            f"{asset}/{debt}"
            for debt in filter(self._owed, self._units)
            for asset in filter(self._means, self._units)
        )

    @property
    def has_deficit(self) -> bool:
        """Whether a loss is left for others."""
        return any(map(self._deficit, self._units))

    def charge_others(self) -> None:
        """Spread the rest. While the defaulter owes, what it has left is held as its margin."""
        for unit in sorted(self._units):
            if not (self.missing or self._case.is_recovery or self._case.awaits_refunds):
                self._mutualise(unit)
            if not self.missing:
                self._note("uncovered", self._name, unit, self._deficit(unit))
        due = (x.amounts.get(key, 0) for x in self._books.owed.values() for key in self._accounts)
        owes = min(due, default=0) < 0 or any(map(self._owed, self._units))
        self._case.is_settled = not (owes or self._case.unvalued)
        for unit in () if self._case.is_settled else sorted(self._units):
            cash = +Counter({key: self._books.free_total(key, unit) for key in self._accounts})
            if cash:
                legs = [Leg(key, unit, -amount) for key, amount in cash.items()]
                self._books.post("default", "held as margin", legs, HouseAccount.MARGIN)
                self._cover(self._member, unit).margin += cash.total()

    def _guarantee_customers(self) -> None:
        """A member answers for its customers, so none reaches the successor with a deficit."""
        worths, self._case.unvalued = porting.worths(self._books, self._case), []
        for family, worth in worths:
            left = porting.net(worth, self.prices)
            if +left and -left:
                self._case.unvalued.append(family)
                self.missing.update(f"{asset}/{debt}" for asset in +left for debt in -left)
                continue
            for unit, amount in sorted((-left).items()):
                _, account = min((self._books.free_total(key, unit), key) for key in family)
                self._units.add(unit)
                self._move("customer's deficit", unit, {account: -amount})
                self._note("customer's deficit", name_of(self._books.market, account), unit, amount)

    def _pool_debts(self, unit: str) -> None:
        cash = {key: self._books.free_total(key, unit) for key in self._accounts}
        debts = {key: amount for key, amount in cash.items() if amount < 0}
        loss = -sum(debts.values())
        self._note("loss", self._name, unit, loss)
        self._note_cash(self._first, unit, min(cash[self._first], loss + self._claimed(unit)))
        debts.pop(self._first, None)
        self._move("defaulter's cash", unit, debts)

    def _collect(self, unit: str, target: int) -> None:
        """Raise the first account's balance to `target`, as far as the defaulter's money goes."""

        def part(means: int) -> int:
            return max(min(means, target - self._books.free_total(self._first, unit)), 0)

        for key in self._accounts[1:]:
            amount = part(self._books.free_total(key, unit))
            self._move("defaulter's cash", unit, {key: amount})
            self._note_cash(key, unit, amount)
        for purpose, layer in _COLLATERAL.items():
            posted = getattr(
                self._books.covers.get((self._member, unit), MemberCollateral()), purpose
            )
            if amount := part(posted):
                setattr(self._cover(self._member, unit), purpose, posted - amount)
                self._move(layer, unit, {HouseAccount[purpose.upper()]: amount})
                self._note(layer, self._name, unit, amount)

    def _convert(self, asset: str, debt: str) -> None:
        """The successor buys as much of an asset as pays a debt."""
        books, owed, means = self._books, self._owed(debt), self._means(asset)
        rate = self.prices.rate(asset, debt, means) if owed and means else 0
        if rate <= 0 or self._case.is_recovery:
            return
        step, successor = books.minor_unit(asset), books.defaulted[self._member][1]
        sold = min(means, ceil(owed / rate / step) * step)
        paid = max(books.rounded(debt, sold * rate), owed if sold < means else 0)
        self._note_cash(self._first, asset, min(books.free_total(self._first, asset), sold))
        self._collect(asset, sold)
        legs = [Leg(self._first, asset, -sold), Leg(self._first, debt, paid)]
        legs += [Leg(successor, leg.unit, -leg.amount) for leg in legs]
        books.post("default", f"sale of {asset}", legs)
        self._note(f"sale of {asset}", self._name, debt, paid)
        self._repay(debt)

    def _mutualise(self, unit: str) -> None:
        books = self._books
        funds = {
            key: cover.default_fund
            for (key, currency), cover in books.covers.items()
            if currency == unit and key not in books.defaulted
        }
        capital = {0: max(books.total(HouseAccount.CAPITAL, unit), 0)}
        for layer, means in ((CAPITAL, capital), (FUND, funds), (ASSESSMENT, funds)):
            if amount := min(self._deficit(unit), sum(means.values())):
                claim = WaterfallClaim(layer, unit, apportion(amount, means))
                self._case.claims.append(claim)
                self._book(claim, claim.amounts, 1)

    def _repay(self, unit: str) -> None:
        """Repay the claims in one currency, the latest payer first."""
        for claim in reversed(self._case.claims):
            amount = min(self._books.free_total(self._first, unit), sum(claim.amounts.values()))
            if claim.currency == unit and amount > 0:
                parts = apportion(amount, claim.amounts)
                self._book(claim, parts, -1)
                claim.amounts = dict(Counter(claim.amounts) - Counter(parts))
        self._case.claims = [claim for claim in self._case.claims if claim.amounts]

    def _book(self, claim: WaterfallClaim, parts: dict[int, int], sign: int) -> None:
        market, sources = self._books.market, Counter[int]()
        layer = claim.layer if sign > 0 else f"{claim.layer} repaid"
        house = {CAPITAL: HouseAccount.CAPITAL, FUND: HouseAccount.DEFAULT_FUND}.get(claim.layer)
        for key, amount in parts.items():
            sources[house or claim.account or market.accounts_of[key][0]] += sign * amount
            if claim.layer == FUND:
                self._cover(key, claim.currency).default_fund -= sign * amount
            self._note(layer, market.members.get(key, ""), claim.currency, amount)
        self._move(layer, claim.currency, sources)

    def _move(self, layer: str, unit: str, sources: dict[int, int]) -> None:
        legs = [Leg(key, unit, -amount) for key, amount in sources.items()]
        self._books.post("default", layer, [Leg(self._first, unit, sum(sources.values())), *legs])

    def _note(self, layer: str, party: str, unit: str, amount: int) -> None:
        if amount > 0:
            self.shares.append(LossShare(layer, party, unit, amount))

    def _note_cash(self, account: int, unit: str, amount: int) -> None:
        self._note("defaulter's cash", name_of(self._books.market, account), unit, amount)

    def _cover(self, member: int, unit: str) -> MemberCollateral:
        covers = self._books.covers
        return covers.put((member, unit), covers.get((member, unit), MemberCollateral()))

    def _deficit(self, unit: str) -> int:
        return max(-self._books.free_total(self._first, unit), 0)

    def _claimed(self, unit: str) -> int:
        return sum(sum(x.amounts.values()) for x in self._case.claims if x.currency == unit)

    def _owed(self, unit: str) -> int:
        return self._deficit(unit) + self._claimed(unit)

    def _means(self, unit: str) -> int:
        cover = self._books.covers.get((self._member, unit), MemberCollateral())
        cash = sum(max(self._books.free_total(key, unit), 0) for key in self._accounts)
        return cash + cover.margin + cover.default_fund
