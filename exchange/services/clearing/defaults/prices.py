"""The prices and exchange rates of a default: stated ones, else trusted valuation prices."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from fractions import Fraction
from math import ceil

from exchange.errors import invalid
from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.market.instrument import CURRENCY_PATTERN, Instrument
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import ONE, value_at
from exchange.services.clearing.assets.exercises import contract_size
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.defaults.parties import holdings, house_accounts, unported

STATED_MAX = 200


def parse_prices(books: Books, given: Iterable[str]) -> dict[int, int]:
    """SYMBOL=PRICE, by instrument. Raises ClientFault."""
    found = {}
    for symbol, value in _pairs(given, "prices", "SYMBOL=PRICE, such as ABC=70").items():
        instrument = books.market.instrument(symbol)
        found[instrument.instrument_id] = fields.price(value, instrument)
    return found


def parse_rates(given: Iterable[str]) -> dict[str, int]:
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
    return found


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


class Prices:
    """Of one default."""

    def __init__(self, books: Books, case: DefaultCase) -> None:
        self._books, self._case = books, case

    def of(self, instrument: Instrument) -> int:
        """The close-out price."""
        stated = self._case.prices.get(instrument.instrument_id)
        return stated or valuation_price.price_of(self._books, instrument)

    def value(self, instrument: Instrument) -> int:
        """The cash value of one base unit at that price."""
        return value_at(instrument, self.of(instrument))

    def in_root(self, unit: str) -> tuple[str, Fraction]:
        """The currency to which spot pairs lead from an asset, and its value in that."""
        return self._books.market.rate(unit, through_money=True, value=self.value)

    def rate(self, base: str, quote: str) -> Fraction:
        """What one of an asset is worth in another; 0 = unknown."""
        if stated := self._stated(base, quote):
            return stated
        (root, value), (other_root, other) = self.in_root(base), self.in_root(quote)
        return self._stated(root, other_root) * value / other if other > 0 else Fraction(0)

    def _stated(self, base: str, quote: str) -> Fraction:
        if inverse := self._case.rates.get(f"{quote}/{base}"):
            return Fraction(ONE, inverse)
        return Fraction(ONE if base == quote else self._case.rates.get(f"{base}/{quote}", 0), ONE)


def doubt(books: Books, member: int) -> tuple[str, int]:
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


def _doubt(books: Books, instrument: Instrument, qty: int) -> tuple[str, int]:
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


def used(books: Books, member: int) -> dict[int, int]:
    """The instruments whose prices decide who pays what, and for which quantities."""
    market, found = books.market, Counter[int]()
    stated = books.default_cases[member].prices
    for unit, amount in _valued(books, member):
        if (security := market.security(unit)) and can_move(books, security):
            found[security.instrument_id] += amount
            asset = market.instruments.get(security.option.underlying_id)
            if asset and security.instrument_id not in stated:
                found[asset.instrument_id] += ceil(amount * contract_size(security, asset))
        coin, worth, seen = unit, amount, set()
        if security:
            coin, worth = security.currency, abs(amount * market.unit_value(security))
        while coin in market.pairs and coin not in seen:
            seen.add(coin)
            pair = market.instruments[market.pairs[coin]]
            found[pair.instrument_id] += (qty := worth // pair.base_scale)
            coin, worth = pair.currency, qty * valuation_price.unit_value(books, pair)
    return +found


def can_move(books: Books, security: Instrument) -> bool:
    """A perpetual can be transferred from rules version 11."""
    return security.instrument_id not in books.market.perpetuals or books.has_rules_11(security)


def _valued(books: Books, member: int) -> Iterator[tuple[str, int]]:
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
