"""Reference data and prices as of the event that the books have reached."""

from __future__ import annotations

from bisect import insort
from copy import copy
from fractions import Fraction

import sqlalchemy as sa

from exchange.model.market.former_terms import reads_differently
from exchange.model.market.instrument import Account, Instrument
from exchange.model.money.margin import MarginTerms, MarkChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.rpc.translate.named import unknown, unknown_instrument
from exchange.services.clearing.amounts import text, value_at
from exchange.services.clearing.books.records import (
    AccountJournalRow,
    BooksHeader,
    OpeningTrades,
    StatedPrice,
    TermsChange,
    TradeRow,
)
from exchange.services.clearing.books.stored import TrackedTable


class ClearingMarket:
    """Clearing's copy of the reference data and marks, as of the last event that it booked.

    Lookups by name raise ClientFault.

    Attributes:
        aliases: the id of a symbol that a further shard has listed, by that shard and its own id.
        traded_on: the shard whose terms and phase of an instrument count; absent = home.
        supplied: the marks from a service that are not stale.
        valuations: the engine's guard prices.
        moving_until: when each guard price that follows the market counts as having reached it.
        anchors: the last price of each instrument that did not come from trades alone.
        former_guards: the guard prices from which the market has led to the anchor, oldest first.
        auctions: the price of its last closing auction, and the last trade before that.
        perpetuals: the engine's last mark of each perpetual; 0 before the first.
        lapsed: the perpetuals whose index is stale.
        extras: the further shares that an option delivers, with their base units (R14.5).
        former: the terms that each change replaced.
        pairs: the oldest pair of each base asset.
        money: base assets in which amounts were booked before their first pair. They are no coins.
    """

    def __init__(self, db: sa.Connection) -> None:
        self.instruments = TrackedTable(db, "instrument", int, Instrument)
        self.phases = TrackedTable(db, "phase", int, int)
        self.aliases = TrackedTable(db, "alias", tuple[int, int], int)
        self.traded_on = TrackedTable(db, "traded_on", int, int)
        self.marks = TrackedTable(db, "mark", int, int)
        self.stated = TrackedTable(db, "stated_price", int, StatedPrice)
        self.opening_trades = TrackedTable(db, "opening_trades", int, OpeningTrades)
        self.margin_terms = TrackedTable(db, "margin_terms", int, MarginTerms)
        self.supplied = TrackedTable(db, "supplied", int, MarkChanged)
        self.valuations = TrackedTable(db, "valuation", int, ValuationChanged)
        self.moving_until = TrackedTable(db, "moving_until", int, int)
        self.anchors = TrackedTable(db, "anchor", int, StatedPrice)
        self.former_guards = TrackedTable(db, "former_guards", int, tuple[StatedPrice, ...])
        self.auctions = TrackedTable(db, "auction", int, StatedPrice)
        self.perpetuals = TrackedTable(db, "perpetual", int, int)
        self.lapsed = TrackedTable(db, "lapsed", int, int)
        self.members = TrackedTable(db, "member", int, str)
        self.accounts = TrackedTable(db, "account", int, Account)
        self.account_types = TrackedTable(db, "account_type", int, int)
        self.former = TrackedTable(db, "former_terms", TermsChange, Instrument)
        self.extras = TrackedTable(db, "extras", int, dict[int, int])
        self.money = TrackedTable(db, "money", str, int)
        self._changes: dict[int, list[TermsChange]] = {}
        for change in sorted(self.former):
            self._changes.setdefault(change.instrument, []).append(change)
        self.accounts_of: dict[int, list[int]] = {}
        self._account_ids: dict[int, dict[str, int]] = {}
        self.pairs: dict[str, int] = {}
        for account in self.accounts.ordered():
            self._index_account(account)
        for instrument in self.instruments.ordered():
            self._index(instrument)

    def put_account(self, account: Account) -> None:
        """Add or update an account."""
        if account.account_id not in self.accounts:
            self._index_account(account)
        self.accounts.put(account.account_id, account)

    def _index_account(self, account: Account) -> None:
        self.accounts_of.setdefault(account.member_id, []).append(account.account_id)
        by_name = self._account_ids.setdefault(account.member_id, {"": account.account_id})
        by_name.setdefault(account.name, account.account_id)

    def set_mark(self, key: int, price: int, head: BooksHeader) -> int:
        """Set a mark without a trade. If it is unchanged, a bust can still revise it."""
        if price != self.marks.get(key):
            stated = self.stated.put(key, StatedPrice(price, head.last_trade))
            if key in self.opening_trades and self.opening_trades[key].stated == stated:
                self.opening_trades.drop(key)  # they would pass for the source of this price
        return self.marks.put(key, price)

    def put_instrument(self, instrument: Instrument, head: BooksHeader) -> None:
        """Add or update an instrument. A new reference price becomes its mark."""
        key, price = instrument.instrument_id, instrument.reference_price
        if price and (
            key not in self.instruments or price != self.instruments[key].reference_price
        ):
            self.set_mark(key, price, head)
        self._index(self.instruments.put(key, instrument))

    def keep_former(self, new: Instrument, head: BooksHeader) -> None:
        """Remember the terms that are about to be replaced."""
        old = self.instruments.get(key := new.instrument_id, new)
        change = TermsChange(key, head.date, head.last_trade, head.last_entry, head.last_obligation)
        if reads_differently(old, new) and change not in self.former:
            self.former.put(change, old)
            insort(self._changes.setdefault(key, []), change)

    def terms(self, key: int, counter: str, number: int) -> Instrument:
        """An instrument as it was when a row was booked.

        The row's number is from that counter of `TermsChange`.
        """
        for change in self._changes.get(key, ()):
            if number <= getattr(change, counter):
                return self.former[change]
        return self.instruments[key]

    def traded(self, trade: TradeRow) -> Instrument:
        """The instrument of a trade, as it was then."""
        return self.terms(trade.instrument, "last_trade", trade.number)

    def security_of(self, row: TradeRow | AccountJournalRow, unit: str) -> Instrument | None:
        """As `security`, when a row was booked."""
        if not unit.startswith("#"):
            return None
        when = (
            ("last_entry", row.id)
            if isinstance(row, AccountJournalRow)
            else ("last_trade", row.number)
        )
        return self.terms(int(unit[1:]), *when)

    def shown(self, row: AccountJournalRow) -> tuple[str, str]:
        """The asset and amount of a journal row, in the terms of its time."""
        then = self.security_of(row, row.unit)
        if then is None:
            return row.unit, text(row.amount)
        return then.symbol, text(row.amount, then.qty_decimals)

    def as_of(self, day: str) -> ClearingMarket:
        """For reading: with the instruments as they were at the end of a day."""
        later = sorted((change for change in self.former if change.date > day), reverse=True)
        if not later:
            return self
        past = copy(self)
        past.instruments = copy(self.instruments)
        past.instruments.update({change.instrument: self.former[change] for change in later})
        return past

    def share_shard(self, one: Instrument, other: Instrument) -> bool:
        """Whether two instruments trade on the same shard."""
        shard, other_shard = (self.traded_on.get(i.instrument_id, 0) for i in (one, other))
        return shard == other_shard

    def delivered(self, option: Instrument) -> list[int]:
        """An option's underlying, and the further shares that it delivers."""
        return [option.option.underlying_id, *sorted(self.extras.get(option.instrument_id, ()))]

    def is_coin(self, unit: str) -> bool:
        """Whether a balance has a cost and tax lots, unlike money."""
        return unit in self.pairs and unit not in self.money

    def _index(self, instrument: Instrument) -> None:
        if coin := instrument.base_asset:
            key = instrument.instrument_id
            self.pairs[coin] = min(self.pairs.get(coin, key), key)

    def instrument(self, symbol: str) -> Instrument:
        """The instrument with a symbol, in any case."""
        for instrument in self.instruments.values():
            if instrument.symbol == symbol.upper():
                return instrument
        raise unknown_instrument(symbol)

    def member(self, name: str) -> int:
        for key, known in self.members.items():
            if known == name:
                return key
        raise unknown("UNKNOWN_MEMBER", "member", name, "member")

    def account(self, member: str, name: str = "") -> int:
        """The id of a member's account; "" = its first."""
        if key := self._account_ids[self.member(member)].get(name):
            return key
        raise unknown("UNKNOWN_ACCOUNT", "account", name, "account")

    def security(self, unit: str) -> Instrument | None:
        """The instrument that a unit names; None for cash and coins."""
        return self.instruments[int(unit[1:])] if unit.startswith("#") else None

    def mark(self, instrument: Instrument) -> int:
        """The latest trade, closing or reference price; without any, a displayed price of 0.

        A perpetual has the engine's mark instead.
        """
        key = instrument.instrument_id
        return self.perpetuals.get(key) or self.marks.get(key, instrument.price_offset)

    def held_mark(self, key: int) -> int:
        """The last price, held near the guard price if there is one; 0 = none."""
        mark, valuation = self.marks.get(key, 0), self.valuations.get(key)
        return valuation.held(mark) if valuation else mark

    def unit_value(self, instrument: Instrument) -> int:
        """The cash value of one base unit at the mark."""
        return value_at(instrument, self.mark(instrument))

    def rate(self, unit: str, *, through_money: bool = False) -> tuple[str, Fraction]:
        """The currency that a unit is booked in, and its value. A coin's oldest pair gives that."""
        rate, seen = Fraction(1), set()
        if instrument := self.security(unit):
            unit, rate = instrument.currency, Fraction(self.unit_value(instrument))
        while unit in self.pairs and unit not in seen and (through_money or unit not in self.money):
            seen.add(unit)
            pair = self.instruments[self.pairs[unit]]
            unit, rate = pair.currency, rate * Fraction(self.unit_value(pair), pair.base_scale)
        return unit, rate

    def cost(self, unit: str, amount: int, price: int = 0) -> int | None:
        """A security at `price` or a coin at its mark, in the currency of `rate`; None for cash."""
        if instrument := self.security(unit):
            return round(amount * value_at(instrument, price) * self.rate(instrument.currency)[1])
        return round(amount * self.rate(unit)[1]) if self.is_coin(unit) else None

    def name(self, unit: str) -> str:
        """A unit's symbol or currency code."""
        instrument = self.security(unit)
        return instrument.symbol if instrument else unit

    def text(self, unit: str, amount: int) -> str:
        """An amount in displayed units."""
        instrument = self.security(unit)
        return text(amount, instrument.qty_decimals) if instrument else text(amount)
