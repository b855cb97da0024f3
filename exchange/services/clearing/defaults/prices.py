"""The prices and exchange rates of a default: stated ones, else trusted valuation prices."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from fractions import Fraction
from functools import cached_property
from math import ceil
from typing import NamedTuple

from exchange.errors import invalid
from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.market.instrument import CURRENCY_PATTERN, Instrument
from exchange.model.venue.findings import some_of
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import ONE, value_at
from exchange.services.clearing.assets.exercises import contract_size
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.defaults.parties import holdings, house_accounts, unported

STATED_MAX = 200


def parse_prices(books: ClearingBooks, given: Iterable[str]) -> dict[int, int]:
    """SYMBOL=PRICE, by instrument. Raises ClientFault."""
    found = {}
    for symbol, value in _pairs(given, "prices", "SYMBOL=PRICE, such as ABC=70").items():
        instrument = books.market.instrument(symbol)
        found[instrument.instrument_id] = fields.price(value, instrument)
    return found


def parse_rates(books: ClearingBooks, given: Iterable[str]) -> dict[str, int]:
    """BASE/QUOTE=RATE, in cash units. Raises ClientFault."""
    found, form = {}, "BASE/QUOTE=RATE, such as EUR/USD=1.08"
    for name, value in _pairs(given, "rates", form).items():
        base, _, quote = name.partition("/")
        if base == quote or not all(map(CURRENCY_PATTERN.fullmatch, (base, quote))):
            raise invalid("rates", f"{name[:40]!r} is not two currencies; write {form}")
        found[name] = fields.number(value, "rates")
        if found[name] <= 0:
            raise invalid("rates", f"the rate {value} of {name} must be above 0")
        if f"{quote}/{base}" in found:
            raise invalid("rates", f"give either {name} or {quote}/{base}")
    known = _assets(books)
    if unknown := {asset for name in found for asset in name.split("/")} - known:
        raise invalid("rates", f"the venue has no {some_of(unknown)}; it has {some_of(known)}")
    return found


def _assets(books: ClearingBooks) -> set[str]:
    found = {unit for _, unit in books.settled if not unit.startswith("#")}
    found.update(books.market.pairs, (one.currency for one in books.market.instruments.values()))
    return found | {one.currency for case in books.default_cases.values() for one in case.claims}


def _pairs(given: Iterable[str], field: str, form: str) -> dict[str, str]:
    found: dict[str, str] = {}
    for item in given:
        name, _, value = (part.strip() for part in item.upper().rpartition("="))
        if not (name and value):
            raise invalid(field, f"{item[:40]!r} must be {form}")
        if found.setdefault(name, value) != value:
            raise invalid(field, f"{name[:40]!r} has two values; give one")
    if len(found) > STATED_MAX:
        raise invalid(field, f"{len(found)} are given; the limit is {STATED_MAX}")
    return found


class _CloseOutRate(NamedTuple):
    """An exchange rate for a default's close-out: stated by staff, or a spot pair's price."""

    base: str
    rate: Fraction
    is_stated: bool
    pair: Instrument | None = None


class CloseOutPrices:
    """The prices and exchange rates at which one defaulted member is closed out.

    `rate_pairs` are the spot pairs that have given a rate.
    """

    def __init__(self, books: ClearingBooks, case: DefaultCase) -> None:
        self._books, self._case = books, case
        self.rate_pairs: set[int] = set()

    def of(self, instrument: Instrument) -> int:
        key = instrument.instrument_id
        known = self._case.prices.get(key) or self._case.fixed.get(key)
        stated = self._case.prices if self._case.is_fenced else None
        return known or valuation_price.price_of(self._books, instrument, stated)

    def value(self, instrument: Instrument) -> int:
        """The cash value of one base unit at that price."""
        return value_at(instrument, self.of(instrument))

    def sale_pairs(self, coin: str, amount: int) -> Iterator[tuple[Instrument, int]]:
        """The pairs and quantities that lead from a coin to the currency for which it is sold."""
        seen = set()
        while coin in self._listed and coin not in seen:
            seen.add(coin)
            *_, key = min(self._rank(pair, amount) for pair in self._listed[coin])
            pair = self._books.market.instruments[key]
            yield pair, (qty := amount // pair.base_scale)
            coin, amount = pair.currency, qty * self.value(pair)

    def rate(self, base: str, quote: str, amount: int) -> Fraction:
        """Along the shortest chain of quotes that hold for an amount of `base`; 0 = unknown."""
        chains: dict[str, tuple[Fraction, list[_CloseOutRate]]] = {base: (Fraction(1), [])}
        reached = [base]
        for asset in reached:  # it grows
            for other in sorted(self._quotes[asset], key=lambda x: x != quote):
                is_dead_end = other != quote and len(self._quotes[other]) == 1
                if quote in chains or other in chains or is_dead_end:
                    continue
                rate, chain = chains[asset]
                if step := self._step(asset, other, amount * rate, chain):
                    rate *= step.rate if step.base == asset else 1 / step.rate
                    chains[other] = rate, [*chain, step]
                    reached.append(other)
        rate, chain = chains.get(quote, (Fraction(0), []))
        self.rate_pairs.update(step.pair.instrument_id for step in chain if step.pair)
        return rate

    def _step(
        self, asset: str, to: str, amount: Fraction, chain: list[_CloseOutRate]
    ) -> _CloseOutRate | None:
        for one in self._quotes[asset][to]:
            is_cross = chain and chain[-1].base == one.base and one.base in self._listed
            if is_cross and chain[-1].is_stated != one.is_stated:
                continue  # a discount on a coin is no exchange rate between its currencies
            coins = amount if one.base == asset else amount / one.rate
            if one.pair is None or self._is_trusted(one.pair, int(coins)):
                return one
        return None

    def _is_trusted(self, pair: Instrument, amount: int) -> bool:
        is_known = pair.instrument_id in self._case.prices or pair.instrument_id in self._case.fixed
        return is_known or not _doubt(self._books, pair, max(amount // pair.base_scale, 1))[0]

    def _rank(self, pair: Instrument, amount: int) -> tuple[bool, bool, bool, int]:
        key, is_trusted = pair.instrument_id, self._is_trusted(pair, amount)
        cash = sum(self._books.free_total(one, pair.currency) for one in self._case.accounts)
        return not is_trusted, key not in self._case.prices, cash >= 0, key

    @cached_property
    def _listed(self) -> dict[str, list[Instrument]]:
        """Each coin's pairs that are active or have a stated price; without any, its oldest."""
        market, found = self._books.market, defaultdict(list)
        for one in market.instruments.ordered():
            if one.status == InstrumentStatus.ACTIVE or one.instrument_id in self._case.prices:
                found[one.base_asset].append(one)
        return {x: found[x] or [market.instruments[key]] for x, key in sorted(market.pairs.items())}

    @cached_property
    def _quotes(self) -> defaultdict[str, dict[str, list[_CloseOutRate]]]:
        """By both assets, in either order. Stated ones come first."""
        quotes = []
        for name, stated in sorted(self._case.rates.items()):
            base, currency = name.split("/")
            quotes.append((currency, _CloseOutRate(base, Fraction(stated, ONE), is_stated=True)))
        for base, pairs in self._listed.items():
            for pair in pairs:
                if (rate := Fraction(self.value(pair), pair.base_scale)) > 0:
                    is_stated = pair.instrument_id in self._case.prices
                    quotes.append((pair.currency, _CloseOutRate(base, rate, is_stated, pair)))
        found = defaultdict[str, dict[str, list[_CloseOutRate]]](dict)
        for currency, one in sorted(quotes, key=lambda x: not x[1].is_stated):
            found[one.base].setdefault(currency, []).append(one)
            found[currency].setdefault(one.base, []).append(one)
        return found


def fix(books: ClearingBooks, member: int) -> None:
    """Keep the prices of this moment for the steps that wait for the engine."""
    case, listed = books.default_cases.put(member, books.default_cases[member]), books.market
    prices = CloseOutPrices(books, case)
    case.fixed = {key: prices.of(listed.instruments[key]) for key in used(books, member)}
    case.date = books.head.date


def doubt(books: ClearingBooks, member: int) -> tuple[str, int]:
    """Why the close-out has to wait for a price, or ""; and when to look again, or 0."""
    case = books.default_cases[member]
    if (case.prices or case.rates) and case.date != books.head.date:
        return f"its prices were stated on {case.date}; repeat `exctl clearing default`", 0
    for key, qty in used(books, member).items():
        instrument = books.market.instruments[key]
        why, due_ns = ("", 0) if key in case.prices else _doubt(books, instrument, qty)
        if why:
            symbol, option = (
                instrument.symbol,
                "index" if key in books.market.perpetuals else "mark",
            )
            return (
                f"{why}; state it with `exctl marks set {symbol} --{option} PRICE --valid 1h`, "
                f"or repeat `exctl clearing default` with --price {symbol}=PRICE"
            ), due_ns
    return "", 0


def _doubt(books: ClearingBooks, instrument: Instrument, qty: int) -> tuple[str, int]:
    market, key = books.market, instrument.instrument_id
    if key in market.perpetuals:
        return f"the index of {instrument.symbol} is stale" if key in market.lapsed else "", 0
    is_active = instrument.status == InstrumentStatus.ACTIVE
    if is_active and not valuation_price.price_of(books, instrument):
        return f"{instrument.symbol} has no price", 0
    why, guard = valuation_price.doubt(books, instrument, qty), market.valuations.get(key)
    if not why and (rests_ns := market.moving_until.get(key, 0)) > books.now_ns:
        return f"the price of {instrument.symbol} is still following the market", rests_ns
    if why and guard and guard.price and not (guard.is_stale or guard.withheld_price):
        # Trades may return to the guard price, which no event reports.
        return why, books.now_ns + valuation_price.GUARD_REST_NS
    return why, 0


def used(books: ClearingBooks, member: int) -> dict[int, int]:
    """The instruments whose prices decide who pays what, and for which quantities."""
    market, found = books.market, Counter[int]()
    stated, prices = (
        books.default_cases[member].prices,
        CloseOutPrices(books, books.default_cases[member]),
    )
    for unit, amount in _valued(books, member):
        if (security := market.security(unit)) and can_move(books, security):
            found[security.instrument_id] += amount
            asset = market.instruments.get(security.option.underlying_id)
            if asset and security.instrument_id not in stated:
                found[asset.instrument_id] += ceil(amount * contract_size(security, asset))
                for key, qty in market.extras.get(security.instrument_id, {}).items():
                    found[key] += amount * qty
        coin, worth = unit, amount
        if security:
            coin, worth = security.currency, abs(amount * market.unit_value(security))
        for pair, qty in prices.sale_pairs(coin, worth):
            found[pair.instrument_id] += qty
    return +found


def can_move(books: ClearingBooks, security: Instrument) -> bool:
    """A perpetual can be transferred from rules version 11."""
    return security.instrument_id not in books.market.perpetuals or books.has_rules_11(security)


def _valued(books: ClearingBooks, member: int) -> Iterator[tuple[str, int]]:
    """All that is the member's, and what those of its customers have who may be in deficit."""
    own = house_accounts(books, member)
    held, valued = holdings(books, own + unported(books, member)), set(own)
    for (account, unit), amount in held.items():
        security = books.market.security(unit)
        if amount < 0 or (security and security.asset_class == AssetClass.FUTURE):
            valued.add(account)
    yield from ((unit, abs(amount)) for (key, unit), amount in held.items() if key in valued)
    for (key, unit), cover in sorted(books.covers.items()):
        if key == member:
            yield unit, cover.margin + cover.default_fund
